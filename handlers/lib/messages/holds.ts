/**
 * Composes the message about a held host: its state, then the causes of its holds, then one remedy.
 * The texts of each cause are in `hold-causes.ts`.
 */

import type { HeldHostFacts } from '../model/finding.ts';
import type { Cause, Hold } from '../model/hold.ts';
import { stormText, templateOf } from './hold-causes.ts';
import { advice, type HeldHost, isHealthy } from './hold-remedies.ts';
import { lostNetworksText, type Message, shorten } from './text.ts';

/** Describes why a gate holds a host. The text is short enough to be stored in a view in KV. */
export const causeText = (cause: Cause): string => shorten(templateOf(cause).cause(cause), 200);

/** Like `causeText`, for a what-if evaluation of a host that has not really failed. */
export const whatIfCauseText = (cause: Cause): string =>
	cause.kind === 'fell-together' ? `it would fail ${stormText(cause)}` : causeText(cause);

/** Returns what the operator can do to end a hold. */
export const remedyFor = (host: HeldHost, hold: Hold): Message =>
	templateOf(hold).remedy(hold, host);

/**
 * Lists the causes of a host's holds. The vote is left out if the other controllers vote no because
 * of a gate that is listed anyway.
 */
export function causesText(holds: readonly Hold[]): string {
	const isVoteExplained = holds.some(({ gate }) =>
		['together', 'leaving', 'overdue', 'heartbeat'].includes(gate),
	);
	const shownHolds = holds.filter(({ gate }) => gate !== 'outvoted' || !isVoteExplained);
	return shownHolds.map(causeText).join('; also, ');
}

/**
 * Returns the remedy of the first hold. The gate `alive` comes before all others, because `recover`
 * is refused while the host answers any controller.
 */
export function primaryRemedy(host: HeldHost & Pick<HeldHostFacts, 'holds'>): Message {
	const hold = host.holds.find(({ gate }) => gate === 'alive') ?? host.holds[0];
	return hold ? remedyFor(host, hold) : advice('');
}

/** Describes a held host's state and the effect of its holds, up to the colon before the causes. */
function heldStateText(host: HeldHostFacts): string {
	const { name, only, holds } = host;
	if (isHealthy(host)) return `${name} is up, but would not be evacuated if it failed now`;
	const effect = (holds[0] && templateOf(holds[0]).effect) ?? 'Not evacuated';
	if (only) return `${name} is still running, but is ${lostNetworksText(only)}. ${effect}`;
	const isDisputed = holds.every(({ gate }) => gate === 'outvoted' || gate === 'alive');
	if (holds.some(({ gate }) => gate === 'heartbeat'))
		return `${name} is down in Consul on all networks. ${effect}`;
	return `${name} is unreachable${isDisputed ? ' from this controller' : ''}. ${effect}`;
}

/** The template of the `held-by-*` findings. */
export const heldByTemplate = {
	fix: (host: HeldHostFacts) => primaryRemedy(host).fix,
	text: (host: HeldHostFacts) =>
		`${heldStateText(host)}: ${causesText(host.holds)}. ${primaryRemedy(host).text}`,
};
