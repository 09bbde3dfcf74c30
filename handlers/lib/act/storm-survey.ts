/**
 * Stores for all controllers what the end of a storm's hold depends on: when the BMCs of held hosts
 * last answered, and what Ceph and the capacity forecast say about the hosts whose time is ending.
 * The rules are in `decide/gates/storm-hold-end.ts`.
 */

import type { Context } from '../context.ts';
import { hasAnsweringBmc, surveyKeyOf, surveyOf } from '../decide/gates/storm-hold-end.ts';
import { isHeldByStormGates } from '../decide/host/state.ts';
import type { Plan } from '../decide/plan.ts';
import { addressObjection, hostIpIn } from '../decide/recovery/block-address.ts';
import { nameInNova } from '../decide/recovery/destinations.ts';
import type { Ceph } from '../io/ceph/ceph.ts';
import { putAnnotation } from '../kv/store.ts';
import { reasons } from '../messages/reasons.ts';
import { shorten } from '../messages/text.ts';
import { longestStormHoldMs } from '../model/settings.ts';
import { timers, timersMs } from '../model/timers.ts';
import type { HostFacts, World } from '../model/world.ts';

/** Returns why Ceph forbids fencing a host of a storm, or null if it does not. */
export type CephObjection = (host: string, world: World) => string | null;

type CephAnswer = Awaited<ReturnType<Ceph>>;

export function cephObjectionBy(clients: CephAnswer, health: CephAnswer | null): CephObjection {
	return (host, world) => {
		if (!clients.ok) return reasons.cephUnreadable(shorten(clients.error, 100));
		const address = hostIpIn(world.snapshots[world.settings.fencing.block ?? ''], host);
		if (clients.addresses.includes(address ?? '')) return reasons.stillConnectedToCeph;
		if (health?.ok === false) return reasons.cephCannotWrite(shorten(health.error, 100));
		return addressObjection(host, world, clients.addresses);
	};
}

/** Asks Ceph once for all hosts. Without `fencing.block` it cannot be asked, and has no objection. */
export async function readCephObjection({ ceph, settings }: Context): Promise<CephObjection> {
	if (settings.fencing.block === undefined) return () => null;
	if (!ceph) return () => reasons.cephNotQueried;
	return cephObjectionBy(...(await Promise.all([ceph('clients'), ceph('test-health')])));
}

async function readObjections(due: readonly HostFacts[], world: World, context: Context) {
	if (due.length === 0) return {};
	const cephObjection = await readCephObjection(context);
	const fitsElsewhere = context.readForecast?.() ?? null;
	const forecastObjection = (facts: HostFacts) => {
		const fits = fitsElsewhere === null || fitsElsewhere[nameInNova(facts, world)];
		if (fits !== undefined) return fits ? null : reasons.vmsWouldNotFit;
		return world.settings.storm.recoverAfterMs === undefined ? reasons.forecastTooOld : null;
	};
	return Object.fromEntries(
		due.map((facts) => [facts.host, cephObjection(facts.host, world) ?? forecastObjection(facts)]),
	);
}

export async function surveyStorm(current: Plan, context: Context): Promise<void> {
	const { hosts, world, stormHoldEnds } = current;
	const { settings, stored, uptime, now } = world;
	const holdMs = longestStormHoldMs(settings);
	if (holdMs === 0) return;
	const secondsLeft = ({ host }: HostFacts) =>
		(stormHoldEnds.byHost.get(host)?.at ?? Infinity) - uptime;
	const waiting = [...hosts.values()].filter((facts) => secondsLeft(facts) < Infinity);
	if (waiting.length > 0)
		context.requestForecast?.(waiting.map((facts) => nameInNova(facts, world)));

	const last = surveyOf(world);
	const due = waiting.filter((facts) => secondsLeft(facts) <= timers.checkInterval);
	// Ceph ends a host's session at about the time at which the shortest hold ends.
	const isAwaited = due.some(
		(facts) => last?.objections[facts.host] !== null && -secondsLeft(facts) < timers.voteSkew,
	);
	const intervalMs = isAwaited ? timersMs.cycleRetry : timersMs.stormSurveyLifetime / 3;
	if (Math.abs(now - (last?.at ?? 0)) < intervalMs) return;

	const answering = [...hosts.values()].filter(
		({ host, last: state }) => isHeldByStormGates(state) && hasAnsweringBmc(host, world),
	);
	if (due.length + answering.length === 0) return;
	const answered_at = Object.fromEntries([
		...Object.entries(last?.answered_at ?? {}).filter(([, at]) => now - at < holdMs),
		...answering.map(({ host }) => [host, now]),
	]);
	const objections = await readObjections(due, world, context);
	const survey = { version: 1, at: now, objections, answered_at } as const;
	await putAnnotation(context, stored, 'dark-hosts', surveyKeyOf(world), survey);
}
