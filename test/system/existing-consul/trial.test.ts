/**
 * Follows "Try it in ten minutes" of docs/migrate.md from a fresh clone, and runs its blocks as they
 * stand. The controller is a real host with the agents and the configuration of masakari-monitors.
 */

import assert from 'node:assert/strict';
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { readRepositoryFile, root } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { monitorUser } from '#test/support/stand-in/openstack.ts';
import type { Hosts } from '../hosts/hosts.ts';
import { controller, keystoneUrl, startPlainCloud } from './plain-agents.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-trial-'));
let hosts: Hosts;

const sh = (script: string, input = '') =>
	hosts.sh(controller, `cd /root; exec 2>&1\n${script}`, { input });

const monitorsConf = `[api]
auth_url = ${keystoneUrl}
user_id = ${monitorUser.name}
password = ${monitorUser.password}
project_id = service
[host]
monitoring_driver = consul
[consul]
agent_manage = 127.0.0.1:8500
agent_tenant = 127.0.0.1:8510
agent_storage = 127.0.0.1:8520
`;

/** Gives the controller this machine's Node and npm, in `/usr/local`. */
async function installNode(): Promise<void> {
	const archive = join(dir, 'node.tar');
	const prefix = join(process.execPath, '../..');
	await execa`tar -cf ${archive} -C ${prefix} bin/node bin/npm lib/node_modules/npm`;
	await hosts.copy(controller, archive, '/root/node.tar');
	await sh('tar -xf node.tar -C /usr/local && chmod -R a+rX /usr/local');
}

before(async () => {
	hosts = await startPlainCloud();
	await installNode();
	await sh(
		'mkdir /etc/masakarimonitors && cat >/etc/masakarimonitors/masakarimonitors.conf',
		monitorsConf,
	);
});
after(async () => {
	await hosts?.close();
	rmSync(dir, { recursive: true, force: true });
});

test('from a fresh clone, the trial ends with a status that has the compute host, and only observes', async () => {
	const [section = ''] =
		/^## Try it in ten minutes$.*?^## /ms.exec(readRepositoryFile('docs/migrate.md')) ?? [];
	const [build = '', install = '', register = '', status = '', ...others] =
		section.match(/(?<=```sh\n).*?(?=```)/gs) ?? [];
	assert.deepEqual(others, []);

	const clone = join(dir, 'clone');
	await execa`git clone --quiet ${root} ${clone}`;
	await execa('sh', ['-c', build], { cwd: clone });
	const [tarball = assert.fail('no tarball was built')] = globSync('*.tgz', { cwd: clone });
	await hosts.copy(controller, join(clone, tarball), `/root/${tarball}`);

	await sh(install);
	await sh(`sed -i '$s/: .*/: "${monitorUser.password}"/' /etc/hostmonitor/clouds.yaml`);
	await sh(register);

	const hasReadMasakari = async () => {
		const { checks }: { checks: { check: string; status: string }[] } = JSON.parse(
			await sh('hostmonitor status --json'),
		);
		return checks.some((one) => one.check === 'masakari' && one.status === 'passing');
	};
	await eventually(hasReadMasakari, { what: 'the first run of the check', everyMs: 2000 });
	const output = await sh(status);
	assert.match(output, /^No host is protected in mode observe\. In mode act, 0 of 1 would be\./);
	assert.match(output, /^storage +1 +0 .*\ncontrollers: h1$/m);
	assert.doesNotMatch(output, /CRITICAL/);
});
