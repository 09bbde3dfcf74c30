/**
 * Writes the two files that `hostmonitor rehearse` needs, a configuration and a KV export, for an
 * invented cloud.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { view } from '#test/fixtures/samples/values.ts';

export interface InventedCloud {
	readonly hosts?: readonly string[];
	/** Additional keys for the configuration, for each snapshot, and for KV. */
	readonly settings?: object;
	readonly snapshot?: object;
	readonly kv?: Readonly<Record<string, unknown>>;
}

/** Returns the host names `r1-n1`, `r1-n2` and so on. */
export const hostsInRacks = (racks: number, size: number): string[] =>
	Array.from({ length: racks * size }, (_, i) => `r${Math.floor(i / size) + 1}-n${(i % size) + 1}`);

/** Writes a configuration with fencing and a KV export. Returns the arguments that name them. */
export function writeInventedCloud(
	dir: string,
	{ hosts = hostsInRacks(4, 10), settings, snapshot, kv }: InventedCloud = {},
): string[] {
	const names = ['management', 'tenant', 'storage'];
	const networks = Object.fromEntries(
		names.map((n) => [n, { http_addr: `unix://${dir}/${n}.sock` }]),
	);
	const up = Object.fromEntries(hosts.map((host) => [host, '']));
	const networkSnapshot = { ...emptySnapshot, up, servers: ['ctl1', 'ctl2', 'ctl3'], ...snapshot };
	const values = {
		...Object.fromEntries(names.map((n) => [`networks/${n}`, networkSnapshot])),
		'controllers/ctl1': view,
		...kv,
	};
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
			fencing: { mode: 'power-off' },
			vm_disks: 'shared',
			...settings,
		}),
	);
	writeFileSync(exported, JSON.stringify(rows));
	return ['--config', config, '--kv', exported];
}
