/** Reads the configurations that the manual recommends, so that tests and benchmarks run those very lines. */

import { readFileSync } from 'node:fs';

export const storages = ['ceph', 'other'] as const;
export type Storage = (typeof storages)[number];

/** The path is relative, because bundles of this file lie elsewhere. They all run in the repository's root. */
const page = 'docs/recommended.md';

export function readRecommended(storage: Storage) {
	const text = readFileSync(page, 'utf8');
	const blockOf = (language: string) => {
		const blocks = [...text.matchAll(new RegExp(`\`\`\`${language}\n([^\`]+)`, 'g'))];
		const block = blocks[storages.indexOf(storage)]?.[1];
		if (block === undefined) throw new Error(`${page} has no ${language} block for ${storage}`);
		return block;
	};
	const options = [...blockOf('ini').matchAll(/^(\w+) = (\d+)$/gm)];
	const masakari = new Map(options.map(([, key = '', value]) => [key, Number(value)]));
	const waitSeconds = masakari.get('wait_period_after_service_update') ?? Number.NaN;
	return { yaml: blockOf('yaml'), masakari, waitSeconds };
}
