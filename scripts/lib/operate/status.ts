/** `hostmonitor status`: who is protected, what is wrong, and what to type. */

import { setTimeout as sleep } from 'node:timers/promises';
import { isFailed } from '../../../handlers/lib/decide/host/state.ts';
import { emptySnapshot, states, vectorsOf } from '../../../handlers/lib/decide/network/snapshot.ts';
import { type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { ConsulError, InputError, messageOf } from '../../../handlers/lib/errors.ts';
import { findingLine } from '../../../handlers/lib/messages/findings.ts';
import { vmsText } from '../../../handlers/lib/messages/hosts.ts';
import { firstNames, timeText } from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { Vector } from '../../../handlers/lib/model/health.ts';
import type { Incident } from '../../../handlers/lib/model/incident.ts';
import type { HostState, Override, View } from '../../../handlers/lib/model/kv.ts';
import { decideVerdict, type Verdict } from '../../../handlers/lib/model/matrix.ts';
import type { Stored } from '../../../handlers/lib/model/world.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { findUnmonitored } from '../../../handlers/lib/report/coverage.ts';
import { decideOverview, groupFindings } from '../../../handlers/lib/report/overview.ts';
import type { Unprotected } from '../../../handlers/lib/report/protection.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, none } from '../cli/command.ts';
import { hostsInKv } from '../cli/host-arguments.ts';
import { findMasakari, type Operator } from '../cli/operator.ts';
import { tableText } from '../cli/tables.ts';
import { roomLines } from './capacity.ts';

/** One network's hosts by what it last said of them. */
type NetworkStatus = Readonly<
	Record<'up' | 'down' | 'left' | 'vanished' | 'maintenance', readonly string[]>
>;

/** One host over all networks, and what becomes of it. */
interface HostStatus {
	readonly vector: Vector;
	readonly verdict: Verdict;
	/** Whether any live controller has it due. */
	readonly due: boolean;
	/** By gate, why any live controller holds it. */
	readonly held: HostState['held'];
	readonly incident: Incident | null;
}

/** `hostmonitor status --json`: who is protected, and what KV says, for other tools. */
interface Status {
	/** By host that is monitored: null if it is protected, or else why not. */
	readonly protection: Readonly<Record<string, Unprotected | null>>;
	/** All that is wrong, the worst first. */
	readonly findings: readonly Finding[];
	readonly controllers: Readonly<Record<string, View>>;
	readonly networks: Readonly<Record<string, NetworkStatus>>;
	readonly hosts: Readonly<Record<string, HostStatus>>;
	/** By name. */
	readonly paused: Readonly<Record<string, Override>>;
}

/**
 * Puts together what KV says. A network that nobody has read yet has empty lists. `masakari` is what this controller
 * finds wrong with Masakari.
 */
export function composeStatus(
	planned: Plan,
	masakari: readonly Finding[],
	kvPrefix?: string,
): Status {
	const { protection, findings } = decideOverview(planned, masakari, kvPrefix);
	const { settings, stored } = planned.world;
	const views = Object.entries(stored.views).map(([name, { value }]) => [name, value] as const);
	const snapshots = settings.networks.map((network) => {
		return [network, stored.snapshots[network]?.value ?? emptySnapshot] as const;
	});
	const networks = snapshots.map(([network, { up, down, left, vanished, maintenance }]) => {
		const [isUp, isDown, hasLeft, isLost] = [up, down, left, vanished].map(Object.keys);
		return [network, { up: isUp, down: isDown, left: hasLeft, vanished: isLost, maintenance }];
	});
	const vectors = vectorsOf(settings, Object.fromEntries(snapshots));
	const unseen: Vector = Object.fromEntries(settings.networks.map((n) => [n, 'unknown' as const]));
	const hosts = [...hostsInKv(stored)].sort().map((host): [string, HostStatus] => {
		const opinions = views.flatMap(([, view]) => view.hosts[host] ?? []);
		const vector = vectors.get(host) ?? unseen;
		return [
			host,
			{
				vector,
				verdict: decideVerdict(settings.matrix, vector),
				due: opinions.some(isFailed),
				held: Object.assign({}, ...opinions.map(({ held }) => held)),
				incident: stored.incidents[host]?.value ?? null,
			},
		];
	});
	return {
		protection: Object.fromEntries(protection),
		findings,
		controllers: Object.fromEntries(views),
		networks: Object.fromEntries(networks),
		hosts: Object.fromEntries(hosts),
		paused: stored.paused?.value.pauses ?? {},
	};
}

/** One line for each host or thing that is wrong, the worst first. */
export const problemLines = (findings: readonly Finding[]): string[] =>
	groupFindings(findings).flatMap(({ first, others }) => [
		findingLine(first),
		...(others.length > 0 ? [`  and the same of ${firstNames(others)}`] : []),
	]);

/** Lines of problems that leave room for the rest on a screen. */
const mostLines = 12;

function networksText({ settings, snapshots }: Plan['world']): string {
	const rows = settings.networks.map((network) => {
		const snapshot = snapshots[network] ?? emptySnapshot;
		const counts = states.map((state) => `${Object.keys(snapshot[state]).length}`);
		return [network, ...counts];
	});
	return tableText([['', ...states], ...rows], '');
}

/** Whether this command cannot read what its controller's checks last could: its user may lack a right, or a variable. */
function seesLess({ self, stored, reads, masakari }: Plan['world']): boolean {
	const own = stored.views[self]?.value;
	if (own === undefined) return false;
	const isBlind = Object.entries(reads).some(([n, { ok }]) => !ok && own.networks[n] === null);
	return isBlind || (masakari?.ok === false && !stored.notifiers[self]);
}

/** The last outage that is over. */
function lastText({ history, held }: Stored): string[] {
	const ended = [...Object.values(history), ...Object.values(held)].map(({ value }) => value);
	const [last] = ended.sort((a, b) => b.closed_at - a.closed_at);
	if (!last) return [];
	const vms = 'vms' in last && last.vms ? `, ${vmsText(last.vms)}` : '';
	return [
		`last outage: ${last.name}${vms}, until ${timeText(last.closed_at)}: hostmonitor explain ${last.name}`,
	];
}

/** What people read: the answer in the first line, then what is wrong, then how much there is. */
export function statusText(
	planned: Plan,
	masakari: readonly Finding[] = [],
	isWhole = false,
	kvPrefix?: string,
): string {
	const { world } = planned;
	const { stored } = world;
	const { protection, findings } = decideOverview(planned, masakari, kvPrefix);
	const lacks = [...protection.values()].filter((lack) => lack !== null);
	const lines = problemLines(findings);
	const more = isWhole ? 0 : Math.max(0, lines.length - mostLines);
	const problems = more > 0 ? lines.slice(0, mostLines) : lines;
	const unmonitored = findings.filter(({ code }) => code === 'host-unmonitored').length;
	const [count, all] = [protection.size - lacks.length, protection.size];
	return [
		count === 0 && seesLess(world)
			? 'Nobody can tell from here which hosts are protected.'
			: `${count} of ${all} hosts are protected.`,
		...(more > 0 ? [...problems, `${more} more lines: hostmonitor status --all`] : problems),
		'',
		networksText(world),
		`controllers: ${Object.keys(stored.views).join(', ') || 'none'}`,
		...(unmonitored > 0 ? [`compute hosts that nobody monitors: ${unmonitored} more`] : []),
		...lastText(stored),
	].join('\n');
}

/** The world, and what is wrong around it: with Masakari, with Nova's hosts, and with events. */
async function look(operator: Operator) {
	const { survey } = operator;
	const [seen, nova, events = []] = await Promise.all([
		observeAll(operator),
		survey?.readServices(),
		survey?.findEventsCheck(),
	]);
	const world = (await survey?.withoutStopped(seen)) ?? seen;
	const found = [...findMasakari(world, operator), ...events];
	// Without Masakari, Nova's error is most likely the same.
	if (world.masakari.ok) {
		found.push(
			...findUnmonitored(world, world.masakari, nova?.services ?? []),
			...(nova?.findings ?? []),
		);
	}
	return { world, found };
}

async function printJson(operator: Operator): Promise<CommandResult> {
	const { world, found } = await look(operator);
	const { stored } = world;
	const { kvPrefix, vmDisks = null } = operator.config;
	const room = operator.survey?.readRoomReport() ?? null;
	const all = { ...composeStatus(plan(world), found, kvPrefix), room, vm_disks: vmDisks };
	const text = JSON.stringify(all, null, 2);
	if (stored.unreadable.length === 0) return { text };
	const lines = stored.unreadable.map(({ key, error }) => `${kvPrefix}/${key}: ${error}`);
	return { text, error: new InputError(`not readable in KV, and left out:\n${lines.join('\n')}`) };
}

type Values = Parameters<Call['open']>[1] & { readonly all?: boolean | undefined };

/** The status for people. If this command cannot read the hub, the controllers may work all the same. */
async function readText(call: Call, values: Values): Promise<string> {
	try {
		const operator = await call.open(call, values);
		const { world, found } = await look(operator);
		// It stands above what it holds.
		const masakari = world.masakari.ok ? world.masakari : { ...world.masakari, error: 'see above' };
		const { kvPrefix, vmDisks } = operator.config;
		return [
			statusText(plan({ ...world, masakari }), found, values.all, kvPrefix),
			...roomLines(operator.survey?.readRoomReport() ?? null, vmDisks, world.now),
		].join('\n');
	} catch (error) {
		if (!(error instanceof ConsulError)) throw error;
		throw new ConsulError(
			`nobody can tell from here who is protected: the hub cannot be read\n${error.message}`,
		);
	}
}

/** How often the picture is renewed, ms: as often as the controllers look themselves. */
const everyMs = 10_000;

/** Shows the status again and again until somebody ends it. */
async function watch(call: Call, values: Values): Promise<CommandResult> {
	const { stdout } = process;
	while (!call.signal.aborted && stdout.writable) {
		const signal = AbortSignal.any([call.signal, AbortSignal.timeout(everyMs * 3)]);
		const text = await readText({ ...call, signal }, values).catch(messageOf);
		if (call.signal.aborted) break;
		const clear = stdout.isTTY ? '\x1b[H\x1b[2J' : '';
		stdout.write(`${clear}${timeText(Date.now())}  ${text}\n`);
		await sleep(everyMs, undefined, { signal: call.signal }).catch(() => {});
	}
	return { text: '' };
}

/** What the controllers have agreed on, and what they see. */
export const status: Command = {
	usage: ['[--all] [--watch]', '--json'],
	summary: 'who is protected, what is wrong, and what to type',
	help: [
		'A host is protected if Masakari would be told of it if it died now, and alone. Below that number',
		'stands what is wrong, the worst first. `hostmonitor explain HOST` says more of one host.',
		'The [code] at the end of a line is a heading of the runbook, checks/README.md.',
		'The line `room:` says whether the VMs of a dead host would fit on the others. It is read every 10 min.',
		'',
		'  --all    also if that is more than a screen',
		'  --watch  again every 10 s',
		'  --json   {protection, findings, controllers, networks, hosts, paused, room, vm_disks}. A finding',
		'           is {code, level, host, why, fix, text}. A value in KV that does not parse is named on',
		'           stderr, and the exit code is 65',
	].join('\n'),
	run: async (call) => {
		const { values, positionals } = parseOptions(call.argv, {
			all: { type: 'boolean' },
			watch: { type: 'boolean' },
			json: { type: 'boolean' },
		});
		none(positionals);
		if (values.json) return printJson(await call.open(call, values));
		return values.watch ? watch(call, values) : { text: await readText(call, values) };
	},
};
