/** `hostmonitor forget`: removes a retired host, or its old address, from KV. */

import { forgetRemovedBlock, isBlockEnabled } from '#core/act/fencing/block.ts';
import { InputError, UsageError } from '#core/base/errors.ts';
import { addressChanges, networksListing } from '#core/decide/host/address.ts';
import {
	currentSnapshots,
	vectorsOf,
	withNewAddress,
	withoutHost,
} from '#core/decide/network/snapshot.ts';
import { incidentKey, updateAnnotation } from '#core/kv/store.ts';
import { reasons } from '#core/messages/reasons.ts';
import { countText, fixes, networksText, shellQuote } from '#core/messages/text.ts';
import type { CommandRecord, Incident } from '#core/model/incident.ts';
import type { Override } from '#core/model/kv.ts';
import { maintenancesIn, valueWith } from '#core/model/maintenances.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import { escapeForKey } from '#core/model/names.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import { hostsInKv, isSameJson, type Stored, type World } from '#core/model/world.ts';
import { observe } from '#core/observe/observe.ts';
import { parseHostOverride, parseIncident, parseSnapshot } from '#core/schema/kv/stored.ts';
import type { KvValueParser } from '#core/schema/parse.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import { resolveOneHost } from '../cli/host-arguments.ts';
import { maintenanceLines, ownersFor } from '../cli/maintenance-owners.ts';
import {
	maintenanceKey,
	type OperatorContext,
	updateKvValue,
	withDryRunKv,
} from '../cli/operator.ts';
import { type Arguments, dryRunOption, type Options, requireOneArgument } from '../cli/options.ts';
import {
	createOverride,
	parseOptionalReason,
	printResolvedHosts,
} from '../cli/override-arguments.ts';

/** Changes a KV value, but never creates one. Returns the new value, or null if there is none. */
const updateIfPresent = <T>(
	operator: OperatorContext,
	key: string,
	parse: KvValueParser<T>,
	next: (current: T) => T,
) => updateKvValue(operator, key, parse, (current) => current && next(current));

/** Returns why a host must not be forgotten, or null if it may be. */
function reasonNotToForget(host: string, world: World): string | null {
	const up = networksListing(host, 'up', world);
	if (up.length > 0) {
		const maintenanceCommand = `hostmonitor maintenance ${shellQuote(host)} --reason "TEXT"`;
		return `${host} is up on ${networksText(up)}, so it cannot be forgotten. To retire it, shut it down first. To only prevent its evacuation, run: ${maintenanceCommand}`;
	}
	const down = networksListing(host, 'down', world);
	if (down.length === 0) return null;
	const pruneCommand = `consul force-leave -prune ${shellQuote(host)}`;
	return `Consul still lists ${host} as down on ${networksText(down)}, so it cannot be forgotten. Only if it will never return, first run on each such network: ${pruneCommand}`;
}

/**
 * Marks a host's incident as forgotten, so that the controllers close it. Returns the incident, or
 * null if there is none.
 */
const markIncidentForgotten = (host: string, forgotten: CommandRecord, operator: OperatorContext) =>
	updateIfPresent(operator, incidentKey(host), parseIncident, (open) => ({ ...open, forgotten }));

/**
 * Removes a host from all snapshots and deletes its overrides. Returns what remains: its incident,
 * which is only marked for the controllers to close, and the maintenances of colleagues.
 */
async function forgetEverywhere(
	host: string,
	stored: Stored,
	forgotten: CommandRecord,
	operator: OperatorContext,
): Promise<{ openIncident: Incident | null; maintenances: Override[] }> {
	const openIncident = await markIncidentForgotten(host, forgotten, operator);
	for (const network of Object.keys(stored.snapshots)) {
		await updateIfPresent(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			const next = withoutHost(snapshot, host);
			return isSameJson(snapshot, next) ? snapshot : next;
		});
	}
	const { ofColleagues } = ownersFor(forgotten.who, stored, operator);
	const kept = await updateKvValue(operator, maintenanceKey(host), parseHostOverride, (before) =>
		valueWith(ofColleagues(host, before)),
	);
	await updateKvValue(operator, `recover/${escapeForKey(host)}`, parseHostOverride, () => null);
	return { openIncident, maintenances: maintenancesIn(kept) };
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
			`Consul still lists ${host} as ${vector[network]} on the ${network} network, so it cannot be forgotten there.`,
		);
	}
	await updateIfPresent(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
		return { ...withoutHost(snapshot, host), maintenance: snapshot.maintenance };
	});
	const others = networks.filter((other) => other !== network);
	const verdictIf = (health: 'up' | 'down') =>
		decideVerdict(matrix, {
			...Object.fromEntries(others.map((other) => [other, health])),
			[network]: 'unknown',
		});
	const lines = [`Forgotten on ${network}: ${host}.`];
	if (verdictIf('down') !== 'recovery') {
		lines.push(
			`It would not be evacuated if it failed, because the matrix needs the ${network} network for that.`,
		);
	}
	// If the matrix reaches a verdict without this network, the incident closes in the normal way.
	if (!stored.incidents[host] || verdictIf('up') === 'none') return lines.join(' ');
	if (others.every((other) => vector[other] === 'up')) {
		await markIncidentForgotten(host, forgotten, operator);
		lines.push('Its incident will be closed within 10 s.');
	} else {
		lines.push('Its incident stays open. Repeat this command once it is up on the other networks.');
	}
	return lines.join(' ');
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
		await updateIfPresent(operator, `networks/${network}`, parseSnapshot, (snapshot) => {
			return withNewAddress(snapshot, host, moved_to);
		});
		lines.push(
			`On the ${network} network, ${host} is now probed at ${moved_to} instead of ${address}.`,
		);
	}
	if (lines.length > 0) return lines.join('\n');
	throw new InputError(
		`${host} has no old address${onlyNetwork ? ` on ${onlyNetwork}` : ''}, so there is nothing to forget.`,
	);
}

