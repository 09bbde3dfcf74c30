/** Commands that hold recoveries, and that end it: pause, resume, maintenance. */

import { awaitsNotification } from '../../../handlers/lib/decide/host/state.ts';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import { recoveredAtOnce } from '../../../handlers/lib/decide/what-if.ts';
import { InputError, UsageError } from '../../../handlers/lib/errors.ts';
import { firstNames, overrideText, shellWord } from '../../../handlers/lib/messages/text.ts';
import type { Override, Pauses } from '../../../handlers/lib/model/kv.ts';
import { keyOf, pauseNameOf } from '../../../handlers/lib/model/names.ts';
import { isInForce, type Stored, type World } from '../../../handlers/lib/model/world.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { parseHostOverride, parsePauses } from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored } from '../../../handlers/lib/store.ts';
import {
	atLeastOne,
	type Call,
	type Command,
	nameHosts,
	none,
	parseFor,
	parseReason,
	parseReasoned,
	say,
	userName,
} from '../cli/command.ts';
import { findHosts, hostsIn, hostsInKv } from '../cli/host-arguments.ts';
import { change, hold, type Operator, onTrial } from '../cli/operator.ts';
import { untilText } from '../cli/tables.ts';
import { awayLines } from './capacity.ts';

/** Why this controller cannot tell who would be recovered; null if it can. */
function unknownReasonOf({ self, stored, reads, masakari }: World): string | null {
	if (stored.views[self] === undefined) return `the check of ${self} does not run`;
	for (const [network, reading] of Object.entries(reads)) {
		if (!reading.ok) return `${network} cannot be read: ${reading.error}`;
	}
	return masakari?.ok ? null : `Masakari does not answer: ${masakari?.error}`;
}

/** Whom the controllers would recover at once in this world, in one sentence; null if nobody. */
function atOnceText(world: World): string | null {
	const atOnce = recoveredAtOnce(world).map(({ name }) => name);
	if (atOnce.length > 0)
		return `Dead hosts that are then recovered at once: ${firstNames(atOnce)}.`;
	const dead = [...plan(world).hosts.values()].filter(({ host, verdict }) => {
		return (
			awaitsNotification(world, host) || (verdict === 'recovery' && !world.stored.incidents[host])
		);
	});
	const doubt = dead.length > 0 ? unknownReasonOf(world) : null;
	const names = firstNames(dead.map(({ name }) => name));
	return (
		doubt && `Hosts that may then be recovered at once: ${names}. Nobody can tell here: ${doubt}.`
	);
}

const ending = { 'dry-run': { type: 'boolean' }, yes: { type: 'boolean' } } as const;

const endingHelp = [
	'  --yes           also if dead hosts are recovered at once: without it they are only named',
	'  --dry-run       only say what would happen',
];

/**
 * Ends a hold; `end` says whether there was any. Where hosts are recovered at once, the operator has to say that this is
 * meant. Returns what there is to say of them.
 */
async function release(
	operator: Operator,
	values: { readonly yes?: boolean | undefined; readonly 'dry-run'?: boolean | undefined },
	end: (operator: Operator) => Promise<boolean>,
): Promise<string[]> {
	const trial = onTrial(operator);
	if (!(await end(trial))) return [];
	const risk = atOnceText(await observeAll(trial));
	if (risk && !values.yes && !values['dry-run']) {
		throw new InputError(`${risk}\nNothing was changed. If that is meant, add --yes`);
	}
	await end(operator);
	return risk ? [risk] : [];
}

type Named = Readonly<Record<string, Override>>;

/** Pauses that have not ended by themselves. */
function inForce(pauses: Pauses | null, now: number): Named {
	const all = Object.entries(pauses?.pauses ?? {});
	return Object.fromEntries(all.filter(([, pause]) => isInForce(pause, now)));
}

const pausesText = (before: string, pauses: Named) =>
	Object.entries(pauses).map(([name, pause]) => `${before}${name}, by ${overrideText(pause)}`);

