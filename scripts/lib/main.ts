/** The operators' command line: finds the command, runs it, explains it. */

import { UsageError } from '../../handlers/lib/errors.ts';
import { shellWord } from '../../handlers/lib/messages/text.ts';
import { type CommandResult, parseOptions, type Run } from '../../handlers/lib/run.ts';
import manifest from '../../package.json' with { type: 'json' };
import { type Call, type Command, userName } from './cli/command.ts';
import { helpOf, overviewOf, usageOf } from './cli/help.ts';
import { nearNames } from './cli/host-arguments.ts';
import { onTrial, openOperator } from './cli/operator.ts';
import { importCommand } from './configure/import.ts';
import { protect } from './configure/protect.ts';
import { validate } from './configure/validate-command.ts';
import { installer } from './install/installer-command.ts';
import { render } from './install/render.ts';
import { rotate } from './install/rotate.ts';
import { tokens } from './install/tokens.ts';
import { events } from './operate/events-command.ts';
import { explain } from './operate/explain.ts';
import { acknowledge, forget } from './operate/incidents.ts';
import { approve, simulate } from './operate/legacy-commands.ts';
import { metrics } from './operate/metrics-command.ts';
import { maintenance, pause, resume } from './operate/overrides.ts';
import { recover } from './operate/recover.ts';
import { returnHost } from './operate/return.ts';
import { shuttingDown } from './operate/shutting-down.ts';
import { status } from './operate/status.ts';
import { rehearse } from './rehearse/rehearse.ts';

/** What `hostmonitor --help` says. */
export const generalHelp = (): string => overviewOf(commands);

const wantsHelp = (argv: readonly string[]): boolean => {
	const end = argv.indexOf('--');
	return argv.slice(0, end < 0 ? argv.length : end).some((arg) => arg === '--help' || arg === '-h');
};

/** What people type for a command of ours, because other tools call it so. */
const otherWords: Readonly<Record<string, readonly string[]>> = {
	status: ['list', 'ls', 'state', 'health', 'hosts'],
	explain: ['why', 'show', 'describe', 'info', 'history', 'log'],
	recover: ['evacuate', 'failover', 'fence'],
	return: ['enable', 'restore'],
	pause: ['stop', 'suspend', 'freeze', 'disable', 'hold'],
	resume: ['unpause', 'continue', 'start', 'unfreeze'],
	maintenance: ['drain', 'cordon', 'clear', 'unmaintenance'],
	forget: ['remove', 'rm', 'delete', 'retire', 'decommission'],
	validate: ['check', 'verify', 'config', 'test'],
};

/** The commands that a word which is none may mean. They are named, and never run. */
function commandsNear(word: string): string[] {
	const typed = word.toLowerCase();
	const names = [...Object.keys(commands), 'help', 'version'];
	const meant = names.filter(
		(name) => otherWords[name]?.includes(typed) || (typed.length > 2 && name.startsWith(typed)),
	);
	return meant.length > 0 ? meant : nearNames(typed, names);
}

/** The arguments that are neither options nor their values, each with its place. The commands' forms show which have a value. */
function wordsIn(argv: readonly string[]) {
	const forms = Object.values(taken)
		.flatMap(({ usage }) => usage)
		.join('\n');
	const valued = ['--config', ...(forms.match(/--[\w-]+(?= (?!HOST)["\w])/g) ?? [])];
	return argv.flatMap((word, at) =>
		word.startsWith('-') || valued.includes(argv[at - 1] ?? '') ? [] : [{ word, at }],
	);
}

/** Where the command's name is; -1 if nowhere. Hosts may stand before it, but no word that looks like another command. */
function splitAt(argv: readonly string[]): number {
	const first = wordsIn(argv).find(
		({ word }) => Object.hasOwn(taken, word) || commandsNear(word).length > 0,
	);
	return first && Object.hasOwn(taken, first.word) ? first.at : -1;
}

function noCommand(word: string): UsageError {
	const near = commandsNear(word);
	const meant = near.length === 0 ? '' : `: did you mean ${near.join(' or ')}?`;
	return new UsageError(`there is no command "${word}"${meant}`);
}

/** What there is to say without a command: help, the version, or which command was meant. */
function runAlone(argv: readonly string[]): CommandResult {
	const [first, topic] = wordsIn(argv).map(({ word }) => word);
	if (first === 'help' && topic !== undefined && !['help', 'version'].includes(topic)) {
		const command = Object.hasOwn(taken, topic) && taken[topic];
		if (!command) throw noCommand(topic);
		return { text: helpOf(topic, command) };
	}
	if (first === 'help' || wantsHelp(argv)) return { text: generalHelp() };
	if (first !== undefined && first !== 'version') throw noCommand(first);
	const { values } = parseOptions(argv, { version: { type: 'boolean', short: 'V' } });
	if (first === 'version' || values.version) return { text: manifest.version };
	throw new UsageError('a command is missing');
}

/** Finds the command and runs it. A UsageError says how it is used. */
export async function dispatch(
	run: Run,
	open = openOperator,
	tell: Call['tell'] = console.error,
): Promise<CommandResult> {
	const at = splitAt(run.argv);
	const name = run.argv[at] ?? '';
	const argv = run.argv.toSpliced(at, at < 0 ? 0 : 1);
	const command = taken[name];
	try {
		if (command === undefined) return runAlone(argv);
		if (wantsHelp(argv)) return { text: helpOf(name, command) };
		const isDry = argv.includes('--dry-run');
		const openIt: Call['open'] = async (one, values) => {
			const operator = await open(one, values);
			return isDry ? onTrial(operator) : operator;
		};
		const result = await command.run({ ...run, argv, open: openIt, tell });
		if (!isDry && !result.exit && !result.error && acting.includes(command)) {
			const words = run.argv.map((arg) => (arg.startsWith('--') ? arg : shellWord(arg)));
			run.log('info', `${userName(run.env)}: hostmonitor ${words.join(' ')}`);
		}
		return isDry
			? { ...result, text: `Nothing was changed. It would say:\n${result.text}` }
			: result;
	} catch (error) {
		if (!(error instanceof UsageError)) throw error;
		const usage = command ? usageOf(name, command) : 'see: hostmonitor --help';
		throw new UsageError(`${error.message}\n${usage}`, { cause: error });
	}
}

/** Commands that hold or release somebody: the journal keeps who typed them. */
const acting = [recover, approve, returnHost, pause, resume, maintenance, forget, acknowledge];

/** Every subcommand, in the order of the help; adding one is a file and a line here. */
export const commands: Readonly<Record<string, Command>> = {
	status,
	explain,
	recover,
	return: returnHost,
	pause,
	resume,
	maintenance,
	forget,
	acknowledge,
	metrics,
	events,
	validate,
	rehearse,
	protect,
	render,
	installer,
	tokens,
	rotate,
	import: importCommand,
	'shutting-down': shuttingDown,
};

/** The same, and the names of earlier releases: they work, and the help does not list them. */
const taken: typeof commands = { ...commands, approve, simulate };
