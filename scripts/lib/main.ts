/**
 * The command line of `hostmonitor`: the table of subcommands, and the dispatcher that finds one in
 * the arguments and runs it or prints its help.
 */

import { UsageError } from '#core/errors.ts';
import { shellQuote } from '#core/messages/text.ts';
import { type CommandResult, parseOptions, type Run } from '#core/run.ts';
import manifest from '#package.json' with { type: 'json' };
import { type Call, type Command, operatorUserName } from './cli/command.ts';
import { helpOf, overviewOf, usageOf } from './cli/help.ts';
import { similarNames } from './cli/host-arguments.ts';
import { forDryRun, openOperatorContext } from './cli/operator.ts';
import { importCommand } from './configure/import.ts';
import { protect } from './configure/protect.ts';
import { validate } from './configure/validate-command.ts';
import { installer } from './install/installer-command.ts';
import { render } from './install/render.ts';
import { rotate } from './install/rotate.ts';
import { tokens } from './install/tokens.ts';
import { events } from './operate/events-command.ts';
import { explain } from './operate/explain.ts';
import { fence } from './operate/fence/command.ts';
import { history } from './operate/history.ts';
import { acknowledge, forget } from './operate/incidents.ts';
import { approve, simulate } from './operate/legacy-commands.ts';
import { metrics } from './operate/metrics-command.ts';
import { names } from './operate/names-command.ts';
import { maintenance, pause, resume } from './operate/overrides.ts';
import { recover } from './operate/recover.ts';
import { returnHost } from './operate/return.ts';
import { shuttingDown } from './operate/shutting-down.ts';
import { status } from './operate/status.ts';
import { rehearse } from './rehearse/rehearse.ts';

/** Returns the output of `hostmonitor --help`. */
export const generalHelp = (columns?: number): string => overviewOf(commandGroups, columns);

const wantsHelp = (argv: readonly string[]): boolean => {
	const end = argv.indexOf('--');
	return argv.slice(0, end < 0 ? argv.length : end).some((arg) => arg === '--help' || arg === '-h');
};

/** For each command, the names that other tools use for it. They only serve as suggestions. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
	status: ['list', 'ls', 'state', 'health', 'hosts'],
	explain: ['why', 'show', 'describe', 'info'],
	history: ['log', 'logs', 'outages', 'incidents', 'last'],
	recover: ['evacuate', 'failover'],
	return: ['enable', 'restore'],
	pause: ['stop', 'suspend', 'freeze', 'disable', 'hold'],
	resume: ['unpause', 'continue', 'start', 'unfreeze'],
	maintenance: ['drain', 'cordon', 'clear', 'unmaintenance'],
	forget: ['remove', 'rm', 'delete', 'retire', 'decommission'],
	validate: ['check', 'verify', 'config', 'test'],
};

/** Returns the commands that an unknown name may have meant. They are suggested, but never run. */
function suggestCommands(unknownName: string): string[] {
	const lowerCase = unknownName.toLowerCase();
	const candidates = [...Object.keys(commands), 'help', 'version'];
	const matches = candidates.filter(
		(name) =>
			synonyms[name]?.includes(lowerCase) || (lowerCase.length > 2 && name.startsWith(lowerCase)),
	);
	return matches.length > 0 ? matches : similarNames(lowerCase, candidates);
}

/**
 * Returns the arguments that are neither options nor option values, each with its index. Which
 * options take a value is derived from the usage lines of the commands.
 */
