/**
 * `npm test -- machine`: starts the hosts that are containers, and runs the tests on their bridge,
 * in a network namespace without a route out. The first argument is the tests' file, and
 * the others go to node.
 *
 * With KEEP=1 the containers keep running, and the machine's disk is kept. The next run with KEEP=1
 * boots that disk, and skips the installation. To remove the containers, run:
 * HOSTS_NET=machine-kept test/support/bin/hosts down
 */

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa, execaSync } from 'execa';
import { root } from '#cli/repository.ts';
import { providePackages } from '#test/support/package.ts';
import { atExit, withParentDeathSignal } from '#test/support/processes.ts';
import { provideFencePackages } from '../hosts/fence-packages.ts';
import { openHosts } from '../hosts/hosts.ts';
import { networkOctets } from './virtual-machine.ts';

const [file = '', ...nodeArgs] = process.argv.slice(2);
const keeps = process.env['KEEP'] === '1';
const net = keeps ? 'machine-kept' : `machine-${process.pid}`;
const workDir = join(root, '.cache', net);
const script = join(root, 'test/support/bin/hosts');
const env = { HOSTS_NET: net, HOSTS_SUITE: 'bookworm', MACHINE_DIR: workDir };

function removeAll(): void {
	execaSync(script, ['down'], { env });
	rmSync(workDir, { recursive: true, force: true });
}

/** Does all that needs a mirror, which cannot be reached from the bridge. */
async function prepareHosts(): Promise<void> {
	await execa(script, ['up', '3'], { env, timeout: 600_000 });
	const hosts = openHosts(env);
	for (const number of [1, 2, 3]) {
		await hosts.sh(
			`h${number}`,
			`ip link add link host0 name storage up type macvlan mode bridge
			ip addr add 10.${networkOctets.storage}.0.${number + 1}/24 dev storage`,
		);
	}
	await provideFencePackages(hosts, ['h1', 'h2'], workDir);
	await providePackages(workDir);
}

if (!keeps) atExit(removeAll);
if (!existsSync(`/run/netns/${net}`) || !existsSync(join(workDir, 'hostmonitor.keys'))) {
	removeAll();
	mkdirSync(workDir);
	await prepareHosts();
}
// Without --test the tests run in this one process, so its end also ends QEMU and the BMCs.
const node = [process.execPath, '--import', 'tsx', '--test-reporter=spec', ...nodeArgs];
const tests = withParentDeathSignal([...node, file], 'TERM');
const options = { cwd: root, env, stdio: 'inherit', reject: false } as const;
process.exitCode = (await execa(script, ['exec', '0', ...tests], options)).exitCode ?? 1;
