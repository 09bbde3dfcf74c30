/** Runs one sample on the simulator, with hostmonitor or with the model of masakari-monitors. */

import {
	queueAndSendEvents,
	queueInKv,
	type Sender,
	type UpdateQueue,
} from '../../../../handlers/lib/act/send-events.ts';
import { alive } from '../../../../handlers/lib/decide/network/reading.ts';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import { HostmonitorError } from '../../../../handlers/lib/errors.ts';
import type { QueuedEvent } from '../../../../handlers/lib/model/event.ts';
import type { Settings } from '../../../../handlers/lib/model/settings.ts';
import { observe } from '../../../../handlers/lib/observe.ts';
import {
	controllerProblemTrigger,
	decideTriggers,
} from '../../../../handlers/lib/report/event-triggers.ts';
import { finding } from '../../../../handlers/lib/report/findings.ts';
import type { EventTrigger } from '../../../../handlers/lib/report/trigger.ts';
import { Cloud, type Controller } from '../../../../scripts/lib/simulator/cloud.ts';
import { openContext } from '../../../../scripts/lib/simulator/context.ts';
import { Networks } from '../../../../scripts/lib/simulator/networks.ts';
import { Process } from '../../../../scripts/lib/simulator/process.ts';
import { Timeline } from '../../../../scripts/lib/simulator/timeline.ts';
import { clearCaches } from '../../../fixtures/simulator/memo.ts';
import { controllers, hosts, networks, type Sample } from './faults.ts';
import type { Outcome } from './tally.ts';
import { openUpstreamMonitor } from './upstream.ts';

function cutLinks(links: Networks, { outages, startsAt, cutNetworks }: Sample): void {
	for (const { node, after, seconds } of outages)
		links.cut(node, startsAt + after, startsAt + after + seconds, cutNetworks);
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
	cutLinks(links, sample);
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

const [eventsIntervalSeconds, eventsTimeoutSeconds] = [10, 80];

/** Runs the steps of `checks/events` on a controller, which the simulator itself does not. */
function startEventsCheck(
	cloud: Cloud,
	machine: Controller,
	onEvent: (event: QueuedEvent) => void,
): void {
	const { time } = cloud;
	const sender: Sender = {
		self: machine.name,
		now: () => Math.round(time.wallTimeMs + machine.clockOffsetMs),
		hasTimeToSend: () => true,
		send: async (event) => {
			onEvent(event);
			return null;
		},
	};
	let localQueue: Awaited<ReturnType<UpdateQueue>> = [];
	const updateLocalQueue: UpdateQueue = async (update) => {
		localQueue = update(localQueue);
		return localQueue;
	};

	async function check(process: Process): Promise<void> {
		const triggers: EventTrigger[] = [];
		try {
			const context = openContext({ environment: cloud, machine, process, observer: {} }, 0, 0);
			const observation = decideTriggers(plan(await observe(context)));
			await queueAndSendEvents(queueInKv(context.uninterruptibleKv), observation, sender);
		} catch (error) {
			if (!(error instanceof HostmonitorError)) throw error;
			const unreadable = finding('hub-unreadable', 2, { error: error.message });
			triggers.push(controllerProblemTrigger(unreadable));
		}
		await queueAndSendEvents(updateLocalQueue, { triggers, isBack: () => false }, sender);
	}

	function startUnlessRunning(previous: Process | null): void {
		const process = previous?.isAlive ? previous : new Process(time, cloud.faults);
		time.after(eventsIntervalSeconds, () => startUnlessRunning(process));
		if (process === previous) return;
		process.after(eventsTimeoutSeconds, () => process.end('exit'));
		process.after(0, () => {
			check(process)
				.catch((error: unknown) => cloud.bugs.push(error))
				.finally(() => process.end('exit'));
		});
	}
	time.after(time.between(0, eventsIntervalSeconds), () => startUnlessRunning(null));
}

/** Runs the product's own checks and handlers on three controllers. */
export async function simulateHostmonitor(sample: Sample, settings: Settings): Promise<Outcome> {
	clearCaches();
	const cloud = new Cloud(sample.seed, hosts, settings, controllers);
	cloud.skipsIdleCycles = true;
	cloud.masakari.recoverySuccessRate = 1;
	cutLinks(cloud.networks, sample);
	cloud.power.bmcReading = (host) => {
		const outage = sample.outages.find(({ node }) => node === host);
		return outage?.bmc && cloud.time.seconds >= sample.startsAt + outage.after ? outage.bmc : 'on';
	};
	// A host that dies and reboots by itself has had a panic.
	for (const { node, cause, after, seconds } of settings.fencing.kdump ? sample.outages : []) {
		const at = sample.startsAt + after;
		if (cause === 'death' && seconds < Infinity)
			cloud.crashKernels.boot(node, at, settings.hub, at + seconds / 2);
	}
	const pages: string[] = [];
	for (const controller of cloud.controllers) {
		controller.hasWatches = true;
		startEventsCheck(cloud, controller, ({ level, text }) => {
			if (level === 'critical') pages.push(text);
		});
	}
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
