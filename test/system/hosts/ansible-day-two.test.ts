/**
 * Tests docs/hosts.md with fencing, on Debian 13 with apt's defaults: a host is added, gets another
 * BMC, is renamed and is removed. The runs take turns with the oldest and the newest ansible-core.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { bmcPassword } from '#test/support/fence/bmc.ts';
import { providePackages } from '#test/support/package.ts';
import { slow } from '#test/support/suites/slow.ts';
import {
	type AnsibleRelease,
	ansibleBinDir,
	installOldestAnsible,
	provideVaultPassword,
	unevaluableVariables,
} from './ansible-releases.ts';
import { provideFencePackages } from './fence-packages.ts';
import { identityOf, setHardware } from './hardware.ts';
import { type Hosts, sshKey, startHosts } from './hosts.ts';
import { hasPaused } from './playbook-output.ts';

let workDir: string;
let hosts: Hosts;
let stopServers = () => {};
let tellServers = (_line: string) => {};
const serverLog: string[] = [];
const pathOf = (name: string) => join(workDir, name);

/** Writes the inventory, with the variables of each compute host. */
function writeInventory(computes: Readonly<Record<string, object>>): void {
	const vars = {
		...unevaluableVariables,
		ansible_host: '10.77.0.{{ inventory_hostname[1:] | int + 1 }}',
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: pathOf('hostmonitor_1.0.0_amd64.deb'),
		hostmonitor_management_interface: 'host0',
		hostmonitor_storage_interface: 'host0',
		hostmonitor_masakari: { endpoint: 'http://10.77.0.1:15868/v1', auth: 'none' },
		hostmonitor_rabbitmq: 'none',
		hostmonitor_events: ['/bin/true'],
		hostmonitor_config: { vm_disks: 'shared' },
		hostmonitor_fencing: 'power-off',
		hostmonitor_bmc_username: 'admin',
		hostmonitor_bmc_password: bmcPassword,
		hostmonitor_bmc_defaults: { options: { cipher: 3 } },
	};
	const groups = { control: { hosts: { h1: {} } }, compute: { hosts: computes }, all: { vars } };
	writeFileSync(pathOf('inventory.yml'), JSON.stringify(groups));
}

async function runPlaybook(release: AnsibleRelease, expectedExitCode: 0 | 2, ...args: string[]) {
	const command = ['ansible-playbook', '-i', pathOf('inventory.yml'), ...args, 'hostmonitor.yml'];
	const [file = '', ...rest] = hosts.commandOnBridge(...command);
	const env = {
		...provideVaultPassword(workDir),
		ANSIBLE_HOME: workDir,
		ANSIBLE_SSH_CONTROL_PATH_DIR: pathOf('cp'),
		LC_ALL: 'C.UTF-8',
		PATH: [ansibleBinDir(release), process.env['PATH']].join(delimiter),
	};
	const cwd = join(root, 'scripts/ansible');
	const { exitCode, all } = await execa(file, rest, { cwd, env, all: true, reject: false });
	assert.equal(exitCode, expectedExitCode, all.slice(-6000));
	assert.doesNotMatch(all, /look_first/);
	return all.replaceAll(/\s+/g, ' ');
}

/** Gives a host a mainboard with the identity of this number, and a BMC at this address. */
async function setMainboard(host: string, number: number, address = `10.9.0.${number}`) {
	await setHardware(hosts, host, { ...identityOf(number), channels: { 1: address } });
	tellServers(`${host} ${address} ${number}`);
	await eventually(() => serverLog.includes(`${host} ${address} ${number}`), { what: 'the BMC' });
}

/** Returns the size in KiB of each of the controller's packages. */
async function readPackages(): Promise<Map<string, number>> {
	const status = await hosts.sh('h1', 'cat /var/lib/dpkg/status');
	const rows = [...status.matchAll(/^Package: (.+)\n(?:.+\n)*?Installed-Size: (\d+)/gm)];
	return new Map(rows.map(([, name = '', size]) => [name, Number(size)]));
}

const readStatus = async () => JSON.parse(await hosts.sh('h1', 'hostmonitor status --json'));

async function assertProtected(...names: readonly string[]): Promise<void> {
	const { protection } = await readStatus();
	assert.deepEqual(protection, Object.fromEntries(names.map((name) => [name, null])));
}

