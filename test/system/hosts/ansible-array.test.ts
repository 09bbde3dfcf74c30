/**
 * Tests docs/storage.md#storage-arrays on real Debian hosts: the playbook adds a second iSCSI fabric
 * to a running cloud, and hosts then lose one fabric or both.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { type Finding, levels } from '#checks/model/finding.ts';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { bmcPassword } from '#test/support/fence/bmc.ts';
import { providePackages } from '#test/support/package.ts';
import { slow } from '#test/support/suites/slow.ts';
import { ansibleBinDir, provideVaultPassword } from './ansible-releases.ts';
import { provideFencePackages } from './fence-packages.ts';
import { identityOf, setHardware } from './hardware.ts';
import { type Hosts, sshKey, startHosts } from './hosts.ts';

let workDir: string;
let hosts: Hosts;
let stopServers = () => {};
let readPower: () => Promise<string>;
/** The lines that `bmcs-and-masakari.ts` prints. */
const serverLog: string[] = [];

const confirmSeconds = 5;

const variables = () => ({
	ansible_host: '10.77.0.{{ inventory_hostname[1:] | int + 1 }}',
	ansible_user: 'root',
	ansible_ssh_private_key_file: sshKey,
	ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
	hostmonitor_consul: consulBinary(),
	hostmonitor_package: join(workDir, 'hostmonitor_1.0.0_amd64.deb'),
	hostmonitor_management_interface: 'host0',
	hostmonitor_tenant_interface: 'tenant0',
	hostmonitor_storage_interface: 'iscsi0',
	hostmonitor_masakari: { endpoint: 'http://10.77.0.1:15868/v1', auth: 'none' },
	hostmonitor_fencing: 'power-off',
	hostmonitor_bmc_username: 'admin',
	hostmonitor_bmc_password: bmcPassword,
	hostmonitor_bmc_defaults: { options: { cipher: 3 } },
	hostmonitor_rabbitmq: 'none',
	hostmonitor_events: ['/bin/true'],
	hostmonitor_config: { confirm: `${confirmSeconds}s`, vm_disks: 'shared' },
});

async function runPlaybook(further: object, ...options: readonly string[]): Promise<string> {
	const inventory = join(workDir, 'inventory.yml');
	const groups = { control: { hosts: { h1: {} } }, compute: { hosts: { h2: {}, h3: {} } } };
	const vars = { ...variables(), ...further };
	writeFileSync(inventory, JSON.stringify({ ...groups, all: { vars } }));
	const command = ['ansible-playbook', '-i', inventory, ...options, 'hostmonitor.yml'];
	const [file = '', ...args] = hosts.commandOnBridge(...command);
	const env = {
		...provideVaultPassword(workDir),
		ANSIBLE_HOME: workDir,
		ANSIBLE_SSH_CONTROL_PATH_DIR: join(workDir, 'cp'),
		LC_ALL: 'C.UTF-8',
		PATH: [ansibleBinDir(), process.env['PATH']].join(delimiter),
	};
	const cwd = join(root, 'scripts/ansible');
	const { exitCode, all } = await execa(file, args, { cwd, env, all: true, reject: false });
	assert.equal(exitCode, 0, all.slice(-6000));
	return all.replaceAll(/\s+/g, ' ');
}

const secondFabric = { hostmonitor_storage2_interface: 'iscsi1' };
const readFindings = async (): Promise<readonly Finding[]> =>
	JSON.parse(await hosts.sh('h1', 'hostmonitor status --json')).findings;
const notifications = () => serverLog.filter((line) => line.startsWith('STOPPED'));
const wait = { timeoutMs: 150_000, everyMs: 1000 };

describe('a storage array with two fabrics', slow, () => {
	before(async () => {
		workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-array-'));
		for (const setup of ['ansible', 'fencing'])
			await execa('sh', [join(root, 'test/support/setup', setup)]);
		await providePackages(workDir);
		hosts = await startHosts(3, 'trixie');
		await hosts.sh('h1', 'ip addr add 10.9.0.100/24 dev host0');
		await provideFencePackages(hosts, ['h1'], workDir, ['fence-agents-ipmilan']);
		for (const [i, name] of ['tenant0', 'iscsi0', 'iscsi1'].entries())
			for (const n of [1, 2, 3]) await hosts.plug(`h${n}`, name, `10.${78 + i}.0.${n}/24`);
		for (const n of [2, 3])
			await setHardware(hosts, `h${n}`, { ...identityOf(n), channels: { 1: `10.9.0.${n - 1}` } });
		const servers = [process.execPath, '--import', 'tsx', 'test/system/hosts/bmcs-and-masakari.ts'];
		const [file = '', ...args] = hosts.commandOnBridge(...servers);
		const running = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
		stopServers = () => running.kill();
		readPower = () => {
			const { length } = serverLog;
			running.stdin.write('power\n');
			return eventually(() => serverLog.slice(length).find((line) => line.startsWith('h2 is')));
		};
		running.stdout.on('data', (chunk) => serverLog.push(...String(chunk).trim().split('\n')));
		await eventually(() => serverLog.includes('listens'), { what: 'the BMCs' });
		await runPlaybook({});
	});
	after(async () => {
		stopServers();
		await hosts?.close();
		rmSync(workDir, { recursive: true, force: true });
	});

	test('the playbook adds the second fabric and its matrix to a running cloud', async () => {
		const output = await runPlaybook(secondFabric);
		assert.match(output, /only if it is down on both storage and storage2/);
		assert.match(output, /2 of 2 hosts are protected/);
	});

	test('a host that loses one fabric causes a warning, and keeps its power', async () => {
		await hosts.setPort('h2', 'iscsi0', 'down');
		const isWarned = async () => (await readFindings()).some(({ code }) => code === 'left-alone');
		await eventually(isWarned, { ...wait, what: 'the warning' });
		// No event marks a power-off that does not come. This is twice the grace period of such a host.
		await sleep(8 * confirmSeconds * 1000);
		assert.deepEqual([await readPower(), notifications()], ['h2 is on, h3 is on', []]);
		const ofHosts = (await readFindings()).filter(({ host }) => host !== null);
		assert.deepEqual(
			ofHosts.map(({ level, summary }) => [level, summary]),
			[[levels.warning, 'h2 lost the storage network: its VMs have another path']],
		);
	});

	test('once it has lost both, it is powered off and reported', async () => {
		await hosts.setPort('h2', 'iscsi1', 'down');
		const isOff = async () => (await readPower()).startsWith('h2 is off');
		await eventually(isOff, { ...wait, what: 'the power-off' });
		// The simulated BMC does not stop its host.
		await hosts.powerOff('h2');
		const isReported = async () =>
			notifications().length > 0 || assert.fail(JSON.stringify(await readFindings()));
		await eventually(isReported, { ...wait, what: 'the notification' });
		assert.deepEqual(notifications(), ['STOPPED h2: h2 is off, h3 is on']);
	});

	test('the playbook restarts only the agent whose address has changed', async () => {
		await hosts.sh('h3', 'ip addr flush dev iscsi1 && ip addr add 10.80.0.33/24 dev iscsi1');
		// hostmonitor accepts a new address only after five minutes, for which `verify` does not wait.
		const output = await runPlaybook(secondFabric, '--limit', 'all:!h2', '--skip-tags', 'verify');
		assert.deepEqual(output.match(/restart: consul@\w+/g), ['restart: consul@storage2']);
		assert.match(await hosts.sh('h3', 'ss -Hltn'), /10\.80\.0\.33:8331 /);
	});
});
