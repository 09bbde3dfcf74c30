/**
 * `npm run demo:openstack -- --drill` runs the failover test exactly as docs/checklist.md prints
 * it, on the demo's empty host.
 */

import { readFileSync } from 'node:fs';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { shellQuote } from '#core/messages/text.ts';
import { eventually } from '#test/support/eventually.ts';
import { programPath } from '#test/support/openstack/release.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { hostmonitorCommand } from './observer.ts';
import type { OpenStackDemo } from './openstack-testbed.ts';

const [, , emptyHost] = computeHosts;
const timeoutMs = 900_000;

/** Returns whether every command of the drill succeeded. */
export async function runFireDrill({
	bmcs,
	cloud,
	printer,
	start,
}: OpenStackDemo): Promise<boolean> {
	const guide = readFileSync(fromRoot('docs/checklist.md'), 'utf8');
	const [, drill] = /```sh\n(\( set -e.*?)```/s.exec(guide) ?? [];
	const bmc = bmcs.get(emptyHost);
	if (!drill || !bmc) throw new Error(`the guide has no drill, or ${emptyHost} has no BMC`);
	const script = [
		`host=${emptyHost} image=tiny flavor=tiny`,
		`bmc() { ${bmc.ipmitoolCommand.map(shellQuote).join(' ')} "$@"; }`,
		`hostmonitor() { ${hostmonitorCommand(cloud).map(shellQuote).join(' ')} "$@"; }`,
		`openstack() { ${shellQuote(programPath({ root: '/' }, 'openstack'))} "$@"; }`,
		drill,
	];
	printer.heading(`The failover test, on ${emptyHost}`);
	const env = { OS_CLOUD: 'admin', IPMI_PASSWORD: String(bmc.options['password']) };
	const shell = execa('bash', ['-c', script.join('\n')], {
		env,
		stdio: ['ignore', 'inherit', 'inherit'],
		reject: false,
		timeout: timeoutMs,
	});
	// A real host boots when it is powered on. Here its processes have to be started.
	const isOnAgain = () => bmc.powerOffCount() > 0 && bmc.power() === 'on';
	await eventually(() => isOnAgain() || shell.nodeChildProcess.exitCode !== null, {
		timeoutMs,
		what: 'power',
	});
	if (isOnAgain()) await start(emptyHost);
	return !(await shell).failed;
}