describe('day two with fencing, on Debian 13', slow, () => {
	before(async () => {
		workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-day-two-'));
		await installOldestAnsible();
		await execa('sh', [join(root, 'test/support/setup/fencing')]);
		await providePackages(workDir);
		hosts = await startHosts(4, 'trixie');
		await hosts.sh('h1', 'ip addr add 10.9.0.100/24 dev host0; dpkg --purge fping libatomic1');
		await provideFencePackages(hosts, ['h1'], workDir, [
			'fence-agents-ipmilan',
			'fping',
			'libatomic1',
		]);
		const servers = [process.execPath, '--import', 'tsx', 'test/system/hosts/day-two-servers.ts'];
		const [file = '', ...args] = hosts.commandOnBridge(...servers);
		const running = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
		stopServers = () => running.kill();
		tellServers = (line) => void running.stdin.write(`${line}\n`);
		running.stdout.on('data', (chunk) => serverLog.push(...String(chunk).trim().split('\n')));
		for (const number of [2, 3, 4]) await setMainboard(`h${number}`, number);
	});
	after(async () => {
		stopServers();
		await hosts?.close();
		rmSync(workDir, { recursive: true, force: true });
	});

	test('fencing over IPMI adds under 100 MB to a controller, and no service', async (t) => {
		const initial = await readPackages();
		writeInventory({ h2: {}, h3: {} });
		assert.match(await runPlaybook('newest', 0), /ok bmcs 2 of 2 proven/);
		const added = new Map([...(await readPackages())].filter(([name]) => !initial.has(name)));
		added.delete('hostmonitor');
		const megabytes = ([...added.values()].reduce((sum, size) => sum + size) * 1024) / 1e6;
		t.diagnostic(`${added.size} packages, ${megabytes} MB: ${[...added.keys()].join(' ')}`);
		assert.ok(megabytes < 100);
		assert.ok(added.has('fping') && added.has('libatomic1') && !added.has('openipmi'));
	});

	test('a host is added by a run that leaves the other compute hosts out', async () => {
		writeInventory({ h2: {}, h3: {}, h4: {} });
		const refusal = await runPlaybook('oldest', 2, '--limit', 'h4');
		assert.match(refusal, /Use: --limit control,h4\b/);
		await runPlaybook('oldest', 0, '--limit', 'control,h4');
		await assertProtected('h2', 'h3', 'h4');
	});

	test("a new BMC protects its host at once, although the old address is now another host's", async () => {
		await setMainboard('h2', 5);
		await setMainboard('h3', 3, '10.9.0.2');
		const check = 'cd /usr/lib/hostmonitor; runuser -u consul -- bin/node checks/fencing.js; true';
		assert.match(await hosts.sh('h1', check), /\[bmc-foreign\]/);
		const output = await runPlaybook('newest', 0);
		assert.match(output, /ok bmcs 3 of 3 proven/);
		assert.ok(hasPaused(output.slice(0, output.indexOf('Write fencing.yaml'))), output);
		await assertProtected('h2', 'h3', 'h4');
	});

	test('a renamed host is protected under its new name, and the old one is forgotten', async () => {
		await hosts.sh('h3', 'hostnamectl set-hostname renamed');
		await runPlaybook('oldest', 0);
		await assertProtected('h2', 'h4', 'renamed');
	});

	test('a host that still runs does not lose its BMC by leaving the inventory', async () => {
		writeInventory({ h2: {}, h3: {} });
		assert.match(await runPlaybook('oldest', 2), /h4 cannot be fenced .*hosts\.md#remove-a-host/);
	});

	test('once it is shut down, it is removed and forgotten', async () => {
		await hosts.sh('h4', 'systemctl --no-block poweroff');
		const hasLeft = async () => (await readStatus()).networks.management.left.includes('h4');
		await eventually(hasLeft, { everyMs: 1000, what: 'the host to have left' });
		await runPlaybook('newest', 0);
		await assertProtected('h2', 'renamed');
	});

	test('a package that cannot be installed stops the run before it pauses recoveries', async () => {
		const output = await runPlaybook('oldest', 2, '-e', 'hostmonitor_events_apprise=json://x');
		assert.match(output, /No package matching 'apprise'/);
		await assertProtected('h2', 'renamed');
	});

	test('no host was reported', () => {
		assert.doesNotMatch(serverLog.join('\n'), /STOPPED/);
	});
});