async function runPause(call: Call): Promise<CommandResult> {
	const options = { name: { type: 'string' }, for: { type: 'string' } } as const;
	const { values, positionals } = parseReasoned(call.argv, options, { takesHosts: false });
	none(positionals, 'a pause holds all hosts, and is written as --for 30m --reason "TEXT"');
	const name = values.name ?? pauseNameOf(userName(call.env));
	if (name !== pauseNameOf(name)) {
		throw new UsageError(`--name ${name}: expected up to 64 letters, digits, . _ -`);
	}
	const why = parseReason(values.reason);
	const forMs = parseFor(values.for);
	const operator = await call.open(call, values);
	const said = say(operator, call.env, why, forMs);
	let before: Named = {};
	await hold<Pauses>(operator, 'paused', parsePauses, (pauses) => {
		before = inForce(pauses, said.at);
		return { version: 1, pauses: { ...before, [name]: said } };
	});
	const { [name]: renewed, ...others } = before;
	const lines = [
		`${renewed ? 'Still paused' : 'Paused'}: no host is recovered${untilText(said)}.`,
		...(renewed ? [`It replaces the pause by ${overrideText(renewed)}`] : []),
		...pausesText('Also paused: ', others),
		`To end it: hostmonitor resume ${name}`,
	];
	return { text: lines.join('\n') };
}

/** Holds every host. */
export const pause: Command = {
	usage: ['--reason "TEXT" [--name NAME] [--for DURATION]'],
	summary: 'recover nobody until resume',
	help: [
		'No host is recovered until `hostmonitor resume NAME`, or until DURATION (30m, 2h) is over. What',
		'Masakari has been told before goes on. Pauses of different names do not end each other. Said again,',
		'reason and end are renewed.',
		'',
		'  --reason "TEXT"   why, for whoever is on call',
		'  --name NAME     default: your user name',
		'  --for DURATION  default: until resume',
	].join('\n'),
	run: runPause,
};

/** The pause that is meant; null if there is none. Without a name it is the only one there is. */
function choosePause(pauses: Named, given: string | undefined): string | null {
	const [first = null, second] = Object.keys(pauses);
	if (given !== undefined) return Object.hasOwn(pauses, given) ? given : null;
	if (second === undefined) return first;
	const list = pausesText('  ', pauses).join('\n');
	throw new InputError(`There is more than one pause, say which: hostmonitor resume NAME\n${list}`);
}

async function runResume(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, ending);
	const [given, ...rest] = positionals;
	none(rest);
	const operator = await call.open(call, values);
	let [name, others]: [string | null, Named] = [null, {}];
	const consequences = await release(operator, values, async (one) => {
		await change<Pauses>(one, 'paused', parsePauses, (pauses) => {
			const all = inForce(pauses, operator.clock.now());
			name = choosePause(all, given);
			others = Object.fromEntries(Object.entries(all).filter(([other]) => other !== name));
			return Object.keys(others).length > 0 ? { version: 1, pauses: others } : null;
		});
		return name !== null;
	});
	const ended = name === null ? `There is no pause${given ? ` ${given}` : ''}.` : `Ended: ${name}.`;
	return { text: [ended, ...pausesText('Still paused: ', others), ...consequences].join('\n') };
}

/** Ends a pause. */
export const resume: Command = {
	usage: ['[NAME] [--yes] [--dry-run]'],
	summary: 'end a pause',
	help: [
		'Without NAME it ends the only pause there is, or lists them. It is no error if there is none.',
		'',
		...endingHelp,
	].join('\n'),
	run: runResume,
};

/** `consul maint` is not ours to end. */
function consulMaintTexts(hosts: readonly string[], { snapshots }: Stored): string[] {
	return Object.entries(snapshots).flatMap(([network, { value }]) => {
		const held = hosts.filter((host) => value.maintenance.includes(host));
		if (held.length === 0) return [];
		const command = `consul maint -disable, by the agent of ${network} there`;
		return [`Still in maintenance by Consul: ${firstNames(held)}: ${command}`];
	});
}

/** A hold does not wait for Masakari. */
const readHosts = async ({ readNetworks }: Operator, stored: Stored) =>
	hostsIn({ stored, masakari: null, reads: await readNetworks(stored) });

