/** The commands that clean up after a failed host: `forget` and `acknowledge`. */

import { addressChanges, networksListing } from '../../../handlers/lib/decide/host/address.ts';
import {
	currentSnapshots,
	vectorsOf,
	withNewAddress,
	withoutHost,
} from '../../../handlers/lib/decide/network/snapshot.ts';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import { stillSendsHeartbeats } from '../../../handlers/lib/decide/recovery/compute-service.ts';
import {
	powerOffsWithoutNotification,
	problemsOfReturnedHosts,
	recoveryProblem,
} from '../../../handlers/lib/decide/recovery/vms.ts';
import { InputError, UsageError } from '../../../handlers/lib/errors.ts';
import { shellQuote } from '../../../handlers/lib/messages/text.ts';
import type { CommandRecord, Incident } from '../../../handlers/lib/model/incident.ts';
import { decideVerdict } from '../../../handlers/lib/model/matrix.ts';
import { escapeForKey } from '../../../handlers/lib/model/names.ts';
import { isSameJson, type Stored, type World } from '../../../handlers/lib/model/world.ts';
import { observe } from '../../../handlers/lib/observe.ts';
import { rewrittenHealthCheckFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import type { CommandResult } from '../../../handlers/lib/run.ts';
import {
	parseHostOverride,
	parseIncident,
	parseSnapshot,
} from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored, updateClosedIncident } from '../../../handlers/lib/store.ts';
import {
	type Call,
	type Command,
	createOverride,
	parseOptionalReason,
	parseOptionsWithReason,
	printResolvedHosts,
	requireOneArgument,
} from '../cli/command.ts';
import { hostsInKv, resolveOneHost } from '../cli/host-arguments.ts';
import { type OperatorContext, updateKvValue, withDryRunKv } from '../cli/operator.ts';

/** Returns why a host must not be forgotten, or null if it may be. */
function reasonNotToForget(host: string, world: World): string | null {
	const up = networksListing(host, 'up', world);
	if (up.length > 0) {
		const maintenanceCommand = `hostmonitor maintenance ${shellQuote(host)} --reason "TEXT"`;
		return `${host} is up on ${up.join(', ')}. To retire it, shut it down first. To keep it from being recovered: ${maintenanceCommand}`;
	}
	const down = networksListing(host, 'down', world);
	if (down.length === 0) return null;
	const pruneCommand = `consul force-leave -prune ${shellQuote(host)}`;
	return `${host} is down on ${down.join(', ')}, not gone. If it never returns, first: ${pruneCommand}`;
}

/**
 * Marks a host's incident as forgotten, so that the controllers close it. Returns the incident, or
 * null if there is none.
 */
const markIncidentForgotten = (host: string, forgotten: CommandRecord, operator: OperatorContext) =>
	updateKvValue(
		operator,
		`hosts/${escapeForKey(host)}`,
		parseIncident,
		(openIncident) => openIncident && { ...openIncident, forgotten },
	);

/**
 * Removes a host from all snapshots and deletes its overrides. Its incident is only marked for the
 * controllers to close, and is returned.
 */
async function forgetEverywhere(
	host: string,
	{ snapshots }: Stored,
	forgotten: CommandRecord,
	operator: OperatorContext,
): Promise<Incident | null> {
	const key = escapeForKey(host);
	const openIncident = await markIncidentForgotten(host, forgotten, operator);
	for (const network of Object.keys(snapshots)) {
		await updateKvValue(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			const next = snapshot && withoutHost(snapshot, host);
			return snapshot && next && isSameJson(snapshot, next) ? snapshot : next;
		});
	}
	for (const folder of ['maintenance', 'recover']) {
		await updateKvValue(operator, `${folder}/${key}`, parseHostOverride, () => null);
	}
	return openIncident;
}

/**
 * Removes a host from one network's snapshot, for a host that goes on without that network. Its
 * overrides and its Consul maintenance are kept.
 */
async function forgetOnNetwork(
	network: string,
	host: string,
	stored: Stored,
	forgotten: CommandRecord,
	operator: OperatorContext,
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
	await updateKvValue(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
		return snapshot && { ...withoutHost(snapshot, host), maintenance: snapshot.maintenance };
	});
	const others = networks.filter((other) => other !== network);
	const verdictIf = (health: 'up' | 'down') =>
		decideVerdict(matrix, {
			...Object.fromEntries(others.map((other) => [other, health])),
			[network]: 'unknown',
		});
	const lines = [`Forgotten on ${network}: ${host}.`];
	if (verdictIf('down') !== 'recovery') {
		lines.push(`It is not recovered if it dies: the matrix needs ${network} for that.`);
	}
	// If the matrix reaches a verdict without this network, the incident closes in the normal way.
	if (!stored.incidents[host] || verdictIf('up') === 'none') return lines.join(' ');
	if (others.some((other) => vector[other] !== 'up')) {
		return [...lines, 'Its incident stays open: say this again once it is up on the others.'].join(
			' ',
		);
	}
	await markIncidentForgotten(host, forgotten, operator);
	return [...lines, 'Its incident is closed within 10 s.'].join(' ');
}

