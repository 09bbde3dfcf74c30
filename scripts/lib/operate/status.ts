/**
 * `hostmonitor status`: shows how many hosts are protected, what is wrong, and the commands that
 * fix it, as text or as JSON.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isLastKnownFailed } from '#core/decide/host/state.ts';
import { otherViews } from '#core/decide/host/vote.ts';
import { emptySnapshot, snapshotLists, vectorsOf } from '#core/decide/network/snapshot.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { ConsulError, InputError, messageOf } from '#core/errors.ts';
import { levelNames } from '#core/messages/findings.ts';
import { groupNamesText } from '#core/messages/groups.ts';
import { countText, nameListText, timeText, vmRecoveryText } from '#core/messages/text.ts';
import type { Finding, GroupFacts } from '#core/model/finding.ts';
import type { Vector } from '#core/model/health.ts';
import type { Override } from '#core/model/kv.ts';
import { decideVerdict, type Verdict } from '#core/model/matrix.ts';
import type { Stored } from '#core/model/world.ts';
import { unmonitoredFindings } from '#core/report/findings/coverage.ts';
import { withHostGroups } from '#core/report/findings/host-groups.ts';
import { type Note, powerOffNotes } from '#core/report/status/notes.ts';
import { decideOverview, type FindingGroup, groupFindings } from '#core/report/status/overview.ts';
import type { UnprotectedFinding } from '#core/report/status/protection.ts';
import { encodeHolds, type StoredHolds } from '#core/schema/kv/codecs/holds.ts';
import { incidentCodec, type StoredIncident } from '#core/schema/kv/codecs/incident.ts';
import { type StoredView, viewCodec } from '#core/schema/kv/codecs/view.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import { hostsInKv } from '../cli/host-arguments.ts';
import { masakariFindings, type OperatorContext, observeAsCommand } from '../cli/operator.ts';
import type { Arguments, Options, Values } from '../cli/options.ts';
import { findingBlock, type Output, table } from '../cli/output.ts';
import { jsonText } from '../cli/tables.ts';
import { textFor } from '../cli/terminal.ts';
import { hostTable, withServices } from './affected.ts';
import { capacityLines } from './capacity.ts';

/** One network's hosts, grouped by their state in its last snapshot. */
type NetworkStatus = Readonly<
	Record<'up' | 'down' | 'left' | 'vanished' | 'maintenance', readonly string[]>
>;

/** One host's health on all networks, and the decision about it. */
interface HostStatus {
	readonly vector: Vector;
	readonly verdict: Verdict;
	/** Whether any controller with a view in KV considers the host failed. */
	readonly due: boolean;
	/** For each gate that holds the host on any live controller, the reason. */
	readonly held: StoredHolds;
	readonly incident: StoredIncident | null;
}

/** The output of `hostmonitor status --json`. Other tools rely on its keys, which are those of KV. */
interface Status {
	/** For each monitored host: null if it is protected, or else the reason why it is not. */
	readonly protection: Readonly<Record<string, UnprotectedFinding | null>>;
	/** All problems, the most severe first. */
	readonly findings: readonly Finding[];
	/** The limits of the configuration, which are no problems. */
	readonly notes: readonly Note[];
	/** The hosts that have failed together. `findings` has each of them, too. */
	readonly groups: readonly (GroupFacts & Omit<Finding, 'host' | 'why' | 'group'>)[];
	readonly controllers: Readonly<Record<string, StoredView>>;
	readonly networks: Readonly<Record<string, NetworkStatus>>;
	readonly hosts: Readonly<Record<string, HostStatus>>;
	/** By host, the address that may be blocked in Ceph. */
	readonly blocked: Readonly<Record<string, string>>;
	readonly paused: Readonly<Record<string, Override>>;
}

const blockedAddresses = ({ annotations }: Stored) =>
	Object.entries(annotations.blocked).map(([host, { value }]) => [host, value.address] as const);

/**
 * Builds the JSON status from KV. A network without a snapshot has empty lists. `extraFindings` are
 * those that the plan does not contain: about Masakari, Nova's hosts and the events check.
 */
