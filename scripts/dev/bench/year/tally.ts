/** Judges what a monitor did in each sample, and adds that up to the figures of a year. */

import type { Downtime } from './downtime.ts';
import { hosts, type Outage, operatorSeconds, type Sample } from './faults.ts';

/** What a monitor did in one sample. */
export interface Outcome {
	/** The notifications that Masakari accepted, oldest first. */
	readonly notifications: readonly { readonly host: string; readonly at: number }[];
	/** The hosts that were powered off or blocked, or from which Nova has moved a VM. */
	readonly restarted: ReadonlySet<string>;
	/** The number of critical events. */
	readonly pages: number;
	/** The hosts that those events name. */
	readonly pagedHosts: ReadonlySet<string>;
	readonly downtime: Downtime;
}

export interface Result {
	readonly sample: Pick<Sample, 'weight' | 'startsAt' | 'outages'>;
	readonly outcome: Outcome;
}

/** The figures of a year. Each sample counts with its weight. */
export interface Tally {
	/** Running hosts that were reported or powered off for nothing, by the cause of their outage. */
	readonly needless: Readonly<Record<'blip' | 'link' | 'switch', number>>;
	/** Those of them whose VMs were restarted. The others were back before Masakari's wait ended. */
	readonly needlessRestarts: number;
	/** Running hosts that were evacuated behind a switch which stayed down for at least `deadSwitchSeconds`. */
	readonly behindDeadSwitch: number;
	readonly dead: number;
	/** Dead hosts that were not reported in time, and did not reboot by themselves. */
	readonly waitedForOperator: number;
	/** Those of them that were the only host with an outage. */
	readonly waitedAlone: number;
	/** Those of them that no page named. */
	readonly waitedWithoutPage: number;
	/** Dead hosts that rebooted without having been reported. */
	readonly rebootedUnreported: number;
	/** From a death to its notification. Null if no dead host was reported. */
	readonly seconds: { readonly median: number; readonly worst: number } | null;
	readonly pages: number;
	/** Summed over the VMs. */
	readonly downMinutes: number;
	readonly twiceMinutes: number;
	readonly twoWritersMinutes: number;
	/** VMs that were down until an operator responded. */
	readonly leftToOperator: number;
}

/** A running host whose link is back within this time gains nothing from a restart of its VMs. */
export const shortOutageSeconds = 120;

/** VMs that are without network and disks for this long are better off on another host. */
export const deadSwitchSeconds = 600;

export const isWorthEvacuating = ({ cause, seconds }: Outage): boolean =>
	cause === 'death' || seconds >= (cause === 'switch' ? deadSwitchSeconds : shortOutageSeconds);

interface Delay {
	readonly seconds: number;
	readonly weight: number;
}

function medianAndWorst(delays: readonly Delay[]): Tally['seconds'] {
	const sorted = delays.toSorted((a, b) => a.seconds - b.seconds);
	const worst = sorted.at(-1)?.seconds ?? Number.NaN;
	let remaining = sorted.reduce((sum, { weight }) => sum + weight, 0) / 2;
	for (const { seconds, weight } of sorted) {
		remaining -= weight;
		if (remaining <= 0) return { median: seconds, worst };
	}
	return null;
}

export function tally(results: readonly Result[]): Tally {
	const needless = { blip: 0, link: 0, switch: 0 };
	const sums = {
		needlessRestarts: 0,
		behindDeadSwitch: 0,
		dead: 0,
		waitedForOperator: 0,
		waitedAlone: 0,
		waitedWithoutPage: 0,
		rebootedUnreported: 0,
		pages: 0,
		downMinutes: 0,
		twiceMinutes: 0,
		twoWritersMinutes: 0,
		leftToOperator: 0,
	};
	const delays: Delay[] = [];
	for (const { sample, outcome } of results) {
		const { weight, startsAt, outages } = sample;
		sums.pages += weight * outcome.pages;
		const { downSeconds, twiceSeconds, twoWritersSeconds, leftToOperator } = outcome.downtime;
		sums.downMinutes += (weight * downSeconds) / 60;
		sums.twiceMinutes += (weight * twiceSeconds) / 60;
		sums.twoWritersMinutes += (weight * twoWritersSeconds) / 60;
		sums.leftToOperator += weight * leftToOperator;
		for (const host of hosts) {
			const outage = outages.find(({ node }) => node === host);
			const notifiedAt = outcome.notifications.find((sent) => sent.host === host)?.at ?? Infinity;
			if (outage?.cause === 'death') {
				const seconds = notifiedAt - startsAt - outage.after;
				sums.dead += weight;
				if (seconds <= operatorSeconds) delays.push({ seconds, weight });
				else if (outage.seconds < Infinity) sums.rebootedUnreported += weight;
				else {
					sums.waitedForOperator += weight;
					if (outages.length === 1) sums.waitedAlone += weight;
					if (!outcome.pagedHosts.has(host)) sums.waitedWithoutPage += weight;
				}
			} else if (notifiedAt < Infinity || outcome.restarted.has(host)) {
				// A host without an outage of its own was hit by a fault at a controller.
				if (!outage || !isWorthEvacuating(outage)) {
					needless[outage?.cause ?? 'switch'] += weight;
					if (outcome.restarted.has(host)) sums.needlessRestarts += weight;
				} else if (outage.cause === 'switch') sums.behindDeadSwitch += weight;
			}
		}
	}
	return { needless, ...sums, seconds: medianAndWorst(delays) };
}