const markForgotten = (host: string, { at }: CommandRecord, { kv }: OperatorContext) =>
	updateAnnotation(kv, 'forgotten', host, () => ({ version: 1, at }));

/** A block would outlive a forgotten host by years, and hit the next machine with its address. */
async function requireNoBlock(
	host: string,
	stored: Stored,
	forgotten: CommandRecord,
	operator: OperatorContext,
) {
	const block = stored.annotations.blocked[host]?.value;
	if (!block || (await forgetRemovedBlock(host, stored, operator))) return;
	if (!isBlockEnabled(operator))
		throw new InputError(`${host} cannot be forgotten: ${reasons.blockDisabled}`);
	// Without this mark, the step below would raise the alert `block-missing`.
	await markForgotten(host, forgotten, operator);
	throw new InputError(
		`${host} cannot be forgotten until Ceph confirms that it no longer blocks ${block.address}. Only if ${host} will never run its old VMs again, first run: ${fixes.unblock(block)}`,
	);
}

/** These VMs are not retired with their old host, but their alert would end with its list. */
function requireNoMovedVmDown(host: string, stored: Stored): void {
	const count = downVmsOn(host, stored).filter(({ on }) => on !== undefined).length;
	if (count === 0) return;
	const [vms, named] = [countText(count, 'evacuated VM'), { name: host }];
	throw new InputError(
		`${host} cannot be forgotten, because that would end the alert about ${vms} that Nova does not show running. To bring VMs back, run: ${fixes.restartVms(named)}. Only if they may stay down, run: ${fixes.acknowledge(named)}`,
	);
}

const forgetOptions = {
	address: {
		help: [
			"forget only the host's old address, which another machine now has. If the host is",
			'unreachable at its new address, it is then evacuated',
		],
	},
	network: {
		value: 'NAME',
		help: 'forget the host only on this network, and keep its maintenance',
	},
	reason: { value: '"TEXT"', help: 'your reason, which is stored in the history' },
	'dry-run': dryRunOption,
} as const satisfies Options;

async function runForget(
	call: Call,
	{ values, operands }: Arguments<typeof forgetOptions>,
): Promise<Result> {
	const name = requireOneArgument(operands, 'HOST');
	const why = parseOptionalReason(values.reason);
	const operator = await call.open(call, values);
	const forgotten = createOverride(operator, call.env, why);
	const world = await observe(operator, { reads: {}, masakari: null });
	const { stored } = world;
	const host = resolveOneHost(name, hostsInKv(stored));
	printResolvedHosts([host], why, call);
	if (values.address)
		return { output: await forgetOldAddress(host, values.network, world, operator) };
	if (values.network !== undefined) {
		return { output: await forgetOnNetwork(values.network, host, stored, forgotten, operator) };
	}
	const refusal = reasonNotToForget(host, world);
	if (refusal !== null) throw new InputError(refusal);
	requireNoMovedVmDown(host, stored);
	await requireNoBlock(host, stored, forgotten, operator);
	// A dry run first, so that a value that does not parse cannot leave the host half forgotten.
	await forgetEverywhere(host, stored, forgotten, withDryRunKv(operator));
	// The mark comes first, because it keeps the host counted among those that are down.
	await markForgotten(host, forgotten, operator);
	const { openIncident, maintenances } = await forgetEverywhere(host, stored, forgotten, operator);
	const closing = openIncident ? ' Its incident will be closed within 10 s.' : '';
	return {
		output: [
			`Forgotten: ${host}.${closing} If it comes back, it counts as a new host.`,
			...maintenanceLines('Still in maintenance', new Map([[host, maintenances]])),
			...(maintenances.length > 0
				? [`To end that, run: ${fixes.clearMaintenance({ name: host })}`]
				: []),
			'Next: if it is retired, delete it from its failover segment, and its compute service in Nova.',
		],
	};
}

/** Removes what remains in KV of a host that will not come back. */
export const forget = defineCommand({
	summary: 'remove a retired host, or its old address, from KV',
	options: forgetOptions,
	operands: { usage: 'HOST', offers: 'hosts' },
	isAudited: true,
	help: [
		[
			'Makes hostmonitor forget a host that will not come back, such as a retired host, or',
			"the old name of a renamed host. The command closes the host's incident, and deletes",
			"your maintenance of it and any pending `recover`. A colleague's maintenance stays.",
		],
		[
			"It ends no other host's hold: a host that has failed together with the forgotten one",
			'stays held.',
		],
		[
			'The host must have left Consul, or no longer be listed there. The command refuses a',
			"host that Consul still lists as up or down, that is on Ceph's blocklist, or whose",
			'evacuated VMs are down and not acknowledged.',
		],
	],
	run: runForget,
});
