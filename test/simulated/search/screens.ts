/** What `status`, `vms` and `history` would print after a cycle. Their own functions make it. */

import type { Finding } from '#checks/model/finding.ts';
import { withHostGroups } from '#checks/report/findings/pipeline/host-groups.ts';
import { type Outage, outagesIn } from '#checks/report/history/outages.ts';
import { hostReportsOf } from '#checks/report/status/host-report.ts';
import { groupFindings } from '#checks/report/status/overview.ts';
import { outlookText, powerText } from '#cli/operate/affected.ts';
import type { Plan } from '#core/decide/plan.ts';
import { allStrayGuests } from '#core/model/stored-vm-lists.ts';
import type { ListedVm } from '#core/model/vm-list.ts';
import { downVmsIn, storedHostVms } from '#core/vms/decide/host-vms.ts';

export interface HostOnScreens {
	readonly host: string;
	/** Its findings, and those of them that `status --all` leaves out. */
	readonly findings: readonly Finding[];
	readonly hidden: readonly Finding[];
	/** The columns of `status`. */
	readonly power: string;
	readonly next: string;
	/** What `vms` lists of it. A VM that has moved here is on the list of its old host. */
	readonly downVms: readonly ListedVm[];
	/** The ids of the VMs of all hosts that `vms` names as perhaps down by a replayed stop. */
	readonly replayedStops: readonly string[];
	/** Its ongoing outage in `history`. */
	readonly outage: Outage | undefined;
}

/** Returns the hosts that have a finding and a row in `status`. */
export function screensOf(plan: Plan, all: readonly Finding[]): HostOnScreens[] {
	const { world } = plan;
	const troubled = [...plan.hosts.values()].filter(({ host }) => all.some((f) => f.host === host));
	if (troubled.length === 0) return [];
	const [outages, down] = [outagesIn(world), downVmsIn(storedHostVms(world))];
	const shownCodes = groupFindings(withHostGroups(all, plan)).map(({ first }) => first.code);
	const replayedStops = [...allStrayGuests(world.stored)].flatMap(([id, { guest }]) =>
		guest.action === 'stop' ? id : [],
	);
	const reportOn = hostReportsOf(plan, all);
	return troubled.map(({ host }) => {
		const report = reportOn(host);
		const { findings } = report;
		return {
			host,
			findings,
			hidden: findings.filter(({ code }) => !shownCodes.includes(code)),
			power: powerText(report),
			next: outlookText(report),
			downVms: down.flatMap(({ vm, of }) => (of.facts.host === host || vm.on === host ? vm : [])),
			replayedStops,
			outage: outages.find((outage) => outage.host === host && outage.end === null),
		};
	});
}
