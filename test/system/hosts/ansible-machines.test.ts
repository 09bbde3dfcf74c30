/**
 * Tests how the role finds the identities of hosts and the addresses of their BMCs. Its tasks run
 * on this machine, with fake hardware.
 */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { parse } from 'yaml';
import { loadFencing } from '#core/io/config/load-config.ts';
import { slow } from '#test/support/suites/slow.ts';
import { fakeHardwareFile, type Hardware, identityOf } from './hardware.ts';
import { roleDir, runTasks, workDir, writeFakeProgram } from './local-tasks.ts';

const fencingFile = join(workDir, 'fencing.yaml');
const installedFile = join(workDir, 'installed-fencing.yaml');

/** Writes `python-HOST`, which runs the script on its stdin with this hardware. */
function writePython(host: string, hardware: Hardware): string {
	const file = join(workDir, `${host}.json`);
	writeFileSync(file, JSON.stringify(hardware));
	const code = `import runpy, sys; fake = runpy.run_path("${fakeHardwareFile}"); exec(sys.stdin.read())`;
	writeFakeProgram(`python-${host}`, `FAKE_HARDWARE=${file} exec python3 -c '${code}' "$@"`);
	return join(workDir, `python-${host}`);
}

for (const [name, channels, expected] of [
	['the first LAN channel', { 1: '10.9.0.1', 2: '10.9.0.2' }, /"10.9.0.1", "channel": 1/],
	['a LAN after a serial channel', { 1: 'serial', 8: '10.9.0.8' }, /"10.9.0.8", "channel": 8/],
	['no unset or link-local address', { 1: '0.0.0.0', 2: '169.254.0.1', 3: '10.9.0.3' }, /10.9.0.3/],
	['that an address is from DHCP', { 1: '10.9.0.1 dhcp' }, /"is_dhcp": true/],
	['a port of the medium "other LAN"', { 1: '10.9.0.1 other-lan' }, /"10.9.0.1", "channel": 1/],
	['the channel that serves IPMI', { 1: '10.9.0.1 disabled', 3: '10.9.0.3' }, /"10.9.0.3"/],
	['a channel for Redfish if none serves IPMI', { 1: '10.9.0.1 disabled' }, /"10.9.0.1"/],
	['the cause if no channel has an address', { 1: '0.0.0.0' }, /"error": .*1 has 0.0.0.0/],
	['the cause if no channel is a LAN', { 1: 'serial' }, /"error": "its BMC has no LAN/],
	['no later channel if one is busy', { 1: 'busy', 3: '10.9.0.3' }, /"error": "its BMC is busy/],
] as const) {
	test(`the host's script reports ${name}`, async () => {
		const inputFile = join(roleDir, 'files/read_machine.py');
		const { stdout } = await execa(writePython('h1', { channels }), ['--bmc'], { inputFile });
		assert.match(stdout, expected);
	});
}

interface Cloud {
	/** The hosts of this run. The other keys of `bmcs` are left out, as by --limit. */
	readonly hardware: Readonly<Record<string, Hardware>>;
	/** Each compute host's `hostmonitor_bmc`, or null if it is not set. */
	readonly bmcs: Readonly<Record<string, object | false | null>>;
	readonly vars?: object;
	readonly installed?: string;
}

const login = { hostmonitor_bmc_username: 'admin', hostmonitor_bmc_password: 'secret' };
const server = (number: number) => ({ ...identityOf(number), channels: { 1: `10.9.0.${number}` } });
const foundEntry = (number: number) => ({
	agent: 'fence_ipmilan',
	identity: identityOf(number),
	options: { ip: `10.9.0.${number}`, lanplus: true },
});

async function render(cloud: Cloud) {
	const { hardware, bmcs, vars = login, installed = '' } = cloud;
	for (const [host, its] of Object.entries(hardware)) writePython(host, its);
	writeFileSync(installedFile, installed || "  # the playbook's section: block\n");
	writeFileSync(fencingFile, '{}', { mode: 0o600 });
	const inventory = Object.fromEntries(
		Object.entries(bmcs).map(([host, bmc]) => [host, bmc === null ? {} : { hostmonitor_bmc: bmc }]),
	);
	const allVars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: Object.keys(bmcs),
		hostmonitor_keys: join(workDir, 'keys'),
		_hostmonitor_settings: { mode: 'observe', fencing: { mode: 'power-off' } },
		_hostmonitor_installed_fencing: installedFile,
		_hostmonitor_python: 'python-{{ inventory_hostname }}',
		...vars,
	};
	const postTasks = [
		{ copy: { dest: fencingFile, content: '{{ _hostmonitor_fencing_text }}' }, run_once: true },
		{ debug: { var: '_hostmonitor_warnings' }, run_once: true },
	];
	const options = { hosts: Object.keys(hardware), inventory, postTasks };
	const output = await runTasks(0, 'fencing-file', allVars, options);
	const text = readFileSync(fencingFile, 'utf8');
	return { output, text, file: parse(text) };
}

test("a login is enough for fencing.yaml, and the inventory's values win", slow, async () => {
	const pdu = { agent: 'fence_apc_snmp', options: { ip: '10.9.1.1', plug: 7 } };
	const { output, file } = await render({
		hardware: { h1: server(1), h2: server(2), h3: server(3), h4: server(4) },
		bmcs: {
			h1: null,
			h2: { options: { ipaddr: '10.9.9.2' }, identity: { serial: 'GIVEN' } },
			h3: { agent: 'fence_redfish' },
			h4: pdu,
		},
	});
	assert.deepEqual(file, {
		defaults: { options: { username: 'admin', password: 'secret' } },
		hosts: {
			h1: foundEntry(1),
			h2: {
				agent: 'fence_ipmilan',
				identity: { serial: 'GIVEN' },
				options: { ipaddr: '10.9.9.2', lanplus: true },
			},
			h3: { agent: 'fence_redfish', identity: identityOf(3), options: { ip: '10.9.0.3' } },
			h4: { ...pdu, identity: identityOf(4) },
		},
	});
	assert.equal(loadFencing(fencingFile).size, 4);
	assert.match(output, /h1: BMC 10.9.0.1 \(LAN channel 1\), UUID 4c4c4544-\S+, serial 7XK5QN1/);
	assert.doesNotMatch(output, /secret/);
});

test('a host without an address gets no entry, and is named with the cause', slow, async () => {
	const { output, file } = await render({
		hardware: { h1: {}, h2: { channels: { 1: '0.0.0.0' } } },
		bmcs: { h1: null, h2: null, h3: null },
	});
	assert.equal(file.hosts, null);
	assert.equal(loadFencing(fencingFile).size, 0);
	for (const part of [
		/h1: .*it has no \/dev\/ipmi0/,
		/h2: .*its BMC has no usable IPv4 address/,
		/h3: .*--limit leaves it out/,
	])
		assert.match(output, part);
});

test('a host that is left out, or whose BMC fails, keeps what was found', slow, async () => {
	const bmcs = { h1: null, h2: null };
	const { text } = await render({ hardware: { h1: server(1), h2: server(2) }, bmcs });
	const again = await render({ hardware: { h1: identityOf(1) }, bmcs, installed: text });
	assert.equal(again.text, text);
	assert.match(again.output, /h2: BMC 10.9.0.2 \(from an earlier run, because --limit/);
});

const block = { hostmonitor_block: { mon_host: '10.2.0.1' } };

test('with a block in Ceph, a host without an address is a warning', slow, async () => {
	const { output, file } = await render({
		hardware: { h1: { ...server(1), channels: { 1: '10.9.0.1 dhcp' } }, h2: {}, h3: server(3) },
		bmcs: { h1: null, h2: null, h3: false },
		vars: { ...login, ...block },
	});
	assert.deepEqual(file.hosts, { h1: foundEntry(1) });
	assert.match(output, /WARNING: No BMC can power off h2: it has no \/dev\/ipmi0/);
	assert.match(output, /WARNING: hostmonitor_block has no other_addresses/);
	assert.match(output, /WARNING: The BMCs of h1 have their addresses by DHCP/);
});

test('without hostmonitor_bmc_username, no host gets an entry by itself', slow, async () => {
	const defaults = { agent: 'fence_ipmilan', options: { username: 'admin' } };
	const given = { options: { ip: '10.9.9.1' } };
	const { file } = await render({
		hardware: { h1: server(1), h2: server(2) },
		bmcs: { h1: given, h2: null },
		vars: { hostmonitor_bmc_defaults: defaults, ...block },
	});
	assert.deepEqual(file.defaults, defaults);
	assert.deepEqual(file.hosts, { h1: { ...given, identity: identityOf(1) } });
});
