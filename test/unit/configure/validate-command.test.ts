/** Tests the output, warnings and errors of `hostmonitor validate`. */

import assert from 'node:assert/strict';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
	checkForceDownPermission,
	checkStartPermission,
	checkVmList,
} from '#cli/configure/nova-checks.ts';
import { dispatch } from '#cli/main.ts';
import { ConfigError } from '#core/base/errors.ts';
import {
	directory,
	env,
	errorLinesOf,
	secret,
	writeTempFile,
} from '#test/fixtures/samples/clouds.ts';
import { inDirectory, loadConfigFrom, minimalConfig } from '#test/fixtures/samples/config.ts';
import { assertIncludes } from '#test/support/assert-includes.ts';
import { waiverLines } from '#test/support/waivers.ts';

/** Runs `hostmonitor validate` on a configuration with this text, and returns its output. */
async function validateText(text: string): Promise<string> {
	const file = inDirectory('validated.yaml');
	writeFileSync(file, text);
	const { signal } = new AbortController();
	const call = { argv: ['validate', '--config', file], env, signal, log: () => {} };
	const { text: output } = await dispatch(call, () =>
		assert.fail('the command must not open any client'),
	);
	assert.ok(!output.includes(secret), `I7: ${output}`);
	return output.replace(/ +/g, ' ');
}

const undecided = minimalConfig.replace('cloud: monitor', 'endpoint: "http://m/v1", auth: none');
const withoutKeystone = undecided + waiverLines;

/** Validates a configuration with fencing, and with this file of fence agents. */
function validateWithFencing(
	agents: string,
	fencing = 'mode: power-off, file: agents.yaml',
): Promise<string> {
	writeFileSync(inDirectory('agents.yaml'), agents);
	chmodSync(inDirectory('agents.yaml'), 0o600);
	return validateText(`${undecided}vm_disks: shared\nrabbitmq: none\nfencing: { ${fencing} }\n`);
}

/** Validates a configuration whose cloud has these `auth` keys. */
function validateWithCloud(keys: string, mode = 0o640): Promise<string> {
	writeTempFile(
		'clouds.yaml',
		`clouds:\n  monitor:\n    auth: { ${keys} }\n    verify: false\n`,
		mode,
	);
	writeTempFile('secure.yaml', 'clouds: {}\n');
	return validateText(`${minimalConfig}${waiverLines}cache_dir: ${directory}\n`);
}

test('validate shows the settings with their defaults, and the matrix', async () => {
	const text = await validateText(withoutKeystone);
	assert.match(text, /^ storm .* at most 1 host at once, and 2 per hour$/m);
	assert.match(text, /^ management tenant storage action$/m);
	assert.match(text, /^ up up down recovery$/m);
	assert.doesNotMatch(text, /warnings/);
});

async function validateJson(text: string) {
	const file = inDirectory('validated.yaml');
	writeFileSync(file, text);
	const { signal } = new AbortController();
	const argv = ['validate', '--json', '--config', file];
	const { text: output, error } = await dispatch({ argv, env, signal, log: () => {} });
	assert.ok(!output.includes(secret), `I7: ${output}`);
	return { ...JSON.parse(output), error };
}

test('validate --json has the effective settings and the warnings, and no argument of the event program', async () => {
	const { valid, settings, warnings, digest, online } = await validateJson(
		`${withoutKeystone}confirm: 20s\nevents: { run: [/missing, ${secret}] }\n`,
	);
	assert.deepEqual([valid, online, warnings.length], [true, null, 1]);
	assert.match(digest, /^[\da-f]+$/);
	assert.deepEqual(settings.grace_period_seconds, { unreachable: 20, partly_reachable: 80 });
	assertIncludes(settings.storm, { at_once: 1, per_hour: 2 });
	assert.deepEqual(settings.matrix.rows[1], { health: ['up', 'up', 'down'], action: 'recovery' });
});

test('validate lists the settings that have no wording of their own, as text and as JSON', async () => {
	const file = `${withoutKeystone}metrics_dir: /m\nroom: { zones: free }\n`;
	const text = await validateText(file);
	for (const line of ['return_to_service manual', 'metrics_dir /m', 'zones: free'])
		assert.ok(text.includes(` ${line}\n`), line);
	assertIncludes((await validateJson(file)).settings, {
		return_to_service: 'manual',
		metrics_dir: '/m',
		room: { zones: 'free', max_instances_per_host: null },
	});
});

