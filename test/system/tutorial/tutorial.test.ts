/**
 * Follows docs/tutorial.md on six Debian hosts, and takes each of its code blocks in turn. Consul, Ansible,
 * ssh, Ceph, the fence agent and ipmitool are real. kolla-ansible, RabbitMQ, OpenStack and its client are imitated, and
 * the BMCs are simulated. Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { readRepositoryFile, root } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { bmcPassword } from '#test/support/fence/bmc.ts';
import { provideFencePackages } from '../hosts/fence-packages.ts';
import { type Hosts, startHosts } from '../hosts/hosts.ts';
import { deletedQueuesFile } from '../hosts/rabbitmq.ts';
import {
	bridgeAddress,
	computes,
	controllers,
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
	[`${home}/hostmonitor/`, `${root}/`],
	['/etc/kolla/', `${home}/kolla/`],
	// The checkout may have the packages of earlier builds. `--fast` only compresses less.
	['.cache/packages/', `${home}/packages/`],
	['npm run package', `npm run package -- --fast --out ${home}/packages`],
	// This mail server has no TLS, and so must get no login.
	['smtps://mail.example.org', `smtp://${bridgeAddress}`],
	['  user = ', '  # user = '],
	// A simulated BMC has one user, and needs to be told the cipher suite.
	['quote it', bmcPassword],
	['-U hostmonitor', '-U admin -C 3'],
	[
		'hostmonitor_bmc_username: hostmonitor',
		'hostmonitor_bmc_username: admin\nhostmonitor_bmc_defaults: { options: { cipher: 3 } }',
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
	const packages = ['fence-agents', 'ipmitool', 'curl', 'ceph-common', 'sudo'];
	await provideFencePackages(hosts, ['h1', 'h2', 'h3'], home, packages);
	await hosts.sh('h1', 'apt-get -qq update && apt-get -qq install sudo');
	const command = [process.execPath, '--import', 'tsx', 'test/system/tutorial/surroundings.ts'];
	const [file = '', ...args] = hosts.commandOnBridge(...command, join(home, 'ceph'));
	const running = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
	stopSurroundings = () => running.kill();
	createInterface(running.stdout).on('line', (line) => log.push(line));
	await eventually(() => log.includes('listens'), { what: 'OpenStack, Ceph and the BMCs' });
});
after(async () => {
	stopSurroundings();
	await hosts?.close();
	rmSync(home, { recursive: true, force: true });
});

step('step 1 builds Consul and the collection, and installs the collection', async () => {
	assert.match(await runInShell(home, takeBlock(1), {}), /hostmonitor\.deploy.* was installed/);
});

/** Saves a block in the file that its first line names. */
function save(block: string): void {
	const path = block.slice('# '.length, block.indexOf('\n'));
	assert.ok(path.startsWith(home), path);
	mkdirSync(dirname(path), { recursive: true });
	writeFileSync(path, block);
}

step('steps 2 and 3 store the secrets and the variables', async () => {
	const [key] = /\S+==/.exec(await runBlock(2)) ?? assert.fail('Ceph has printed no key');
	save(takeBlock(2).replace('AQ...==', key));
	await runBlock(2);
	save(takeBlock(3));
	save(takeBlock(3));
	const plainHosts = await run(`ansible -i ${home}/inventory.yml control,compute --list-hosts`);
	assert.match(plainHosts, /hosts \(6\)/);
});

let masakariFiles: readonly string[] = [];

