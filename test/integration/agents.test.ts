/** Tests the behaviour of Consul's agents on which hostmonitor relies. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { probe } from '#core/io/consul/probe.ts';
import { type Agent, consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openSharedCloud } from './shared-cloud.ts';

const consulD = fromRoot('consul.d');

test('a probe is answered by a running agent, only accepted for a hung one, and refused for a dead one (I1)', async () => {
	const { cloud } = await openSharedCloud();
	const agents = cloud.computes.map((host) => host.agent('tenant'));
	const [first = assert.fail(), second = assert.fail()] = agents;
	const { signal } = new AbortController();
	const probeAll = () => Promise.all(agents.map(({ address }) => probe(`${address}:8311`, signal)));
	// Retries, because the probe of an agent that gets no CPU for half a second times out, too.
	const untilProbeResults = (expected: readonly string[]) =>
		eventually(async () => isDeepStrictEqual(await probeAll(), expected), { what: `${expected}` });
	await untilProbeResults(['answered', 'answered']);
	first.pause();
	await second.kill();
	await untilProbeResults(['accepted', 'refused']);
	first.resume();
	await untilProbeResults(['answered', 'refused']);
});

test(
	'an agent exits with 0 only if it left gracefully, and its unit restarts it in all other cases (I4)',
	slow,
	async () => {
		const { cloud, controller } = await openSharedCloud();
		const unit = readFileSync(resolve(consulD, 'systemd/consul@.service'), 'utf8').split('\n');
		for (const line of ['Restart=always', 'RestartPreventExitStatus=0']) {
			assert.ok(unit.includes(line), line);
		}
		const interrupt = async (agent: Agent) => {
			process.kill(agent.pid ?? assert.fail('the agent is not running'), 'SIGINT');
			await eventually(() => agent.pid === undefined);
		};
		const waysToStop = {
			management: { end: (agent: Agent) => agent.leave(), exitCode: 0, status: 'left' },
			tenant: { end: interrupt, exitCode: 0, status: 'left' },
			storage: { end: (agent: Agent) => agent.stop(), exitCode: 1, status: 'failed' },
		};
		await Promise.all(
			Object.entries(waysToStop).map(async ([network, { end, exitCode, status }]) => {
				const agent = cloud.host('compute-1').agent(network);
				await end(agent);
				assert.equal(agent.exitCode, exitCode, network);
				const member = new RegExp(`^compute-1 +\\S+ +${status} `, 'm');
				await eventually(async () =>
					member.test(await controller.agent(network).runConsul('members')),
				);
			}),
		);
	},
);

test('consul validate accepts the files of consul.d', async () => {
	const dataDirConfig = resolve(import.meta.dirname, 'data-dir.json');
	const roles = [['server.json', 'hostmonitor.json'], ['client.json']];
	for (const network of ['management', 'tenant', 'storage']) {
		for (const files of roles) {
			const paths = files.map((file) => resolve(consulD, network, file));
			await execa(consulBinary(), ['validate', dataDirConfig, ...paths]);
		}
	}
});