/** Makes probes use a host's new address, although another machine still answers at the old one. */
async function forgetOldAddress(
	host: string,
	onlyNetwork: string | undefined,
	world: World,
	operator: OperatorContext,
): Promise<string> {
	const lines: string[] = [];
	for (const { network, address, moved_to } of addressChanges(host, world)) {
		if (moved_to === null || network !== (onlyNetwork ?? network)) continue;
		await updateKvValue(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			return snapshot && withNewAddress(snapshot, host, moved_to);
		});
		lines.push(`${network}: ${host} is at ${moved_to}, and ${address} is forgotten.`);
	}
	if (lines.length > 0) return lines.join('\n');
	throw new InputError(
		`${host} has no old address${onlyNetwork ? ` on ${onlyNetwork}` : ''}: nothing to forget`,
	);
}

async function runForget(call: Call): Promise<CommandResult> {
	const options = {
		'dry-run': { type: 'boolean' },
		network: { type: 'string' },
		address: { type: 'boolean' },
	} as const;
	const { values, positionals } = parseOptionsWithReason(call.argv, options);
	const name = requireOneArgument(positionals, 'HOST');
	const why = parseOptionalReason(values.reason);
	const operator = await call.open(call, values);
	const forgotten = createOverride(operator, call.env, why);
	const world = await observe(operator, { reads: {}, masakari: null });
	const { stored } = world;
	const host = resolveOneHost(name, hostsInKv(stored));
	printResolvedHosts([host], why, call);
	if (values.address)
		return { text: await forgetOldAddress(host, values.network, world, operator) };
	if (values.network !== undefined) {
		return { text: await forgetOnNetwork(values.network, host, stored, forgotten, operator) };
	}
	const refusal = reasonNotToForget(host, world);
	if (refusal !== null) throw new InputError(refusal);
	// A dry run first, so that a value that does not parse cannot leave the host half forgotten.
	await forgetEverywhere(host, stored, forgotten, withDryRunKv(operator));
	const openIncident = await forgetEverywhere(host, stored, forgotten, operator);
	const closing = openIncident ? ' Its incident is closed within 10 s.' : '';
	return { text: `Forgotten: ${host}.${closing} If it comes back, it is a new host.` };
}

/** Removes what remains in KV of a host that will not come back. */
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

/**
 * Whether the pipeline check finds that a host may have failed again since Masakari was notified.
 * That needs a fresh read of the networks.
 */
async function mayHaveFailedAgain(host: string, operator: OperatorContext): Promise<boolean> {
	const currentPlan = plan(await observe(operator, { reads: {}, masakari: null }));
	return rewrittenHealthCheckFindings(currentPlan, operator.config.kvPrefix).some(
		(found) => found.host === host,
	);
}

async function runAcknowledge(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptionsWithReason(call.argv, {});
	const name = requireOneArgument(positionals, 'HOST');
	const why = parseOptionalReason(values.reason);
	const operator = await call.open(call, values);
	const acknowledged = createOverride(operator, call.env, why);
	const [stored, now] = [await readStored(operator), acknowledged.at];
	const host = resolveOneHost(name, hostsInKv(stored));
	const poweredOffAndBack = powerOffsWithoutNotification({ stored, now }).filter(
		({ needsOperator }) => needsOperator,
	);
	const closedWithProblem = [
		...problemsOfReturnedHosts({ stored, now }),
		...poweredOffAndBack,
	].filter((other) => other.host === host);
	for (const { key } of closedWithProblem) {
		await updateClosedIncident(operator.kv, key, (closed) => ({ ...closed, acknowledged }));
	}
	if (closedWithProblem.length > 0 && !stored.incidents[host])
		return { text: 'Acknowledged: the alert ends.' };
	const isPossiblyFailedAgain = await mayHaveFailedAgain(host, operator);
	const openIncident = await updateKvValue(
		operator,
		`hosts/${escapeForKey(host)}`,
		parseIncident,
		(incident) => {
			if (
				!incident ||
				isPossiblyFailedAgain ||
				recoveryProblem(incident, now) ||
				stillSendsHeartbeats(incident)
			) {
				return incident && { ...incident, acknowledged };
			}
			if (closedWithProblem.length > 0) return incident;
			const { state, masakari_status = state } = incident;
			throw new InputError(`${host}: its recovery is ${masakari_status}: nothing to acknowledge`);
		},
	);
	if (!openIncident) throw new InputError(`${host} has no open incident`);
	return { text: `Acknowledged: the alert ends. A warning stays until ${host} is back.` };
}

/** Records that an operator is handling a recovery that Masakari could not complete. */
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
