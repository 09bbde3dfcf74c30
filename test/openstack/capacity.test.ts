/** The forecast against what Nova, Placement and Masakari then do. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { readCapacity } from '../../handlers/lib/act/capacity.ts';
import { forecastHost } from '../../handlers/lib/capacity/forecast.ts';
import type { CapacityReport } from '../../handlers/lib/capacity/report.ts';
import { loadConfig } from '../../handlers/lib/io/load-config.ts';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { finalStatuses } from '../../handlers/lib/model/incident.ts';
import { runBundle } from '../fixtures/bundle.ts';
import { eventually } from '../harness/eventually.ts';
import { passwordOf } from '../harness/openstack/backends.ts';
import type { Vm } from '../harness/openstack/with-consul.ts';
import { fillCloud } from './full-cloud.ts';
import { crowded, isElsewhere, openStage, type Stage, settings } from './testbed.ts';
import { addCredential, addMember } from './tokens.ts';

const patience = { timeoutMs: 180_000, everyMs: 1000 };

describe('the forecast on a nearly full cloud', () => {
	let stage: Stage;
	let [config, clouds] = ['', ''];
	let empty = async () => {};

	const run = (bundle: string, argv: readonly string[], env = {}) =>
		runBundle(bundle, [...argv, '--config', config], '', { OS_CLIENT_CONFIG_FILE: clouds, ...env });
	async function hostmonitor(argv: readonly string[], env = {}): Promise<string> {
		const { exitCode, all, stdout } = await run('scripts/hostmonitor', argv, env);
		assert.equal(exitCode, 0, all);
		return stdout;
	}
	/** A command gives Nova 15 s, and a busy machine may need another try. */
	const says = (argv: readonly string[], pattern: RegExp) =>
		eventually(async () => {
			assert.match(await hostmonitor(argv), pattern);
			return true;
		}, patience);
	const readCloud = () =>
		eventually(async () => {
			const caller = {
				env: { OS_CLIENT_CONFIG_FILE: clouds },
				signal: AbortSignal.timeout(60_000),
			};
			const reading = await readCapacity(await loadConfig(config), caller);
			return reading.ok ? reading.cloud : assert.fail(JSON.stringify(reading));
		}, patience);
	const untilAllAreUp = () =>
		eventually(async () => {
			const { hosts } = await readCloud();
			return hosts.filter(({ isUp, isEnabled }) => isUp && isEnabled).length === 4 && hosts;
		}, patience);

	before(async () => {
		stage = await openStage();
		const { openstack, cloud } = stage;
		// Nova 26 does not tell who is pinned. With `ask`, the hold is tried on the same death.
		await stage.configure({ ...settings, room: { zones: 'pinned' }, vm_disks: 'ask' });
		// The agent runs the check when it likes, so the test has a cache of its own.
		const dir = cloud.controllers[0]?.dir ?? '';
		config = join(dir, 'room.yaml');
		writeFileSync(
			config,
			readFileSync(join(dir, 'hostmonitor.yaml'), 'utf8').replace(/\bcache\b/, 'room-cache'),
		);
		const keys = join(cloud.dir, 'room-keys');
		const admin = { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile, OS_CLOUD: 'admin' };
		await Promise.all([
			openstack.addCompute(crowded),
			hostmonitor(['protect', '--keys', keys, crowded], admin),
		]);
		clouds = join(keys, 'clouds.yaml');
		const hosts = await untilAllAreUp();
		// From here on, all VMs come by `changes-since`.
		await run('checks/room', []);
		empty = await fillCloud(stage, hosts);
	});
	after(async () => {
		await empty();
		// Masakari's second try ends when its VMs are gone. If it has failed, later tests must not find that critical.
		await stage.until('the end of the recovery', ({ incidents }) => {
			const incident = incidents[crowded]?.value;
			return !incident || finalStatuses.includes(incident.masakari_status ?? 'new');
		});
		await run('scripts/hostmonitor', ['acknowledge', crowded, '--reason', 'the cloud was full']);
		await stage.configure(settings);
	});

	test('the check warns, and status, metrics, explain and maintenance say why', async () => {
		const { exitCode, stdout } = await run('checks/room', []);
		assert.equal(exitCode, 1, stdout);
		assert.match(stdout, linePattern('no-room', 1, crowded));
		await says(['status'], /^room: if crowded died now, [45] of its 9 VMs .* \(4 to 5\)/m);
		await says(['metrics'], /^hostmonitor_vms_without_room\{host="crowded"\} [45]$/m);
		await says(['explain', crowded], /disks +WOULD HOLD.*\n {2}large +\S+ +room: /s);
		await says(
			['maintenance', 'n2', '--reason', 'fans', '--dry-run'],
			/^With n2 away, no further host may die/m,
		);
	});

	/** Why the check cannot tell. It passes all the same, and hosts stay protected. */
	async function readDoubt(env = {}) {
		const { exitCode, stdout } = await run('checks/room', [], env);
		assert.equal(exitCode, 0, stdout);
		assert.match(stdout, /^cannot tell: /m);
		const status: { room: CapacityReport; protection: Record<string, unknown> } = JSON.parse(
			await hostmonitor(['status', '--json']),
		);
		assert.deepEqual([status.room.outlook, status.protection[crowded]], [null, null]);
		return [status.room.doubt?.kind, status.room.doubt?.about[0]];
	}

	function loggingIn(auth_type: string, auth: object) {
		const file = join(stage.cloud.dir, `${auth_type}.yaml`);
		const monitor = { auth_type, auth: { auth_url: stage.openstack.authUrl, ...auth } };
		writeFileSync(file, JSON.stringify({ clouds: { monitor } }));
		return { OS_CLIENT_CONFIG_FILE: file };
	}

	test('it cannot tell with the role member', async () => {
		await addMember(stage.openstack, 'tenant');
		const user = { username: 'tenant', password: passwordOf('tenant'), user_domain_id: 'default' };
		const env = loggingIn('password', {
			...user,
			project_name: 'service',
			project_domain_id: 'default',
		});
		assert.deepEqual(await readDoubt(env), ['refused', 'Masakari']);
	});

	test('it cannot tell with a credential that only allows what recoveries need', async () => {
		const { id, secret } = await addCredential(stage.openstack, {
			name: 'recoveries-only',
			access_rules: [
				{ service: 'instance-ha', method: 'GET', path: '/v1/**' },
				{ service: 'compute', method: 'GET', path: '/v2.1/os-services' },
				{ service: 'compute', method: 'GET', path: '/v2.1/servers/detail' },
			],
		});
		const env = loggingIn('v3applicationcredential', {
			application_credential_id: id,
			application_credential_secret: secret,
		});
		assert.deepEqual(await readDoubt(env), ['refused', 'Nova']);
	});

	test('it cannot tell while Placement is away', async (t) => {
		const placement = stage.openstack.service('placement');
		await placement.kill();
		t.after(() => placement.start());
		assert.deepEqual(await readDoubt(), ['unreadable', 'Placement']);
	});

	test('it cannot tell while a cell is silent', async (t) => {
		// Nova treats a cell that fails like one that does not answer, without waiting a minute.
		const rename = async (from: string, to: string) => {
			for (const table of ['services', 'instances']) {
				await stage.openstack.sql('nova', `alter table ${table}${from} rename to ${table}${to}`);
			}
		};
		await rename('', '_away');
		t.after(() => rename('_away', ''));
		assert.deepEqual(await readDoubt(), ['silent-cell', crowded]);
	});

	test('the host dies, waits because of its disks, and then its VMs fare as was said', async (t) => {
		await untilAllAreUp();
		const cloud = await readCloud();
		assert.equal(cloud.movesMarkedLast, process.env['MASAKARI'] === '22');
		const { fates, at_least, at_most } = forecastHost(crowded, cloud);
		await stage.kill(crowded);
		await stage.allSay(linePattern('held-by-disks', 2, crowded), /disks of 9 /);
		await stage.nova.untilService(crowded, 'enabled', 'down');
		assert.deepEqual(await stage.rowsOf(crowded), []);
		await hostmonitor(['recover', crowded, '--reason', 'beyond repair', '--yes']);
		const hasEnded = (vm: Vm) => vm.status === 'ERROR' || isElsewhere(crowded)(vm);
		for (const { vm } of fates) await stage.nova.until(vm.id, 'moved or refused', hasEnded);

		const results = await Promise.all(
			fates.map(async (fate) => ({
				name: fate.vm.name,
				said: fate.kind === 'refused' ? fate.why.kind : fate.kind,
				hasMoved: isElsewhere(crowded)(await stage.nova.vm(fate.vm.id)),
			})),
		);
		const refused = results.filter(({ said, hasMoved }) => said !== 'stays' && !hasMoved).length;
		const right = results.filter(({ said, hasMoved }) => hasMoved === (said === 'moves')).length;
		t.diagnostic(
			`${right} of ${fates.length} right; ${refused} without room, said ${at_least} to ${at_most}`,
		);
		assert.ok(at_least <= refused && refused <= at_most, JSON.stringify(results));
		// Which of the rivals gets the last gap hangs on a second.
		const certain = results.filter(({ name }) => !name.startsWith('rival'));
		assert.deepEqual(
			certain.sort((a, b) => a.name.localeCompare(b.name)),
			[
				{ name: 'apart', said: 'group', hasMoved: false },
				{ name: 'large', said: 'room', hasMoved: false },
				{ name: 'small', said: 'moves', hasMoved: true },
				{ name: 'special', said: 'trait', hasMoved: false },
				{ name: 'tied', said: 'stays', hasMoved: false },
			],
		);
	});

	test('deleted VMs leave the forecast', async () => {
		await empty();
		assert.equal(forecastHost(crowded, await readCloud()).vms, 0);
	});
});
