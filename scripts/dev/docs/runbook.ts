/**
 * The generated parts of the runbook's entries. Each entry is a heading with one code, a block that
 * quotes that code's first sample in every-finding.ts, and then hand-written Markdown. A short entry
 * quotes the whole alert, so that its steps cannot drift from those that the alert prints.
 */

import { levelNames } from '#checks/messages/findings.ts';
import { sentences } from '#checks/messages/parts.ts';
import type { Finding } from '#checks/model/finding.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { anchorOf, code, plainText } from './markdown.ts';

/** Returns the anchor of the heading that names a finding's code. Throws if no heading does. */
export function runbookAnchorOf(findingCode: string): string {
	const headings = readRepositoryFile('docs/runbook.md').match(/^#+ .*$/gm) ?? [];
	const heading = headings.find((text) => text.includes(code(findingCode)));
	if (!heading) throw new Error(`${findingCode} has no heading in docs/runbook.md`);
	return anchorOf(heading);
}

/** Messages end with their command, after "run:" or "configure:", and do not mark it as code. */
const withCommandAsCode = (text: string): string =>
	plainText(text.replace(/(?<=\b(?:run|configure): )[^`]+$/, code));

/**
 * Quotes paragraphs of a code's first sample, after the levels that its samples have. The first ends
 * with the code in brackets, because a reader searches the page for what the alert shows.
 */
const quoting =
	(paragraphsOf: (sample: Finding) => readonly string[]) =>
	(findingCode: string, samples: readonly Finding[]): string | undefined => {
		const own = samples.filter((sample) => sample.code === findingCode);
		const [first] = own;
		if (!first) return undefined;
		const levels = [...new Set(own.map(({ level }) => level))].toSorted();
		const label = levels.map((level) => levelNames[level]).join(' or ');
		const [lead, ...rest] = paragraphsOf(first);
		const text = [`${lead} [${findingCode}]`, ...rest].filter(Boolean).join('\n>\n> ');
		return `> **${label.charAt(0).toUpperCase()}${label.slice(1)}:** ${text}`;
	};

/** The whole alert, for a short entry. */
export const quotedAlert = quoting(({ summary, evidence, outlook, next, details }) => [
	plainText(sentences(summary, evidence, outlook)),
	`**Next:** ${withCommandAsCode(next)}`,
	withCommandAsCode(details),
]);

/**
 * Only what has happened, for an entry whose steps branch and are written by hand. All held hosts
 * have the same summary, and only the outlook tells the holds apart.
 */
export const quotedSummary = quoting(({ code: findingCode, summary, outlook }) => [
	plainText(findingCode.startsWith('held-by-') ? sentences(summary, outlook) : `${summary}.`),
]);
