/**
 * The declaration of a subcommand. Its parser, usage, help, shell completion, man page and
 * reference all follow from it.
 */

import { UsageError } from '#core/base/errors.ts';
import type { CommandResult, Run } from '#core/process/run.ts';
import { layOut } from './layout.ts';
import { forDryRun, type OpenOptions, type OperatorContext } from './operator.ts';
import {
	type Arguments,
	commonOptions,
	type Option,
	type Options,
	type Prose,
	parseArguments,
	type Syntax,
	type Values,
} from './options.ts';
import type { Output } from './output.ts';
import type { Screen } from './terminal.ts';

/** One invocation of a command: its arguments, its environment and its I/O. */
export interface Call extends Run {
	/** Prints to stderr immediately, before the command has finished. */
	readonly printToStderr: (output: Output) => void;
	/** Replaces stdout for the lines that a command prints while it waits. */
	readonly printProgress?: (line: string) => void;
	/** Absent unless the command runs as a process of its own. */
	readonly screen?: Screen | undefined;
	/** Opens the clients that the command uses. In a dry run, their KV writes stay in memory. */
	readonly open: (run: Run, values: OpenOptions) => Promise<OperatorContext>;
}

export interface Result extends Omit<CommandResult, 'text'> {
	readonly output: Output;
}

/** Marks the place of the options in a help that does not end with them. */
export const optionList = Symbol('optionList');

/** A paragraph, a list of terms with their meanings, or command lines to copy. */
export type HelpPart =
	| Prose
	| { readonly heading?: string; readonly terms: Readonly<Record<string, Prose>> }
	| { readonly examples: readonly string[] };

/** One way to call a command. A line of the usage is broken only between its parts. */
type Form = readonly string[];

/** By name, each option as it is typed, such as `--keys DIR`. */
type Labels<O> = Readonly<Record<keyof O | 'config', string>>;

/** It exceeds the slowest response of Masakari that a command waits for. */
export const defaultDeadlineSeconds = 40;
/** For a command that waits, or makes requests for each host. */
export const slowDeadlineSeconds = 700;

interface Declaration<O extends Options> extends Syntax<O> {
	/** One line for the list of commands. */
	readonly summary: string;
	/** What an operator needs to know before running the command. */
	readonly help: readonly (HelpPart | typeof optionList)[];
	/** By default there is one form: the operands, the required options, and then the others. */
	readonly usage?: (labels: Labels<O>, operands: string) => readonly Form[];
	readonly deadlineSeconds?: number | ((values: Values<O>) => number | undefined);
	/** Whether stdout is for a program, so that not even a terminal gets it wrapped or coloured. */
	readonly printsData?: true | ((values: Values<O>) => boolean | undefined);
	/** For a command that holds or releases hosts: the journal gets each call that succeeds. */
	readonly isAudited?: true;
	/** The first line of a dry run that prints a plan, and not the output of a real run. */
	readonly dryRunNotice?: string;
	run(call: Call, args: Arguments<NoInfer<O>>): Promise<Result>;
}

/** One subcommand. Its name is its key in the table in `main.ts`. */
export interface Command extends Syntax, Pick<Declaration<Options>, 'summary' | 'help'> {
	readonly options: Options;
	readonly forms: readonly Form[];
	deadlineSecondsOf(argv: readonly string[]): number;
	/** Parses `call.argv`, runs the command, and lays out its output. */
	run(call: Call, audit?: () => void): Promise<CommandResult>;
}

export const labelOf = (name: string, { value }: Option): string =>
	value ? `--${name} ${value}` : `--${name}`;

function formsOf<O extends Options>({ options, operands, usage }: Declaration<O>): readonly Form[] {
	if (usage) {
		const all: Options = { ...commonOptions, ...options };
		const labels = Object.entries(all).map(([name, option]) => [name, labelOf(name, option)]);
		return usage(Object.fromEntries(labels), operands?.usage ?? '');
	}
	const required = operands ? [operands.usage] : [];
	const optional: string[] = [];
	for (const [name, option] of Object.entries<Option>(options ?? {})) {
		if (option.isRequired) required.push(labelOf(name, option));
		else optional.push(`[${labelOf(name, option)}]${option.isRepeatable ? '...' : ''}`);
	}
	return [[...required, ...optional]];
}

function deadlineSecondsOf<O extends Options>(
	declaration: Declaration<O>,
	argv: readonly string[],
) {
	const { deadlineSeconds } = declaration;
	if (typeof deadlineSeconds !== 'function') return deadlineSeconds;
	try {
		return deadlineSeconds(parseArguments(argv, declaration).values);
	} catch (error) {
		// The run itself reports the error, or prints the help.
		if (error instanceof UsageError) return undefined;
		throw error;
	}
}

const defaultDryRunNotice = 'Dry run: nothing was changed. A real run would print:';

async function run<O extends Options>(
	declaration: Declaration<O>,
	call: Call,
	audit?: () => void,
): Promise<CommandResult> {
	const { printsData, isAudited, dryRunNotice = defaultDryRunNotice } = declaration;
	const args = parseArguments(call.argv, declaration);
	const isDryRun = Object.hasOwn(args.values, 'dry-run');
	const open: Call['open'] = isDryRun ? (...from) => call.open(...from).then(forDryRun) : call.open;
	const { output, ...outcome } = await declaration.run({ ...call, open }, args);
	if (isAudited && !isDryRun && !outcome.exit && !outcome.error) audit?.();
	const isData = printsData === true || printsData?.(args.values);
	const terminal = isData ? null : (call.screen?.terminal ?? null);
	return { text: layOut(isDryRun ? [dryRunNotice, output] : output, terminal), ...outcome };
}

export const defineCommand = <O extends Options>(declaration: Declaration<O>): Command => ({
	...declaration,
	options: declaration.options ?? {},
	forms: formsOf(declaration),
	deadlineSecondsOf: (argv) => deadlineSecondsOf(declaration, argv) ?? defaultDeadlineSeconds,
	run: (call, audit) => run(declaration, call, audit),
});
