/**
 * The generated parts of the runbook's entries. Each entry is a heading with one code, a block that
 * quotes that code's first sample in every-finding.ts, and then hand-written Markdown. The block has
 * only the summary: the reader has the whole alert already, with the step that fits their own settings.
 */

import { levelNames } from '#checks/messages/findings.ts';
import { sentences } from '#checks/messages/parts.ts';
import type { Finding } from '#checks/model/finding.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { capitalize } from '#core/messages/text.ts';
import { anchorOf, code, plainText } from './markdown.ts';

/** Returns the anchor of the heading that names a finding's code. Throws if no heading does. */
export function runbookAnchorOf(findingCode: string): string {
	const headings = readRepositoryFile('docs/runbook.md').match(/^#+ .*$/gm) ?? [];
	const heading = headings.find((text) => text.includes(code(findingCode)));
	if (!heading) throw new Error(`${findingCode} has no heading in docs/runbook.md`);
	return anchorOf(heading);
}

/**
 * Quotes the summary of a code's first sample, after the levels that its samples have. It ends with
 * the code in brackets, because a reader searches the page for what the alert shows.
 */
export function quotedAlert(findingCode: string, samples: readonly Finding[]): string | undefined {
	const own = samples.filter((sample) => sample.code === findingCode);
	const [first] = own;
	if (!first) return undefined;
	const levels = [...new Set(own.map(({ level }) => level))].toSorted();
	const label = capitalize(levels.map((level) => levelNames[level]).join(' or '));
	// All held hosts have the same summary, and only the outlook tells the holds apart.
	const isHold = findingCode.startsWith('held-by-');
	const text = isHold ? sentences(first.summary, first.outlook) : `${first.summary}.`;
	return `> **${label}:** ${plainText(text)} [${findingCode}]`;
}
