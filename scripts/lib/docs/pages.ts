/** Generates the reference pages, and the blocks in hand-written pages. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { ansiblePage, argumentSpecs } from './ansible.ts';
import { withBlocksFilled } from './blocks.ts';
import { commandsPage } from './commands.ts';
import { findingsPage } from './findings.ts';
import { metricsPage } from './metrics.ts';
import { readRepositoryFile, root } from './repository.ts';

/** The pages that may contain generated blocks. */
const handWrittenPages = () => [
	'README.md',
	'checks/README.md',
	...readdirSync(join(root, 'docs'))
		.filter((name) => name.endsWith('.md'))
		.map((name) => `docs/${name}`),
];

/**
 * Returns the new text of each page that differs from the code, by its path. Throws if a variable or
 * a metric has no description.
 */
export function stalePages(samples: readonly Finding[]): Map<string, string> {
	const pages: [string, string][] = [
		['docs/reference/commands.md', commandsPage()],
		['docs/reference/metrics.md', metricsPage()],
		['docs/reference/findings.md', findingsPage(samples)],
		['docs/reference/ansible.md', ansiblePage()],
		['scripts/ansible/roles/hostmonitor/meta/argument_specs.yml', argumentSpecs()],
		...handWrittenPages().map((path): [string, string] => [
			path,
			withBlocksFilled(path, readRepositoryFile(path), samples),
		]),
	];
	return new Map(
		pages.filter(
			([path, text]) => !existsSync(join(root, path)) || readRepositoryFile(path) !== text,
		),
	);
}
