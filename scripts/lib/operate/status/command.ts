/** `hostmonitor status`: reads the cloud once or repeatedly, and shows it as text, JSON or a page. */

import { setTimeout as sleep } from 'node:timers/promises';
import { withServicesForAlerts } from '#checks/events/nova-services.ts';
import { hostReportsOf } from '#checks/report/status/host-report.ts';
import { readLastEndedDowntime, readRecentDowntime } from '#checks/stored-downtime.ts';
import { readStoredProjectNames } from '#checks/stored-projects.ts';
import { ConsulError, InputError, messageOf, UsageError } from '#core/base/errors.ts';
import { isLastKnownFailed } from '#core/decide/host/state.ts';
import { plan } from '#core/decide/plan.ts';
import { allowManyListeners } from '#core/io/clock.ts';
import { timeText } from '#core/messages/text.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { type Call, defineCommand, type Result } from '../../cli/command.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import type { Arguments, Options, Values } from '../../cli/options.ts';
import { jsonText } from '../../cli/tables.ts';
import { textFor } from '../../cli/terminal.ts';
import { capacityLines } from '../capacity.ts';
import { observeWithFindings } from '../status-observation.ts';
import { composeJsonStatus, type StatusOutput, statusOutput } from '../status-output.ts';
import { pageCloudOf, type StatusReading } from './page/cloud.ts';
import { openLivePage, type PageReading, writePageFile } from './page/file.ts';
import { statusPageOf } from './page/html.ts';

async function readStatusJson(operator: OperatorContext): Promise<Result> {
	const { world, findings, checks } = await observeWithFindings(operator);
	const { stored } = world;
	const { kvPrefix, vmDisks = null } = operator.config;
	const capacity = operator.diagnostics?.readCapacityReport() ?? null;
	const json = {
		...composeJsonStatus(plan(world), findings, kvPrefix),
		room: capacity,
		vm_disks: vmDisks,
		checks,
	};
	const output = jsonText(json);
	if (stored.unreadable.length === 0) return { output };
	const lines = stored.unreadable.map(({ key, error }) => `${kvPrefix}/${key}: ${error}`);
	const message = `these KV values cannot be parsed, and were left out:\n${lines.join('\n')}`;
	return { output, error: new InputError(message) };
}

type StatusOptions = Values<typeof options>;

async function readForText({ kv }: OperatorContext, world: World) {
	const { downtime, error } = await readLastEndedDowntime(kv, world);
	return { downtime, downtimeError: error };
}

/** An open page reads these every few seconds. Older outages are on it only as long as KV has their timelines. */
const maxRecordsOnPage = 40;

async function readForPage(operator: OperatorContext, world: World) {
	const [{ downtime, isPartial, error }, projects] = await Promise.all([
		readRecentDowntime(operator.kv, world, maxRecordsOnPage),
		vmLists(world.stored).length > 0 ? readStoredProjectNames(operator) : new Map<string, string>(),
	]);
	return { downtime, isDowntimePartial: isPartial, downtimeError: error, projects };
}

/**
 * Reads the status for people. If the hub cannot be read, the error says that protection is unknown,
 * because the controllers may still be working.
 */
async function readStatus(call: Call, values: StatusOptions): Promise<StatusReading> {
	try {
		const operator = await call.open(call, values);
		const { world, findings, checks } = await observeWithFindings(operator);
		// The error is printed once, in its own finding. The holds that it causes come below, and refer
		// to it. On the page a host stands alone, with nothing above it.
		const isRepeated = world.masakari.ok || values.html !== undefined;
		const masakari = isRepeated ? world.masakari : { ...world.masakari, error: 'see above' };
		const { kvPrefix, vmDisks } = operator.config;
		const currentPlan = await withServicesForAlerts(plan({ ...world, masakari }), operator);
		const report = operator.diagnostics?.readCapacityReport() ?? null;
		// During an incident, a missing forecast would look like its cause, unless a storm's hold waits for one.
		const hasIncident =
			!masakari.ok || [...currentPlan.view.hosts.values()].some(isLastKnownFailed);
		const isShown =
			report?.outlook || values.all || !hasIncident || currentPlan.stormHoldEnds.byHost.size > 0;
		const reports = [...currentPlan.hosts.keys()].map(hostReportsOf(currentPlan, []));
		// The reboot of an empty host in its maintenance is no failure.
		const failures = reports.flatMap(({ facts, failedAt, vmCount }) =>
			facts.maintenance && !vmCount ? [] : (failedAt ?? []),
		);
		const capacity = capacityLines(
			isShown ? report : null,
			vmDisks,
			world.now,
			Math.max(0, ...failures),
		);
		const records = await (values.html === undefined ? readForText : readForPage)(operator, world);
		return { plan: currentPlan, extraFindings: findings, kvPrefix, capacity, checks, ...records };
	} catch (error) {
		if (!(error instanceof ConsulError)) throw error;
		throw new ConsulError(
			`Cannot tell which hosts are protected, because Consul's KV cannot be read. Other controllers may still work.\n${error.message}`,
		);
	}
}

