/**
 * Benchmarks the capacity check (`room`) on 1,000 hosts with 20,000 VMs. The stand-in answers
 * at once, so the measured time is hostmonitor's own.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';

const checkScript = fromRoot('dist/checks/room.js');
const vmSizesMb = [1024, 2048, 4096, 8192, 16_384];
/** The memory of the twenty VMs on each host. */
const usedMbPerHost = 4 * vmSizesMb.reduce((a, b) => a + b);
/** Padding for Nova's other fields of a VM, so that a page is as long as a real one. */
const description = 'x'.repeat(1500);

/**
 * Measures the first run, and a later one after 100 VMs have changed. `seconds` is CPU time, and
 * `rows` counts the VMs and hypervisors that Nova listed.
 */
export async function measureCapacityCheck(node: string, freeMbOfHost: (host: number) => number) {
	const hosts = Array.from({ length: 1000 }, (_, i) => `n${i}`);
	const vms = Array.from({ length: 20_000 }, (_, i) =>
		newServer(i, `n${Math.floor(i / 20)}`, vmSizesMb[i % 5] ?? 0, { description }),
	);
	const groups = Array.from({ length: 500 }, (_, i) => {
		const members = [0, 5000, 10_000].map((step) => vms[7 * i + step]?.id);
		return { policy: 'anti-affinity', members, rules: {} };
	});
	const { nova, env, close } = await startStandIn({ hosts, servers: vms.toReversed() });
	nova.groups = groups;
	for (const [i, service] of nova.services.entries())
		service.memoryMb = usedMbPerHost + freeMbOfHost(i);
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-room-'));
	const config = join(dir, 'hostmonitor.yaml');
	const networks = { storage: { http_addr: `unix://${dir}/unused.sock` } };
	writeFileSync(config, JSON.stringify({ networks, masakari: {}, cache_dir: dir }));
	const run = async () => {
		nova.rowsSent = 0;
		const timedCommand = [
			'-c',
			'TIMEFORMAT="%U %S"; time "$@"',
			'-',
			node,
			checkScript,
			'--config',
			config,
		];
		const { stdout, stderr } = await execa('bash', timedCommand, {
			env,
			extendEnv: false,
			stdin: 'ignore',
			reject: false,
			timeout: 600_000,
		});
		if (nova.rowsSent === 0) throw new Error(`the check has read nothing: ${stdout}${stderr}`);
		const seconds = stderr.split(' ').reduce((sum, part) => sum + Number(part), 0);
		return { seconds, rows: nova.rowsSent, summary: stdout.split('\n')[1] ?? '' };
	};
	try {
		const first = await run();
		for (const vm of vms.slice(0, 100)) vm.updatedAt = Date.now();
		return { first, later: await run() };
	} finally {
		await close();
		rmSync(dir, { recursive: true });
	}
}
