/** The metrics about links: those that the controllers agree on, and those of this one's sweeps. */

import { levelNames } from '../../messages/findings.ts';
import { groupedLinkFindings, type LinkFinding } from '../findings/hosts/link-findings.ts';
import { medianRoundTripMs, type Pings } from '../links/pings.ts';
import type { Metric, MetricName, Sample } from './prometheus.ts';

const gauge = (name: MetricName, samples: readonly Sample[]): Metric => ({
	name,
	type: 'gauge',
	samples,
});

function labelsOf({ host, why, group }: LinkFinding) {
	const { network } = why;
	return group
		? { network }
		: { network, host: 'controller' in why ? why.controller : (host ?? '') };
}

/** Returns the metrics of checks/pipeline. They have no samples while no link is degraded. */
export function degradedLinkMetrics(findings: readonly LinkFinding[]): Metric[] {
	const unplanned = findings.filter(({ why }) => !('planned' in why));
	const alerts = groupedLinkFindings(unplanned).map((found) => ({
		labels: { ...labelsOf(found), level: levelNames[found.level] },
		value: found.group?.names.length ?? 1,
	}));
	const losses = findings.map((found) => {
		return { labels: labelsOf(found), value: found.why.loss_percent / 100 };
	});
	return [gauge('links_degraded', alerts), gauge('link_loss_ratio', losses)];
}

/** What a run of checks/links has found on one network. */
export interface SweepSummary {
	readonly network: string;
	/** How many links it measures, and how many it cannot, because pings get lost there anyway. */
	readonly measured: number;
	readonly unmeasured: number;
	/** Those of its sweeps that went to the measured links. */
	readonly pings: Pings;
}

/** Returns the metrics of checks/links. */
export function sweepMetrics(summaries: readonly SweepSummary[]): Metric[] {
	const samplesOf = (read: (summary: SweepSummary) => number | null): Sample[] =>
		summaries.flatMap((summary) => {
			const value = read(summary);
			return value === null ? [] : [{ labels: { network: summary.network }, value }];
		});
	const lossRatio = ({ pings }: SweepSummary) =>
		pings.length > 0 ? pings.filter((ms) => ms === null).length / pings.length : null;
	const roundTripSeconds = ({ pings }: SweepSummary) => {
		const ms = medianRoundTripMs(pings);
		return ms === null ? null : Math.round(ms * 1000) / 1e6;
	};
	return [
		gauge(
			'links_measured',
			samplesOf(({ measured }) => measured),
		),
		gauge('network_loss_ratio', samplesOf(lossRatio)),
		gauge('network_round_trip_seconds', samplesOf(roundTripSeconds)),
	];
}
