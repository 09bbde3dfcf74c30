/** Commands that settle what a dead host has left behind: forget, acknowledge. */

import { addressChanges, listedOn } from '../../../handlers/lib/decide/host/address.ts';
import {
	currentSnapshots,
	forgetHost,
	vectorsOf,
	withoutOldAddress,
} from '../../../handlers/lib/decide/network/snapshot.ts';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import { stillSendsHeartbeats } from '../../../handlers/lib/decide/recovery/compute-service.ts';
import {
	recoveryProblem,
	returnedProblems,
	stoppedOutages,
} from '../../../handlers/lib/decide/recovery/vms.ts';
import { InputError, UsageError } from '../../../handlers/lib/errors.ts';
import { shellWord } from '../../../handlers/lib/messages/text.ts';
import type { Incident, Statement } from '../../../handlers/lib/model/incident.ts';
import { decideVerdict } from '../../../handlers/lib/model/matrix.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import { isSame, type Stored, type World } from '../../../handlers/lib/model/world.ts';
import { observe } from '../../../handlers/lib/observe.ts';
import { findRepeated } from '../../../handlers/lib/report/pipeline-check.ts';
import type { CommandResult } from '../../../handlers/lib/run.ts';
import {
	parseHostOverride,
	parseIncident,
	parseSnapshot,
} from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored, updateClosed } from '../../../handlers/lib/store.ts';
import {
	type Call,
	type Command,
	nameHosts,
	onlyOne,
	parseComment,
	parseReasoned,
	say,
} from '../cli/command.ts';
import { findHost, hostsInKv } from '../cli/host-arguments.ts';
import { change, type Operator, onTrial } from '../cli/operator.ts';

/** Why a host must not be forgotten; null if it may be. */
function refusalOf(host: string, world: World): string | null {
	const up = listedOn(host, 'up', world);
	if (up.length > 0) {
		const instead = `hostmonitor maintenance ${shellWord(host)} --reason "TEXT"`;
		return `${host} is up on ${up.join(', ')}. To retire it, shut it down first. To keep it from being recovered: ${instead}`;
	}
	const down = listedOn(host, 'down', world);
	if (down.length === 0) return null;
	const prune = `consul force-leave -prune ${shellWord(host)}`;
	return `${host} is down on ${down.join(', ')}, not gone. If it never returns, first: ${prune}`;
}

/** Has the controllers close a host's incident; null if there is none. */
const endIncident = (host: string, forgotten: Statement, operator: Operator) =>
	change(operator, `hosts/${keyOf(host)}`, parseIncident, (open) => open && { ...open, forgotten });

/** Takes a host out of KV; its incident is left to the controllers, and returned. */
async function forgetIt(
	host: string,
	{ snapshots }: Stored,
	forgotten: Statement,
	operator: Operator,
): Promise<Incident | null> {
	const key = keyOf(host);
	const open = await endIncident(host, forgotten, operator);
	for (const network of Object.keys(snapshots)) {
		await change(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			const next = snapshot && forgetHost(snapshot, host);
			return snapshot && next && isSame(snapshot, next) ? snapshot : next;
		});
	}
	for (const folder of ['maintenance', 'recover']) {
		await change(operator, `${folder}/${key}`, parseHostOverride, () => null);
	}
	return open;
}

/** Takes a host out of one network's snapshot: it goes on without that network. What operators said of it stays. */
async function forgetOn(
	network: string,
	host: string,
	stored: Stored,
	forgotten: Statement,
	operator: Operator,
): Promise<string> {
	const { settings } = operator;
	const { networks, matrix } = settings;
	if (!networks.includes(network)) {
		throw new UsageError(`--network ${network}: expected one of ${networks.join(', ')}`);
	}
	const vector = vectorsOf(settings, currentSnapshots(settings, {}, stored)).get(host) ?? {};
	if (vector[network] === 'up' || vector[network] === 'down') {
		throw new InputError(
			`${host} is ${vector[network]} on ${network}, not gone: nothing to forget`,
		);
	}
	await change(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
		return snapshot && { ...forgetHost(snapshot, host), maintenance: snapshot.maintenance };
	});
	const others = networks.filter((one) => one !== network);
	const verdictIf = (health: 'up' | 'down') =>
		decideVerdict(matrix, {
			...Object.fromEntries(others.map((n) => [n, health])),
			[network]: 'unknown',
		});
	const lines = [`Forgotten on ${network}: ${host}.`];
	if (verdictIf('down') !== 'recovery') {
		lines.push(`It is not recovered if it dies: the matrix needs ${network} for that.`);
	}
	// Where the matrix can tell without this network, the incident ends like any other.
	if (!stored.incidents[host] || verdictIf('up') === 'none') return lines.join(' ');
	if (others.some((one) => vector[one] !== 'up')) {
		return [...lines, 'Its incident stays open: say this again once it is up on the others.'].join(
			' ',
		);
	}
	await endIncident(host, forgotten, operator);
	return [...lines, 'Its incident is closed within 10 s.'].join(' ');
}