export function composeJsonStatus(
	currentPlan: Plan,
	extraFindings: readonly Finding[],
	kvPrefix?: string,
): Status {
	const { protection, findings } = decideOverview(currentPlan, extraFindings, kvPrefix);
	const { settings, stored } = currentPlan.world;
	const views = Object.entries(stored.views).map(([name, { value }]) => [name, value] as const);
	const snapshots = settings.networks.map((network) => {
		return [network, stored.snapshots[network]?.value ?? emptySnapshot] as const;
	});
	const networks = snapshots.map(([network, { up, down, left, vanished, maintenance }]) => {
		const lists = Object.entries({ up, down, left, vanished });
		const names = lists.map(([state, hosts]) => [state, Object.keys(hosts)]);
		return [network, { ...Object.fromEntries(names), maintenance }];
	});
	const vectors = vectorsOf(settings, Object.fromEntries(snapshots));
	const allUnknown: Vector = Object.fromEntries(
		settings.networks.map((network) => [network, 'unknown' as const]),
	);
	const hosts = [...hostsInKv(stored)].sort().map((host): [string, HostStatus] => {
		const hostStates = views.flatMap(([, view]) => view.hosts.get(host) ?? []);
		const vector = vectors.get(host) ?? allUnknown;
		const incident = stored.incidents[host]?.value;
		return [
			host,
			{
				vector,
				verdict: decideVerdict(settings.matrix, vector),
				due: hostStates.some(isLastKnownFailed),
				held: Object.assign({}, ...hostStates.map(({ holds }) => encodeHolds(holds))),
				incident: incident ? incidentCodec.encode(incident) : null,
			},
		];
	});
	return {
		protection: Object.fromEntries(protection),
		findings,
		notes: powerOffNotes(settings),
		groups: withHostGroups(findings, currentPlan).flatMap(({ host, why, group, ...rest }) =>
			group ? [{ ...rest, ...group }] : [],
		),
		controllers: Object.fromEntries(views.map(([name, view]) => [name, viewCodec.encode(view)])),
		networks: Object.fromEntries(networks),
		hosts: Object.fromEntries(hosts),
		paused: stored.paused?.value.pauses ?? {},
		blocked: Object.fromEntries(blockedAddresses(stored)),
	};
}

/** Shows a problem. `showAll` adds its details, and cuts no list of names. */
export function problemBlock({ first, others }: FindingGroup, showAll = false): Output {
	const names = first.group?.names.join(', ');
	const isCut = first.group !== undefined && groupNamesText(first.group.names) !== names;
	const lead =
		first.code === 'masakari-unreadable' ? 'These cannot notify it either:' : 'The same applies to';
	return findingBlock(showAll ? first : { ...first, details: '' }, [
		showAll && isCut ? `All of these hosts: ${names}.` : '',
		others.length > 0 ? `${lead} ${showAll ? others.join(', ') : nameListText(others)}.` : '',
	]);
}

/** So many problems and rows of hosts fit on a screen. */
const [maxProblems, maxHostRows] = [5, 4];

/** Returns the problems, the worst first. If Masakari is unreadable here, the peers join that one. */
function problemBlocks(findings: readonly Finding[], { world }: Plan, showAll: boolean): Output {
	const problems = groupFindings(findings);
	const own = problems.find(({ first }) => first.code === 'masakari-unreadable');
	for (const [name] of otherViews(world))
		if (world.stored.notifyFaults[name]?.value.faults.length) own?.others.push(name);
	if (showAll) return problems.map((problem) => problemBlock(problem, true));
	const distinct = problems.filter(
		({ first }) => !own || first.code !== 'controller-cannot-notify',
	);
	const hidden = distinct
		.slice(maxProblems)
		.map(({ first }) => `${first.code} (${levelNames[first.level]})`);
	const hint = `Not shown: ${[...new Set(hidden)].join(', ')}. To see ${countText(hidden.length, 'more finding')}, run: hostmonitor status --all`;
	return [
		...distinct.slice(0, maxProblems).map((problem) => problemBlock(problem)),
		...(hidden.length > 0 ? [hint] : []),
	];
}

function networksTable({ settings, snapshots }: Plan['world']): Output {
	const rows = settings.networks.map((network) => {
		const snapshot = snapshots[network] ?? emptySnapshot;
		const counts = snapshotLists.map((state) => `${Object.keys(snapshot[state]).length}`);
		return [network, ...counts];
	});
	return table([['', ...snapshotLists], ...rows], '');
}

