/** Builds and reads the Markdown of the manual, as GitHub renders it. */

export const code = (text: string): string =>
	text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;

export const codeBlock = (language: string, text: string): string =>
	`\`\`\`${language}\n${text}\n\`\`\``;

/** Escapes text that was written for a terminal. Its inline code is left as it is. */
export const plainText = (text: string): string =>
	text.replace(/`[^`]*`|[\\*<[\]]/g, (part) => (part.length > 1 ? part : `\\${part}`));

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
	const line = (cells: readonly string[]) =>
		`| ${cells.map((cell) => cell.replaceAll('|', '\\|').replace(/\s*\n\s*/g, ' ')).join(' | ')} |`;
	return [line(header), `|${'---|'.repeat(header.length)}`, ...rows.map(line)].join('\n');
}

export const anchorOf = (heading: string): string =>
	heading
		.replace(/^#+ /, '')
		.toLowerCase()
		.replace(/[^\w\s-]/g, '')
		.replace(/\s/g, '-');

/** Throws unless exactly the things that exist are described. `file` has the descriptions. */
export function requireDescriptions(
	existing: readonly string[],
	described: readonly string[],
	file: string,
): void {
	const problems = [
		...existing
			.filter((name) => !described.includes(name))
			.map((name) => `${name} has no description`),
		...described.filter((name) => !existing.includes(name)).map((name) => `${name} does not exist`),
	];
	if (problems.length > 0) throw new Error(`${file}: ${problems.join('; ')}`);
}

export const withoutCodeBlocks = (markdown: string) =>
	markdown.replace(/^ *(`{3,})[\s\S]*?^ *\1/gm, '');

/** Returns a page's anchors. GitHub numbers those of headings that are repeated. */
export function anchorsOf(markdown: string): string[] {
	const text = withoutCodeBlocks(markdown);
	const headings = (text.match(/^#+ .*$/gm) ?? []).map(anchorOf);
	const numbered = headings.map((anchor, index) => {
		const repeats = headings.slice(0, index).filter((earlier) => earlier === anchor).length;
		return repeats === 0 ? anchor : `${anchor}-${repeats}`;
	});
	return [...numbered, ...(text.match(/(?<=<a (?:id|name)=")[^"]+/g) ?? [])];
}
