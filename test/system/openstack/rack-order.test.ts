/**
 * One `recover --power-off` for a rack, on real Consul, Nova and Masakari, and with the real `fence_ipmilan`.
 * Its time is compared with that of a single host in the same cloud, so that the machine's speed cancels out.
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { runBundle } from '#test/support/bundle.ts';
import { type CloudObserver, observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import {
	type OpenStackCloud,
	readStoredNotifications,
	startOpenStackCloud,
} from '#test/support/openstack/with-consul.ts';

const single = 'single';
const rack = Array.from({ length: 8 }, (_, i) => `rack-${i + 1}`);
const spares = ['spare-1', 'spare-2'];
const computes = [single, ...rack, ...spares];

let testbed: OpenStackCloud & CloudObserver;
let eventsFile: string;
const bmcs = new Map<string, Bmc>();
const controller = () => testbed.cloud.host('controller-1');

before(async () => {
	const started = await startOpenStackCloud({
		computes,
		gossip: 'fast-controllers',
		masakariWaitSeconds: 1,
		hasDefaultNovaTimeouts: true,
	});
	testbed = { ...started, ...observeCloud(started.cloud) };
	await Promise.all([single, ...rack].map((host) => testbed.nova.bootVm(`of-${host}`, host)));
	for (const host of computes) bmcs.set(host, await startBmc());
	const file = join(testbed.cloud.dir, 'fencing.yaml');
	writeFencingFile(file, Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options])));
	eventsFile = testbed.openstack.site.write('log/events.jsonl', '');
	await testbed.installHostmonitor({
		fencing: { file },
		vm_disks: undefined,
		events: { run: ['/bin/sh', '-c', 'printf "%s\\n" "$(cat)" >>"$0"', eventsFile] },
	});
	await testbed.untilCheckMatches(controller(), healthyPipelinePattern(computes.length));
});
after(async () => {
	await testbed?.close();
	for (const bmc of bmcs.values()) await bmc.close();
});

/** Waits for the page that offers to power off exactly these hosts, and returns its command. */
function untilOffered(hosts: readonly string[]): Promise<string> {
	const find = () => {
		const lines = readFileSync(eventsFile, 'utf8').split('\n').filter(Boolean);
		const fixes = lines.map((line): string => JSON.parse(line).fix ?? '');
		const offer = `hostmonitor recover ${hosts.join(' ')} --power-off`;
		return fixes.find((fix) => fix.startsWith(offer)) ?? assert.fail(lines.join('\n'));
	};
	return eventually(find, { what: `a page for ${hosts}`, everyMs: 1000 });
}

/** Lets the hosts hang, and follows their page. Returns the seconds from its command to the last report. */
async function secondsToReport(hosts: readonly string[]): Promise<number> {
	for (const host of hosts) {
		for (const pid of testbed.pids(host)) process.kill(pid, 'SIGSTOP');
		bmcs.get(host)?.setHostPids(testbed.pids(host));
	}
	const command = await untilOffered(hosts);
	const argv = command.replaceAll('"', '').split(' ').slice(1);
	const orderedAt = Date.now();
	const { exitCode, all } = await runBundle('scripts/hostmonitor', argv, '', {
		HOSTMONITOR_CONFIG: join(controller().dir, 'hostmonitor.yaml'),
		OS_CLIENT_CONFIG_FILE: testbed.openstack.cloudsFile,
	});
	assert.equal(exitCode, 0, `${command}\n${all}`);
	const seconds = (at: number | undefined) => ((at ?? Number.NaN) - orderedAt) / 1000;
	const reports: number[] = [];
	for (const host of hosts) {
		const { fencing, nova, notified_at } = await testbed.until(host, notifiedIncident(host));
		console.log(
			`${host}: proven off after ${seconds(fencing?.proven_at)} s, forced down after ${seconds(nova?.down_at)} s, reported after ${seconds(notified_at)} s`,
		);
		reports.push(seconds(notified_at));
	}
	return Math.max(...reports);
}

test('after the command of its page, a rack is reported within five times the time of one host', async () => {
	const one = await secondsToReport([single]);
	// Its VM may be moving to a host of the rack.
	await testbed.until(`${single} evacuated`, notifiedIncident(single, 'finished'));
	const all = await secondsToReport(rack);
	assert.ok(all < 5 * one, `${all} s against ${one} s`);
	const failed = [single, ...rack].toSorted();
	const poweredOff = computes.filter((host) => bmcs.get(host)?.power() === 'off');
	assert.deepEqual(poweredOff.toSorted(), failed);
	const rows = await readStoredNotifications(testbed.openstack);
	assert.deepEqual(rows.map(({ host }) => host).toSorted(), failed);
});
