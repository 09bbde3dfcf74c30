/** The two files that `hostmonitor rehearse` needs, of a cloud that does not exist. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';

export interface Invented {
	readonly hosts?: readonly string[];
	/** More keys of the configuration, of each snapshot, and of KV. */
	readonly settings?: object;
	readonly snapshot?: object;
	readonly kv?: Readonly<Record<string, unknown>>;
}

/** `r1-n1`, `r1-n2` … */
export const inRacks = (racks: number, size: number): string[] =>
	Array.from({ length: racks * size }, (_, i) => `r${Math.floor(i / size) + 1}-n${(i % size) + 1}`);

/** Writes a configuration with fencing and an export of KV, and returns the arguments that name them. */
export function writeInvented(
	dir: string,
	{ hosts = inRacks(4, 10), settings, snapshot, kv }: Invented = {},
): string[] {
	const names = ['management', 'tenant', 'storage'];
	const networks = Object.fromEntries(
		names.map((n) => [n, { http_addr: `unix://${dir}/${n}.sock` }]),
	);
	const up = Object.fromEntries(hosts.map((host) => [host, '']));
	const listed = { ...emptySnapshot, up, servers: ['ctl1', 'ctl2', 'ctl3'], ...snapshot };
	const values = { ...Object.fromEntries(names.map((n) => [`networks/${n}`, listed])), ...kv };
	const rows = Object.entries(values).map(([key, value]) => {
		return {
			key: `hostmonitor/${key}`,
			flags: 0,
			value: Buffer.from(JSON.stringify(value)).toString('base64'),
		};
	});
	const [config, exported] = [join(dir, 'hostmonitor.yaml'), join(dir, 'kv.json')];
	writeFileSync(
		config,
		JSON.stringify({
			networks,
			masakari: { cloud: 'monitor' },
			fencing: { mode: 'off' },
			...settings,
		}),
	);
	writeFileSync(exported, JSON.stringify(rows));
	return ['--config', config, '--kv', exported];
}
