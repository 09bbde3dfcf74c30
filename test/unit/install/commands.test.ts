/** Tests `installer`, `render` and `rotate` without a running cloud. */

import assert from 'node:assert/strict';
import {
	cpSync,
	existsSync,
	mkdtempSync,
	readdirSync,
	readFileSync,
	rmSync,
	writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { execa } from 'execa';
import { renderSite } from '#cli/install/agent-config.ts';
import { readNextCaRotationStep } from '#cli/install/authorities.ts';
import { dispatch } from '#cli/main.ts';
import { ConfigError } from '#core/base/errors.ts';
import { hasFastGossip } from '#core/decide/host/outage.ts';
import { loadConfig } from '#core/io/config/load-config.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { slow } from '#test/support/suites/slow.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-commands-'));
after(() => rmSync(dir, { recursive: true, force: true }));
const [config, keys, out] = [join(dir, 'config.yaml'), join(dir, 'keys'), join(dir, 'consul d')];
writeFileSync(
	config,
	`networks:
  management: { http_addr: "unix://${dir}/management.sock" }
  storage: { http_addr: "unix://${dir}/storage.sock" }
masakari: { cloud: monitor }
mode: observe
agents: { directory: ${out} }`,
);

async function hostmonitor(argv: readonly string[], CONSUL_BIN = consulBinary()) {
	const env = { CONSUL_BIN, HOSTMONITOR_CONFIG: config };
	const run = { argv, env, signal: new AbortController().signal, log: () => {} };
	return (await dispatch(run, undefined, () => {})).text;
}

test(
	'a single installer script writes the same files as render, for each version of Consul',
	slow,
	async () => {
		const installerScript = await hostmonitor([
			'installer',
			'--role',
			'compute',
			'--keys',
			keys,
			'n1',
		]);
		const render = [
			'render',
			'--role',
			'compute',
			'--certificates',
			keys,
			'--host',
			'n1',
			'--out',
			out,
		];
		const env = { CHECK: 'yes', PATH: `${dir}:/usr/bin:/bin` };
		writeFileSync(join(dir, 'systemctl'), '#!/bin/sh\nexit 1', { mode: 0o755 });
		for (const [version, port] of [
			['1.8.7', undefined],
			['1.12.0', undefined],
			['1.14.11+ent', -1],
			['2.0.4', -1],
		]) {
			writeFileSync(join(dir, 'consul'), `#!/bin/sh\necho Consul v${version}`, { mode: 0o755 });
			await hostmonitor(render, join(dir, 'consul'));
			const { ports } = JSON.parse(readFileSync(join(out, 'storage/client.json'), 'utf8'));
			assert.equal(ports.grpc_tls, port);
			assert.doesNotMatch(
				(await execa('sh', { input: installerScript, env })).stdout,
				/\.json|\.pem/,
			);
		}
	},
);

test('a CA rotation step that reached only one network is finished before the next step starts', async () => {
	await hostmonitor(['render', '--certificates', keys]);
	const [storage, copy] = [join(keys, 'storage'), join(dir, 'copy')];
	const rotate = () => hostmonitor(['rotate', 'ca', '--keys', keys, '--yes']);
	const replace = (from: string, to: string) => {
		rmSync(to, { recursive: true, force: true });
		cpSync(from, to, { recursive: true });
	};
	for (const next of [2, 3, 1]) {
		replace(storage, copy);
		await rotate();
		replace(copy, storage);
		await rotate();
		assert.deepEqual([join(keys, 'management'), storage].map(readNextCaRotationStep), [next, next]);
	}
});

test('agents that exist already get no gossip timings, because their cluster may be shared', async () => {
	const [fenced, existing] = [join(dir, 'fenced.yaml'), join(dir, 'existing')];
	writeFileSync(fenced, `${readFileSync(config, 'utf8')}\nfencing: { mode: power-off }`);
	assert.ok(hasFastGossip((await loadConfig(fenced)).settings));
	for (const network of ['management', 'storage']) {
		await hostmonitor(['render', '--config', fenced, '--network', network, '--out', existing]);
		assert.deepEqual(readdirSync(existing), ['hostmonitor.json']);
		assert.doesNotMatch(readFileSync(join(existing, 'hostmonitor.json'), 'utf8'), /gossip/);
	}
});

test('rotate rejects a directory without keys', async () => {
	for (const what of ['keys', 'certificates', 'ca']) {
		await assert.rejects(hostmonitor(['rotate', what, '--keys', dir]), ConfigError);
	}
});

test('an interface that is given as a pattern is left unchanged', () => {
	for (const name of ['^bond0$', 'en.*', 'eth[01]']) {
		assert.ok(renderSite({ interface: name }).content.includes(`"${name}\\"`));
	}
});

test('a first installation that is to act stops until all questions have an answer, and a later one goes on', async () => {
	const [file, newKeys] = [join(dir, 'acting.yaml'), join(dir, 'new keys')];
	const install = (lines: string) => {
		const networks = `networks: { storage: { http_addr: "unix://${dir}/storage.sock" } }`;
		writeFileSync(file, `${networks}\nmasakari: { cloud: monitor }\n${lines}\n`);
		return hostmonitor([
			'installer',
			'--role',
			'compute',
			'--keys',
			newKeys,
			'--config',
			file,
			'n1',
		]);
	};
	await assert.rejects(install(''), /List the BMCs.*mode: none.*\n.*vm_disks: shared/);
	await assert.rejects(install('vm_disks: ask'), /List the BMCs/);
	await assert.rejects(install('vm_disks: ask\nfencing: { mode: off }'), /List the BMCs/);
	await assert.rejects(install('fencing: { mode: none }'), /vm_disks is not set/);
	const forExistingAgent = ['--network', 'storage', '--out', join(dir, 'new agent')];
	await assert.rejects(hostmonitor(['render', '--config', file, ...forExistingAgent]), /vm_disks/);
	const twoAnswers = 'vm_disks: ask\nfencing: { mode: verify }';
	for (const blank of ['', 'rabbitmq:', 'rabbitmq: {}'])
		await assert.rejects(install(`${twoAnswers}\n${blank}`), /or is empty.*rabbitmq: none/);
	assert.ok(!existsSync(newKeys));
	assert.match(await install(`${twoAnswers}\nrabbitmq: none`), /^#!/);
	assert.match(await install(''), /^#!/);
});
