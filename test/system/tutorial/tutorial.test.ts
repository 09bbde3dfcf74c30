/**
 * Follows docs/tutorial.md on six Debian hosts, and takes each of its code blocks in turn. Consul, Ansible,
 * ssh, the fence agent and ipmitool are real. OpenStack and its client are imitated, and the BMCs are
 * simulated. Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { readRepositoryFile, root } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { bmcPassword } from '#test/support/fence/bmc.ts';
import { provideFencePackages } from '../hosts/fence-packages.ts';
import { type Hosts, startHosts } from '../hosts/hosts.ts';
import {
	bridgeAddress,
	computes,
	controllers,
	httpPort,
	prepareCompute,
	prepareController,
} from './cloud.ts';
import { prepareWorkstation, runInShell } from './workstation.ts';

const home = mkdtempSync(join(tmpdir(), 'hostmonitor-tutorial-'));
let hosts: Hosts;
let stopSurroundings = () => {};
/** The lines that `surroundings.ts` prints. */
const log: string[] = [];
const logged = (start: string) => log.filter((line) => line.startsWith(start));

/** All that differs from the tutorial's text. */
const replacements = [
	['/root/', `${home}/`],
	// The checkout may have the packages of earlier builds. `--fast` only compresses less.
	['.cache/packages/', `${home}/packages/`],
	['npm run package', `npm run package -- --fast --out ${home}/packages`],
	['https://alerts.example.org', `http://${bridgeAddress}:${httpPort}`],
	// A simulated BMC has one user, and needs to be told the cipher suite.
	['quote it', bmcPassword],
	['-U hostmonitor', '-U admin -C 3'],
	[
		'hostmonitor_bmc_username: hostmonitor',
		'hostmonitor_bmc_username: admin\n    hostmonitor_bmc_defaults: { options: { cipher: 3 } }',
	],
] as const;

/** The code blocks that no test has taken yet, each with the number of its step. */
const remainingBlocks = readRepositoryFile('docs/tutorial.md')
	.split(/^## /m)
	.flatMap((section) =>
		[...section.matchAll(/^```\w*\n(.*?)^```$/gms)].map(([, text = '']) => ({
			step: Number.parseInt(section, 10),
			text: replacements.reduce((result, [from, to]) => result.replaceAll(from, to), text),
		})),
	);

function takeBlock(step: number): string {
	const block = remainingBlocks.shift() ?? assert.fail('the tutorial has no further block');
	assert.equal(block.step, step, block.text);
	return block.text;
}

const run = (commands: string, input = '') => runInShell(home, commands, { hosts, input });
const runBlock = (step: number) => run(takeBlock(step));
/** Without a terminal, ipmitool reads the answer to its prompt from stdin. */
const runBlockWithPassword = (step: number) => run(takeBlock(step), `${bmcPassword}\n`);

/** Returns the checklist at the end of the playbook's output, with single spaces. */
const checklistIn = (output: string) =>
	output.slice(output.indexOf('Show whether the cloud is ready to act')).replaceAll(/\s+/g, ' ');

let hasFailed = false;

/** After a failure, the later steps would only wait for their timeouts. */
function step(title: string, body: () => Promise<void>): void {
	test(title, async (t) => {
		if (hasFailed) return t.skip('an earlier step has failed');
		hasFailed = true;
		await body();
		hasFailed = false;
	});
}

before(async () => {
	prepareWorkstation(home);
	hosts = await startHosts(controllers.length + computes.length, 'bookworm');
	await Promise.all([
		...controllers.map((member) => prepareController(hosts, member)),
		...computes.map((member) => prepareCompute(hosts, member)),
	]);
	await provideFencePackages(hosts, ['h1', 'h2', 'h3'], home, ['fence-agents', 'ipmitool', 'curl']);
	const command = [process.execPath, '--import', 'tsx', 'test/system/tutorial/surroundings.ts'];
	const [file = '', ...args] = hosts.commandOnBridge(...command);
	const running = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
	stopSurroundings = () => running.kill();
	createInterface(running.stdout).on('line', (line) => log.push(line));
	await eventually(() => log.includes('listens'), { what: 'OpenStack and the BMCs' });
});
after(async () => {
	stopSurroundings();
	await hosts?.close();
	rmSync(home, { recursive: true, force: true });
});

step('step 1 builds Consul and the collection, and installs the collection', async () => {
	assert.match(await runInShell(home, takeBlock(1), {}), /hostmonitor\.deploy.* was installed/);
});

step('steps 4 and 5 store the secrets and the inventory', async () => {
	await runBlock(4);
	writeFileSync(join(home, 'bmc-vault.yml'), takeBlock(4));
	await runBlock(4);
	writeFileSync(join(home, 'inventory.yml'), takeBlock(5));
});

step('steps 6 and 7 install a cloud that is ready to act once one engine retries', async () => {
	const playbook = takeBlock(6);
	const output = await run(playbook);
	assert.match(output, /compute-3: BMC 10\.9\.0\.3/);
	assert.match(checklistIn(output), /open retries .*not ready to act/);
	const option = 'process_unfinished_notifications_interval = -1';
	for (const { host } of controllers.slice(1))
		await hosts.sh(host, `sed -i '/DEFAULT/a ${option}' /etc/masakari/masakari.conf`);
	const checklist = checklistIn(await run(playbook));
	assert.match(checklist, /ok disks .* bmcs 3 of 3 proven to be their host's.*ok retries /);
	assert.match(checklist, /(?<!not )ready to act\. Next/);
	assert.match(await runBlock(7), /In mode act, 3 of 3 would be/);
});

step('step 8 sends a test alert from each controller', async () => {
	await runBlock(8);
	await eventually(() => logged('event test').length >= 3, { what: 'three test alerts' });
});

step('step 9 powers compute-3 off and on, and does not notify Masakari', async () => {
	assert.match(await runBlock(9), /The fencing test of compute-3 has passed/);
	assert.deepEqual(logged('notification'), []);
});

step('step 10 protects all hosts', async () => {
	const stopMonitor = takeBlock(10);
	for (const { host } of computes) await hosts.sh(host, stopMonitor);
	await run(`sed -i 's/hostmonitor_mode: observe/hostmonitor_mode: act/' ${home}/inventory.yml`);
	const output = await runBlock(10);
	assert.match(output, /3 of 3 hosts are protected/);
	assert.doesNotMatch(output, /WARNING: Masakari's own host monitor/);
});

step('step 11 moves the VM off the host that has lost its power, and sends an event', async () => {
	assert.match(await runBlock(11), /^fire-drill$/m);
	await runBlockWithPassword(11);
	const explain = takeBlock(11);
	const assertFinished = async () => {
		assert.match(await run(explain), /Status of the recovery: finished/);
		return true;
	};
	await eventually(assertFinished, { everyMs: 3000, what: 'the end of the recovery' });
	assert.match(await runBlock(11), /ACTIVE compute-[12]/);
	assert.deepEqual(logged('notification'), ['notification STOPPED compute-3']);
	await eventually(() => log.includes('event host-recovered'), { what: 'the event' });
});

step('step 12 returns the host to service, and is the last with a block', async () => {
	const output = await runBlockWithPassword(12);
	assert.match(output, /is in service.*(3 of 3 hosts are protected|as a duplicate)/s);
	const isProtected = async () =>
		(await run('ssh control-1 hostmonitor status')).includes('3 of 3 hosts are protected');
	await eventually(isProtected, {
		everyMs: 5000,
		what: "the end of Masakari's window for duplicates",
	});
	assert.deepEqual(remainingBlocks, []);
});
