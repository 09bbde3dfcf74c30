/** `hostmonitor maintenance`: holds the recovery of some hosts, and releases it again. */

import { UsageError } from '#core/base/errors.ts';
import { readStored } from '#core/kv/store.ts';
import { nameListText, shellQuote } from '#core/messages/text.ts';
import { moveBackWindowMs } from '#core/model/drain.ts';
import type { HostOverride, Override } from '#core/model/kv.ts';
import { valueWith } from '#core/model/maintenances.ts';
import { hostsInKv, isInForce, isSameJson, type Stored } from '#core/model/world.ts';
import { parseHostOverride } from '#core/schema/kv/stored.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../../cli/command.ts';
import { requireConsent } from '../../cli/consent.ts';
import { knownHosts, resolveHosts } from '../../cli/host-arguments.ts';
import {
	type MaintenancesByHost,
	maintenanceLines,
	ownersFor,
} from '../../cli/maintenance-owners.ts';
import {
	maintenanceKey,
	type OperatorContext,
	updateKvValue,
	writePauseOrMaintenance,
} from '../../cli/operator.ts';
import {
	type Arguments,
	type Options,
	reasonOption,
	requireHosts,
	type Values,
} from '../../cli/options.ts';
import {
	createOverride,
	operatorName,
	parseDurationOption,
	parseRequiredReason,
	printResolvedHosts,
} from '../../cli/override-arguments.ts';
import { untilText } from '../../cli/tables.ts';
import { remainingCapacityLines } from '../capacity.ts';
import {
	awaitDrainedHosts,
	bootWaitSeconds,
	enableDrainedHosts,
	openEnabler,
} from '../drain/enable.ts';
import { migrationDeadlineSeconds, openMigrator } from '../drain/migrate.ts';
import { moveBack, moveBackOption } from '../drain/move-back.ts';
import { outageLines, remainingOutageLines } from './effects.ts';
import { compareMaintenanceWithNova } from './maintenance-in-nova.ts';
import { releaseHoldIfConfirmed, releaseOptions } from './release.ts';

/** Names the hosts that are still held by `consul maint`, which hostmonitor cannot end. */
function consulMaintenanceLines(hosts: readonly string[], { snapshots }: Stored): string[] {
	return Object.entries(snapshots).flatMap(([network, { value }]) => {
		const held = hosts.filter((host) => value.maintenance.includes(host));
		if (held.length === 0) return [];
		return [
			`Still in Consul's maintenance mode: ${nameListText(held)}. To end that, against each host's own ${network} agent run: consul maint -disable`,
		];
	});
}

/** Reads the known hosts without Masakari, so that setting a hold never waits for it. */
const readKnownHosts = async ({ readNetworks }: OperatorContext, stored: Stored) =>
	knownHosts({ stored, masakari: null, reads: await readNetworks(stored) });

/**
 * Asks whether `--clear` may end these maintenances of colleagues. Throws an InputError unless the
 * operator agrees, which needs a terminal.
 */
async function askToEnd(toEnd: MaintenancesByHost, call: Call): Promise<void> {
	const list = maintenanceLines("A colleague's maintenance", toEnd).join('\n');
	const condition = 'Only if nobody works on those hosts any more';
	await requireConsent(call, {
		question: `${list}\n${condition}: end that maintenance?`,
		refusal: `${list}\nNothing was changed. ${condition}, add --yes`,
	});
}

/**
 * Ends the operator's own maintenance of each host. If a host has only those of colleagues, they are
 * what the operator means, and that needs a confirmation. `--yes` ends all.
 */
