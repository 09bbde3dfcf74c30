import { timers, timersMs } from '../../model/timers.ts';
import { failedAt, lastOutageStart, lastPower, phaseOf } from '../host/state.ts';

/** Hosts that lost their power by themselves: their BMCs are read, and nobody is switched off. */

import { isUnreachable } from '../../model/health.ts';
import type { HostState, Power, View } from '../../model/kv.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { gracePeriodMs } from '../host/outage.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { awaitsNotification, emptyState } from '../host/state.ts';
import { otherViews } from '../host/vote.ts';
import type { PowerReading } from './fencing.ts';

// Hosts that fell together

const isDead = (opinion: HostState): boolean => ['failed', 'unknown'].includes(phaseOf(opinion));

/** Hosts whose BMCs are read: `together` holds them, or did until they were off. First the one read longest ago. */
export function bmcsToRead({ hosts }: Pick<View, 'hosts'>, world: World): readonly string[] {
	const { fencing, mode } = world.settings;
	if (fencing.mode === 'none' || mode === 'observe') return [];
	const held = Object.entries(hosts).filter(([host, opinion]) => {
		// An early reading of a lone host is forgotten by then.
		const wasHeld =
			opinion.power !== null &&
			world.uptime - (lastOutageStart(opinion) ?? 0) > 2 * timers.powerReadingLifetime;
		const isAsked = 'together' in opinion.held || wasHeld;
		// Dead BMCs would keep every check waiting, while a rack is to be recovered.
		if (world.stored.annotations['said-off'][host] && hasRecoverOverride(world, host)) return false;
		return isAsked && isDead(opinion) && awaitsNotification(world, host);
	});
	const readAt = ({ power }: HostState) => power?.read ?? 0;
	return held.sort(([, a], [, b]) => readAt(a) - readAt(b)).map(([host]) => host);
}

/** The view with what BMCs said; they were asked between these two times, seconds since boot. */
export function withPowers(
	view: View,
	readings: ReadonlyMap<string, PowerReading | null>,
	{ from, to }: { readonly from: number; readonly to: number },
): View {
	const hosts = Object.entries(view.hosts).map(([host, opinion]): [string, HostState] => {
		const reading = readings.get(host);
		const last = lastPower(opinion, from);
		// A BMC that has just answered may miss a question.
		const isSilent = reading?.kind === 'error' && last !== null && last.says !== 'nothing';
		if (!reading || isSilent) return [host, opinion];
		const says = reading.kind === 'error' ? 'nothing' : reading.kind;
		const since = last?.says === says ? last.since : to;
		return [host, { ...opinion, power: { says, since, read: from } }];
	});
	return { ...view, hosts: Object.fromEntries(hosts) };
}

/** How a controller votes on whether a host is off; null if it cannot tell. */
function votesOff(opinion: HostState | undefined): boolean | null {
	// It sees the host alive.
	if (opinion === undefined || !isDead(opinion)) return false;
	const { power } = opinion;
	if (power === null || power.says === 'nothing') return null;
	return power.says === 'off' && power.read - power.since >= timers.stormPowerOffProof;
}

/** Whether most controllers that can tell have read a host off for five minutes. */
export function isProvenOff(host: string, seen: PlanContext): boolean {
	const others = otherViews(seen).map(([, { hosts }]) => hosts[host]);
	const votes = [seen.states.get(host), ...others].map(votesOff);
	const count = (wanted: boolean) => votes.filter((vote) => vote === wanted).length;
	return count(true) > count(false);
}

// A host that fell alone

/** Hosts that have just fallen silent, and that nothing holds: their BMCs are read once, while `confirm` runs. */
export function bmcsToReadEarly(
	hosts: ReadonlyMap<string, HostFacts>,
	view: View,
	world: World,
): readonly string[] {
	const { settings, uptime } = world;
	if (settings.fencing.mode === 'none') return [];
	return [...hosts.values()].flatMap(({ host, vector, verdict, incident }) => {
		const { power, held } = view.hosts[host] ?? emptyState;
		const fell = failedAt(view.hosts[host]);
		if (verdict !== 'recovery' || !isUnreachable(vector) || incident || fell === null) return [];
		const isFree = Object.keys(held).every((gate) => gate === 'outvoted');
		const isEarly = uptime - fell < gracePeriodMs(vector, settings) / 1000 - timers.powerLossGrace;
		return isFree && isEarly && (power === null || power.read < fell) ? [host] : [];
	});
}

/** Whether this controller has just read a host off, for as long as `readings` take, and since it fell silent. */
export function hasLostPower(
	{ vector }: HostFacts,
	state: HostState,
	{ settings: { fencing }, uptime }: World,
): boolean {
	const { power } = state;
	const fell = failedAt(state);
	if (fencing.mode === 'none' || power?.says !== 'off' || !isUnreachable(vector)) return false;
	const isFresh =
		fell !== null && power.since >= fell && uptime - power.since <= timers.powerLossProofLifetime;
	// The clock counts in steps of 10 ms.
	return (
		isFresh &&
		(power.read - power.since) * 1000 > (fencing.readings - 1) * timersMs.powerReadingInterval - 50
	);
}

/** The view with what one host's BMC has said. */
export function withPower(view: View, host: string, power: Power): View {
	const opinion = view.hosts[host];
	return opinion ? { ...view, hosts: { ...view.hosts, [host]: { ...opinion, power } } } : view;
}
