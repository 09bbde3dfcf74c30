/** What a command is, and how arguments are read that several have. */

import { hostname, userInfo } from 'node:os';
import { UsageError } from '../../../handlers/lib/errors.ts';
import { maxName, maxText } from '../../../handlers/lib/limits.ts';
import { shellWord } from '../../../handlers/lib/messages/text.ts';
import type { Override } from '../../../handlers/lib/model/kv.ts';
import { hostOf } from '../../../handlers/lib/model/names.ts';
import { type CommandResult, parseOptions, type Run } from '../../../handlers/lib/run.ts';
import {
	type Bounds,
	expectedDuration,
	parseDuration,
	within,
} from '../../../handlers/lib/schema/parts.ts';
import type { Operator } from './operator.ts';

/** One subcommand; its name is its key in the table. */
export interface Command {
	/** What comes after its name, as its help shows it; one line for each form. */
	readonly usage: readonly string[];
	/** One line for the list of all. */
	readonly summary: string;
	/** What an operator has to know before running it. */
	readonly help: string;
	run(call: Call): Promise<CommandResult>;
}

/** How a command was called. */
export interface Call extends Run {
	/** Says a line at once, on stderr. */
	readonly tell: (line: string) => void;
	/** Opens what the command reads and changes; in a dry run nothing is changed by it. */
	readonly open: (run: Run, values: { readonly config?: string | undefined }) => Promise<Operator>;
}

/** The only argument, or a UsageError. */
export function onlyOne(positionals: readonly string[], what: string): string {
	const [first, second] = positionals;
	if (!first) throw new UsageError(`${what} is missing`);
	if (second !== undefined) throw new UsageError(`one ${what}, not also "${second}"`);
	return first;
}

/** At least one host, or a UsageError. */
export function atLeastOne(hosts: readonly string[]): readonly string[] {
	if (hosts.length === 0 || hosts.includes('')) throw new UsageError('HOST is missing');
	return hosts;
}

/** A UsageError where there are arguments that the command does not take. */
export function none(positionals: readonly string[], instead = ''): void {
	const [first] = positionals;
	if (first !== undefined)
		throw new UsageError(`unexpected argument "${first}"${instead && `: ${instead}`}`);
}

/** The person behind sudo, or the user. */
export function userName(env: Run['env']): string {
	if (env['SUDO_USER']) return env['SUDO_USER'];
	try {
		return userInfo().username;
	} catch {
		return `uid ${process.getuid?.()}`; // a user without an entry
	}
}

/** A reason that may be left out. */
export function parseComment(reason = ''): string {
	const text = reason.trim();
	if (/\p{Cc}/u.test(text)) {
		throw new UsageError('--reason has more than one line, or control codes');
	}
	if (text.length <= maxText) return text;
	throw new UsageError(`--reason is longer than ${maxText} characters`);
}

/** The same arguments, with `--for 2 hours` and `--for 1h 30m` in one each: their last word is no host. */
function withWholeDuration(argv: readonly string[]): readonly string[] {
	const option = argv.findIndex((arg) => /^--for(=|$)/.test(arg));
	if (option < 0) return argv;
	const at = argv[option] === '--for' ? option + 1 : option;
	for (let length = 6; length > 1; length--) {
		const whole = argv.slice(at, at + length).join(' ');
		if (parseDuration(whole.replace(/^--for=/, '')) !== undefined)
			return argv.toSpliced(at, length, whole);
	}
	return argv;
}

/**
 * The options and words of a command that takes a reason. One without quotes ends with its first word, and the others
 * would be taken for hosts that nobody meant. So hosts stand before `--reason`, or all of them after it.
 */
export function parseReasoned<const T extends Parameters<typeof parseOptions>[1]>(
	argv: readonly string[],
	options: T,
	{ takesHosts = true } = {},
) {
	const parsed = parseOptions(withWholeDuration(argv), { ...options, reason: { type: 'string' } });
	const { tokens } = parsed;
	const said = tokens.find((token) => token.kind === 'option' && token.name === 'reason');
	const words = tokens.filter((token) => token.kind === 'positional');
	const after = words.filter(({ index }) => said && index > said.index);
	if (said?.kind !== 'option' || after.length === 0) return parsed;
	if (takesHosts && after.length === words.length) return parsed;
	const whole = [said.value, ...after.map(({ value }) => value)].join(' ');
	throw new UsageError(`put the reason in quotes, after all hosts: --reason ${shellWord(whole)}`);
}

/**
 * Names the hosts before anything is done to them, unless they were typed just so, and before the reason. After a reason of
 * one word, a host may be the rest of that reason.
 */
export function nameHosts(hosts: readonly string[], why: string, { argv, tell }: Call): void {
	const reasonAt = why.includes(' ') ? -1 : argv.findIndex((arg) => arg.startsWith('--reason'));
	const sure = (reasonAt < 0 ? argv : argv.slice(0, reasonAt)).map(hostOf);
	if (hosts.every((host) => sure.includes(host))) return;
	tell(`Hosts: ${hosts.join(', ')}.${why && ` Reason: "${why}".`}`);
}

/** The reason that somebody else reads at night. One that is missing or empty is a UsageError. */
export function parseReason(reason: string | undefined): string {
	const text = parseComment(reason);
	if (text === '') throw new UsageError('--reason "TEXT" is missing: say why, somebody will ask');
	return text;
}

const lifetime: Bounds = ['1s', '8760h'];

/** How long something holds, ms. Undefined: until it is taken back. */
export function parseFor(duration: string | undefined): number | undefined {
	if (duration === undefined) return undefined;
	const ms = parseDuration(duration);
	if (ms !== undefined && within(ms, lifetime)) return ms;
	const [, number] = /^([\d.]+) ?M?$/.exec(duration) ?? [];
	if (number)
		throw new UsageError(`--for ${duration}: say its unit, as in ${number}m or ${number}h`);
	throw new UsageError(`--for ${duration}: expected ${expectedDuration(lifetime)}`);
}

/** What an operator says now: who, why, and until when. */
export function say(
	{ clock }: Pick<Operator, 'clock'>,
	env: Run['env'],
	why: string,
	forMs?: number,
): Override {
	const at = clock.now();
	const who = `${userName(env)}@${hostname()}`.slice(0, maxName);
	return { who, why, at, ...(forMs !== undefined && { until: at + forMs }) };
}
