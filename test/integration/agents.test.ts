/** What hostmonitor relies on in Consul's agents themselves. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { probe } from '../../handlers/lib/io/probe.ts';
import { type Agent, consulBinary } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { openSharedCloud } from './shared-cloud.ts';

const consulD = resolve(import.meta.dirname, '../../consul.d');

test('a living agent answers a knock, a hung one is silent, a dead one is refused (I1)', async () => {
	const { cloud } = await openSharedCloud();
	const agents = cloud.computes.map((host) => host.agent('tenant'));
	const [first = assert.fail(), second = assert.fail()] = agents;
	const { signal } = new AbortController();
	const probes = () => Promise.all(agents.map(({ address }) => probe(`${address}:8311`, signal)));
	// An agent that gets no processor for half a second is silent, too.
	const untilKnocks = (expected: readonly string[]) =>
		eventually(async () => isDeepStrictEqual(await probes(), expected), { what: `${expected}` });
	await untilKnocks(['answered', 'answered']);
	first.pause();
	await second.kill();
	await untilKnocks(['silent', 'refused']);
	first.resume();
	await untilKnocks(['answered', 'refused']);
});

test('an agent ends with 0 if it left, and at no other end: its unit restarts it by that (I4)', async () => {
	const { cloud, controller } = await openSharedCloud();
	const unit = readFileSync(resolve(consulD, 'systemd/consul@.service'), 'utf8').split('\n');
	for (const line of ['Restart=always', 'RestartPreventExitStatus=0']) {
		assert.ok(unit.includes(line), line);
	}
	const interrupt = async (agent: Agent) => {
		process.kill(agent.pid ?? assert.fail('it runs'), 'SIGINT');
		await eventually(() => agent.pid === undefined);
	};
	const ends = {
		management: { end: (agent: Agent) => agent.leave(), exitCode: 0, status: 'left' },
		tenant: { end: interrupt, exitCode: 0, status: 'left' },
		storage: { end: (agent: Agent) => agent.stop(), exitCode: 1, status: 'failed' },
	};
	await Promise.all(
		Object.entries(ends).map(async ([network, { end, exitCode, status }]) => {
			const agent = cloud.host('compute-1').agent(network);
			await end(agent);
			assert.equal(agent.exitCode, exitCode, network);
			const member = new RegExp(`^compute-1 +\\S+ +${status} `, 'm');
			await eventually(async () => member.test(await controller.agent(network).consul('members')));
		}),
	);
});

test('Consul finds the files of consul.d valid', async () => {
	const own = resolve(import.meta.dirname, 'data-dir.json');
	const roles = [['server.json', 'hostmonitor.json'], ['client.json']];
	for (const network of ['management', 'tenant', 'storage']) {
		for (const files of roles) {
			const paths = files.map((file) => resolve(consulD, network, file));
			await execa(consulBinary(), ['validate', own, ...paths]);
		}
	}
});
