/** Turns the setup of a story into the product's configuration, by its own parser and defaults. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadConfig } from '../../../handlers/lib/io/load-config.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { networks, type Setup } from '../story.ts';

const configs = new Map<string, Config>();

export async function loadConfigFor({ fencing: mode, features }: Setup): Promise<Config> {
	const text = JSON.stringify({
		networks: Object.fromEntries(
			networks.map((name) => [name, { http_addr: `unix:///run/consul/${name}.sock` }]),
		),
		masakari: { cloud: 'monitor' },
		fencing: {
			mode,
			kdump: features.includes('kdump'),
			...(features.includes('block') && { block: 'storage' }),
		},
		hosts: { servers: features.includes('converged') },
		...(features.includes('auto-return') && { return_to_service: 'auto' }),
		...(features.includes('local-disks') && { vm_disks: 'ask' }),
	});
	const known = configs.get(text);
	if (known) return known;
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-search-'));
	const file = join(directory, 'hostmonitor.yaml');
	writeFileSync(file, text);
	const config = await loadConfig(file).finally(() => rmSync(directory, { recursive: true }));
	configs.set(text, config);
	return config;
}
