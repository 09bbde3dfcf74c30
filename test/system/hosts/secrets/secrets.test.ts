/**
 * Plants a marker in every kind of secret, installs a cloud with the playbook, and fences a host with
 * Debian's agents. Meanwhile the user `nobody` polls the process lists. Afterwards it searches all that
 * a stranger could read for the markers, and for the keys that the playbook has generated (I7).
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot, root } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { buildPackages } from '#test/support/package.ts';
import { withParentDeathSignal } from '#test/support/processes.ts';
import { ansibleBinDir } from '../ansible-releases.ts';
import { type Hosts, startHosts } from '../hosts.ts';
import { deletedQueuesFile } from '../rabbitmq.ts';
import { cephProofFile, prepareHosts, writeOperatorFiles } from './cloud.ts';
import { markers, type Secrets, secretsIn, vmName } from './markers.ts';
import { askConsul, type HostFile, readFilesWith, readGeneratedSecrets } from './places.ts';
import { type Poller, pollControlNode, pollHost } from './poller.ts';

const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-secrets-'));
/** The playbook's folder: the operator's files, the keys file, and Ansible's own directory. */
const folder = join(workDir, 'playbook');
const inFolder = (name: string) => join(folder, name);

let hosts: Hosts;
let operatorFiles: string[];
let controlNode: ReturnType<typeof pollControlNode>;
let controllerPoller: Poller;
let pollers: Poller[] = [];
let servers: ReturnType<typeof startServers> | undefined;
let secrets: Secrets = markers;
/** The files with a secret on the controller, and on the compute host that has not failed. */
let files: Readonly<Record<'h1' | 'h3', readonly HostFile[]>>;
/** The lines that `servers.ts` prints. */
const serverLog: string[] = [];
const playbookOutputs = new Map<string, string>();

function startServers(pemFile: string) {
	const node = [process.execPath, '--import', 'tsx', join(import.meta.dirname, 'servers.ts')];
	const [file = '', ...args] = withParentDeathSignal(hosts.commandOnBridge(...node, pemFile));
	const child = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
	createInterface(child.stdout).on('line', (line) => serverLog.push(line));
	return { endHeartbeats: () => child.stdin.write('\n'), stop: () => child.kill() };
}

const untilLogged = (start: string) =>
	eventually(() => serverLog.find((line) => line.startsWith(start)), { what: start });

function ansible(command: readonly string[], { hasVaultPassword = true } = {}) {
	const [file = '', ...args] = controlNode.commandInView(fromRoot('scripts/ansible'), ...command);
	const env = {
		ANSIBLE_HOME: inFolder('.ansible'),
		ANSIBLE_SSH_CONTROL_PATH_DIR: join(workDir, 'cp'),
		...(hasVaultPassword && { ANSIBLE_VAULT_PASSWORD_FILE: inFolder('vault-password') }),
		LC_ALL: 'C.UTF-8',
		PATH: [ansibleBinDir(), process.env['PATH']].join(delimiter),
	};
	return execa(file, args, { env, all: true, reject: false, stdin: 'ignore' });
}

async function runPlaybook(title: string, args: readonly string[], options = {}) {
	const common = ['-i', inFolder('inventory.yml'), '-vvv', '--diff', 'hostmonitor.yml'];
	const { failed, all } = await ansible(['ansible-playbook', ...common, ...args], options);
	playbookOutputs.set(title, all);
	return {
		failed,
		error: /^(fatal: |\[ERROR\]).*/ms.exec(all)?.[0].slice(0, 12_000) ?? all.slice(-8000),
	};
}

async function readKeysFile(): Promise<string> {
	const text = readFileSync(inFolder('hostmonitor.keys'), 'utf8');
	if (!text.startsWith('$ANSIBLE_VAULT')) return text;
	return (await ansible(['ansible-vault', 'view', inFolder('hostmonitor.keys')])).stdout;
}

async function install(): Promise<void> {
	const mistaken = await runPlaybook('a mistake', ['-e', `@${inFolder('unevaluable.yml')}`]);
	assert.ok(mistaken.failed, mistaken.error);
	// Whether the playbook refuses this run or not, it must leave no readable key behind.
	await runPlaybook('no vault password', [], { hasVaultPassword: false });
	const first = await runPlaybook('the installation', []);
	assert.ok(!first.failed, first.error);
	await hosts.sh('h1', 'hostmonitor events --test');
	await untilLogged('apprise');

	// The pollers can know the generated secrets only now, so the playbook runs again, with a change.
	secrets = { ...markers, ...(await readGeneratedSecrets(await readKeysFile(), hosts)) };
	await Promise.all(pollers.map((poller) => poller.watch(secrets)));
	const hostmonitor_events = [
		'/usr/lib/hostmonitor/events/webhook',
		'/etc/hostmonitor/events.curl',
	];
	const second = await runPlaybook('a change', ['-e', JSON.stringify({ hostmonitor_events })]);
	assert.ok(!second.failed, second.error);
}

