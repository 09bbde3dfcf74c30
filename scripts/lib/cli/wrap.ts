/** Breaks a sentence into lines for a terminal, so that what an operator copies stays whole. */

/** East Asian characters and emoji take two columns. */
const wideCharacter =
	/[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/gu;

/** Returns how many columns the text takes. Colours and combining marks take none. */
export const displayWidth = (text: string): number =>
	// biome-ignore lint/suspicious/noControlCharactersInRegex: a colour begins with ESC
	[...text.replace(/\x1b\[[\d;]*m|[\p{Mn}\p{Cf}]/gu, '').replace(wideCharacter, '..')].length;

const programs = 'hostmonitor|consul|openstack|nova-manage|systemctl|journalctl';

/**
 * Matches a command that a message offers. It follows "run: ", or follows another colon or stands
 * alone if it names a known program. It ends with its sentence, or before a finding's `[code]`.
 */
const offeredCommand = new RegExp(
	`(?:(?<=(?<![.\\w]|be )[Rr]un: )[a-z]|(?<=(?<!usage): |^(?!.*\\.$))(?:${programs}) )` +
		`(?:'[^']*'|"[^"]*"|.)*?(?=$| \\[[a-z-]+\\]$|\\. [A-Z])`,
);

/**
 * Returns the parts between which a line may break, each with the spaces before it. A number keeps
 * its unit.
 */
export const wordsOf = (text: string): string[] =>
	text.match(/\s*(?:`[^`]{1,40}`\S*|\S*\d (?:s|min|h|d)\b\S*|\S+)/g) ?? [];

/**
 * Wraps text to `width`, and indents the further lines by `hanging`. A command gets a line of its
 * own, and is never broken, so that it can be copied. Nor is a word, which may be a path or an id.
 */
export function wrap(text: string, width: number, hanging = ''): string[] {
	if (displayWidth(text) <= width) return [text];
	const command = offeredCommand.exec(text);
	const lines: string[] = [];
	for (const word of wordsOf(text.slice(0, command?.index))) {
		const last = lines.at(-1);
		if (last === undefined) lines.push(word.trimStart());
		else if (displayWidth(last + word) <= width) lines[lines.length - 1] = last + word;
		else lines.push(hanging + word.trimStart());
	}
	if (command === null) return lines;
	const rest = text.slice(command.index + command[0].length).replace(/^\.? /, '');
	return [
		...lines,
		lines.length > 0 ? `${hanging}  ${command[0]}` : command[0],
		...(rest ? wrap(rest, width - hanging.length).map((line) => hanging + line) : []),
	];
}

const indentOf = (line: string): number => line.length - line.trimStart().length;

/** Wraps a line below its own indentation. */
export function wrapLine(line: string, columns: number): string[] {
	if (displayWidth(line) <= columns) return [line];
	const indent = Math.min(indentOf(line), Math.floor(columns / 4));
	const lines = wrap(line.trim(), columns - indent, '  ');
	return lines.map((wrapped) => ' '.repeat(indent) + wrapped);
}

/** Only a command may be too long for its line. */
export const fits = (line: string, columns: number): boolean =>
	displayWidth(line) <= columns || offeredCommand.test(line.trim());
