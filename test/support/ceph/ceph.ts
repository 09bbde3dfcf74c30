/** A real Ceph with three monitors and one OSD, from `test/support/setup/ceph`, and RBD clients that write. */

import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '../eventually.ts';
import { withParentDeathSignal } from '../processes.ts';

const withCeph = fromRoot('.cache/ceph/with');
const [tinyCeph, writer] = [
	join(import.meta.dirname, 'tiny-ceph'),
	join(import.meta.dirname, 'writer.py'),
];

/** One write of a VM. Times are wall ms. */
interface Write {
	readonly began: number;
	readonly ended: number;
	readonly errno: number;
}

/** A running Ceph. */
export type Ceph = Awaited<ReturnType<typeof startCeph>>;

/**
 * Starts Ceph at this address, with its files in `dir`. `installed` is the prefix of a command that
 * needs Ceph's programs.
 */
export async function startCeph(
	dir: string,
	address: string,
	installed: readonly string[] = [withCeph],
) {
	const env = { CEPH_CONF: join(dir, 'ceph.conf') };
	const children: ChildProcess[] = [];
	const start = (prefix: readonly string[], ...argv: string[]) => {
		const [command = '', ...args] = withParentDeathSignal([...prefix, ...installed, ...argv]);
		const child = spawn(command, args, { env, stdio: ['ignore', 'pipe', 'ignore'] });
		children.push(child);
		return child;
	};
	const run = async (...argv: string[]) =>
		(await execa('env', [...installed, ...argv], { env, timeout: 240_000 })).stdout;
	const python = (code: string) =>
		run('python3', '-c', `import rados, rbd\nwith rados.Rados(conffile='') as c: ${code}`);

	await run(tinyCeph, dir, 'make', address);
	for (const name of ['a', 'b', 'c']) start([], tinyCeph, dir, 'mon', name);
	start([], tinyCeph, dir, 'osd', address);
	await python("c.create_pool('vms'); rbd.RBD().pool_init(c.open_ioctx('vms'), False)");
	const command = join(dir, 'ceph');
	writeFileSync(command, `#!/bin/sh\nexec ${installed.join(' ')} ceph "$@"\n`, { mode: 0o755 });
	const keyring = join(dir, 'keyring');
	const accessOf = async (username: string) => ({
		mon_host: [3300, 3301, 3302].map((port) => `[v2:${address}:${port}]`).join(),
		username,
		key: await run('ceph-authtool', keyring, '--print-key', '--name', `client.${username}`),
		command,
	});
	const readOsdMap = async () => JSON.parse(await run('ceph', 'osd', 'dump', '--format=json'));

	return {
		/** Runs a command as Ceph's administrator, and returns its stdout. */
		run,
		/** Runs Python with the administrator's connection `c`, and returns what it prints. */
		python,
		startManager: () => void start([], tinyCeph, dir, 'mgr'),
		/** What a client needs that connects as this user. */
		accessOf,
		/** The section `block` of fencing.yaml. */
		access: await accessOf('hostmonitor'),
		/** The same for a user that lacks only the capability `osd blocklist`. */
		readOnlyAccess: await accessOf('reader'),
		readEpoch: async (): Promise<number> => (await readOsdMap()).epoch,
		/** Returns the addresses that are blocked as a whole. */
		blocked: async () => {
			const { blocklist } = await readOsdMap();
			return Object.keys(blocklist).flatMap((entry) => /^(.*):0\/0$/.exec(entry)?.[1] ?? []);
		},
		/** Creates a disk without `exclusive-lock`, so that Ceph by itself stops no second writer. */
		createDisk: (name: string) =>
			python(`rbd.RBD().create(c.open_ioctx('vms'), '${name}', 8 << 20, features=1)`),
		/** Starts a VM on the host whose namespace `enter` enters. */
		startVm: (enter: readonly string[], disk: string) => {
			const slot = children.length;
			const child = start(enter, 'python3', writer, disk, String(slot));
			const writes: Write[] = [];
			createInterface(child.stdout).on('line', (line) => writes.push(JSON.parse(line)));
			return {
				/** Waits for the first write that begins after this time. */
				writeAfter: (time = 0) =>
					eventually(() => writes.find(({ began }) => began > time), { timeoutMs: 240_000 }),
				/** Returns what this VM has last written, as it is on the disk. */
				readSlot: () =>
					python(`print(rbd.Image(c.open_ioctx('vms'), '${disk}').read(${32 * slot}, 32))`),
				stop: () => void child.kill('SIGKILL'),
			};
		},
		close: () => {
			for (const child of children) child.kill('SIGKILL');
		},
	};
}