const readChecks = () => askConsul(hosts, 'h1', '/v1/health/state/any', secrets['managementToken']);

async function failHost(): Promise<void> {
	await hosts.powerOff('h2');
	servers?.endHeartbeats();
	await untilLogged('notified');
	const namesVm = async () => (await readChecks()).includes(vmName);
	await eventually(namesVm, { everyMs: 2000, what: 'a check that names the failed VM' });
	await untilLogged('webhook');
}

before(async () => {
	const packageFile = join(await buildPackages(), 'hostmonitor_1.0.0_amd64.deb');
	hosts = await startHosts(4, 'bookworm');
	const pem = join(workDir, 'redfish.pem');
	const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bmc';
	await execa('openssl', [...request.split(' '), '-keyout', pem, '-out', pem]);
	servers = startServers(pem);
	await prepareHosts(hosts, workDir);
	mkdirSync(folder);
	operatorFiles = writeOperatorFiles(folder, packageFile);
	await untilLogged('listens');

	[controlNode, controllerPoller] = [pollControlNode(hosts), pollHost(hosts, 'h1')];
	pollers = [controlNode.poller, controllerPoller, pollHost(hosts, 'h3')];
	await Promise.all(pollers.map((poller) => poller.watch(markers)));
	await install();
	await failHost();
	const [h1, h3] = [
		await readFilesWith(secrets, hosts, 'h1'),
		await readFilesWith(secrets, hosts, 'h3'),
	];
	files = { h1, h3 };
});
after(async () => {
	await Promise.all(pollers.map((poller) => poller.stop()));
	servers?.stop();
	await hosts?.close();
	rmSync(workDir, { recursive: true, force: true });
});

const leaksIn = (place: string, text: string, wanted = secrets) =>
	secretsIn(text, wanted).map((name) => `${name} in ${place}`);

/** Asks the compute host's agent, also with that agent's own token, while a check on the controller names the failed VM. */
async function vmNameLeaks(): Promise<string[]> {
	const paths = [
		'health/state/any',
		'health/node/h1',
		'health/service/hostmonitor',
		'health/checks/hostmonitor',
		'catalog/node/h1',
		'catalog/service/hostmonitor',
		'internal/ui/nodes',
		'kv/?recurse',
		'event/list',
	];
	const leaks: string[] = [];
	for (const path of paths) {
		const response = await askConsul(hosts, 'h3', `/v1/${path}`);
		assert.match(response, /^HTTP\/1.0 (200|403|404) /);
		leaks.push(...leaksIn(`/v1/${path} for h3`, response, { vmName }));
	}
	// A transaction tests only the right to the service that the request names.
	const Check = {
		Node: 'h1',
		CheckID: 'hostmonitor-pipeline',
		ServiceID: 'hostmonitor-reaches',
		ServiceName: 'hostmonitor-reaches',
	};
	const body = JSON.stringify([{ Check: { Verb: 'get', Check } }]);
	const response = await askConsul(hosts, 'h3', '/v1/txn', secrets['agentToken:h3'], body);
	assert.match(response, /^HTTP\/1.0 200 /);
	return [...leaks, ...leaksIn("/v1/txn for h3's agent", response, { vmName })];
}

/** A short secret can be guessed from the checksum of its file. */
function playbookOutputLeaks(): string[] {
	const checksums = [...files.h1, ...files.h3].flatMap(({ path, content }) =>
		['md5', 'sha1', 'sha256'].map((algorithm) => [
			`the ${algorithm} of ${path}`,
			createHash(algorithm).update(content).digest('hex'),
		]),
	);
	const wanted = { ...secrets, ...Object.fromEntries(checksums) };
	return [...playbookOutputs].flatMap(([title, output]) =>
		leaksIn(`Ansible's output (${title})`, output, wanted),
	);
}

const playbookFolderLeaks = () =>
	readdirSync(folder, { recursive: true, encoding: 'utf8' })
		.filter((name) => !operatorFiles.includes(name) && statSync(inFolder(name)).isFile())
		.flatMap((name) => leaksIn(`the playbook's ${name}`, readFileSync(inFolder(name), 'latin1')));

