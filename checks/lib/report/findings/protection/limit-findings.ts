/** Reports the limits that a cycle or a disk has reached, and a cloud that is about to outgrow them. */

import { maxHosts, maxKvValueBytes } from '#core/base/limits.ts';
import { maxQueriedHosts } from '#core/decide/gates/disks.ts';
import { isProbeSkipped } from '#core/decide/host/probes.ts';
import { maxHostsWithHeartbeats, neededHeartbeats } from '#core/decide/host/stored-heartbeats.ts';
import type { Plan } from '#core/decide/plan.ts';
import type { World } from '#core/model/world.ts';
import type { CycleLimit } from '../../../model/cloud-facts.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** Returns for each limit how many hosts it has left out, or less than one if none. */
function countLeftOut({ hosts, holds, view, ledger, ledgerToStore, world }: Plan) {
	const unhealthy = [...hosts.values()].filter(({ verdict }) => verdict !== 'none');
	const maxVmLists = maxQueriedHosts(world.settings);
	// A host that was shut down loses nothing without a probe.
	const failed = unhealthy.filter(({ left }) => left.length === 0);
	return {
		probes: failed.filter(({ host }) => isProbeSkipped(host, world)).length,
		states: unhealthy.filter(({ host }) => !view.hosts.has(host)).length,
		ledger: ledger.size - ledgerToStore.size,
		heartbeats: neededHeartbeats(world).length - maxHostsWithHeartbeats,
		'vm-disks': world.vms?.size === maxVmLists ? holds.size - maxVmLists : 0,
	} satisfies Record<CycleLimit, number>;
}

/** They only warn, because each host that is left out has a finding of its own. */
export const limitFindings = (plan: Plan): Finding<'limit-reached'>[] =>
	Object.entries(countLeftOut(plan)).flatMap(([limit, count]) =>
		count > 0
			? [finding('limit-reached', levels.warning, { limit: limit as CycleLimit, count })]
			: [],
	);

/** Reports the controllers that have stored that their disk is full, while they have a view. */
export const fullDiskFindings = ({ stored }: World): Finding<'disk-full'>[] =>
	Object.entries(stored.annotations['full-disk']).flatMap(([controller, { value }]) =>
		stored.views[controller]
			? [
					finding('disk-full', levels.warning, {
						controller,
						directory: value.directory,
						...(value.problem && { problem: value.problem }),
					}),
				]
			: [],
	);

/** The warning begins at this share of the supported size. */
const nearLimitShare = 0.8;

/** Warns of a cloud that is nearly too large. Long names lower the limit, since values list all hosts. */
export function cloudSizeFindings(hosts: readonly string[]): Finding[] {
	// The largest such value, `bmcs-read`, can have each name twice.
	const bytes = hosts.reduce((sum, host) => sum + 2 * host.length + 32, 0);
	const supported = Math.min(maxHosts, Math.floor((maxKvValueBytes * hosts.length) / bytes));
	return hosts.length >= nearLimitShare * supported
		? [finding('cloud-near-limit', levels.warning, { hosts: hosts.length, supported })]
		: [];
}
