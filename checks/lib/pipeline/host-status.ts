/** The value of the KV key `status/HOST`. Other tools rely on its keys, and on the names of its stages. */

import { vectorsOf } from '#core/decide/network/snapshot.ts';
import type { Plan } from '#core/decide/plan.ts';
import { overrideText, timeText } from '#core/messages/text.ts';
import type { Verdict } from '#core/model/matrix.ts';
import { levelNames } from '../messages/findings.ts';
import type { Code, Finding } from '../model/finding.ts';
import { decidePipelineFindings } from '../report/findings/pipeline/pipeline-findings.ts';
import { type HostReport, hostReportsOf } from '../report/status/host-report.ts';

/** It has no running clock, because each change is a write to KV, and fires the watches. */
export interface HostStatus {
	readonly version: 1;
	readonly host: string;
	readonly networks: HostReport['networks'];
	readonly verdict: Verdict;
	readonly stage: HostReport['stage'];
	readonly held_by: HostReport['heldBy'];
	readonly needs_operator?: true;
	/** Its worst finding. */
	readonly finding?: { readonly level: string; readonly code: Code };
	readonly failed_at?: string;
	readonly reported_at?: string;
	readonly vms_down?: number;
	readonly vms_unconfirmed?: number;
	readonly maintenance?: string;
}

function hostStatusOf(report: HostReport): HostStatus {
	const { facts, networks, stage, heldBy, failedAt, downVms, needsOperator } = report;
	const [{ host, verdict, incident, maintenance }, [worst]] = [facts, report.findings];
	return {
		version: 1,
		host,
		networks,
		verdict,
		stage,
		held_by: heldBy,
		...(needsOperator && { needs_operator: true }),
		...(worst && { finding: { level: levelNames[worst.level], code: worst.code } }),
		...(failedAt !== null && { failed_at: timeText(failedAt) }),
		...(incident?.notified_at && { reported_at: timeText(incident.notified_at) }),
		...(downVms.down > 0 && { vms_down: downVms.down }),
		...(downVms.unconfirmed > 0 && { vms_unconfirmed: downVms.unconfirmed }),
		...(maintenance && {
			maintenance:
				maintenance.kind === 'consul-maint' ? 'consul maint' : overrideText(maintenance.said),
		}),
	};
}

/** Returns the status of each monitored host. Those in trouble come first, so that they are written first. */
export function hostStatusesOf(
	plan: Plan,
	findings: readonly Finding[] = decidePipelineFindings(plan),
): HostStatus[] {
	const { settings, snapshots } = plan.world;
	const hosts = [...vectorsOf(settings, snapshots).keys()];
	const rankOf = ({ stage }: HostStatus) => Number(stage === 'healthy');
	return hosts
		.map(hostReportsOf(plan, findings))
		.map(hostStatusOf)
		.sort((a, b) => rankOf(a) - rankOf(b) || (a.host < b.host ? -1 : 1));
}
