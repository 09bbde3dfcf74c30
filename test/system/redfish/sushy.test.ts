/** Tests identities over Redfish with OpenStack's sushy-tools, which has two systems here. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { loadFencing } from '#core/io/config/load-config.ts';
import { openBmcOwners } from '#core/io/fence/bmc-owner.ts';
import { openFence } from '#core/io/fence/fence-agents.ts';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { eventually } from '#test/support/eventually.ts';
import { agentModulePath, fencingToolsDir } from '#test/support/fence/bmc.ts';
import { withParentDeathSignal } from '#test/support/processes.ts';
import { identityOf } from '../hosts/hardware.ts';

const agent = inDirectory('fence_redfish');
const file = inDirectory('fencing.yaml');
const [n1, n2] = [identityOf(1), identityOf(2)];
const limits = { timeoutMs: 60_000, signal: new AbortController().signal };
let address: string;
let stopEmulator = () => {};

before(async () => {
	const python = `/usr/bin/python3 -W ignore ${fencingToolsDir}/usr/sbin/fence_redfish`;
	const wrapper = `#!/bin/sh\nPYTHONPATH=${agentModulePath} exec ${python}\n`;
	writeFileSync(agent, wrapper, { mode: 0o755 });
	const [pem, config] = [inDirectory('bmc.pem'), inDirectory('sushy.conf')];
	const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bmc';
	await execa('openssl', [...request.split(' '), '-keyout', pem, '-out', pem]);
	const systems = [n1, n2].map(({ uuid, serial }) => ({ uuid, name: serial, power_state: 'On' }));
	const settings = {
		FAKE_SYSTEMS: systems.map((system) => ({ ...system, nics: [] })),
		STATE_DIR: inDirectory('state'),
		LISTEN_IP: '127.0.0.1',
		LISTEN_PORT: 0,
		SSL_CERT: pem,
		SSL_KEY: pem,
	};
	const lines = Object.entries(settings).map(
		([key, value]) => `SUSHY_EMULATOR_${key} = ${JSON.stringify(value)}`,
	);
	writeFileSync(config, lines.join('\n'));
	const program = fromRoot('.cache/sushy/bin/sushy-emulator');
	const [command = '', ...args] = withParentDeathSignal([program, '--fake', '--config', config]);
	const emulator = spawn(command, args, { stdio: ['ignore', 'ignore', 'pipe'] });
	stopEmulator = () => emulator.kill();
	let log = '';
	emulator.stderr.on('data', (chunk) => {
		log += chunk;
	});
	address = await eventually(() => /Running on https:..(\S+:\d+)\D/.exec(log)?.[1], {
		what: 'the emulator',
	});
});
after(() => stopEmulator());

/** Writes an entry for each host, with its identity and its own options. */
function writeFencing(hosts: Record<string, { identity: object; options?: object }>): void {
	const options = { ip: address, username: 'fence', password: 'secret', ssl_insecure: true };
	writeFileSync(file, JSON.stringify({ defaults: { agent, options }, hosts }), { mode: 0o600 });
}

async function readOwners() {
	const { owners, read } = openBmcOwners(loadFencing(file));
	for (const host of ['n1', 'n2']) await read(host, limits);
	return Object.fromEntries(owners);
}

const systemOf = ({ uuid }: typeof n1) => ({ systems_uri: `/redfish/v1/Systems/${uuid}` });

test('two swapped systems are named', async () => {
	writeFencing({
		n1: { identity: n1, options: systemOf(n2) },
		n2: { identity: n2, options: systemOf(n1) },
	});
	assert.deepEqual(await readOwners(), { n1: 'n2', n2: 'n1' });
});

test('a BMC with another UUID and no serial number is not verified', async () => {
	writeFencing({
		n1: { identity: identityOf(3), options: systemOf(n1) },
		n2: { identity: n2, options: systemOf(n2) },
	});
	assert.deepEqual(await readOwners(), { n1: null, n2: 'n2' });
});

test("each host's identity selects its system, and only that one is powered off", async () => {
	writeFencing({ n1: { identity: n1 }, n2: { identity: n2 } });
	assert.deepEqual(await readOwners(), { n1: 'n1', n2: 'n2' });
	const fence = openFence(file, limits);
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	const powers = [await fence.readPower('n1'), await fence.readPower('n2')];
	assert.deepEqual(powers, [{ kind: 'off' }, { kind: 'on' }]);
});
