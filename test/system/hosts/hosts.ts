/** Starts and controls real Debian hosts with systemd, through `test/support/bin/hosts`. */

import { type ChildProcess, spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { execa, execaSync } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { atExit, withParentDeathSignal } from '#test/support/processes.ts';

const script = fromRoot('test/support/bin/hosts');

/** A set of hosts of one Debian release, named `h1`, `h2` and so on. */
export interface Hosts {
	/** Runs a shell script on a host and returns its stdout. Throws if the script fails. */
	sh(host: string, text: string, options?: { readonly input?: string }): Promise<string>;
	/** Copies a file from this machine to a host. */
	copy(host: string, from: string, to: string): Promise<void>;
	/** Cuts the host's power, without a shutdown. */
	powerOff(host: string): Promise<void>;
	powerOn(host: string): Promise<void>;
	/** Gives a running host a further interface, such as `iscsi0`, with this address and prefix. */
	plug(host: string, name: string, address: string): Promise<void>;
	/** Sets the switch's port of such an interface up or down. */
	setPort(host: string, name: string, state: 'up' | 'down'): Promise<void>;
	/** Runs a TypeScript file of this folder on the hosts' bridge, at 10.77.0.1, until `close`. */
	startOnBridge(file: string): void;
	/** Returns a command line that runs a command of this machine on the hosts' bridge. */
	commandOnBridge(...command: readonly string[]): string[];
	close(): Promise<void>;
}

/** The private SSH key that root on each host accepts. */
export const sshKey = fromRoot('.cache/hosts/key');

/**
 * Paths that are not compared: the state of package managers, Ansible and systemd, and the files of these
 * tests.
 */
const ignoredPaths =
	'/proc /sys /run /tmp /srv /root/.rpmdb /root/.ansible /var/log /var/cache/apt /var/cache/debconf /var/cache/ldconfig ' +
	'/var/lib/apt /var/lib/dpkg /var/lib/rpm /var/lib/systemd';

/**
 * A shell command that lists all other files on a host, and its users and groups. For /etc it also
 * lists modes, owners, link targets and checksums, except those of the backups that `useradd` keeps.
 */
export const listSystemState = `find / -xdev \\( -path ${ignoredPaths.replaceAll(' ', ' -o -path ')} \\) -prune -o -print | sort
	find /etc -printf '%p %M %U:%G %l\\n' | sort
	find /etc -type f ! -regex '/etc/\\(passwd\\|group\\|g?shadow\\|sub[ug]id\\)-' -exec sha256sum {} + | sort -k 2
	cat /etc/passwd /etc/group`;

/** Boots the hosts. They are stopped by `close`, or at the latest when this process exits. */
export async function startHosts(
	count: number,
	debianRelease: 'bookworm' | 'trixie',
): Promise<Hosts> {
	const env = { HOSTS_SUITE: debianRelease, HOSTS_NET: `${debianRelease}-${process.pid}` };
	const cancelAtExit = atExit(() => execaSync(script, ['down'], { env }));
	await execa(script, ['up', String(count)], { env, timeout: 600_000 });
	const hosts = openHosts(env);
	return { ...hosts, close: () => hosts.close().then(cancelAtExit) };
}

/** Controls hosts that already run. `env` has the variables with which `test/support/bin/hosts` started them. */
export function openHosts(env: Readonly<Record<string, string>>): Hosts {
	const run = (host: string, text: string, execOptions = {}) =>
		execa(script, ['exec', host, 'sh', '-c', text], { env, timeout: 300_000, ...execOptions });
	const programs: ChildProcess[] = [];
	return {
		sh: async (host, text, options = {}) => (await run(host, text, options)).stdout,
		copy: async (host, from, to) => {
			await run(host, `cat >"${to}"`, { inputFile: from });
		},
		powerOff: async (host) => void (await execa(script, ['kill', host], { env })),
		powerOn: async (host) => void (await execa(script, ['start', host], { env })),
		plug: async (host, name, address) => {
			await execa(script, ['plug', host, name], { env });
			await run(host, `ip addr add ${address} dev ${name} && ip link set ${name} up`);
		},
		setPort: async (host, name, state) => {
			await execa(script, ['exec', '0', 'ip', 'link', 'set', `${host}-${name}`, state], { env });
		},
		startOnBridge: (file) => {
			const path = resolve(import.meta.dirname, file);
			const run = [script, 'exec', '0', process.execPath, '--import', 'tsx', path];
			const [command = '', ...args] = withParentDeathSignal(run);
			programs.push(spawn(command, args, { env: { ...process.env, ...env }, stdio: 'inherit' }));
		},
		commandOnBridge: (...command) => {
			const settings = Object.entries(env).map(([name, value]) => `${name}=${value}`);
			return ['env', ...settings, script, 'exec', '0', ...command];
		},
		close: async () => {
			for (const program of programs) program.kill();
			await execa(script, ['down'], { env });
		},
	};
}
