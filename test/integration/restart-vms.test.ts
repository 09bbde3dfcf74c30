/** Tests the built `restart-vms` with an operator's OS_* variables, against the stand-in for OpenStack. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { runBundle } from '#test/support/bundle.ts';
import { setBindings } from '#test/support/stand-in/bindings.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';
import { openSharedCloud } from './shared-cloud.ts';

const member = { name: 'bob', password: 'autumn', role: 'member' } as const;

/** compute-1 has crashed and booted, which has stopped its VM. */
async function afterReboot(t: TestContext) {
	const shared = await openSharedCloud();
	const standIn = await startStandIn({
		hosts: ['compute-1', 'compute-2'],
		users: [monitorUser, member],
	});
	t.after(() => standIn.close());
	const server = standIn.nova.servers[0] ?? assert.fail();
	const vms = [{ id: server.id, name: server.name, state: 'stopped', status: 'SHUTOFF' }];
	const [at, back_at] = [Date.now() - 120_000, Date.now() - 60_000];
	const config = shared.writeConfig({ masakari: { endpoint: standIn.masakari.url, auth: 'none' } });
	await shared.run('checks/pipeline', [], config);
	const list = { version: 1, name: 'compute-1', at, back_at, vms };
	await shared.kv.put('must-run/compute-1/', JSON.stringify(list));
	standIn.nova.bootHost('compute-1');
	const run = async (exitCode: number, env: Readonly<Record<string, string>>) => {
		const argv = ['restart-vms', 'compute-1', '--config', config];
		const result = await runBundle('scripts/hostmonitor', argv, '', env);
		assert.equal(result.exitCode, exitCode, result.all);
		return result.all;
	};
	/** Stores what `acknowledge` would, once an operator has looked for a stray guest on compute-2. */
	const acknowledgeStrayGuest = (record: number) => {
		const acknowledged = { who: 'ann@controller-1', why: 'no guest', at: Date.now() };
		const { id, name } = server;
		const overlaps = [{ id, name, hosts: ['compute-2'], records: [record], acknowledged }];
		return shared.kv.put('must-run/compute-1/', JSON.stringify({ ...list, overlaps }));
	};
	return { standIn, server, run, acknowledgeStrayGuest };
}

test("restart-vms starts a stopped VM only with an administrator's own credentials", async (t) => {
	const { standIn, server, run } = await afterReboot(t);
	assert.match(await run(64, {}), /Set OS_CLOUD, or source an openrc file/);
	assert.match(await run(69, { ...standIn.env, OS_PASSWORD: 'wrong' }), /Keystone/);
	const asMember = { ...standIn.env, OS_USER_ID: member.name, OS_PASSWORD: member.password };
	assert.match(await run(69, asMember), /your OpenStack credentials lack the right/);
	assert.equal(server.status, 'SHUTOFF');
	assert.match(await run(0, standIn.env), /\[1\/1\] vm-1 runs on compute-1\n1 of 1 VM runs again/);
	assert.equal(server.status, 'ACTIVE');
	assert.match(await run(0, standIn.env), /No VM is listed as down/);
});

test('after a failed evacuation, restart-vms starts a VM only once its port is seen on its host', async (t) => {
	const { standIn, server, run, acknowledgeStrayGuest } = await afterReboot(t);
	const move = { id: 1, server, from: 'compute-1', to: 'compute-2', createdAt: Date.now() };
	standIn.nova.evacuations.push({ ...move, status: 'error' });
	server.status = 'ERROR';
	assert.match(await run(1, standIn.env), /On compute-2, look for the guest/);
	await acknowledgeStrayGuest(move.id);
	assert.match(await run(1, standIn.env), /they cannot be read/);
	setBindings(standIn, server.id, { port: 'compute-2' });
	assert.match(await run(1, standIn.env), /^ +openstack port set --host compute-1 /m);
	assert.equal(server.status, 'ERROR');
	setBindings(standIn, server.id, { port: 'compute-1' });
	assert.match(await run(0, standIn.env), /1 of 1 VM runs again/);
});
