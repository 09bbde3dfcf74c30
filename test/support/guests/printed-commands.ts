/** Runs the commands that `restart-vms` prints, as an administrator who follows their comments. */

import assert from 'node:assert/strict';
import type { Lab } from './lab.ts';

export async function runPrintedCommands(lab: Lab, output: string): Promise<void> {
	const { site, cloudsFile } = lab.openstack;
	for (const command of output.match(/(?<=^ +)(openstack|nova-manage) .*/gm) ?? []) {
		const host = lab.hosts.find(({ name }) => command.endsWith(`# on ${name}`));
		const machine = host?.machine ?? lab.controllers.machines[0] ?? assert.fail();
		// nova-manage reads the default file, which the lab's services do not use.
		const files = ['nova', ...(host ? [`compute-${host.name}`] : [])];
		const paths = files.map((name) => site.path('conf', `${name}.conf`));
		await machine.run('sh', '-c', 'cat "$@" >/etc/nova/nova.conf', 'sh', ...paths);
		const variables = ['OS_CLOUD=admin', `OS_CLIENT_CONFIG_FILE=${cloudsFile}`];
		await machine.run('env', `--chdir=${site.dir}`, ...variables, 'sh', '-c', command);
		const [, id, awaited] = /(\S+) +# wait until it is (\w+)/.exec(command) ?? [];
		if (id) await lab.nova.untilVm(id, `${id} ${awaited}`, ({ status }) => status === awaited);
	}
}
