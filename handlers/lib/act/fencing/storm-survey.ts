/**
 * Hosts that fail together (a storm) are held, and not evacuated. With `storm.recover_after` or
 * `fencing.block_after`, that hold ends after a time, but only on conditions. Some of those are too
 * slow to read in every cycle, or must be remembered, so this file stores them in KV for all
 * controllers. That value, the annotation `dark-hosts`, is called the survey. It has:
 *
 * - for each host whose hold is about to end, whether Ceph or the capacity forecast forbids fencing
 *   it;
 * - for each held host, when its BMC last answered.
 *
 * The rules that use the survey are in `decide/gates/storm-hold-end.ts`.
 */

import type { Seconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import { addressObjection, hostIpIn } from '../../decide/fencing/block-address.ts';
import { isIdleDestination, nameInNova } from '../../decide/gates/destinations.ts';
import { hasAnsweringBmc, surveyKeyOf, surveyOf } from '../../decide/gates/storm-hold-end.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { isHeldByStormGates } from '../../decide/host/state.ts';
import type { Plan } from '../../decide/plan.ts';
import type { Ceph } from '../../io/ceph/ceph.ts';
import { putAnnotation } from '../../kv/store.ts';
import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { longestStormHoldMs } from '../../model/settings.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { hasIdleGuest, isBeingCreated, wasRunning } from '../../model/vm-condition.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { readAllVms } from '../../observe/nova.ts';

/** Returns why Ceph forbids fencing a host of a storm, or null if it does not. */
export type CephObjection = (host: string, world: World) => string | null;

type CephAnswer = Awaited<ReturnType<Ceph>>;

/**
 * Turns Ceph's answers into a check for single hosts. Fencing is forbidden if Ceph cannot be read
 * or cannot write, or if the host is still connected to Ceph, so that its VMs may be working. It is
 * also forbidden if the missing connection proves nothing, because Ceph's monitors have only just
 * formed their quorum, or because Ceph may know the host by another address. `health` is null if it
 * was not asked for.
 */
export function cephObjectionBy(clients: CephAnswer, health: CephAnswer | null): CephObjection {
	return (host, world) => {
		if (!clients.ok) return reasons.cephUnreadable(shorten(clients.error, 100));
		const address = hostIpIn(world.snapshots[world.settings.fencing.block ?? ''], host);
		if (clients.addresses.includes(address ?? '')) return reasons.stillConnectedToCeph;
		if (clients.isIncomplete) return reasons.cephQuorumYoung;
		if (health?.ok === false) return reasons.cephCannotWrite(shorten(health.error, 100));
		if (isIdleDestination(evaluateHost(host, world), world)) return null;
		return addressObjection(host, world, clients.addresses);
	};
}

/**
 * Asks Ceph once for all hosts. Without `fencing.block`, hostmonitor does not use Ceph, and the
 * returned check forbids nothing.
 */
export async function readCephObjection({ ceph, settings }: Context): Promise<CephObjection> {
	if (settings.fencing.block === undefined) return () => null;
	if (!ceph) return () => reasons.cephNotQueried;
	return cephObjectionBy(...(await Promise.all([ceph('clients'), ceph('test-health')])));
}

/**
 * Returns an objection if a host counts as idle, and Nova does not confirm that now. Its list of VMs
 * is minutes old, and a VM may have been started there since.
 */
export async function readIdleObjection(facts: HostFacts, world: World, context: Context) {
	if (world.settings.fencing.block === undefined || !isIdleDestination(facts, world)) return null;
	const vms = context.nova && (await readAllVms(nameInNova(facts, world), context.nova));
	if (!vms?.ok) return reasons.novaDoesNotAnswer;
	return vms.value.some((vm) => wasRunning(vm) || hasIdleGuest(vm) || isBeingCreated(vm))
		? reasons.mayReachItsDisks
		: null;
}

type Forecast = Readonly<Record<string, boolean>>;

/**
 * Asks for a forecast that takes these hosts for failed, and returns it if it is ready. One that lacks
 * any of them has counted that host's room as free, and so says nothing about the others either.
 */
function forecastFor(names: readonly string[], context: Context): Forecast | null {
	if (names.length === 0) return null;
	context.requestForecast?.(names);
	const forecast = context.readForecast?.();
	return forecast && names.every((name) => Object.hasOwn(forecast, name)) ? forecast : null;
}

/**
 * Returns for each host in `due` why Ceph, Nova's list of its VMs or the capacity forecast forbids
 * fencing it, or null if none does.
 */
async function readObjections(
	due: readonly HostFacts[],
	forecast: Forecast | null,
	world: World,
	context: Context,
) {
	if (due.length === 0) return {};
	const cephObjection = await readCephObjection(context);
	const forecastObjection = (facts: HostFacts) => {
		if (forecast === null) return reasons.forecastAwaited;
		return forecast[nameInNova(facts, world)] ? null : reasons.vmsWouldNotFit;
	};
	const entries = await mapWithLimit(due, maxParallelRequests, async (facts) => {
		const objection =
			cephObjection(facts.host, world) ??
			(await readIdleObjection(facts, world, context)) ??
			forecastObjection(facts);
		return [facts.host, objection] as const;
	});
	return Object.fromEntries(entries);
}

/**
 * Returns the age at which this controller renews the survey. `objections` are the stored ones of the
 * hosts that are due, and undefined for a host without an entry.
 */
function renewalAgeMs(
	objections: readonly (string | null | undefined)[],
	{ hasForecast, mayChangeSoon }: { hasForecast: boolean; mayChangeSoon: boolean },
): number {
	if (hasForecast && objections.includes(reasons.forecastAwaited)) return 0;
	// Each controller makes its own forecast. One that has none lets the others renew the survey first.
	if (!hasForecast && objections.length > 0 && !objections.includes(undefined))
		return timersMs.stormSurveyLifetime / 2;
	return mayChangeSoon ? timersMs.cycleRetry : timersMs.stormSurveyLifetime / 3;
}

/** Renews the survey in KV, if a held host needs it and no controller has renewed it recently. */
export async function surveyStorm(current: Plan, context: Context): Promise<void> {
	const { hosts, world, stormHoldEnds } = current;
	const { settings, stored, uptime, now } = world;
	const holdMs = longestStormHoldMs(settings);
	if (holdMs === 0) return;
	// The time until the end of a host's hold is due. It is negative after that, and Infinity if no end is
	// scheduled.
	const secondsLeft = ({ host }: HostFacts): Seconds =>
		(stormHoldEnds.byHost.get(host)?.dueAt ?? Infinity) - uptime;
	const waiting = [...hosts.values()].filter((facts) => secondsLeft(facts) < Infinity);
	const forecast = forecastFor(
		waiting.map((facts) => nameInNova(facts, world)),
		context,
	);

	const lastSurvey = surveyOf(world);
	const due = waiting.filter((facts) => secondsLeft(facts) <= timers.checkInterval);
	// Ceph drops the session of a dead host at about the time at which the shortest allowed hold
	// ends. So an objection at that time may be gone seconds later. The survey is therefore renewed
	// more often while a host has an objection or no entry, until `timers.voteSkew` after the end of
	// its hold.
	const mayChangeSoon = due.some(
		(facts) => lastSurvey?.objections[facts.host] !== null && -secondsLeft(facts) < timers.voteSkew,
	);
	const intervalMs = renewalAgeMs(
		due.map(({ host }) => lastSurvey?.objections[host]),
		{ hasForecast: forecast !== null, mayChangeSoon },
	);
	if (Math.abs(now - (lastSurvey?.at ?? 0)) < intervalMs) return;

	const answering = [...hosts.values()].filter(
		({ host, last: state }) => isHeldByStormGates(state) && hasAnsweringBmc(host, world),
	);
	if (due.length + answering.length === 0) return;
	// A host is blocked in Ceph only after its BMC has been silent for a whole hold. An answer that
	// is older than the longest hold no longer matters, and is dropped.
	const answered_at = Object.fromEntries([
		...Object.entries(lastSurvey?.answered_at ?? {}).filter(([, at]) => now - at < holdMs),
		...answering.map(({ host }) => [host, now]),
	]);
	const objections = await readObjections(due, forecast, world, context);
	const survey = { version: 1, at: now, objections, answered_at } as const;
	await putAnnotation(context, stored, 'dark-hosts', surveyKeyOf(world), survey);
}