/**
 * Whether this command cannot read something that this controller's checks could read on their last
 * run. Its user may lack a permission or an environment variable.
 */
function hasLessAccessThanChecks({ self, stored, reads, masakari }: Plan['world']): boolean {
	const ownView = stored.views[self]?.value;
	if (ownView === undefined) return false;
	const checkReadErrors = ownView.networkErrors;
	const missesNetwork = Object.entries(reads).some(
		([network, { ok }]) => !ok && checkReadErrors[network] === null,
	);
	return missesNetwork || (masakari?.ok === false && !stored.notifyFaults[self]);
}

/** Describes the most recent outage that has ended. */
function lastOutageLines({ history, held }: Stored): string[] {
	const ended = [...Object.values(history), ...Object.values(held)].map(({ value }) => value);
	const [last] = ended.sort((a, b) => b.closed_at - a.closed_at);
	if (!last) return [];
	const vms = 'vms' in last && last.vms ? `, ${vmRecoveryText(last.vms)}` : '';
	return [
		`last outage: ${last.name}, ended ${timeText(last.closed_at)}${vms}. For its timeline, run: hostmonitor explain ${last.name}`,
	];
}

type StatusOutput = readonly [headline: string, ...rest: Output[]];

/**
 * Returns the status for people: the number of protected hosts, the problems, the hosts in trouble, and
 * the host counts of each network.
 */
export function statusOutput(
	currentPlan: Plan,
	extraFindings: readonly Finding[] = [],
	{ showAll = false, kvPrefix }: Readonly<{ showAll?: boolean; kvPrefix?: string }> = {},
): StatusOutput {
	const { world } = currentPlan;
	const { stored } = world;
	const { protection, findings } = decideOverview(currentPlan, extraFindings, kvPrefix);
	const unprotected = [...protection.values()].filter((reason) => reason !== null);
	const grouped = withHostGroups(findings, currentPlan);
	const unmonitored = findings.filter(({ code }) => code === 'host-unmonitored').length;
	const [protectedCount, total] = [protection.size - unprotected.length, protection.size];
	return [
		protectedCount === 0 && hasLessAccessThanChecks(world)
			? 'Cannot tell which hosts are protected: this command has less access than the checks.'
			: `${protectedCount} of ${countText(total, 'host')} ${protectedCount === 1 || total === 1 ? 'is' : 'are'} protected.`,
		problemBlocks(grouped, currentPlan, showAll),
		hostTable(findings, currentPlan, showAll ? Infinity : maxHostRows),
		'',
		networksTable(world),
		`controllers: ${Object.keys(stored.views).join(', ') || 'none'}`,
		...(unmonitored > 0
			? [`not monitored, and not counted above: ${countText(unmonitored, 'compute host')}`]
			: []),
		...blockedAddresses(stored).map(([host, address]) => `blocked in Ceph: ${host} (${address})`),
		...lastOutageLines(stored),
		...(showAll || findings[0]?.level !== 2 ? powerOffNotes(world.settings) : []).map(
			({ text }) => `note: ${text}`,
		),
	];
}

/**
 * Observes the world, and collects the findings that the plan does not contain: about Masakari,
 * Nova's hosts and the events check.
 */
async function observeWithFindings(operator: OperatorContext) {
	const { diagnostics } = operator;
	const [world, nova, events = []] = await Promise.all([
		observeAsCommand(operator),
		diagnostics?.readServices(),
		diagnostics?.findMissingEventsCheck(),
	]);
	const findings = [...masakariFindings(world, operator), ...events];
	// If Masakari is unreadable, Nova most likely fails with the same error, so it is not repeated.
	if (world.masakari.ok) {
		findings.push(
			...unmonitoredFindings(world, world.masakari, nova?.services ?? []),
			...(nova?.findings ?? []),
		);
	}
	return { world, findings };
}

async function readStatusJson(operator: OperatorContext): Promise<Result> {
	const { world, findings } = await observeWithFindings(operator);
	const { stored } = world;
	const { kvPrefix, vmDisks = null } = operator.config;
	const capacity = operator.diagnostics?.readCapacityReport() ?? null;
	const json = {
		...composeJsonStatus(await withServices(plan(world), operator), findings, kvPrefix),
		room: capacity,
		vm_disks: vmDisks,
	};
	const output = jsonText(json);
	if (stored.unreadable.length === 0) return { output };
	const lines = stored.unreadable.map(({ key, error }) => `${kvPrefix}/${key}: ${error}`);
	const message = `these KV values cannot be parsed, and were left out:\n${lines.join('\n')}`;
	return { output, error: new InputError(message) };
}

