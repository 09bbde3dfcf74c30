/** Compares what happened in a run with what its scenario expects. */

import type { Cloud } from '#cli/simulator/cloud.ts';
import type { Scenario } from './scenario.ts';

/** Returns the seconds from each failure to its report, and every deviation from the expected result. */
export function judge(scenario: Scenario, cloud: Cloud) {
	const delays: number[] = [];
	const deviations: string[] = [];
	const unmatched = cloud.masakari.stoppedNotifications;
	for (const [host, since, minDelay = 0] of scenario.expected.toReversed()) {
		const i = unmatched.findIndex((row) => row.host === host && row.createdAt >= since + minDelay);
		const [found] = i < 0 ? [] : unmatched.splice(i, 1);
		if (found) delays.push(found.createdAt - since);
		else deviations.push(`${host} is missed`);
	}
	for (const row of unmatched)
		deviations.push(`${row.host} is reported at ${row.createdAt.toFixed(0)}`);
	const hostsBy = {
		poweredOff: [...cloud.power.poweredOff],
		forcedDown: cloud.hosts.filter((host) => cloud.nova.serviceOf(host).flags.isForcedDown),
	};
	for (const action of ['poweredOff', 'forcedDown'] as const) {
		const actual = hostsBy[action].sort().join();
		if (actual !== (scenario[action] ?? []).join()) deviations.push(`${action} is [${actual}]`);
	}
	const blocked = [...cloud.ceph.blocked].map((address) => address.split('.')[0]).sort();
	if (blocked.join() !== (scenario.blocked ?? []).join())
		deviations.push(`blocked is [${blocked}]`);
	return { delays, deviations };
}