step(
	'step 4 installs with what it reads from the hosts, and each controller sends a mail',
	async () => {
		const output = await runBlock(4);
		assert.match(output, /compute-3: BMC 10\.9\.0\.3/);
		assert.match(output, /Ceph's monitors: \[v2:10\.80\.0\.100:3300/);
		assert.match(output, /Addresses of cinder-volume: 10\.80\.0\.1, 10\.80\.0\.2, 10\.80\.0\.3 /);
		assert.match(output, /In mode act, 3 of 3 would be/);
		assert.match(
			checklistIn(output),
			/ok disks .* bmcs 3 of 3 proven to be their host's.*To fix: retries\W*(TASK|PLAY)/,
		);
		assert.match(
			output,
			/stops a run in the mode act\. Masakari's own host monitor runs on control-1/,
		);
		masakariFiles = output.match(/^# \S+masakari\.conf\n\[DEFAULT]\n(\w+ = .*\n)+/gm) ?? [];
		await eventually(() => logged('mail').filter((mail) => /\btest\b/i.test(mail)).length >= 3, {
			what: 'three test mails',
		});
	},
);

step('step 5 powers compute-3 off and on, and does not notify Masakari', async () => {
	assert.match(await runBlock(5), /The fencing test of compute-3 has passed/);
	assert.deepEqual(logged('notification'), []);
});

step('step 6 protects all hosts, with every recommended line', async () => {
	assert.equal(masakariFiles[1], takeBlock(6));
	for (const file of masakariFiles) save(file);
	const variables = readFileSync(join(home, 'kolla/globals.d/hostmonitor.yml'), 'utf8');
	save(variables.replace(/^hostmonitor_mode: observe.*\n/m, takeBlock(6)));
	const output = await runBlock(6);
	assert.match(output, /3 of 3 hosts are protected/);
	assert.deepEqual(output.match(/^.*(?:"WARNING: |\[DEFAULT]).*$/gm) ?? [], []);
	assert.doesNotMatch(checklistIn(output), /" open /);
	assert.match(checklistIn(output), /ok retries .* ok downtime /);
});

step('step 7 moves the VM off the host that has lost its power, and sends a mail', async () => {
	assert.match(await runBlock(7), /^fire-drill$/m);
	await runBlockWithPassword(7);
	const hasMail = () => logged('mail').some((mail) => /\b1 VM is ACTIVE/.test(mail));
	await eventually(hasMail, { timeoutMs: 400_000, what: 'the mail about the recovery' });
	assert.match(await runBlock(7), /ACTIVE compute-[12]/);
	assert.deepEqual(logged('notification'), ['notification STOPPED compute-3']);
	assert.match(await hosts.sh('h1', `cat ${deletedQueuesFile}`), /^compute\.compute-3$/m);
});

const readStatus = () => run('ssh control-1 hostmonitor status');
const untilAllAreProtected = (what: string) =>
	eventually(async () => (await readStatus()).includes('3 of 3 hosts are protected'), {
		everyMs: 5000,
		what,
	});

step('step 8 returns the host to service', async () => {
	assert.match(await runBlock(8), /compute-3 is in service/);
	await untilAllAreProtected("the end of Masakari's window for duplicates");
});

step(
	"step 9 gives the controllers an administrator's login, which only root can read",
	async () => {
		await runBlock(9);
		const file = '/root/.config/openstack/clouds.yaml';
		assert.equal(await hosts.sh('h2', `stat -c %U:%a ${file}`), 'root:600');
		// The playbook's tasks inherit root's variables, also those that run as the agents' user.
		await hosts.sh('h2', '. /root/.bashrc && runuser -u consul -- hostmonitor validate');
	},
);

step('step 9 drains compute-3 with that login, and exempts it during its maintenance', async () => {
	assert.match(await runBlock(9), /1 of 1 host is drained, and in maintenance\./);
	assert.match(await readStatus(), /2 of 3 hosts are protected/);
	assert.match(
		await runBlock(9),
		/No longer in maintenance: compute-3\..*Enabled in Nova: compute-3\./s,
	);
	await untilAllAreProtected('the end of the maintenance');
});

step('step 9 exempts all hosts during a pause', async () => {
	assert.match(await runBlock(9), /Paused: no host is evacuated\./);
	assert.match(await readStatus(), /0 of 3 hosts are protected/);
	assert.match(await runBlock(9), /Ended the pause switches\./);
	await untilAllAreProtected('the end of the pause');
});

step('step 9 stops hostmonitor in an emergency, and is the last with a block', async () => {
	assert.match(await runBlock(9), /Paused: no host is evacuated\..*0 of 3 hosts are protected/s);
	assert.match(await runBlock(9), /Ended the pause emergency\./);
	await untilAllAreProtected('the end of the emergency stop');
	assert.deepEqual(remainingBlocks, []);
});
