/** With the real fence agents, ipmitool and net-snmp, no secret is in the arguments of a process (I7). */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { causeInAgentOutput } from '#core/io/fence/failure-causes.ts';
import { openFence } from '#core/io/fence/fence-agents.ts';
import { fencingToolsDir, startBmc } from '#test/support/fence/bmc.ts';
import { startPdu } from '#test/support/fence/pdu.ts';

/** Each secret has `s3cr3t`, and what a shell or a configuration file could misread. */
const password = `s3cr3t"'$x\\#\`é`;
const privacyPassword = `#s3cr3t\\" two`;
const community = `s3cr3t\\ "c" $x`;
/** Ends with a line break. */
const kg = Buffer.from('s3cr3t%\\\xff\n', 'latin1').toString('hex');
const secretForms = new RegExp(`s3cr3t|${kg}`);

/** Returns a fence whose agent records its stdin, and whose tools record their arguments. */
function openRecordedFence(t: TestContext, agent: string, optionsIn: (dir: string) => object) {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-secrets-'));
	t.after(() => rmSync(dir, { recursive: true }));
	const record = join(dir, 'record');
	const writeScript = (name: string, line: string) =>
		writeFileSync(join(dir, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
	writeScript(agent, `tee -a ${record} | ${join(fencingToolsDir, agent)}`);
	for (const tool of ['ipmitool', 'snmpget', 'snmpset', 'snmpwalk'])
		writeScript(tool, `echo ${tool} "$@" >>${record}; exec ${join(fencingToolsDir, tool)} "$@"`);
	writeScript('without-environment', `exec env -i sh -c "${join(dir, 'ipmitool')} $*"`);
	writeScript('without-stdin', `exec ${join(dir, 'ipmitool')} "$@" </dev/null`);
	// A build with file security refuses /dev/stdin unread, as every build refuses a missing file.
	writeScript(
		'with-file-security',
		`for a; do shift; [ "$a" != /dev/stdin ] || a=/missing; set -- "$@" "$a"; done
exec ${join(dir, 'ipmitool')} "$@"`,
	);
	writeFileSync(join(dir, 'password'), `${password}\n`);
	writeFileSync(join(dir, 'privacy'), `${privacyPassword}\n`);
	const n1 = { agent: join(dir, agent), options: { power_wait: 0, ...optionsIn(dir) } };
	const file = join(dir, 'fencing.yaml');
	writeFileSync(file, JSON.stringify({ hosts: { n1 } }), { mode: 0o600 });
	const fence = openFence(file, { timeoutMs: 60_000, signal: t.signal });
	return { fence, readRecord: () => readFileSync(record, 'utf8') };
}

async function assertSwitchedSecretly(
	{ fence, readRecord }: ReturnType<typeof openRecordedFence>,
	powerOffCommand: RegExp,
) {
	assert.deepEqual(await fence.readPower('n1'), { kind: 'on' });
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.deepEqual(await fence.readPower('n1'), { kind: 'off' });
	assert.match(readRecord(), powerOffCommand);
	assert.doesNotMatch(readRecord(), secretForms);
}

describe('fence_ipmilan', () => {
	const entries: Record<string, (dir: string) => object> = {
		'a password': () => ({ password }),
		'its old name': () => ({ passwd: password }),
		'a script, which replaces a password': (dir) => ({
			password: 's3cr3t and wrong',
			'password-script': `cat ${dir}/password`,
		}),
		use_sudo: () => ({ password, use_sudo: true, sudo_path: "env -i 'A=b c'" }),
		'use_sudo, and an ipmitool that refuses /dev/stdin, as those of RPMs do': (dir) => ({
			password,
			use_sudo: true,
			sudo_path: 'env -i',
			ipmitool_path: join(dir, 'with-file-security'),
		}),
		'a wrapper that drops the environment and empty words, as ssh does': (dir) => ({
			password,
			ipmitool_path: join(dir, 'without-environment'),
		}),
		'a wrapper that drops stdin': (dir) => ({
			password,
			ipmitool_path: join(dir, 'without-stdin'),
		}),
		'a key Kg': () => ({ password, hexadecimal_kg: `0x${kg}00` }),
	};
	for (const [name, optionsIn] of Object.entries(entries)) {
		test(`powers off with ${name}`, async (t) => {
			const login = { password, ...(name.includes('Kg') && { kg }) };
			const bmc = await startBmc(undefined, undefined, undefined, login);
			t.after(bmc.close);
			const { password: _, ...options } = bmc.options;
			const recorded = openRecordedFence(t, 'fence_ipmilan', (dir) => ({
				...options,
				ipmitool_path: join(dir, 'ipmitool'),
				...optionsIn(dir),
			}));
			await assertSwitchedSecretly(recorded, /^ipmitool .* chassis power off$/m);
		});
	}
});

describe('fence_apc_snmp', () => {
	const version3 = {
		snmp_version: 3,
		username: 'fencer',
		snmp_auth_prot: 'SHA',
		snmp_priv_prot: 'AES',
	};
	const entries: Record<string, (dir: string) => object> = {
		'a community': () => ({ community }),
		'SNMP 3': () => ({ ...version3, password, snmp_priv_passwd: privacyPassword }),
		'SNMP 3 and scripts': (dir) => ({
			...version3,
			passwd_script: `cat ${dir}/password`,
			snmp_priv_passwd_script: `cat ${dir}/privacy`,
		}),
	};
	for (const [name, optionsIn] of Object.entries(entries)) {
		test(`powers off with ${name}`, async (t) => {
			const pdu = await startPdu({ community, password, privacyPassword });
			t.after(pdu.close);
			const recorded = openRecordedFence(t, 'fence_apc_snmp', (dir) => ({
				...pdu.options,
				snmpget_path: `${dir}/snmpget -r 3`,
				snmpset_path: join(dir, 'snmpset'),
				snmpwalk_path: join(dir, 'snmpwalk'),
				...optionsIn(dir),
			}));
			await assertSwitchedSecretly(recorded, /^snmpset .* i 2$/m);
		});
	}
});

for (const [agent, options] of Object.entries({
	fence_ipmilan: { password, ipmitool_path: '/missing' },
	fence_apc_snmp: { community, plug: 7, snmpwalk_path: '/missing' },
})) {
	test(`${agent} says that its program is missing`, async (t) => {
		const { fence, readRecord } = openRecordedFence(t, agent, () => ({
			ip: '127.0.0.1',
			...options,
		}));
		const error = `${agent} exited with 1: ${causeInAgentOutput('Unable to run it')}`;
		assert.deepEqual(await fence.readPower('n1'), { kind: 'error', error });
		assert.doesNotMatch(readRecord(), secretForms);
	});
}
