/** The interface of a subcommand, and the parsing of arguments that several commands share. */

import { hostname, userInfo } from 'node:os';
import { UsageError } from '#core/errors.ts';
import { maxNameLength, maxTextLength } from '#core/limits.ts';
import { escapeBidiControls, shellQuote } from '#core/messages/text.ts';
import type { Override } from '#core/model/kv.ts';
import { hostIdOf } from '#core/model/names.ts';
import { type CommandResult, parseOptions, type Run } from '#core/run.ts';
import { isWithinBounds, parseDuration } from '#core/schema/primitives.ts';
import { type DurationBounds, expectedDurationText } from '#core/settings/setting.ts';
import type { OperatorContext } from './operator.ts';
import type { Screen } from './terminal.ts';

/** One subcommand. Its name is its key in the table in `main.ts`. */
export interface Command {
	/** The arguments after the command's name, as the help shows them. One line for each form. */
	readonly usage: readonly string[];
	/** One line for the list of commands. */
	readonly summary: string;
	/** The text of `--help`: what an operator needs to know before running the command. */
	readonly help: string;
	run(call: Call): Promise<CommandResult>;
}

/** One invocation of a command: its arguments, its environment and its I/O. */
export interface Call extends Run {
	/** Prints a line to stderr immediately, before the command has finished. */
	readonly printToStderr: (line: string) => void;
	/** Replaces stdout for the lines that a command prints while it waits. */
	readonly printProgress?: (line: string) => void;
	/** Absent unless the command runs as a process of its own. */
	readonly screen?: Screen | undefined;
	/** Opens the clients that the command uses. In a dry run, their KV writes stay in memory. */
	readonly open: (
		run: Run,
		values: { readonly config?: string | undefined },
	) => Promise<OperatorContext>;
}

/** Returns the only positional argument. Throws a UsageError if there is none, or more than one. */
export function requireOneArgument(positionals: readonly string[], argumentName: string): string {
	const [first, second] = positionals;
	if (!first) throw new UsageError(`${argumentName} is missing`);
	if (second !== undefined)
		throw new UsageError(`expected only one ${argumentName}, but also got "${second}"`);
	return first;
}

/** Returns the hosts. Throws a UsageError if there is none, or one is empty. */
export function requireHosts(hosts: readonly string[]): readonly string[] {
	if (hosts.length === 0 || hosts.includes('')) throw new UsageError('HOST is missing');
	return hosts;
}

/** Throws a UsageError if there is any positional argument. `hint` is appended to the message. */
export function rejectArguments(positionals: readonly string[], hint = ''): void {
	const [first] = positionals;
	if (first !== undefined)
		throw new UsageError(`unexpected argument "${first}"${hint && `: ${hint}`}`);
}

/** Returns the name of the user who called sudo, or else of the current user. */
export function operatorUserName(env: Run['env']): string {
	if (env['SUDO_USER']) return env['SUDO_USER'];
	try {
		return userInfo().username;
	} catch {
		return `uid ${process.getuid?.()}`; // the user has no passwd entry
	}
}

/** Validates the value of an optional `--reason`. Returns '' if there is none. */
export function parseOptionalReason(reason = ''): string {
	const text = reason.trim();
	if (/\p{Cc}/u.test(text)) {
		throw new UsageError('--reason must be one line of text, without control characters');
	}
	const [bidiControl] = /\p{Bidi_Control}/u.exec(text) ?? [];
	if (bidiControl) {
		throw new UsageError(
			`--reason contains the invisible character ${escapeBidiControls(bidiControl)}, which changes the direction of text. Type the reason instead of pasting it`,
		);
	}
	if (text.length <= maxTextLength) return text;
	throw new UsageError(`--reason is longer than ${maxTextLength} characters`);
}

/**
 * Joins an unquoted duration, such as `--for 2 hours` or `--for 1h 30m`, into one argument.
 * Otherwise its last part would be taken for a host.
 */