test('further settings do not shift the columns that validate printed in 0.5.0', async () => {
	const file = inDirectory('validated.yaml');
	writeFileSync(file, withoutKeystone);
	const { signal } = new AbortController();
	const argv = ['validate', '--config', file];
	const { text } = await dispatch({ argv, env, signal, log: () => {} });
	assert.match(text, /^ {2}kv_prefix {5}hostmonitor$/m);
});

test('validate --json describes an invalid file with the same keys, and still fails', async () => {
	const invalid = await validateJson(`${withoutKeystone}confirm: soon\nmoed: act\n`);
	assert.deepEqual(Object.keys(invalid), Object.keys(await validateJson(withoutKeystone)));
	assert.deepEqual([invalid.valid, invalid.errors.length], [false, 2]);
	assert.ok(invalid.error instanceof ConfigError);
});

test('validate shows which networks share an agent, and omits the impossible rows of the matrix', async () => {
	const text = await validateText(
		withoutKeystone.replace(/( {2}storage:).*/, '$1 { same_as: management }'),
	);
	assert.match(text, /^ storage the same as management\b/m);
	assert.match(text, /^ management tenant action\n up up none\n up down none\n down up recovery$/m);
});

test('validate shows the grace periods of an unreachable and of a partly reachable host', async () => {
	assert.match(
		await validateText(`${withoutKeystone}confirm: 20s\n`),
		/^ grace period 20s .* unreachable on all networks\n 80s .* still up on some network$/m,
	);
});

for (const [keys, isWarned] of [
	['agent_probe: false\nconfirm: 15s', true],
	['agent_probe: false\nconfirm: 30s', false],
	['confirm: 5s', false],
] as const) {
	test(`validate ${isWarned ? 'warns' : 'does not warn'} of ${keys.replace('\n', ', ')}`, async () => {
		const text = await validateText(`${withoutKeystone}${keys}\n`);
		assert.equal(/^ confirm: .* 15s is too short/m.test(text), isWarned);
	});
}

test('validate warns of a matrix that does not recover a host without power', async () => {
	writeFileSync(inDirectory('no-rows.yaml'), 'sequence: [storage]\nmatrix: []\n');
	assert.match(
		await validateText(`${withoutKeystone}matrix_file: no-rows.yaml\n`),
		/^ matrix: the row down\/down\/down/m,
	);
});

for (const [mode, isWarned] of [
	['off', true],
	['"off"', true],
	['power-off', false],
] as const) {
	test(`validate ${isWarned ? 'warns' : 'does not warn'} that fencing.mode: ${mode} counts as verify`, async () => {
		const agents = 'hosts: { n1: { agent: fence_x } }\n';
		const text = await validateWithFencing(agents, `mode: ${mode}, file: agents.yaml`);
		assert.match(text, isWarned ? /^ fencing verify: enabled/m : /^ fencing power-off: enabled/m);
		assert.equal(
			/^ fencing\.mode: off is ambiguous.* power-off, verify or none/m.test(text),
			isWarned,
		);
	});
}

test('validate warns of each question that a file leaves open, and names its choices', async () => {
	const [fencing, disks, queues, ...others] = (await validateJson(undecided)).warnings;
	assert.match(fencing, /List the BMCs.* mode: none/);
	assert.match(disks, /vm_disks: shared [^,]*, or vm_disks: local/);
	assert.match(queues, /Give hostmonitor a login.*rabbitmq: none/);
	assert.deepEqual(others, []);
});

test('validate refuses power-off without a fencing file, and only warns with verify', async () => {
	const validateMode = (mode: string) => validateWithFencing('', `mode: ${mode}, file: lost.yaml`);
	await assert.rejects(validateMode('power-off'), /lost\.yaml: is missing/);
	assert.match(await validateMode('verify'), /lost\.yaml: is missing.* every failed host is held/);
});