type StatusOptions = Values<typeof options>;

/**
 * Reads the status for people. If the hub cannot be read, the error says that protection is unknown,
 * because the controllers may still be working.
 */
async function readStatus(call: Call, values: StatusOptions): Promise<StatusOutput> {
	try {
		const operator = await call.open(call, values);
		const { world, findings } = await observeWithFindings(operator);
		// The error is printed once, in its own finding. The holds that it causes come below, and refer
		// to it.
		const masakari = world.masakari.ok ? world.masakari : { ...world.masakari, error: 'see above' };
		const { kvPrefix, vmDisks } = operator.config;
		const currentPlan = await withServices(plan({ ...world, masakari }), operator);
		const report = operator.diagnostics?.readCapacityReport() ?? null;
		// During an incident, a missing forecast would look like its cause.
		const hasIncident =
			!masakari.ok || [...currentPlan.view.hosts.values()].some(isLastKnownFailed);
		const isShown = report?.outlook || values.all || !hasIncident;
		return [
			...statusOutput(currentPlan, findings, { showAll: values.all === true, kvPrefix }),
			...capacityLines(isShown ? report : null, vmDisks, world.now),
		];
	} catch (error) {
		if (!(error instanceof ConsulError)) throw error;
		throw new ConsulError(
			`Cannot tell which hosts are protected, because Consul's KV cannot be read. Other controllers may still work.\n${error.message}`,
		);
	}
}

/** The refresh interval of `--watch`. It equals the interval of the controllers' cycles. */
const refreshIntervalMs = 10_000;

/** Prints the status repeatedly until the command is interrupted. */
async function watchStatus(call: Call, values: StatusOptions): Promise<Result> {
	const { stdout } = process;
	while (!call.signal.aborted && stdout.writable) {
		const signal = AbortSignal.any([call.signal, AbortSignal.timeout(refreshIntervalMs * 3)]);
		const [headline, ...rest] = await readStatus({ ...call, signal }, values).catch((error) => [
			messageOf(error),
		]);
		if (call.signal.aborted) break;
		const output = [`${timeText(Date.now())}  ${headline}`, rest];
		const clearScreen = stdout.isTTY ? '\x1b[H\x1b[2J' : '';
		stdout.write(`${clearScreen}${textFor(stdout, output)}\n`);
		await sleep(refreshIntervalMs, undefined, { signal: call.signal }).catch(() => {});
	}
	return { output: '' };
}

const options = {
	all: { help: 'show all findings, their details and all hosts in trouble' },
	watch: { help: 'refresh every 10 s' },
	json: {
		help: [
			'print {protection, findings, notes, groups, controllers, networks, hosts, paused,',
			'blocked, room, vm_disks}. The runbook lists the keys of a finding. If a KV value cannot',
			'be parsed, it is named on stderr, and the exit code is 65',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values }: Arguments<typeof options>): Promise<Result> {
	if (values.json) return readStatusJson(await call.open(call, values));
	return values.watch ? watchStatus(call, values) : { output: await readStatus(call, values) };
}

/** Shows the controllers' shared state and their findings. */
export const status = defineCommand({
	summary: 'show which hosts are protected, what is wrong, and what to do',
	options,
	usage: ({ all, watch, json }) => [[`[${all}]`, `[${watch}]`], [json]],
	deadlineSeconds: ({ watch }) => (watch ? 14 * 86_400 : undefined),
	printsData: ({ json }) => json,
	help: [
		[
			'A host is protected if Masakari would be notified if it alone failed now, unless Ceph',
			'shows that its VMs could not write afterwards. The findings follow that count, the worst',
			'first. The [code] of each is an entry of the runbook, docs/runbook.md. Hosts in trouble',
			'have a row each. The line `capacity:` shows whether the VMs of a failed host would fit',
			'on the other hosts, and is updated every 10 min. For one host, use `hostmonitor explain',
			'HOST`.',
		],
	],
	run,
});