async function clear(
	words: readonly string[],
	call: Call,
	values: Parameters<Call['open']>[1] & Parameters<typeof release>[1],
): Promise<CommandResult> {
	const operator = await call.open(call, values);
	const stored = await readStored(operator);
	const known = await readHosts(operator, stored);
	const hosts = findHosts(words, new Set([...known, ...hostsInKv(stored)]));
	const cleared = new Set<string>();
	const consequences = await release(operator, values, async (one) => {
		for (const host of hosts) {
			await change(one, `maintenance/${keyOf(host)}`, parseHostOverride, (before) => {
				if (before) cleared.add(host);
				return null;
			});
		}
		return cleared.size > 0;
	});
	const text =
		cleared.size > 0
			? `No longer in maintenance: ${firstNames([...cleared])}.`
			: `Not in maintenance: ${firstNames(hosts)}.`;
	return { text: [text, ...consulMaintTexts(hosts, stored), ...consequences].join('\n') };
}

async function runMaintenance(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseReasoned(call.argv, {
		...ending,
		clear: { type: 'boolean' },
		for: { type: 'string' },
		force: { type: 'boolean' },
	});
	if (call.argv.length === 0)
		throw new UsageError('HOST is missing: hostmonitor status says who is in maintenance');
	const words = atLeastOne(positionals);
	if (!values.clear && words.length > 1 && /^(end|off|clear|stop|disable)$/.test(words[0] ?? '')) {
		throw new UsageError('a maintenance is ended by --clear');
	}
	const foreign = values.clear ? (['reason', 'for', 'force'] as const) : (['yes'] as const);
	const wrong = foreign.find((option) => values[option] !== undefined);
	if (wrong)
		throw new UsageError(`${values.clear ? '--clear takes no' : 'only --clear takes'} --${wrong}`);
	if (values.clear) return clear(words, call, values);

	const why = parseReason(values.reason);
	const forMs = parseFor(values.for);
	const operator = await call.open(call, values);
	const said = say(operator, call.env, why, forMs);
	const stored = await readStored(operator);
	const known = await readHosts(operator, stored);
	const hosts = findHosts(words, known, { mayBeNew: values.force });
	const unknown = hosts.filter((host) => !known.has(host));
	nameHosts(hosts, why, call);
	for (const host of hosts) {
		await hold(operator, `maintenance/${keyOf(host)}`, parseHostOverride, () => {
			return { version: 1, ...said };
		});
	}
	const told = hosts.filter((host) => stored.incidents[host]?.value.state === 'notified');
	// The hosts are held by now, however long Nova takes.
	const room = await operator.survey?.readRoom();
	const earlier = Object.entries(stored.maintenance).flatMap(([host, { value }]) =>
		isInForce(value, said.at) ? [host] : [],
	);
	const lines = [
		`In maintenance${untilText(said)}: ${firstNames(hosts)}.`,
		...(unknown.length > 0
			? [`Nobody knows ${firstNames(unknown)} yet: only a node of exactly that name is held.`]
			: []),
		...(told.length > 0 ? [`Masakari goes on with its recovery of ${firstNames(told)}.`] : []),
		...(room ? awayLines([...hosts, ...earlier], room) : []),
		`To end it: hostmonitor maintenance --clear ${(hosts.length > words.length ? words : hosts).map(shellWord).join(' ')}`,
	];
	return { text: lines.join('\n') };
}

/** Keeps hosts from being recovered, whatever their networks say. */
export const maintenance: Command = {
	usage: [
		'HOST... --reason "TEXT" [--for DURATION] [--force] [--dry-run]',
		'--clear HOST... [--yes] [--dry-run]',
	],
	summary: 'keep hosts from being recovered, or end that',
	help: [
		"HOST is a name, or a pattern such as 'rack1-*'. It is not recovered until this is cleared, or until",
		'DURATION (30m, 2h) is over. Said again, reason and end are renewed. `consul maint` on any of its',
		'agents does the same. A host that is down when DURATION is over stays held, and is critical.',
		'It also says how many more hosts may die while all hosts in maintenance are emptied and away.',
		'',
		'  --reason "TEXT"   why, for whoever is on call',
		'  --for DURATION  default: until it is cleared',
		'  --force         also for a host that nobody knows yet',
		'  --clear         end it; it is no error if the host was not in maintenance',
		...endingHelp,
	].join('\n'),
	run: runMaintenance,
};