test('validate summarizes fencing, and shows no option of a fence agent (I7)', async () => {
	const text = await validateWithFencing(
		`hosts: { n1: { agent: fence_x, options: { password: ${secret} } } }`,
	);
	assert.match(text, /^ fencing power-off: enabled\. A failed host is powered off/m);
	assert.ok(text.includes(`for 1 host in ${inDirectory('agents.yaml')}`), text);
	assert.match(text, /report off 3 times in a row; a reading times out after 10s$/m);
});

test('validate rejects an unusable file of fence agents without quoting any of its values (I7, I8)', async () => {
	await assert.rejects(
		validateWithFencing(`hosts: { n1: { ${secret}: 1, agent: a } }`),
		(error) => {
			assert.ok(error instanceof ConfigError, String(error));
			assert.match(error.message, /agents\.yaml:1:16: hosts\.n1: unknown key, expected/);
			return !error.message.includes(secret);
		},
	);
	assert.match(
		await validateWithFencing('rubbish: [', 'mode: none, file: agents.yaml'),
		/fencing none/,
	);
});

const auth = `auth_url: "https://ks:5000", username: monitor, password: ${secret}, project_id: p, domain_id: d`;

test('validate shows the cloud and its file, and warns of insecure settings (I7)', async () => {
	const text = await validateWithCloud(auth, 0o644);
	const clouds = join(directory, 'clouds.yaml');
	for (const line of [
		`\n masakari cloud monitor in ${clouds}\n`,
		'\n keystone https://ks:5000/v3, with password\n',
		'\n endpoint from the service catalog (public)\n',
		`\n cache_dir ${directory}\n`,
		`\n ${clouds}: has mode 0644, expected 0640: all users can read the password in it\n`,
	]) {
		assert.ok(text.includes(line), text);
	}
	assert.match(text, /\n cloud monitor: verify is false: .* are not verified$/);
});

test('validate rejects an unusable cloud, and names the file and the key (I7, I8)', async () => {
	const failed = await validateWithCloud('username: x').then(
		() => assert.fail('it was accepted'),
		(error: unknown) => error,
	);
	const lines = errorLinesOf(() => {
		throw failed;
	});
	assert.match(lines[0] ?? '', /^clouds\.yaml: cloud monitor: \w+: is missing/);
});

const novaError = (status: number, text: string) => {
	return { ok: false as const, status, error: `Nova: ${status} ${text}` };
};
const policy = "Policy doesn't allow os_compute_api:os-services:update to be performed.";
for (const [what, read, update, expected] of [
	['may force a service down', { ok: true, value: null }, novaError(404, 'Not found.'), []],
	[
		'may not change a service',
		{ ok: true, value: null },
		novaError(403, policy),
		[`PUT /os-services/ID: Nova: 403 ${policy}`],
	],
	[
		'has access rules without Nova',
		novaError(401, 'Unauthorized'),
		novaError(401, 'Unauthorized'),
		['GET /os-services: Nova: 401 Unauthorized', 'PUT /os-services/ID: Nova: 401 Unauthorized'],
	],
] as const) {
	test(`validate --online names any missing permission if the user ${what}`, async () => {
		const nova = { readService: async () => read, forceDown: async () => update };
		const { passed, findings } = await checkForceDownPermission(nova);
		assert.deepEqual(
			findings.map(
				({ code, level, why }) =>
					code === 'nova-refuses' && level === 1 && `${why.request}: ${why.error}`,
			),
			expected,
		);
		assert.equal(passed.length, expected.length === 0 ? 1 : 0);
	});
}

test('validate --online blames no permission if Nova gives no answer of its own', async () => {
	const { findings } = await checkForceDownPermission({
		readService: async () => ({ ok: false, error: 'Keystone ks: connection refused' }),
		forceDown: async () => novaError(503, 'Service Unavailable'),
	});
	assert.deepEqual(
		findings.map(({ code }) => code),
		['nova-unreadable', 'nova-unreadable'],
	);
});

