/**
 * The four stories of `npm run demo`. The demo fails only for a wrong power-off, notification or VM.
 * All else is narration, which a busy machine may delay or change.
 */

import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import { tableText } from '#cli/cli/tables.ts';
import { fromRoot } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import { systemClock } from '#core/io/clock.ts';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import { eventually } from '#test/support/eventually.ts';
import { hostsRunning } from '../testbed/testbed.ts';
import { awaitFencedReport, printVerdict, tellCrashStory } from './crash-story.ts';
import { notificationText } from './expected-notifications.ts';
import { awaitDetection, cutHubNetwork, printDemoFailure } from './milestones.ts';
import { firstControllerUrl, runHostmonitor, waitTimeoutMs } from './observer.ts';
import { type Demo, vmsByHost } from './setup.ts';
import type { Timeline } from './terminal.ts';

/** It is outside the cloud's directory, which the demo removes. */
export const statusPageFile = fromRoot('.cache/demo-status.html');

/** A row of the final table. */
interface Outcome {
	readonly failure: string;
	readonly hosts: readonly string[];
	readonly isEvacuated: boolean;
	readonly result: string;
}

const vmsOf = (...hosts: readonly string[]) => hosts.flatMap((host) => vmsByHost[host] ?? []);

/** Returns the hosts on which a copy of each of these VMs runs. */
const placesOf = ({ testbed }: Demo, vms: readonly string[]) =>
	vms.map((name) => hostsRunning(testbed, name));

/** Waits for steps that are only printed. If one does not come in time, the story goes on without it. */
async function narrate({ printer }: Demo, steps: Promise<unknown>): Promise<void> {
	await steps.catch((error: unknown) => {
		printer.log('skipped', `A step is not shown, as on a busy machine: ${messageOf(error)}`);
	});
}

/** Tells the stories, and returns whether each has ended as it should. */
export async function runScenario(demo: Demo): Promise<boolean> {
	const { expectations, masakari } = demo;
	const startUptime = systemClock.uptime();
	const tellAll = async () => {
		const outcomes: Outcome[] = [];
		for (const tell of [tellCrash, tellManagementLoss, tellStorageLoss, tellSwitchFailure]) {
			outcomes.push(await tell(demo));
			for (const outcome of outcomes) assertOutcome(demo, outcome);
		}
		return outcomes;
	};
	try {
		const outcomes = await Promise.race([tellAll(), expectations.rejectsOnUnexpected]);
		assert.deepEqual(expectations.problems(), []);
		printResult(demo, outcomes, systemClock.uptime() - startUptime);
		return true;
	} catch (error) {
		return await printDemoFailure(demo, error, masakari.notifications.map(notificationText));
	}
}

function assertOutcome(demo: Demo, { hosts, isEvacuated }: Outcome): void {
	for (const host of hosts) {
		assert.equal(demo.testbed.bmcs.isOn(host), !isEvacuated, `${host} has the wrong power state`);
		for (const places of placesOf(demo, vmsOf(host))) {
			const isRight = places.length === 1 && places.includes(host) !== isEvacuated;
			assert.ok(isRight, `a VM of ${host} runs on [${places.join(', ')}]`);
		}
	}
}

/** Waits until the VMs of a host run elsewhere. */
async function awaitEvacuation(demo: Demo, { host, log, startUptime }: Timeline) {
	const vms = vmsOf(host);
	const haveMoved = () => placesOf(demo, vms).every((all) => all.some((one) => one !== host));
	await eventually(haveMoved, { timeoutMs: waitTimeoutMs, what: `the evacuation of ${host}` });
	const on = [...new Set(placesOf(demo, vms).flat())];
	log('recovered', `${vms.join(' and ')} run again, on ${on.join(', ')}.`, { vms, on });
	const seconds = (systemClock.uptime() - startUptime).toFixed(0);
	const result = `restarted on ${on.join(', ')} after ${seconds} s`;
	return { hosts: [host], isEvacuated: true, result };
}

async function tellCrash(demo: Demo): Promise<Outcome> {
	const { cloud, printer, expectations } = demo;
	const host = 'rack1-n2';
	printer.heading('1. A host crashes');
	expectations.expect(`STOPPED ${host}`);
	const text = `It hangs, and its VMs ${vmsOf(host).join(' and ')} are down.`;
	const timeline = printer.startTimeline(host, 'kill', text);
	await cloud.host(host).kill();
	await narrate(demo, tellCrashStory(demo, timeline));
	return { failure: 'a host crashed', ...(await awaitEvacuation(demo, timeline)) };
}

/** The host stays without that network, so the later stories show that it is left alone for good. */
async function tellManagementLoss(demo: Demo): Promise<Outcome> {
	const host = 'rack1-n3';
	demo.printer.heading('2. A host loses only its management network');
	const tell = async () => {
		const timeline = await cutHubNetwork(demo, host);
		printVerdict(demo, timeline, [demo.cloud.hub]);
		const text = `${vmsOf(host).join(' and ')} still reach their disks and clients, so they are left alone.`;
		timeline.log('untouched', text);
	};
	await narrate(demo, tell());
	const result = 'kept running';
	return { failure: 'a host lost management', hosts: [host], isEvacuated: false, result };
}

