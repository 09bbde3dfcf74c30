/** Reads the configurations that the manual recommends, so that tests and benchmarks run those very lines. */

import { readFileSync } from 'node:fs';

export const storages = ['ceph', 'block', 'nfs'] as const;
export type Storage = (typeof storages)[number];

const headings: Readonly<Record<Storage, string>> = {
	ceph: 'Ceph',
	block: 'Storage array',
	nfs: 'NFS',
};

/** The path is relative, because bundles of this file lie elsewhere. They all run in the repository's root. */
const page = 'docs/recommended.md';

/** Returns the code block below a heading of the page whose first line, a comment, names this file. */
function readRecommendedBlock(heading: string, file: string): string {
	const sections = readFileSync(page, 'utf8').split(/^## /m);
	const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
	const blocks = [...section.matchAll(/^```\w+\n([^`]+)/gm)].map(([, text = '']) => text);
	const block = blocks.find((text) => text.split('\n', 1)[0]?.endsWith(`/${file}`));
	if (block === undefined) throw new Error(`${page} has no ${file} below "${heading}"`);
	return block;
}

export function readRecommended(storage: Storage) {
	const blockOf = (file: string) => readRecommendedBlock(headings[storage], file);
	const options = [...blockOf('masakari.conf').matchAll(/^(\w+) = (\d+)$/gm)];
	const masakari = new Map(options.map(([, key = '', value]) => [key, Number(value)]));
	const waitSeconds = masakari.get('wait_period_after_service_update') ?? Number.NaN;
	const yaml = blockOf('hostmonitor.yaml');
	const forSharedDisks = storage === 'block' ? '' : 'vm_disks: shared\nevacuate_vms: auto\n';
	return {
		yaml,
		/** With the lines that the page leaves to a cloud that has kdump, and one store for Nova's disks. */
		fullYaml: yaml.replace('mode: power-off', '$&, kdump: true') + forSharedDisks,
		masakari,
		waitSeconds,
	};
}