async function clearMaintenance(
	hostArguments: readonly string[],
	call: Call,
	values: Values<typeof maintenanceOptions>,
): Promise<Result> {
	const operator = await call.open(call, values);
	const migrator = values['move-back'] && (await openMigrator(call, operator));
	const stored = await readStored(operator);
	const known = await readKnownHosts(operator, stored);
	const hosts = resolveHosts(hostArguments, new Set([...known, ...hostsInKv(stored)]));
	const { hasOwn, ofColleagues } = ownersFor(operatorName(call.env), stored, operator);
	const meant = new Map<string, Override[]>();
	for (const host of hosts) {
		const value = stored.maintenance[host]?.value;
		const theirs = ofColleagues(host, value);
		if (theirs.length > 0 && !hasOwn(value)) meant.set(host, theirs);
	}
	const needsConsent = meant.size > 0 && !values.yes;
	if (needsConsent && !values['dry-run']) await askToEnd(meant, call);

	const isDryRun = !!values['dry-run'];
	const enabler = openEnabler(call, operator, stored);
	if (enabler && !isDryRun) await awaitDrainedHosts(hosts, enabler, stored);

	const cleared = new Set<string>();
	const [ended, kept] = [new Map<string, Override[]>(), new Map<string, Override[]>()];
	const clear = (host: string, before: HostOverride | null) => {
		// A maintenance that a colleague has set since the question was not confirmed.
		const mayEnd = (one: Override) =>
			values.yes || meant.get(host)?.some((shown) => isSameJson(shown, one));
		const theirs = ofColleagues(host, before);
		const remaining = theirs.filter((one) => !mayEnd(one));
		ended.set(host, theirs.filter(mayEnd));
		kept.set(host, remaining);
		if (remaining.length > 0) cleared.delete(host);
		else if (before) cleared.add(host);
		return valueWith(remaining);
	};
	const keptLines = () => maintenanceLines('Still in maintenance', kept);
	const warnings = await releaseHoldIfConfirmed(
		operator,
		values,
		async (target) => {
			for (const host of hosts)
				await updateKvValue(target, maintenanceKey(host), parseHostOverride, (before) =>
					clear(host, before),
				);
			return cleared.size > 0 || keptLines().length > 0;
		},
		{
			isReleased: (host) => cleared.has(host),
			furtherEffects: () => maintenanceLines("--yes also ends a colleague's maintenance", kept),
		},
	);
	const hasKept = keptLines().length > 0;
	const enabled = enabler
		? await enableDrainedHosts(hosts, enabler, { isDryRun })
		: { lines: [], hosts: [], isComplete: true };
	const lines = [
		...(cleared.size > 0 ? [`No longer in maintenance: ${nameListText([...cleared])}.`] : []),
		...(cleared.size > 0 || hasKept ? [] : [`Not in maintenance: ${nameListText(hosts)}.`]),
		...maintenanceLines("Ended a colleague's maintenance", ended),
		...keptLines(),
		...(needsConsent && values['dry-run'] ? ['A real run needs your confirmation, or --yes.'] : []),
		...consulMaintenanceLines(hosts, stored),
		...remainingOutageLines(stored, [...cleared], enabled.hosts),
		...warnings,
		...enabled.lines,
	];
	const result: Result = { output: lines, ...(!enabled.isComplete && { exit: 1 }) };
	const since = operator.clock.now() - moveBackWindowMs;
	return migrator ? moveBack(hosts, migrator, { isDryRun, before: result, since }) : result;
}

const maintenanceOptions = {
	reason: reasonOption,
	for: {
		value: 'DURATION',
		help: 'how long it lasts, such as 30m or 2h. Default: until you clear it',
	},
	force: { help: 'accept a host that Consul does not list yet' },
	clear: {
		help: [
			'end the maintenance, and enable a host that `drain` has disabled in Nova. It waits up to',
			`${bootWaitSeconds / 60} minutes for such a host to boot, and exits with 1 if the host stays disabled. It is no`,
			'error if there is no maintenance',
		],
	},
	'move-back': moveBackOption,
	...releaseOptions,
	yes: {
		help: [
			"also end your colleagues' maintenances of these hosts. With --clear, proceed even if",
			'failed hosts are then evacuated at once',
		],
	},
} as const satisfies Options;

