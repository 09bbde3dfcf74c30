/**
 * A host that really boots is installed by the playbook, as a controller that also runs VMs. It
 * reboots, is shut down, panics and hangs. Each test continues from the previous one, so that they
 * share boots.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { after, before, type TestContext, test } from 'node:test';
import type { Finding } from '#checks/model/finding.ts';
import { fromRoot } from '#cli/repository.ts';
import { timersMs } from '#core/model/timers.ts';
import { eventually } from '#test/support/eventually.ts';
import { bridgeAddress, type Cloud, isKept, startCloud } from './cloud.ts';
import { emulationTimeoutMs, machineIdentity } from './virtual-machine.ts';

let cloud: Cloud;
/** Each failure that Masakari was told of, with the machine's power at that moment. */
const reports: string[] = [];

const until = <T>(what: string, condition: () => T | Promise<T>) =>
	eventually(condition, { what, timeoutMs: emulationTimeoutMs, everyMs: 2000 });
const onController = (text: string) => cloud.hosts.sh('h1', text);
const readStatus = async () => JSON.parse(await onController('hostmonitor status --json'));

const untilProtected = () =>
	until('a protected cloud', async () => {
		assert.deepEqual((await readStatus()).protection, { h3: null, h4: null });
		return true;
	});

/** Waits for the machine's boot, and does what its nova-compute would do then. */
async function untilBooted(): Promise<void> {
	await cloud.machine.untilBooted();
	cloud.openstack.nova.removeEvacuatedVms('h4');
	cloud.novaCompute.isRunning = true;
}

/** Waits until the machine's maintenance shows. A report ends the wait too, and fails the test later. */
const untilInMaintenance = () =>
	until('the maintenance of h4', async () => {
		return reports.length > 0 || (await readStatus()).protection.h4?.reason === 'maintenance';
	});

function assertUntouched(): void {
	assert.deepEqual(reports, []);
	assert.equal(cloud.bmc.powerOffCount(), 0);
}

/** Edits the settings of the controllers that survive. Throws if that changes nothing. */
async function editSettings(sedScript: string): Promise<void> {
	const file = '/etc/hostmonitor/hostmonitor.yaml';
	const edit = `old=$(cat ${file}); sed -i '${sedScript}' ${file}; [ "$old" != "$(cat ${file})" ]`;
	for (const host of ['h1', 'h2']) await cloud.hosts.sh(host, edit);
}

/** Sets `confirm`, or restores its default. */
const setGracePeriod = (time: string | null) =>
	editSettings(time ? `$a confirm: ${time}` : '/^confirm:/d');

const setFencingMode = (mode: 'none' | 'power-off') =>
	editSettings(`/^fencing:/,/ mode:/s/ mode: .*/ mode: ${mode}/`);

/**
 * Makes the machine panic. As on a large host, its dump outlasts the recovery: it begins only when
 * the returned function is called.
 */
async function panicWithSlowDump(t: TestContext): Promise<() => Promise<unknown>> {
	const dumpGate = { port: 7000, server: createServer((socket) => socket.destroy()) };
	t.after(() => dumpGate.server.close());
	const waitForGate = `bash -c "until : </dev/tcp/${bridgeAddress}/${dumpGate.port}; do sleep 1; done"`;
	await cloud.machine.sh(`set -e; rm -rf /var/crash/2*; cd /etc/systemd/system
		mkdir -p kdump-tools-dump.service.d
		printf '[Service]\\nExecStartPre=%s\\n' '${waitForGate}' >kdump-tools-dump.service.d/gate.conf`);
	// A server's crash kernel has its network within the default grace period. An emulated one may not.
	await setGracePeriod('10m');
	await cloud.machine.panic();
	cloud.novaCompute.isRunning = false;
	return () => once(dumpGate.server.listen(dumpGate.port, bridgeAddress), 'listening');
}

/** Leaves only these of hostmonitor's units enabled for the crash kernel. */
const enableKdumpUnits = (...names: readonly string[]) =>
	cloud.machine.sh(`set -e; cd /etc/systemd/system
		rm -f kdump-tools-dump.service.wants/hostmonitor-*
		for name in ${names.join(' ')}; do systemctl --no-reload enable hostmonitor-kdump-$name; done`);

/** Whether the machine refuses connections to its gossip ports, on both networks. */
async function refusesProbes(): Promise<boolean> {
	const connect = (endpoint: string) => `timeout 10 bash -c ': </dev/tcp/${endpoint}' 2>&1 || true`;
	const endpoints = ['10.77.0.5/8301', '10.79.0.5/8311'];
	const errors = await Promise.all(endpoints.map((endpoint) => onController(connect(endpoint))));
	return errors.every((error) => error.includes('Connection refused'));
}

before(async () => {
	cloud = await startCloud();
	cloud.openstack.masakari.on('notification', ({ host, payload, updatedAt }) => {
		// The event fires again whenever a row is updated.
		if (updatedAt === null && payload['event'] === 'STOPPED')
			reports.push(`${host.name}, power ${cloud.bmc.power()}`);
	});
});
after(async () => {
	await cloud?.close();
	// If the start failed halfway, QEMU would keep this process running.
	if (!cloud) setImmediate(() => process.exit(1));
});

test('the machine is hardened like the other test hosts', async () => {
	const noexec =
		'for path in /run /tmp /var/tmp /dev/shm; do findmnt -no OPTIONS $path | tail -n 1; done';
	assert.equal(await cloud.machine.sh(`umask; ${noexec} | grep -cw noexec`), '0077\n4');
});

