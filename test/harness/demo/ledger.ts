/** What Masakari has to be told: a demo fails if it is told anything else, too much or too little. */

import type { MasakariApi } from '../masakari/api.ts';
import { isProbe } from '../masakari/faults.ts';
import type { NotificationRow } from '../masakari/state.ts';

/** `STOPPED compute-2`, with the payload's other words if they are not those of a dead or a returned host. */
export function textOf({ host, payload }: NotificationRow): string {
	const { event, cluster_status: cluster, host_status: status } = payload;
	const isUsual = status === 'NORMAL' && cluster === (event === 'STOPPED' ? 'OFFLINE' : 'ONLINE');
	return [event, host.name, ...(isUsual ? [] : [cluster, status])].join(' ');
}

/** What Masakari has to be told, and what it was told. */
export interface Ledger {
	/** From now on Masakari has to be told this, too, each of it once. */
	expect(...texts: readonly string[]): void;
	/** Rejects as soon as Masakari is told anything else. */
	readonly broken: Promise<never>;
	/** What is missing, too much or refused; empty if all is well. */
	problems(): string[];
}

/** Nothing is expected yet. */
export function openLedger(masakari: Pick<MasakariApi, 'on' | 'notifications' | 'calls'>): Ledger {
	const expected: string[] = [];
	const told = () => masakari.notifications.map(textOf);
	const unexpected = () =>
		told().filter((text, i, all) => !expected.includes(text) || all.indexOf(text) < i);
	const broken = new Promise<never>((_, reject) => {
		masakari.on('notification', () => {
			const [text] = unexpected();
			if (text) reject(new Error(`Masakari was told ${text}, and should not have been`));
		});
	});
	// Whoever does not wait for it asks for the problems.
	broken.catch(() => {});
	return {
		expect: (...texts) => {
			expected.push(...texts);
		},
		broken,
		problems: () => {
			const posts = masakari.calls.filter((call) => call.method === 'POST' && !isProbe(call));
			return [
				...expected.filter((text) => !told().includes(text)).map((text) => `not told: ${text}`),
				...unexpected().map((text) => `told, and should not have been: ${text}`),
				...posts.flatMap(({ status, body }) =>
					status === 202 ? [] : [`answered ${status}: ${JSON.stringify(body)}`],
				),
			].map((text) => `Masakari: ${text}`);
		},
	};
}