/** Has knocks follow a host to its new address, although somebody answers at the old one. */
async function forgetAddress(
	host: string,
	only: string | undefined,
	world: World,
	operator: Operator,
): Promise<string> {
	const lines: string[] = [];
	for (const { network, address, moved_to } of addressChanges(host, world)) {
		if (moved_to === null || network !== (only ?? network)) continue;
		await change(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			return snapshot && withoutOldAddress(snapshot, host, moved_to);
		});
		lines.push(`${network}: ${host} is at ${moved_to}, and ${address} is forgotten.`);
	}
	if (lines.length > 0) return lines.join('\n');
	throw new InputError(`${host} has no old address${only ? ` on ${only}` : ''}: nothing to forget`);
}

async function runForget(call: Call): Promise<CommandResult> {
	const options = {
		'dry-run': { type: 'boolean' },
		network: { type: 'string' },
		address: { type: 'boolean' },
	} as const;
	const { values, positionals } = parseReasoned(call.argv, options);
	const name = onlyOne(positionals, 'HOST');
	const why = parseComment(values.reason);
	const operator = await call.open(call, values);
	const forgotten = say(operator, call.env, why);
	const world = await observe(operator, { reads: {}, masakari: null });
	const { stored } = world;
	const host = findHost(name, hostsInKv(stored));
	nameHosts([host], why, call);
	if (values.address) return { text: await forgetAddress(host, values.network, world, operator) };
	if (values.network !== undefined) {
		return { text: await forgetOn(values.network, host, stored, forgotten, operator) };
	}
	const refusal = refusalOf(host, world);
	if (refusal !== null) throw new InputError(refusal);
	// On trial first: nothing is forgotten by halves because a value does not parse.
	await forgetIt(host, stored, forgotten, onTrial(operator));
	const open = await forgetIt(host, stored, forgotten, operator);
	const closing = open ? ' Its incident is closed within 10 s.' : '';
	return { text: `Forgotten: ${host}.${closing} If it comes back, it is a new host.` };
}

/** Ends what is left of a host that will not come back. */
export const forget: Command = {
	usage: ['HOST [--address] [--network NAME] [--reason "TEXT"] [--dry-run]'],
	summary: 'forget a host that is gone for good, or its old address',
	help: [
		'For a host that left its networks, or that Consul lost, and that will not come back. Its incident is',
		'closed, and what operators said of it is deleted. It is refused while a network shows the host up or',
		'down. The old name of a renamed host is gone.',
		'',
		'  --address       only its old address, which another machine has now. If the host is silent at its',
		'                  new address, it is recovered',
		'  --network NAME  only there: the host goes on without that network, and keeps its maintenance',
		'  --reason "TEXT"   for the record',
		'  --dry-run       only say what would happen',
	].join('\n'),
	run: runForget,
};

/** Whether the check says that a reported host may have died again. Only the networks can tell. */
async function mayHaveDiedAgain(host: string, operator: Operator): Promise<boolean> {
	const planned = plan(await observe(operator, { reads: {}, masakari: null }));
	return findRepeated(planned, operator.config.kvPrefix).some((found) => found.host === host);
}

async function runAcknowledge(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseReasoned(call.argv, {});
	const name = onlyOne(positionals, 'HOST');
	const why = parseComment(values.reason);
	const operator = await call.open(call, values);
	const acknowledged = say(operator, call.env, why);
	const [stored, now] = [await readStored(operator), acknowledged.at];
	const host = findHost(name, hostsInKv(stored));
	const stopped = stoppedOutages({ stored, now }).filter(({ needsPerson }) => needsPerson);
	const over = [...returnedProblems({ stored, now }), ...stopped].filter(
		(one) => one.host === host,
	);
	for (const { key } of over) {
		await updateClosed(operator.kv, key, (closed) => ({ ...closed, acknowledged }));
	}
	if (over.length > 0 && !stored.incidents[host]) return { text: 'Acknowledged: the alert ends.' };
	const isRepeated = await mayHaveDiedAgain(host, operator);
	const open = await change(operator, `hosts/${keyOf(host)}`, parseIncident, (incident) => {
		if (
			!incident ||
			isRepeated ||
			recoveryProblem(incident, now) ||
			stillSendsHeartbeats(incident)
		) {
			return incident && { ...incident, acknowledged };
		}
		if (over.length > 0) return incident;
		const { state, masakari_status = state } = incident;
		throw new InputError(`${host}: its recovery is ${masakari_status}: nothing to acknowledge`);
	});
	if (!open) throw new InputError(`${host} has no open incident`);
	return { text: `Acknowledged: the alert ends. A warning stays until ${host} is back.` };
}

/** Says that somebody takes care of what Masakari could not do. */
export const acknowledge: Command = {
	usage: ['HOST [--reason "TEXT"]'],
	summary: 'say that you take care of a recovery that did not work',
	help: [
		'For a recovery that has failed or stands still, also after its host is back, or may have died again.',
		'Also for a host that we powered off, and that came back before its VMs were moved.',
		'The check turns from critical to warning. The incident stays open until the host is back.',
		'',
		'  --reason "TEXT"  for the record',
	].join('\n'),
	run: runAcknowledge,
};