test('the playbook installs it, and finds its BMC and its crash kernel', {
	skip: isKept,
}, async () => {
	const output = (await cloud.runPlaybook()).replaceAll(/\s+/g, ' ');
	const { uuid, serial } = machineIdentity;
	assert.ok(output.includes(`h4: BMC 10.77.0.104 (LAN channel 1), UUID ${uuid}, serial ${serial}`));
	assert.match(output, /ok bmcs 2 of 2 proven/);
	assert.match(output, /no crash kernel on h3, so/);
});

test("its units for kdump are the guide's, and do not run in an ordinary kernel", async () => {
	// The guide's cloud has other addresses, and a third network.
	const guide = readFileSync(fromRoot('docs/fencing.md'), 'utf8')
		.replace('=10.0.0.11 10.0.0.12 10.0.0.13', '=10.77.0.2 10.77.0.3 10.77.0.5')
		.replace(/^.* sport 8321 .*\n/m, '');
	for (const name of ['kdump-send.service', 'kdump-drop.service']) {
		const unit = await cloud.machine.sh(`sed 1d /etc/systemd/system/hostmonitor-${name}`);
		assert.ok(guide.includes(`/${name}\n${unit}\n\`\`\``), unit);
		const start = `systemctl start hostmonitor-${name}; systemctl show -P ConditionResult hostmonitor-${name}`;
		assert.equal(await cloud.machine.sh(start), 'no');
	}
});

test('during a reboot it is in maintenance, and afterwards protected again', async () => {
	await untilProtected();
	await cloud.machine.sh(
		'systemd-run -q --on-active=3 --timer-property=AccuracySec=1 systemctl reboot',
	);
	cloud.novaCompute.isRunning = false;
	await untilInMaintenance();
	await untilBooted();
	await untilProtected();
	assertUntouched();
});

test('at that shutdown its agents stopped after `shutting-down`, in time, and before the network', async (t) => {
	const units = "-u 'consul@*' -u networking";
	const journal = await cloud.machine.sh(`journalctl -q -b -1 -o short-monotonic ${units}`);
	const lines = journal.slice(journal.search(/^.*Stopping consul@/m)).split('\n');
	const shutdown = lines.filter((line) => / (systemd|sh)\[\d+\]: /.test(line)).join('\n');
	t.diagnostic(shutdown);
	assert.match(shutdown, /h4 is in maintenance.*(Stopped consul@.*){2}Stopping networking/s);
	assert.doesNotMatch(shutdown, /timed out|hostmonitor: /);
});

test('after its power button it stays in maintenance, although its BMC reads off', async () => {
	cloud.machine.pressPowerButton();
	cloud.novaCompute.isRunning = false;
	await until('the end of the shutdown', () => !cloud.machine.hasPower());
	await until(
		'the failure of h4',
		async () => (await readStatus()).hosts.h4?.verdict === 'recovery',
	);
	await untilInMaintenance();
	cloud.machine.powerOn();
	await untilBooted();
	await untilProtected();
	assertUntouched();
});

test('after a panic it is reported on the messages of the sender alone, keeps its power, and finishes its dump', async (t) => {
	await enableKdumpUnits('send');
	const beginDump = await panicWithSlowDump(t);
	await until('the report', () => reports.length > 0);
	assert.ok(await refusesProbes());
	await beginDump();
	await untilBooted();
	assert.deepEqual(reports.splice(0), ['h4, power on']);
	assert.equal(cloud.bmc.powerOffCount(), 0);
	// kdump-tools gives the file this name once it is complete.
	await cloud.machine.sh('ls /var/crash/*/dump.2*');
});

test('after the reboot that ends the dump, it returns to service', async () => {
	await setGracePeriod(null);
	await until('the return of h4', () => onController('hostmonitor return h4'));
	await untilProtected();
});

test('after a panic without messages it is not protected, and critical once a boot would be over (I15)', async (t) => {
	await enableKdumpUnits();
	await setFencingMode('none');
	const panickedAt = performance.now();
	await panicWithSlowDump(t);
	await until('the network of the crash kernel', refusesProbes);
	const untilOnlyKernelRuns = (level: number) =>
		until(`only-kernel-runs at level ${level}`, async () => {
			const status = await readStatus();
			const findings: readonly Finding[] = status.findings;
			const isIt = (one: Finding) => one.code === 'only-kernel-runs' && one.level === level;
			return findings.some(isIt) && { findings, protection: status.protection };
		});
	const warned = await untilOnlyKernelRuns(1);
	await setGracePeriod(null);
	const paged = await untilOnlyKernelRuns(2);
	assert.ok(performance.now() - panickedAt >= timersMs.longRunWithoutNetwork);
	for (const { findings, protection } of [warned, paged]) {
		assert.ok(protection.h4, 'h4 counts as protected');
		assert.ok(!findings.some(({ code }) => code === 'agent-dead'), 'h4 is called running');
	}
	assertUntouched();
});

test('with power-off fencing, that crash kernel is powered off, and then reported', async () => {
	await setFencingMode('power-off');
	await until('the report', () => reports.length > 0);
	assert.deepEqual(reports.splice(0), ['h4, power off']);
	await until('the end of QEMU', () => !cloud.machine.hasPower());
});

test('after a cold boot it returns to service', async () => {
	// Without its evacuation's end, the host would be powered off again as one that is back too early.
	await until('the end of the evacuation', () =>
		cloud.openstack.masakari.notifications.every(({ status }) => status === 'finished'),
	);
	cloud.machine.powerOn();
	await untilBooted();
	await until('the return of h4', () => onController('hostmonitor return h4'));
	await untilProtected();
});

test('after a hang it is powered off, and then reported', async () => {
	cloud.machine.hang();
	cloud.novaCompute.isRunning = false;
	await until('the report', () => reports.length > 0);
	assert.deepEqual(reports, ['h4, power off']);
	await until('the end of QEMU', () => !cloud.machine.hasPower());
});