async function tellStorageLoss(demo: Demo): Promise<Outcome> {
	const { cloud, printer, expectations, gracePeriods } = demo;
	const [host, network] = ['rack1-n4', 'storage'];
	printer.heading('3. A host loses only its storage network');
	expectations.expect(`STOPPED ${host}`);
	const text = `It still runs, but ${vmsOf(host).join(' and ')} cannot reach their disks.\nA host that runs gets the longer grace period: its link may come back.`;
	const timeline = printer.startTimeline(host, 'cut', text, { network });
	await cloud.host(host).agent(network).kill();
	await narrate(demo, awaitDetection(demo, timeline, [network]));
	printVerdict(demo, timeline, [network]);
	await narrate(demo, awaitFencedReport(demo, timeline, gracePeriods.partlyReachableSeconds));
	return { failure: 'a host lost storage', ...(await awaitEvacuation(demo, timeline)) };
}

async function tellSwitchFailure(demo: Demo): Promise<Outcome> {
	const { cloud, consul, printer, testbed } = demo;
	const hosts = testbed.rackHosts.map(({ name }) => name);
	printer.heading("4. A rack's storage switch fails");
	const { log } = printer.startTimeline(
		'rack2',
		'cut',
		`${hosts.join(', ')} lose storage at once.`,
	);
	const untilAllAre = (status: 'passing' | 'critical') =>
		Promise.all(hosts.map((host) => consul.untilSerfStatus('storage', host, status)));
	testbed.setSwitch('off');
	await narrate(demo, untilAllAre('critical'));
	const why =
		'Each alone would be evacuated. Together they point to a switch, whose repair brings all VMs back without a restart. So a person is to decide.';
	log('detected', why, { networks: ['storage'] });
	// The page comes after the grace period, by when a single host would have lost its power.
	await narrate(demo, printPage(demo, log));
	await narrate(demo, printStatusKey(demo, hosts[0] ?? '', log));
	await narrate(demo, runHostmonitor(cloud, 'status', '--html', statusPageFile));
	testbed.setSwitch('on');
	await narrate(demo, untilAllAre('passing'));
	log('repaired', 'The operator has restarted the switch. The VMs have their disks again.');
	const result = 'waited for the switch, never restarted';
	return { failure: "a rack's switch failed", hosts, isEvacuated: false, result };
}

/** Prints the page about the hosts that are held together. */
async function printPage({ testbed }: Demo, log: Timeline['log']): Promise<void> {
	const findPage = () =>
		testbed.alerts().find(({ level, code }) => level === 'critical' && code === 'held-by-together');
	const page = await eventually(findPage, { timeoutMs: waitTimeoutMs, what: 'a page' });
	const lines = [page.summary, page.outlook, `Next: ${page.next}`].map((line) => `\n| ${line}`);
	const fields = { controller: page.controller, line: page.text };
	log('held', `The operator is paged:${lines.join('')}`, fields);
}

/** Prints the key of a host once it shows the hold. */
async function printStatusKey({ cloud }: Demo, host: string, log: Timeline['log']): Promise<void> {
	const kv = openHubKv(firstControllerUrl(cloud, cloud.hub));
	const readIfHeld = async () => {
		const text = (await kv.get(`status/${host}`))?.text;
		return text && JSON.parse(text).stage === 'held' && text;
	};
	const text = await eventually(readIfHeld, {
		timeoutMs: waitTimeoutMs,
		what: `the key of ${host}`,
	});
	const key = `hostmonitor/status/${host}`;
	const lines = text.split('\n').map((line) => `\n| ${line}`);
	const fields = { key, value: JSON.parse(text) };
	log(
		'status_key',
		`Each host's state is in KV. consul kv get ${key} prints:${lines.join('')}`,
		fields,
	);
}

function printResult({ printer, masakari }: Demo, outcomes: readonly Outcome[], seconds: number) {
	const rows = outcomes.map(({ failure, hosts, result }) => [
		failure,
		vmsOf(...hosts).join(', '),
		result,
	]);
	const next = [
		['see the status page of story 4', pathToFileURL(statusPageFile).href],
		['break this cloud yourself', 'npm run demo -- --keep'],
		['practise being on call', 'npm run exercise -- storage-switch'],
	];
	printer.heading('What happened to the VMs');
	const text = `${tableText(rows)}\n\nAll four stories ended as they should. To try next:\n${tableText(next)}`;
	printer.logUntimed('result', text, {
		passed: true,
		notifications: masakari.notifications.map(notificationText),
		vms: rows.map(([failure, names, result]) => ({ failure, names, result })),
		seconds: Math.round(seconds),
		page: statusPageFile,
	});
}
