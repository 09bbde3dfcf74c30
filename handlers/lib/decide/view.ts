import { reasons } from '../messages/reasons.ts';
import type { HostState, View, Yield } from '../model/kv.ts';
import { timers } from '../model/timers.ts';
import type { World } from '../model/world.ts';
import { isFailed } from './host/state.ts';
import { otherViews } from './host/vote.ts';
import type { PostAnswer } from './recovery/notification.ts';

/** Consul takes 512 KiB a value; why a controller stands back is added later, and fits beside this. */
const maxBytes = 480 * 1024;

/**
 * As many opinions as fit into one KV value, however many hosts fall: those that matter first. At such a time
 * `together` holds everybody, so nobody is missed who could be recovered now.
 */
export function statesThatFit(
	opinions: ReadonlyMap<string, HostState>,
	{ stored }: Pick<World, 'stored'>,
): Readonly<Record<string, HostState>> {
	const rank = (host: string, opinion: HostState) => {
		if (stored.recover[host] || stored.incidents[host]) return 0;
		return isFailed(opinion) ? 1 : 2;
	};
	const ranked = [...opinions].sort(([a, x], [b, y]) => rank(a, x) - rank(b, y));
	let bytes = 0;
	const tooMany = ranked.findIndex(([host, opinion]) => {
		bytes += Buffer.byteLength(JSON.stringify({ [host]: opinion }));
		return bytes > maxBytes;
	});
	return Object.fromEntries(tooMany < 0 ? opinions : ranked.slice(0, tooMany));
}

/** By network: null, or why this controller cannot read it. */
export function readErrors({ settings, reads }: World): View['networks'] {
	return Object.fromEntries(
		settings.networks.map((network) => {
			const reading = reads[network];
			return [network, reading?.ok ? null : (reading?.error ?? reasons.notRead).slice(0, 200)];
		}),
	);
}

/** Why a controller should leave acting to others. */
export type Reason = Pick<Yield, 'reason' | 'host'>;

/** This controller's standing back from now on; `random` (0 to 1) spreads several that begin together. */
export function beginYield({ reason, host }: Reason, uptime: number, random: number): Yield {
	const seconds =
		host === undefined ? timers.yieldAfterFailure * (1 + random) : timers.yieldAfterLostAnswer;
	return {
		until: uptime + seconds,
		reason: reason.slice(0, 200),
		...(host !== undefined && { host }),
	};
}

/** Why a controller stands back that no longer sees what it was to act on: maybe it cannot read it. */
export function lostReason(name: string, { reads }: Pick<World, 'reads'>): string {
	const unread = Object.entries(reads).flatMap(([network, reading]) =>
		reading.ok ? [] : [{ network, error: reading.error }],
	);
	return reasons.noLongerDue(name, unread);
}

/** Whether no other controller could act now: nobody is there, or all stand back. */
export const isAlone = (world: World): boolean =>
	otherViews(world).every(([, { stands_back }]) => stands_back !== null);

/** Whether another controller may fare better after this answer about a host, and why. */
export function reasonToYield(answer: PostAnswer, host: string, world: World): Reason | null {
	if (answer.kind === 'unsent') return { reason: answer.error };
	if (!('scope' in answer) || answer.scope !== 'controller') return null;
	if (answer.kind === 'refused') return { reason: answer.error };
	return isAlone(world) ? null : { reason: answer.error, host };
}

/** What is left of this controller's standing back: nothing once Masakari turns out to have its POST. */
export function activeYield({ self, bootId, stored, uptime }: World): Yield | null {
	const own = stored.views[self]?.value;
	if (own?.boot_id !== bootId || own.stands_back === null) return null;
	const { until, host } = own.stands_back;
	const isTaken = host !== undefined && stored.incidents[host]?.value.state === 'notified';
	// A container that was restarted has its host's boot id, and an uptime that begins anew.
	const isOver = until <= uptime || until - uptime > timers.yieldAfterLostAnswer;
	return isTaken || isOver ? null : own.stands_back;
}