/** These secrets must stay on the control node, or in nova.conf. */
const keptFromHosts = [
	'adminPassword',
	'novaRabbitPassword',
	'vaultPassword',
	'rootSecret',
	'keysArchive',
	'tlsKey:management/ca-key.pem',
];
const keptFromComputeHosts = [
	...keptFromHosts,
	...Object.keys(markers),
	'credentialSecret',
	'rabbitPassword',
	'managementToken',
	'controllerToken',
];

/** A log or a public file may have no secret, and a private file only those that its host needs. */
function hostFileLeaks(host: 'h1' | 'h3'): string[] {
	const names = host === 'h1' ? keptFromHosts : keptFromComputeHosts;
	const foreign = Object.fromEntries(
		Object.entries(secrets).filter(([name]) => names.includes(name)),
	);
	return files[host].flatMap(({ path, content, isPublic }) => {
		const isLog = /^\/(var|run)\/log\//.test(path);
		return leaksIn(`${path} on ${host}`, content.toString(), isPublic || isLog ? secrets : foreign);
	});
}

async function outputLeaks(): Promise<string[]> {
	const kv = await askConsul(hosts, 'h1', '/v1/kv/?recurse', secrets['managementToken']);
	assert.match(kv, /^HTTP\/1.0 200 /);
	const texts: Record<string, string> = {
		KV: kv,
		"a check's output": await readChecks(),
		'an event': serverLog.join('\n'),
	};
	for (const host of ['h1', 'h3'])
		texts[`the journal of ${host}`] = await hosts.sh(host, 'journalctl --all --output export');
	for (const command of ['status', 'status --json', 'explain h2', 'validate --online'])
		texts[`the output of ${command}`] = await hosts.sh('h1', `hostmonitor ${command} 2>&1 || true`);
	return Object.entries(texts).flatMap(([place, text]) => leaksIn(place, text));
}

test('no secret reaches a stranger, and no compute host learns the name of a failed VM', async () => {
	const leaks = [
		...(await vmNameLeaks()),
		...(await outputLeaks()),
		...playbookOutputLeaks(),
		...playbookFolderLeaks(),
		...hostFileLeaks('h1'),
		...hostFileLeaks('h3'),
		...pollers.flatMap((poller) => poller.leaks()),
	];
	assert.deepEqual(leaks.sort(), []);
});

// The following tests show that the search could have found a leak.

test('the failed host was powered off with its secrets, and Ceph was asked', async () => {
	// hostmonitor notifies only when the outlets of the PDU are off, too.
	assert.equal(await untilLogged('notified'), 'notified h2: IPMI off, Redfish Off');
	await hosts.sh('h1', `test -e ${cephProofFile}`);
});

test("the failed host's queue was deleted, with a password that only root and Consul can read", async () => {
	await eventually(
		async () => (await hosts.sh('h1', `cat ${deletedQueuesFile} || true`)).includes('compute.h2'),
		{ what: 'the deletion' },
	);
	const access = await hosts.sh('h1', "stat -c '%a %U:%G' /etc/hostmonitor/rabbitmq.password");
	assert.equal(access, '640 root:consul');
});

test('the pollers have seen the programs that get secrets', () => {
	const programs = ['ipmitool', 'snmpget', 'snmpwalk', 'snmpset', 'curl'];
	assert.deepEqual(programs.filter(controllerPoller.hasSeen), programs);
	assert.ok(controlNode.poller.hasSeen('ssh'));
});

test('each poller still runs, and finds a secret in the arguments of root', async () => {
	const bait = 'Pj5baitWc2YrKg8Ft';
	await Promise.all(pollers.map((poller) => poller.watch({ bait })));
	const leak = ['sh', '-c', 'sleep 1; true', bait];
	await eventually(async () => {
		await Promise.all([
			ansible(leak),
			...['h1', 'h3'].map((h) => hosts.sh(h, `sleep 1; : ${bait}`)),
		]);
		return pollers.every((poller) => poller.leaks().some((line) => line.startsWith('bait')));
	});
});

test('the search finds each secret that a host needs in its files', () => {
	const installed = [...files.h1, ...files.h3].map(({ content }) => content).join('\n');
	const found = secretsIn(installed, secrets);
	const notInstalled = Object.keys(secrets).filter((name) => !found.includes(name));
	assert.deepEqual(notInstalled, keptFromHosts);
});
