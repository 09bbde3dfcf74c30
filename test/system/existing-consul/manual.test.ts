/**
 * Runs the commands of docs/install-manual.md for existing agents on real hosts, whose Consul agents
 * know nothing of hostmonitor. Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { providePackages } from '#test/support/package.ts';
import { monitorUser } from '#test/support/stand-in/openstack.ts';
import { type Hosts, sshKey } from '../hosts/hosts.ts';
import { compute, controller, keystoneUrl, startPlainCloud } from './plain-agents.ts';

const packagesDir = mkdtempSync(join(tmpdir(), 'hostmonitor-existing-'));
let hosts: Hosts;

const sh = (script: string) => hosts.sh(controller, `set -e; cd /root\n${script}`);
const until = <T>(what: string, attempt: () => Promise<T>) =>
	eventually(attempt, { what, everyMs: 2000 });

/** Returns the only block of a section in this language. */
function blockOf(heading: string, language: string): string {
	const page = readFileSync(fromRoot('docs/install-manual.md'), 'utf8');
	const [, rest = assert.fail(`no heading ${heading}`)] = page.split(`# ${heading}\n`);
	const [text = ''] = rest.split('\n##');
	const [block = '', ...others] = text.split(`\`\`\`${language}\n`).slice(1);
	assert.deepEqual(others, []);
	return block.slice(0, block.indexOf('```'));
}

interface Check {
	readonly CheckID: string;
	readonly Status: string;
	readonly Output: string;
}

/** Waits until each of the service's checks has run and passes. Returns their ids. */
const untilChecksPass = (service: string) =>
	until(`the checks of ${service}`, async () => {
		const url = `http://127.0.0.1:8500/v1/health/checks/${service}`;
		const get = `import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())`;
		const checks: Check[] = JSON.parse(await sh(`python3 -c '${get}' ${url}`));
		for (const { Status, Output } of checks) assert.equal(Status, 'passing', Output);
		return checks.length > 0 && checks.map(({ CheckID }) => CheckID);
	});

/** Its exit code says whether the cloud is ready to act, which needs more than these pages. */
const validate = () => sh('hostmonitor validate --online 2>&1 || true');

before(async () => {
	await providePackages(packagesDir);
	hosts = await startPlainCloud();
	const deb = readdirSync(packagesDir).find((name) => name.endsWith('.deb')) ?? assert.fail();
	await hosts.copy(controller, join(packagesDir, deb), `/root/${deb}`);
	const auth = {
		auth_url: keystoneUrl,
		user_id: monitorUser.name,
		password: monitorUser.password,
		project_id: 'service',
	};
	const input = JSON.stringify({ clouds: { monitor: { auth } } });
	await hosts.sh(controller, 'cat >/root/clouds.yaml', { input });
});
after(async () => {
	await hosts?.close();
	rmSync(packagesDir, { recursive: true, force: true });
});

test('the one block of commands ends with passing checks, and no advice about a playbook or certificates', async () => {
	// The page leaves two lines to the operator, as comments.
	const commands = blockOf('Use existing Consul agents', 'sh').replaceAll(
		/^# (?=fencing:|vm_disks:)/gm,
		'',
	);
	const printed = await sh(`exec 2>&1\n${commands}`);
	const checks = await untilChecksPass('hostmonitor');
	assert.ok(checks.includes('hostmonitor-pipeline') && checks.includes('hostmonitor-masakari'));
	const [status, online] = [await sh('hostmonitor status'), await validate()];
	assert.match(online, /h2.*\[reaches-missing\]/);
	const ownOutput = printed.slice(printed.lastIndexOf('Setting up'));
	assert.doesNotMatch(
		[ownOutput, status, online].join('\n'),
		/playbook|ansible|certificate|installer/i,
	);
});

test("the reachability checks find the agents' port, and cause no warning about the agents", async () => {
	await hosts.copy(controller, sshKey, '/root/key');
	await sh(
		`mkdir -p .ssh; printf 'IdentityFile /root/key\\nStrictHostKeyChecking no\\n' >.ssh/config`,
	);
	await hosts.sh(controller, 'cat >>/etc/hostmonitor/hostmonitor.yaml', {
		input: blockOf('Add the reachability checks', 'yaml').replace(/\[.*\]/, '[10.2.0.11]'),
	});
	await sh(blockOf('Add the reachability checks', 'sh').replace('compute-1 compute-2', compute));
	await untilChecksPass('hostmonitor-reaches');
	await until('no warning', async () => {
		assert.doesNotMatch(await validate(), /warning|certificate/);
		return true;
	});
	const check = '/usr/lib/hostmonitor/bin/node /usr/lib/hostmonitor/checks/pipeline.js';
	assert.match(await sh(`runuser -u consul -- ${check}`), /^1 host on 3 networks/);
});
