/** Runs one sample on the simulator, with hostmonitor or with the model of masakari-monitors. */

import { Cloud } from '#cli/simulator/cloud.ts';
import { Networks } from '#cli/simulator/networks.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { Timeline } from '#cli/simulator/timeline.ts';
import { alive } from '#core/decide/network/reading.ts';
import type { Settings } from '#core/model/settings.ts';
import { clearCaches } from '#test/support/simulator/memo.ts';
import { controllers, hosts, networks, type Outage, type Sample } from './faults.ts';
import type { Outcome } from './tally.ts';
import { openUpstreamMonitor } from './upstream.ts';

function cutLink(links: Networks, { node, after, seconds }: Outage, sample: Sample): void {
	const at = sample.startsAt + after;
	links.cut(node, at, at + seconds, sample.cutNetworks);
}

/** masakari-monitors' options `monitoring_interval` and `monitoring_samples`. */
export interface Polling {
	readonly intervalSeconds: number;
	readonly sampleCount: number;
}

/** The model polls the gossip of the first controller, so it needs only the simulated networks. */
export async function simulateUpstream(
	sample: Sample,
	{ intervalSeconds, sampleCount }: Polling,
): Promise<Outcome> {
	const time = new Timeline(sample.seed);
	const links = new Networks(time, networks, controllers, hosts);
	for (const outage of sample.outages) cutLink(links, outage, sample);
	const agents = networks.map((network) => links.agentOf(controllers[0], network));
	const monitors = hosts.map((host) => ({ host, shouldNotify: openUpstreamMonitor(sampleCount) }));
	const notifications: Outcome['notifications'][number][] = [];
	for (let at = sample.pollPhase * intervalSeconds; at <= sample.endsAt; at += intervalSeconds) {
		await time.runUntil(at);
		for (const { host, shouldNotify } of monitors) {
			const health = agents.map(({ members }) => members.get(host)?.Status === alive);
			if (shouldNotify(health)) notifications.push({ host, at });
		}
	}
	return { notifications, poweredOff: new Set(), pages: 0, pagedHosts: new Set() };
}

/** A host that dies and reboots by itself has had a panic. Its dump takes half of that time. */
function kill(cloud: Cloud, outage: Outage, { startsAt }: Sample, { fencing }: Settings): void {
	const { node, after, seconds, bmc } = outage;
	const [machine, at] = [cloud.machine(node), startsAt + after];
	if (!fencing.kdump || seconds === Infinity) {
		machine.fail(bmc ? 'off' : 'hung', at, at + seconds);
		return;
	}
	cloud.time.at(at, () => {
		machine.enter('dumping');
		machine.later(seconds / 2, () => machine.stopFor('hung', seconds / 2));
	});
}

/** Runs the product's own checks and handlers on three controllers. */
export async function simulateHostmonitor(sample: Sample, settings: Settings): Promise<Outcome> {
	clearCaches();
	const cloud = new Cloud(sample.seed, hosts, settings, controllers);
	cloud.skipsIdleCycles = true;
	for (const outage of sample.outages) {
		if (outage.cause === 'death') kill(cloud, outage, sample, settings);
		else cutLink(cloud.networks, outage, sample);
	}
	cloud.power.bmcReading = (host) => {
		const outage = sample.outages.find(({ node, bmc }) => node === host && bmc === 'nothing');
		const isSilent =
			outage?.cause === 'death'
				? cloud.machine(host).state === 'off'
				: outage && !cloud.networks.on('management').isOnline(host);
		return isSilent ? 'nothing' : 'on';
	};
	for (const controller of cloud.controllers) controller.hasWatches = true;
	const pages: string[] = [];
	new Programs(cloud).startChecks(({ level, text }) => {
		if (level === 'critical') pages.push(text);
	});
	await cloud.time.runUntil(sample.endsAt);
	if (cloud.bugs.length > 0) throw cloud.bugs[0];
	return {
		notifications: cloud.masakari.stoppedNotifications.map(({ host, createdAt: at }) => ({
			host,
			at,
		})),
		poweredOff: cloud.power.poweredOff,
		pages: pages.length,
		pagedHosts: new Set(hosts.filter((host) => pages.some((text) => text.includes(host)))),
	};
}