const [actionLog, vmAction] = ['GET /servers/ID/os-instance-actions', 'POST /servers/ID/action'];
for (const [what, mode, readStatus, startStatus, expected] of [
	['may start VMs', 'act', 404, 404, []],
	['was made without start_vms: auto', 'act', 404, 401, [vmAction]],
	['is from 0.5.0', 'act', 401, 401, [actionLog, vmAction]],
	['is from 0.5.0, but sends no POST in mode observe', 'observe', 401, null, [actionLog]],
] as const) {
	test(`validate --online names what start_vms lacks if the credential ${what}`, async () => {
		const nova = {
			readActions: async () => novaError(readStatus, 'No'),
			startVm: async () => novaError(startStatus ?? assert.fail('a POST was sent'), 'No'),
		};
		const { findings } = await checkStartPermission(nova, mode);
		assert.deepEqual(
			findings.map(({ code, why }) => code === 'nova-refuses' && why.request),
			expected,
		);
	});
}

test('validate --online names what is wrong with the token, also in mode observe', async () => {
	for (const fault of ['not-admin', 'cinder-refuses', 'cinder-untested'] as const) {
		const nova = {
			readActions: async () => novaError(404, 'No'),
			startVm: () => assert.fail(),
			readTokenFault: async () => fault,
			readCinderType: async () => 'block-storage',
		};
		const { findings } = await checkStartPermission(nova, 'observe');
		assert.deepEqual(
			findings.map(({ code, why }) => code === 'nova-refuses' && [why.tokenFault, why.cinderType]),
			[[fault, fault === 'cinder-refuses' ? 'block-storage' : undefined]],
		);
	}
});

test('validate --online lists VMs until it finds a host that has some', async () => {
	const services = ['n1', 'n2', 'n3'].map((host) => ({ host, isEnabled: true }));
	const readVms = async (host: string) =>
		host === 'n1' ? { ok: true as const, value: [] } : novaError(500, 'NeutronClientException');
	const { findings } = await checkVmList({ readVms }, services);
	assert.deepEqual(
		findings.map(({ code, why }) => [code, why]),
		[['vms-unlisted', { of: 'n2', error: 'Nova: 500 NeutronClientException' }]],
	);
	const { passed } = await checkVmList({ readVms }, services.slice(0, 1));
	assert.match(passed.join(), /Neutron is untested/);
});

for (const [entry, cause] of [
	['“r1-n1”', /typographic quote \(U\+201C\)/],
	['r1–n1', /typographic dash/],
	['"n[1–4]"', /typographic dash/],
	['n1\u200b', /invisible character/],
	['^n1$', /the character \^/],
	['"r1-n[1:10001]"', /more than 10000 names/],
	['"r[1:200]-n[1:60]"', /more than 10000 names/],
	['"n[9:1]"', /not a valid range/],
	['"n[1:4"', /not a valid range/],
] as const) {
	test(`validate refuses the exclusion ${entry} with its line, but the file still loads`, async () => {
		const text = `${withoutKeystone}hosts:\n  exclude:\n    - "n[1:9997],gpu-*,n{a,b}"\n    - ${entry}\n`;
		const message = new RegExp(`^\\S+:11:7: hosts.exclude\\[1]: .*${cause.source}.*$`);
		await assert.rejects(validateText(text), { code: 'CONFIG', message });
		await loadConfigFrom(text);
	});
}

test('validate warns of an empty fencing file, and of typographic quotes around a password', async () => {
	assert.match(await validateWithFencing(''), /agents\.yaml: is empty/);
	const output = await validateWithFencing(
		'hosts:\n  n1: { agent: a, options: { password: “s3cret” } } # “x”\n',
	);
	assert.match(output, /agents\.yaml:2:40: has a typographic quote/);
	assert.doesNotMatch(output, /s3cret/, 'I7');
	assert.match(
		await validateWithCloud(
			'auth_url: "http://k/v3", username: x, password: “y”, user_domain_id: d, project_id: p',
		),
		/password has typographic quotes/,
	);
});

test('validate warns of an empty matrix file', async () => {
	writeFileSync(inDirectory('empty.yaml'), '');
	const output = await validateText(`${withoutKeystone}matrix_file: empty.yaml\n`);
	assert.match(output, /empty\.yaml: is empty, so the default matrix applies/);
});

