/**
 * Compares each page with what the operators were told before. `needless-page/repeated`: a page says
 * nothing new. `silent-outage/new-step-untold`: a host needs another command, and no page says so.
 */

import type { Finding } from '#checks/model/finding.ts';
import { networks } from '../story.ts';
import type { Condition, MachineCondition } from '../world/history.ts';
import type { SentEvent, World } from '../world/world.ts';
import { maxCountedVms } from './observe.ts';
import type { Verdicts } from './verdicts.ts';

/** What can happen to a host. What the controllers can see of it is left out. */
const hostConditions: readonly MachineCondition[] = [
	...(['running', 'off', 'heard', 'forced-down', 'blocked', 'has-old-copies'] as const),
	...(['power-off', 'report', 'evacuation-finished', 'evacuation-failed'] as const),
	...(['maintenance', 'recover', 'acknowledged', 'bmc-silent'] as const),
];

const conditionsOf = ({ history, nova }: World, host: string): Condition[] => [
	// The record of what was told is in KV.
	history('kv-lost'),
	...hostConditions.map((name) => history(name, host)),
	...networks.map((network) => history('link-down', host, network)),
	...networks.map((network) => history('agent-unreachable', host, network)),
	...Array.from({ length: maxCountedVms }, (_, i) => history('vms-down', host, `${i + 1}`)),
	...nova.vms.map(({ id }) => history('guest', host, id)),
];

/** A page does not yet show what has happened this shortly before it. */
const detectionSeconds = 45;

const hasChangedSince = (world: World, host: string, since: number): boolean =>
	conditionsOf(world, host).some((condition) => condition.changedAt > since - detectionSeconds);

/** The page of a group words its step otherwise than that of one host, so only their outlooks compare. */
const saysTheSame = (a: SentEvent, b: SentEvent): boolean =>
	a.level === b.level &&
	a.kind === b.kind &&
	a.code === b.code &&
	a.parts?.outlook === b.parts?.outlook &&
	// Each VM that is stuck in a migration needs a repair of its own.
	(a.code !== 'migration-interrupted' || a.parts?.evidence === b.parts?.evidence) &&
	(a.hosts.length > 1 || b.hosts.length > 1 || a.parts?.next === b.parts?.next);

export function judgeRepeat(world: World, verdicts: Verdicts, page: SentEvent): void {
	if (page.level !== 'critical' || page.hosts.length === 0) return;
	const isRepeatFor = (host: string) => {
		const last = world.events.findLast((one) => one !== page && one.hosts.includes(host));
		return !!last && saysTheSame(last, page) && !hasChangedSince(world, host, last.at);
	};
	if (page.hosts.every(isRepeatFor)) verdicts.judge('needless-page/repeated', page.text);
}

const maxUntoldSeconds = 180;

/** Whether the page gives this command, for whichever hosts. */
function givesCommand({ fix: given, text }: SentEvent, fix: string, host: string): boolean {
	// A host can always be switched on by hand.
	const words = fix.split(' ').filter((word) => word !== host && word !== '--power-on');
	// To cut the power and run `--is-off` also works once the BMC answers again, so that needs no page.
	const told = `${given} ${text}`.replace('--is-off', '--is-off --power-off');
	return words.every((word) => told.includes(word));
}

/** Remembers since when each critical finding has had its `fix`. */
export class Fixes {
	#since = new Map<string, number>();

	judge(world: World, verdicts: Verdicts, findings: readonly Finding[]): void {
		const [before, { now }] = [this.#since, world];
		this.#since = new Map();
		for (const { level, host, fix, code } of findings) {
			if (level !== 2 || host === null || fix === null) continue;
			// That command only makes the check of a cable safe, and brings no VM back.
			if (code === 'host-flapping') continue;
			const key = `${host} ${fix}`;
			const since = before.get(key) ?? now;
			this.#since.set(key, since);
			const last = world.lastEventOf(host);
			if (last?.level !== 'critical' || now - since < maxUntoldSeconds) continue;
			if (last.at < since - detectionSeconds && !givesCommand(last, fix, host))
				verdicts.judge(
					'silent-outage/new-step-untold',
					`${code} has advised "${fix}" for ${now - since} s. The last page: ${last.text}`,
					// No page about a host can be queued without KV.
					{ 'no-quorum': () => world.history('hub').age < maxUntoldSeconds },
				);
		}
	}
}