async function runMaintenance(
	call: Call,
	{ values, operands }: Arguments<typeof maintenanceOptions>,
): Promise<Result> {
	if (call.argv.length === 0)
		throw new UsageError(
			'HOST is missing. To see which hosts are in maintenance, run: hostmonitor status',
		);
	const hostArguments = requireHosts(operands);
	if (
		!values.clear &&
		hostArguments.length > 1 &&
		/^(end|off|clear|stop|disable)$/.test(hostArguments[0] ?? '')
	) {
		throw new UsageError('to end a maintenance, use --clear');
	}
	const misplacedOption =
		values.clear &&
		(['reason', 'for', 'force'] as const).find((name) => values[name] !== undefined);
	if (misplacedOption) throw new UsageError(`--clear takes no --${misplacedOption}`);
	if (values.clear) return clearMaintenance(hostArguments, call, values);

	if (values['move-back']) throw new UsageError('only --clear takes --move-back');
	const why = parseRequiredReason(values.reason);
	const durationMs = parseDurationOption(values.for);
	const operator = await call.open(call, values);
	const override = createOverride(operator, call.env, why, durationMs);
	const stored = await readStored(operator);
	const known = await readKnownHosts(operator, stored);
	const hosts = resolveHosts(hostArguments, known, { mayBeNew: values.force });
	const unknown = hosts.filter((host) => !known.has(host));
	printResolvedHosts(hosts, why, call);
	const { ofColleagues } = ownersFor(override.who, stored, operator);
	const theirs = new Map<string, Override[]>();
	for (const host of hosts) {
		await writePauseOrMaintenance<HostOverride>(
			operator,
			maintenanceKey(host),
			parseHostOverride,
			(before) => {
				const found = ofColleagues(host, before);
				theirs.set(host, found);
				return valueWith([override, ...(values.yes ? [] : found)]);
			},
		);
	}
	// Nova is queried last, so the hosts are already held however long it takes.
	const inNova = await compareMaintenanceWithNova(
		hosts,
		{ known, stored, isDryRun: !!values['dry-run'] },
		operator,
	);
	const capacity = await operator.diagnostics?.readCapacity();
	const alreadyInMaintenance = Object.entries(stored.maintenance).flatMap(([host, { value }]) =>
		isInForce(value, override.at) ? [host] : [],
	);
	const lines = [
		`In maintenance${untilText(override)}: ${nameListText(hosts)}.`,
		...maintenanceLines(
			values.yes ? "Ended a colleague's maintenance" : 'Also in maintenance',
			theirs,
		),
		...(unknown.length > 0
			? [
					`Not in Consul yet: ${nameListText(unknown)}. The maintenance applies only to a node with exactly that name.`,
				]
			: []),
		...outageLines('maintenance', stored, hosts),
		...inNova,
		...(capacity ? remainingCapacityLines([...hosts, ...alreadyInMaintenance], capacity) : []),
		`To end it, run: hostmonitor maintenance --clear ${(hosts.length > hostArguments.length ? hostArguments : hosts).map(shellQuote).join(' ')}`,
	];
	return { output: lines };
}

/** Keeps hosts from being recovered, whatever their health. */
export const maintenance = defineCommand({
	summary: 'exempt hosts from evacuation during planned work, or end that',
	options: maintenanceOptions,
	operands: { usage: 'HOST...', offers: 'hosts' },
	usage: (
		{ reason, for: duration, force, 'dry-run': dryRun, clear, yes, 'move-back': back },
		operands,
	) => [
		[operands, reason, `[${duration}]`, `[${force}]`, `[${yes}]`, `[${dryRun}]`],
		[clear, operands, `[${back}]`, `[${yes}]`, `[${dryRun}]`],
	],
	deadlineSeconds: (values) =>
		values['move-back']
			? migrationDeadlineSeconds
			: values.clear
				? slowDeadlineSeconds + bootWaitSeconds
				: undefined,
	isAudited: true,
	help: [
		[
			'Keeps hostmonitor from powering a host off or having it evacuated while you work on',
			"it. HOST is a name, or a pattern such as 'rack1-*'. The maintenance lasts until you",
			'clear it, or until DURATION is over. If you repeat the command, it replaces the reason',
			"and the end. Running `consul maint` on any of the host's agents has the same effect as",
			'a maintenance.',
		],
		[
			'Nova goes on sending VMs to a host in maintenance, unless you disable it there. A VM',
			'that comes later is not evacuated either, but its outage causes a critical alert. To',
			'disable and empty a host first, use `hostmonitor drain`.',
		],
		[
			'Each user has their own maintenance of a host, and the host is held until the last one',
			'has ended. So the command replaces only yours, and --clear ends only yours. To end a',
			"colleague's, clear a host that has none of yours and confirm the question, or add --yes.",
		],
		[
			'If the host is still down when DURATION is over, it stays held, because somebody may',
			'still be working on it. Its alert then becomes critical.',
		],
		[
			'The command also shows whether the remaining hosts have the capacity for another',
			'failure, once you have moved the VMs off all hosts in maintenance.',
		],
	],
	run: runMaintenance,
});
