/** How a command declares its options and operands, and the parser that follows from that. */

import { UsageError } from '#core/base/errors.ts';
import { shellQuote } from '#core/messages/text.ts';
import { parseOptions } from '#core/process/run.ts';
import { parseDuration } from '#core/schema/primitives.ts';

/** Text that the help wraps. A list only keeps the lines of the source short. */
export type Prose = string | readonly string[];

/** What shell completion offers: a kind of name that it looks up, or fixed words. */
export type Offer = 'files' | 'directories' | 'hosts' | 'pauses' | readonly string[];

export interface Option {
	/** The placeholder of its value, such as FILE. An option without one is a flag. */
	readonly value?: string;
	readonly offers?: Offer;
	readonly isRepeatable?: true;
	/** The usage shows it without brackets. The command refuses its absence, and says why. */
	readonly isRequired?: true;
	/** With this option, the command takes no operands. */
	readonly replacesOperands?: true;
	/** Null if only the usage shows the option. */
	readonly help: Prose | null;
}

/** By name without the dashes, in the order of the help. */
export type Options = Readonly<Record<string, Option>>;

export interface Syntax<O extends Options = Options> {
	readonly options?: O;
	/** The arguments that are no options. If a command declares none, the parser refuses them. */
	readonly operands?: { readonly usage: string; readonly offers?: Offer };
	/** Tells a user whose operand was refused what to type instead. */
	readonly insteadOfOperands?: string;
}

/** Every command has these. */
export const commonOptions = {
	config: {
		value: 'FILE',
		offers: 'files',
		help: [
			'the configuration file. Default: the variable HOSTMONITOR_CONFIG, or else',
			'/etc/hostmonitor/hostmonitor.yaml',
		],
	},
	help: { help: 'show this help, or after COMMAND the help of that command' },
} as const satisfies Options;

/** The options of `hostmonitor` without a command. */
export const programOptions = {
	...commonOptions,
	version: { help: 'print the version' },
} as const satisfies Options;

export const reasonOption = {
	value: '"TEXT"',
	isRequired: true,
	help: 'why; stored, and shown to whoever is on call',
} as const satisfies Option;

export const dryRunOption = { help: 'print what would happen, and change nothing' } as const;

type ValueOf<O> = O extends { value: string }
	? O extends { isRepeatable: true }
		? readonly string[]
		: string
	: boolean;

export type Values<O> = { readonly [Name in keyof O]?: ValueOf<O[Name]> } & {
	readonly config?: string;
};

/** A parsed command line. `O` is the type of the command's options. */
export interface Arguments<O = unknown> {
	readonly values: Values<O>;
	readonly operands: readonly string[];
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
 * An unquoted reason ends after its first word, and the rest would be taken for hosts. So the hosts
 * must be either all before `--reason`, or all after it.
 */
function rejectUnquotedReason({ tokens }: ReturnType<typeof parseOptions>, takesHosts: boolean) {
	const reason = tokens.find((token) => token.kind === 'option' && token.name === 'reason');
	if (reason?.kind !== 'option') return;
	const operands = tokens.filter((token) => token.kind === 'positional');
	const afterReason = operands.filter(({ index }) => index > reason.index);
	if (afterReason.length === 0 || (takesHosts && afterReason.length === operands.length)) return;
	const wholeReason = [reason, ...afterReason].map(({ value }) => value).join(' ');
	throw new UsageError(
		`put the reason in quotes, after all hosts: --reason ${shellQuote(wholeReason)}`,
	);
}

/** Parses the arguments after a command's name. Throws a UsageError if they break its syntax. */
export function parseArguments<O extends Options>(
	argv: readonly string[],
	syntax: Syntax<O>,
): Arguments<O> {
	const options: Options = syntax.options ?? {};
	const types = Object.entries(options).map(
		([name, { value, isRepeatable = false }]) =>
			[name, { type: value ? 'string' : 'boolean', multiple: isRepeatable }] as const,
	);
	const parsed = parseOptions(joinDurationArguments(argv), Object.fromEntries(types));
	const { values, positionals: operands } = parsed;
	const areReplaced = Object.keys(values).some((name) => options[name]?.replacesOperands);
	rejectUnquotedReason(parsed, syntax.operands !== undefined && !areReplaced);
	if (!syntax.operands) rejectArguments(operands, syntax.insteadOfOperands);
	return { values: values as Values<O>, operands };
}

/** Returns the only operand. Throws a UsageError if there is none, or more than one. */
export function requireOneArgument(operands: readonly string[], argumentName: string): string {
	const [first, second] = operands;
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

/** Throws a UsageError if there is any operand. `hint` is appended to the message. */
export function rejectArguments(operands: readonly string[], hint = ''): void {
	const [first] = operands;
	if (first !== undefined)
		throw new UsageError(`unexpected argument "${first}"${hint && `: ${hint}`}`);
}
