/**
 * Compares the notifications that Masakari receives in a demo with the expected ones. The demo
 * fails if one is missing, unexpected or refused.
 */

import type { MasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { isPermissionCheck } from '#test/support/stand-in/masakari/faults.ts';
import type { NotificationRow } from '#test/support/stand-in/masakari/state.ts';

/**
 * Returns a text such as `STOPPED compute-2`. The cluster and host status are added if they are not
 * the usual ones for that event.
 */
export function notificationText({ host, payload }: NotificationRow): string {
	const { event, cluster_status: clusterStatus, host_status: hostStatus } = payload;
	const isUsual =
		hostStatus === 'NORMAL' && clusterStatus === (event === 'STOPPED' ? 'OFFLINE' : 'ONLINE');
	return [event, host.name, ...(isUsual ? [] : [clusterStatus, hostStatus])].join(' ');
}

/** Tracks the expected notifications and the received ones. */
export interface ExpectedNotifications {
	/** Adds expected notifications. Each has to arrive exactly once. */
	expect(...texts: readonly string[]): void;
	/** Rejects as soon as Masakari receives an unexpected notification. */
	readonly rejectsOnUnexpected: Promise<never>;
	/** Returns a line for each missing, unexpected or refused notification. */
	problems(): string[];
}

/** Starts tracking, with no notification expected yet. */
export function trackNotifications(
	masakari: Pick<MasakariApi, 'on' | 'notifications' | 'calls'>,
): ExpectedNotifications {
	const expected: string[] = [];
	const received = () => masakari.notifications.map(notificationText);
	const unexpected = () =>
		received().filter((text, i, all) => !expected.includes(text) || all.indexOf(text) < i);
	const rejectsOnUnexpected = new Promise<never>((_, reject) => {
		masakari.on('notification', () => {
			const [text] = unexpected();
			if (text) reject(new Error(`Masakari received an unexpected notification: ${text}`));
		});
	});
	// Avoids an unhandled rejection. A caller that does not await it uses `problems` instead.
	rejectsOnUnexpected.catch(() => {});
	return {
		expect: (...texts) => {
			expected.push(...texts);
		},
		rejectsOnUnexpected,
		problems: () => {
			const posts = masakari.calls.filter(
				(call) => call.method === 'POST' && !isPermissionCheck(call),
			);
			return [
				...expected
					.filter((text) => !received().includes(text))
					.map((text) => `missing notification: ${text}`),
				...unexpected().map((text) => `unexpected notification: ${text}`),
				...posts.flatMap(({ status, body }) =>
					status === 202 ? [] : [`answered ${status}: ${JSON.stringify(body)}`],
				),
			].map((text) => `Masakari: ${text}`);
		},
	};
}