async function readStatusText(call: Call, values: StatusOptions): Promise<StatusOutput> {
	const { plan: currentPlan, extraFindings, capacity, ...rest } = await readStatus(call, values);
	const showAll = values.all === true;
	return [...statusOutput(currentPlan, extraFindings, { showAll, ...rest }), ...capacity];
}

async function readPage(call: Call, values: StatusOptions) {
	const reading = await readStatus(call, values);
	return { ok: true, at: reading.plan.world.now, cloud: pageCloudOf(reading) } as const;
}

/** The refresh interval of `--watch`. It equals the interval of the controllers' cycles. */
const refreshSeconds = 10;

/** Reads and shows the status repeatedly, until the command is interrupted or stdout is closed. */
async function watch<Reading>(
	call: Call,
	read: (round: Call) => Promise<Reading>,
	show: (reading: Reading) => void | Promise<void>,
): Promise<Result> {
	while (!call.signal.aborted && process.stdout.writable) {
		const limit = AbortSignal.timeout(refreshSeconds * 3000);
		const signal = allowManyListeners(AbortSignal.any([call.signal, limit]));
		const reading = await read({ ...call, signal });
		if (call.signal.aborted) break;
		await show(reading);
		await sleep(refreshSeconds * 1000, undefined, { signal: call.signal }).catch(() => {});
	}
	return { output: '' };
}

function watchText(call: Call, values: StatusOptions): Promise<Result> {
	const { stdout } = process;
	const read = (round: Call) =>
		readStatusText(round, values).catch((error): StatusOutput => [messageOf(error)]);
	return watch(call, read, ([headline, ...rest]) => {
		const output = [`${timeText(Date.now())}  ${headline}`, rest];
		const clearScreen = stdout.isTTY ? '\x1b[H\x1b[2J' : '';
		stdout.write(`${clearScreen}${textFor(stdout, output)}\n`);
	});
}

function watchPage(call: Call, values: StatusOptions, path: string): Promise<Result> {
	if (path === '-') throw new UsageError('--watch needs a file for --html, not -');
	const failed = (error: unknown): PageReading => {
		const text = error instanceof Error ? error.message : messageOf(error);
		return { ok: false, at: Date.now(), error: text };
	};
	const read = (round: Call) => readPage(round, values).catch(failed);
	return watch(call, read, openLivePage(path, refreshSeconds, call.printToStderr));
}

async function writePage(call: Call, values: StatusOptions, path: string): Promise<Result> {
	const { at, cloud } = await readPage(call, values);
	const html = statusPageOf({ writtenAt: at, refreshSeconds: null, error: null, cloud });
	if (path === '-') return { output: html };
	await writePageFile(path, html);
	return { output: [cloud.headline, `Wrote the status page to ${path}.`] };
}

const options = {
	all: { help: 'show all findings, their details and all hosts in trouble' },
	watch: { help: `refresh every ${refreshSeconds} s` },
	html: {
		value: 'FILE',
		offers: 'files',
		help: [
			'write the status as one HTML page, with the racks, the VMs that are down and the recent',
			'outages; - is stdout. With --watch the file is replaced atomically, and an open page',
			'follows it',
		],
	},
	json: {
		help: [
			'print {protection, vms, findings, notes, groups, controllers, networks, hosts, paused,',
			'blocked, room, vm_disks, checks}. The keys of a finding are in',
			'docs/reference/commands.md. If a KV value cannot be parsed, it is named on stderr, and',
			'the exit code is 65',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values }: Arguments<typeof options>): Promise<Result> {
	const { html } = values;
	if (html === '') throw new UsageError('--html needs a value');
	if (html !== undefined && values.json)
		throw new UsageError('--html and --json cannot be combined');
	if (html !== undefined) return (values.watch ? watchPage : writePage)(call, values, html);
	if (values.json) return readStatusJson(await call.open(call, values));
	return values.watch ? watchText(call, values) : { output: await readStatusText(call, values) };
}

/** Shows the controllers' shared state and their findings. */
export const status = defineCommand({
	summary: 'show which hosts are protected, what is wrong, and what to do',
	options,
	usage: ({ all, watch, html, json }) => [[`[${all}]`, `[${watch}]`], [html, `[${watch}]`], [json]],
	deadlineSeconds: ({ watch }) => (watch ? 14 * 86_400 : undefined),
	printsData: ({ json, html }) => json || html === '-',
	help: [
		[
			'Shows how many VMs are down, and how many hosts are protected. A host is protected if hostmonitor would notify',
			'Masakari, should that host alone fail now. It does not count as protected if Ceph',
			'shows that its VMs could not write after an evacuation.',
		],
		[
			'Any problems follow: the critical ones first, and among those the ones that keep most VMs down. Each has a [code], which you can look up in the',
			'runbook, docs/runbook.md. Each host that has a problem also gets a row, in which `3 down?` means',
			'that 3 of its VMs may be down: the host is not yet fenced or reported, or Nova has yet to show them. The line',
			'`capacity:` shows whether the VMs of a failed host would fit on the other hosts, and',
			'is updated every 10 min. For the details of one host, run `hostmonitor explain HOST`.',
		],
	],
	run,
});
