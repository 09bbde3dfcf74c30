/**
 * Decides for the hosts that are down whose VMs fit on the others. The timed end of a storm's hold waits
 * for this answer, so its cost must stay small when many hosts are down.
 */

import { hostMatcher } from '#core/model/host-match.ts';
import { hostIdOf } from '#core/model/names.ts';
import {
	createContext,
	type ForecastContext,
	movesOf,
	ordersToTry,
	refusedCountsByOrder,
} from './evacuations.ts';
import { MassPlacement } from './mass-placement.ts';

/**
 * If not all hosts fit, the search for those that do ends after this much work, as `MassPlacement` counts
 * it. That is enough to decide each host of a few racks. In a larger outage, the hosts near the limit stay
 * undecided, and are refused. A later forecast admits them if the others' VMs have left room.
 */
const searchSteps = { perVmOfCloud: 24, atLeast: 300_000 };

/**
 * Returns the hosts whose VMs fit together. A host is admitted if its VMs fit beside those of the
 * admitted hosts before it. Whole groups are tried at once, and halved if they do not fit.
 */
export function admitHosts(hosts: readonly string[], context: ForecastContext) {
	const { cloud, schedulers } = context;
	const placements = schedulers.map((scheduler) => new MassPlacement(cloud, scheduler));
	const countSteps = () => placements.reduce((sum, { steps }) => sum + steps, 0);
	const maxSteps = Math.max(searchSteps.atLeast, searchSteps.perVmOfCloud * cloud.vms.length);
	const admitted: string[] = [];
	const fitBesideAdmitted = (group: readonly string[]) => {
		const [given, reversed, smallFirst, largeFirst] = ordersToTry(
			movesOf([...admitted, ...group], context),
			0,
		);
		// Small VMs use up the gaps that large ones need, so that order fails most often.
		return [smallFirst, given, reversed, largeFirst].every((order = []) =>
			placements.every((placement) => placement.placesAll(order)),
		);
	};
	/** Returns whether the whole group was admitted. */
	function admit(group: readonly string[], { isTooLarge = false } = {}): boolean {
		if (group.length === 0 || countSteps() > maxSteps) return false;
		if (!isTooLarge && fitBesideAdmitted(group)) {
			admitted.push(...group);
			return true;
		}
		if (group.length === 1) return false;
		const half = Math.ceil(group.length / 2);
		admit(group.slice(half), { isTooLarge: admit(group.slice(0, half)) });
		return false;
	}
	admit(hosts);
	return { admitted, steps: countSteps() };
}

/**
 * Returns, for each name of a request, the hosts that Nova has under that name, whatever their domains.
 * The list of hypervisors is cached for hours, and may lack a host that has VMs.
 */
function hostsByRequestedName(names: readonly string[], { cloud, vmsOn }: ForecastContext) {
	const known = [...vmsOn.keys(), ...cloud.hosts.map(({ name }) => name)];
	const nameOf = new Map(known.map((name) => [hostIdOf(name), name]));
	const match = hostMatcher(new Set(nameOf.keys()));
	return new Map(names.map((name) => [name, match(name).flatMap((id) => nameOf.get(id) ?? [])]));
}

function withHostsDown(failed: ReadonlySet<string>, context: ForecastContext): ForecastContext {
	if (![...failed].some((host) => context.upHosts.has(host))) return context;
	const { cloud } = context;
	const hosts = cloud.hosts.map((one) => (failed.has(one.name) ? { ...one, isUp: false } : one));
	return createContext({ ...cloud, hosts });
}

/**
 * Returns by host that is down or `requested` whether its VMs fit. Every requested name gets an
 * answer, because a cycle waits for it. A name that Nova does not have stands for no VMs.
 */
export function downHostsThatFit(
	requested: readonly string[],
	listed: ForecastContext,
): Record<string, boolean> {
	const hostsOf = hostsByRequestedName(requested, listed);
	const failed = new Set([...hostsOf.values()].flat());
	const context = withHostsDown(failed, listed);
	const downInNova = listed.cloud.hosts.flatMap(({ name, isUp }) => (isUp ? [] : [name]));
	const down = [...new Set([...failed, ...downInNova])].sort();
	// A host whose VMs do not even fit alone would only prolong the search.
	const candidates = down.filter((host) =>
		refusedCountsByOrder([host], 0, context).every((count) => count === 0),
	);
	const hasMoves = (host: string) => context.movedVmsOn(host).length > 0;
	const withMoves = candidates.filter(hasMoves);
	const fitting = new Set([
		...candidates.filter((host) => !hasMoves(host)),
		...(withMoves.length > 1 ? admitHosts(withMoves, context).admitted : withMoves),
	]);
	return Object.fromEntries([
		...down.map((host) => [host, fitting.has(host)]),
		...[...hostsOf].map(([name, hosts]) => [name, hosts.every((host) => fitting.has(host))]),
	]);
}
