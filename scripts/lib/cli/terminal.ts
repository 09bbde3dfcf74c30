/** Writes to stdout and stderr in the way that suits a terminal, or unchanged to anything else. */

import { createInterface } from 'node:readline';
import { escapeBidiControls } from '#core/messages/text.ts';
import { layOut, type Terminal } from './layout.ts';
import type { Output } from './output.ts';

type Stream = Pick<NodeJS.WriteStream, 'isTTY' | 'columns'>;

/**
 * Describes the terminal behind a stream, or returns null for a pipe or a file. A serial console
 * reports no width. `NO_COLOR` follows no-color.org.
 */
export function terminalOf({ isTTY, columns }: Stream, env = process.env): Terminal | null {
	if (!isTTY) return null;
	return {
		columns: Math.max(20, columns || Number(env['COLUMNS']) || 80),
		hasColour: !env['NO_COLOR'] && env['TERM'] !== 'dumb',
	};
}

/** Returns output for people as it should be written to this stream. */
export const textFor = (stream: Stream, output: Output): string =>
	escapeBidiControls(layOut(output, terminalOf(stream)));

/** Prints a line to stdout, before the command has finished. */
export const printToStdout = (line: string): void =>
	void process.stdout.write(`${textFor(process.stdout, line)}\n`);

export const printToStderr = (output: Output): void =>
	console.error(textFor(process.stderr, output));

/** A command's access to the terminal: its width, a progress line, and questions. */
export interface Screen {
	/** The terminal behind stdout. Null for a pipe or a file. */
	readonly terminal: Terminal | null;
	/** Shows one line on stderr in place of the last, if that is a terminal. '' removes it. */
	showProgress(text: string): void;
	/** Asks a question. Absent unless all three streams are terminals, so that no script waits. */
	readonly confirm?: ((question: string) => Promise<boolean>) | undefined;
}

/** Throws the signal's reason if the command is interrupted at the question. */
export async function confirm(
	question: string,
	signal: AbortSignal,
	input: NodeJS.ReadableStream = process.stdin,
	output: NodeJS.WritableStream = process.stderr,
): Promise<boolean> {
	output.write(question);
	const lines = createInterface({ input, signal });
	const { value = '' } = await lines[Symbol.asyncIterator]().next();
	lines.close();
	if (signal.aborted) output.write('\n');
	signal.throwIfAborted();
	return /^y(es)?$/i.test(value.trim());
}

export const openScreen = (signal: AbortSignal): Screen => ({
	terminal: terminalOf(process.stdout),
	confirm:
		process.stdout.isTTY && process.stderr.isTTY && process.stdin.isTTY
			? (question) => confirm(question, signal)
			: undefined,
	showProgress: (text) => {
		const terminal = terminalOf(process.stderr);
		if (terminal === null || process.env['TERM'] === 'dumb') return;
		// A line that reaches the last column would wrap, and could not be erased.
		process.stderr.write(`\r\x1b[K${text.slice(0, terminal.columns - 1)}`);
	},
});