test('validate warns of a file that ends in the middle of a line, unless it ends with a closing bracket', async () => {
	const cut = await validateText(`${withoutKeystone}hosts:\n  exclude:\n    - n1`);
	assert.match(cut, /is valid.*validated\.yaml:10:9: .* may be truncated/s);
	const agents = await validateWithFencing('hosts:\n  n1:\n    agent: fence_ip');
	assert.match(agents, /agents\.yaml:3:20: .* may be truncated/);
	const validateMatrix = (text: string) => {
		writeFileSync(inDirectory('cut.yaml'), text);
		return validateText(`${withoutKeystone}matrix_file: cut.yaml\n`);
	};
	assert.match(await validateMatrix('---\n# The ro'), /cut\.yaml:2:9: .* may be truncated/);
	assert.doesNotMatch(await validateText(`${withoutKeystone}hosts:\n  exclude: [n1]`), /truncated/);
	for (const indent of [0, 2]) {
		const json = JSON.stringify({ hosts: { n1: { agent: 'a' } } }, null, indent);
		assert.doesNotMatch(await validateWithFencing(json), /truncated/);
	}
});

test('an encrypted clouds.yaml is called so', async () => {
	writeTempFile('clouds.yaml', '$ANSIBLE_VAULT;1.1;AES256\n6162\n');
	const call = validateText(minimalConfig);
	await assert.rejects(call, /clouds\.yaml: is encrypted by ansible-vault/);
});

test('block must be in both files, and then no host needs a BMC', async () => {
	const section = 'block: { mon_host: 10.2.0.1, username: hostmonitor, key: c2VjcmV0 }\n';
	const withBlock = 'mode: power-off, file: agents.yaml, block: storage';
	assert.match(await validateWithFencing(section, withBlock), /blocked in Ceph/);
	await assert.rejects(validateWithFencing(section), /does not set fencing\.block/);
	await assert.rejects(validateWithFencing('hosts: {}\n', withBlock), /has no section block/);
});

test("a block with Cinder's user is a warning until other_addresses is set", async () => {
	const withBlock = 'mode: power-off, file: agents.yaml, block: storage';
	const validateBlock = (keys: string) =>
		validateWithFencing(`block: { mon_host: m, username: u, key: c2VjcmV0, ${keys} }\n`, withBlock);
	for (const keys of ['', 'vm_users: [cinder-ssd]'])
		assert.match(await validateBlock(keys), /no other_addresses/);
	for (const keys of ['other_addresses: []', 'vm_users: [nova]'])
		assert.doesNotMatch(await validateBlock(keys), /other_addresses/);
});

test('the limits of a configuration are notes, and not warnings', async () => {
	const output = await validateText(withoutKeystone);
	assert.match(output, /^notes\n .*only after a power-off.*\n Not checked.*'profile rbd'/m);
	assert.doesNotMatch(output, /^warnings/m);
});

test('an unknown fence agent gets the advice to test it, and no warning', async () => {
	const output = await validateWithFencing('hosts: { n1: { agent: fence_x } }\n');
	assert.match(output, /fence_x .*hostmonitor fence --test/);
	assert.doesNotMatch(output, /^warnings/m);
});

test('validate names each option whose secret must be passed as an argument, and not its value (I7)', async () => {
	const entries = [
		'n1: { options: { ip: b1, hexadecimal_kg: 5ec00e70 } }',
		'n2: { options: { ip: b2, hexadecimal_kg: 5ec0de70, use_sudo: true } }',
		'n3: { options: { ip: b3, hexadecimal_kg: 5ec0007e } }',
		'n4: { options: { ip: b4, use_sudo: true } }',
		'n5: { agent: fence_vmware, options: { ip: b5, plug: n5 } }',
		'n6: { agent: fence_apc_snmp, options: { ip: b6, plug: 6, snmpset_path: sudo snmpset } }',
	];
	const defaults = `{ agent: fence_ipmilan, options: { password: ${secret.slice(0, 20)} } }`;
	const output = await validateWithFencing(
		`defaults: ${defaults}\nhosts: { ${entries.join(', ')} }\n`,
	);
	const warnings = [
		...output.matchAll(
			/secret of (.*) in the process list: the option (\w+).*(use_sudo|00|helper|Remove sudo)/g,
		),
	];
	assert.deepEqual(
		warnings.map((warning) => warning.slice(1).join(' ')),
		[
			'n2 hexadecimal_kg use_sudo',
			'n3 hexadecimal_kg 00',
			'n5 password helper',
			'n6 snmpset_path Remove sudo',
		],
	);
	assert.doesNotMatch(output, /5ec0/);
});