function positionalsIn(argv: readonly string[]) {
	const usageLines = Object.values(acceptedCommands)
		.flatMap(({ usage }) => usage)
		.join('\n');
	const optionsWithValue = ['--config', ...(usageLines.match(/--[\w-]+(?= (?!HOST)["\w])/g) ?? [])];
	return argv.flatMap((word, at) =>
		word.startsWith('-') || optionsWithValue.includes(argv[at - 1] ?? '') ? [] : [{ word, at }],
	);
}

/**
 * Returns the index of the command's name, or -1. Hosts may come before it, but no argument that
 * resembles another command.
 */
function commandIndex(argv: readonly string[]): number {
	const first = positionalsIn(argv).find(
		({ word }) => Object.hasOwn(acceptedCommands, word) || suggestCommands(word).length > 0,
	);
	return first && Object.hasOwn(acceptedCommands, first.word) ? first.at : -1;
}

/** Commands that wait, or that make requests for each host. */
const slowCommands = ['return', 'protect', 'tokens', 'rotate', 'rehearse', 'events'];

/**
 * Returns the deadline of the whole run. It exceeds the slowest Masakari response that the command
 * waits for. `status --watch` may run for weeks, `fence` waits for a host to boot, and
 * `acknowledge` for an answer.
 */
export function deadlineSecondsOf(argv: readonly string[]): number {
	const name = argv[commandIndex(argv)] ?? '';
	if (name === 'status' && argv.includes('--watch')) return 14 * 86_400;
	if (name === 'fence' || name === 'acknowledge') return 3600;
	const isSlow = slowCommands.includes(name) || (name === 'validate' && argv.includes('--online'));
	return isSlow ? 700 : 40;
}

/** Commands that print a file, a script or a diff. */
const dataCommands = ['metrics', 'render', 'installer', 'import', 'names'];

/** Whether stdout is for a program, so that not even a terminal gets it wrapped or coloured. */
export function printsData(argv: readonly string[]): boolean {
	if (wantsHelp(argv)) return false;
	const isHtml = / --html[ =]- /.test(` ${argv.join(' ')} `);
	return isHtml || argv.includes('--json') || dataCommands.includes(argv[commandIndex(argv)] ?? '');
}

function unknownCommandError(name: string): UsageError {
	const suggestions = suggestCommands(name);
	const hint = suggestions.length === 0 ? '' : `: did you mean ${suggestions.join(' or ')}?`;
	return new UsageError(`there is no command "${name}"${hint}`);
}

/**
 * Handles a call without a valid command: prints the help or the version, or throws a UsageError
 * with suggestions.
 */
function runWithoutCommand(argv: readonly string[], columns?: number): CommandResult {
	const [first, topic] = positionalsIn(argv).map(({ word }) => word);
	if (first === 'help' && topic !== undefined && !['help', 'version'].includes(topic)) {
		const command = Object.hasOwn(acceptedCommands, topic) && acceptedCommands[topic];
		if (!command) throw unknownCommandError(topic);
		return { text: helpOf(topic, command, columns) };
	}
	if (first === 'help' || wantsHelp(argv)) return { text: generalHelp(columns) };
	if (first !== undefined && first !== 'version') throw unknownCommandError(first);
	const { values } = parseOptions(argv, { version: { type: 'boolean', short: 'V' } });
	if (first === 'version' || values.version) return { text: manifest.version };
	throw new UsageError('a command is missing');
}

/** Finds the command in the arguments and runs it. The usage is appended to any UsageError. */
export async function dispatch(
	run: Run,
	open = openOperatorContext,
	printToStderr: Call['printToStderr'] = console.error,
	screen?: Call['screen'],
): Promise<CommandResult> {
	const index = commandIndex(run.argv);
	const name = run.argv[index] ?? '';
	const argv = run.argv.toSpliced(index, index < 0 ? 0 : 1);
	const command = acceptedCommands[name];
	try {
		if (command === undefined) return runWithoutCommand(argv, screen?.columns);
		if (wantsHelp(argv)) return { text: helpOf(name, command, screen?.columns) };
		const isDryRun = argv.includes('--dry-run');
		const openForCommand: Call['open'] = async (commandRun, values) => {
			const operator = await open(commandRun, values);
			return isDryRun ? forDryRun(operator) : operator;
		};
		const result = await command.run({ ...run, argv, open: openForCommand, printToStderr, screen });
		if (!isDryRun && !result.exit && !result.error && auditedCommands.includes(command)) {
			const quotedArguments = run.argv.map((arg) => (arg.startsWith('--') ? arg : shellQuote(arg)));
			run.log('info', `${operatorUserName(run.env)}: hostmonitor ${quotedArguments.join(' ')}`);
		}
		return isDryRun
			? { ...result, text: `Dry run: nothing was changed. A real run would print:\n${result.text}` }
			: result;
	} catch (error) {
		if (!(error instanceof UsageError)) throw error;
		const usage = command
			? usageOf(name, command, screen?.columns)
			: 'To list the commands, run: hostmonitor --help';
		throw new UsageError(`${error.message}\n${usage}`, { cause: error });
	}
}

/**
 * Commands that hold or release hosts. Each successful call is logged to the journal with the name
 * of the user.
 */
const auditedCommands = [
	recover,
	approve,
	returnHost,
	pause,
	resume,
	maintenance,
	forget,
	acknowledge,
];

/** All subcommands under the headings of the help. A new one needs its own file and an entry here. */
const commandGroups = {
	'On call': { status, explain, history, recover, acknowledge, return: returnHost },
	'Planned work': { maintenance, pause, resume, forget, fence, rotate },
	'Set-up': { validate, rehearse, events, metrics, protect, installer, import: importCommand },
	'Called by the installation': { render, tokens, 'shutting-down': shuttingDown },
};

export const commands: Readonly<Record<string, Command>> = Object.assign(
	{},
	...Object.values(commandGroups),
);

/**
 * All commands that can be run. The help does not list `names`, which is for shell completion.
 * Compat 0.1.0: nor `approve` and `simulate`, which still work.
 */
const acceptedCommands: typeof commands = { ...commands, names, approve, simulate };