function joinDurationArguments(argv: readonly string[]): readonly string[] {
	const optionIndex = argv.findIndex((arg) => /^--for(=|$)/.test(arg));
	if (optionIndex < 0) return argv;
	const valueIndex = argv[optionIndex] === '--for' ? optionIndex + 1 : optionIndex;
	for (let length = 6; length > 1; length--) {
		const joined = argv.slice(valueIndex, valueIndex + length).join(' ');
		if (parseDuration(joined.replace(/^--for=/, '')) !== undefined)
			return argv.toSpliced(valueIndex, length, joined);
	}
	return argv;
}

/**
 * Parses the arguments of a command that takes `--reason`. An unquoted reason ends after its first
 * word, and the rest would be taken for hosts. So the hosts must be either all before `--reason`,
 * or all after it.
 */
export function parseOptionsWithReason<const T extends Parameters<typeof parseOptions>[1]>(
	argv: readonly string[],
	options: T,
	{ takesHosts = true } = {},
) {
	const parsed = parseOptions(joinDurationArguments(argv), {
		...options,
		reason: { type: 'string' },
	});
	const { tokens } = parsed;
	const reasonToken = tokens.find((token) => token.kind === 'option' && token.name === 'reason');
	const positionals = tokens.filter((token) => token.kind === 'positional');
	const afterReason = positionals.filter(({ index }) => reasonToken && index > reasonToken.index);
	if (reasonToken?.kind !== 'option' || afterReason.length === 0) return parsed;
	if (takesHosts && afterReason.length === positionals.length) return parsed;
	const wholeReason = [reasonToken.value, ...afterReason.map(({ value }) => value)].join(' ');
	throw new UsageError(
		`put the reason in quotes, after all hosts: --reason ${shellQuote(wholeReason)}`,
	);
}

/**
 * Prints the resolved hosts before the command acts on them, unless each was typed exactly so. A
 * host that follows a one-word reason is printed too, because it may be the rest of an unquoted
 * reason.
 */
export function printResolvedHosts(
	hosts: readonly string[],
	reason: string,
	{ argv, printToStderr }: Call,
): void {
	const reasonIndex = reason.includes(' ')
		? -1
		: argv.findIndex((arg) => arg.startsWith('--reason'));
	const typedHosts = (reasonIndex < 0 ? argv : argv.slice(0, reasonIndex)).map(hostIdOf);
	if (hosts.every((host) => typedHosts.includes(host))) return;
	printToStderr(`Hosts: ${hosts.join(', ')}.${reason && ` Reason: "${reason}".`}`);
}

/**
 * Validates the value of a required `--reason`, which is shown to whoever is on call. Throws a
 * UsageError if it is missing or empty.
 */
export function parseRequiredReason(reason: string | undefined): string {
	const text = parseOptionalReason(reason);
	if (text === '')
		throw new UsageError('--reason "TEXT" is missing. Give a reason: other operators will see it');
	return text;
}

const durationBounds: DurationBounds = ['1s', '8760h'];

/**
 * Parses the value of `--for` into milliseconds. Undefined means that the override lasts until it
 * is cleared.
 */
export function parseDurationOption(duration: string | undefined): number | undefined {
	if (duration === undefined) return undefined;
	const ms = parseDuration(duration);
	if (ms !== undefined && isWithinBounds(ms, durationBounds)) return ms;
	const [, number] = /^([\d.]+) ?M?$/.exec(duration) ?? [];
	if (number)
		throw new UsageError(
			`--for ${duration}: the unit is missing. Write, for example, ${number}m or ${number}h`,
		);
	throw new UsageError(`--for ${duration}: expected ${expectedDurationText(durationBounds)}`);
}

/** Returns an override that starts now: who set it, why, and until when. */
export function createOverride(
	{ clock }: Pick<OperatorContext, 'clock'>,
	env: Run['env'],
	why: string,
	durationMs?: number,
): Override {
	const at = clock.now();
	const who = `${operatorUserName(env)}@${hostname()}`.slice(0, maxNameLength);
	return { who, why, at, ...(durationMs !== undefined && { until: at + durationMs }) };
}
