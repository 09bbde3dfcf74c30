/** Finds the entries of the runbook, to which generated tables link. */

import { readRepositoryFile } from '#cli/repository.ts';
import { anchorOf, code } from './markdown.ts';

/** Returns the anchor of the heading that names a finding's code. Throws if no heading does. */
export function runbookAnchorOf(findingCode: string): string {
	const headings = readRepositoryFile('docs/runbook.md').match(/^#+ .*$/gm) ?? [];
	const heading = headings.find((text) => text.includes(code(findingCode)));
	if (!heading) throw new Error(`${findingCode} has no heading in docs/runbook.md`);
	return anchorOf(heading);
}
