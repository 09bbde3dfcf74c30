/** `hostmonitor vms`: lists the VMs that are down after the outage of a host. */

import { unservedVmsText } from '#checks/messages/lost-network.ts';
import { type ProjectNames, projectNamerOf } from '#checks/model/project-names.ts';
import { countDownVms, countedVmOf, downVmCountText } from '#checks/report/answers/down-vms.ts';
import { unservedVmsOf } from '#checks/report/findings/vms/unserved-vms.ts';
import { readStoredProjectNames } from '#checks/stored-projects.ts';
import { InputError } from '#core/base/errors.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { liveViews } from '#core/decide/host/state.ts';
import { plan } from '#core/decide/plan.ts';
import { fixes, nameListText, timeText } from '#core/messages/text.ts';
import {
	awaitsListing,
	downVmsOf,
	type ListedVm,
	stoppedPausedVmsOf,
	strayGuestsOf,
} from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import { observe } from '#core/observe/observe.ts';
import { type DownVm, downVmsIn, type HostVms, storedHostVms } from '#core/vms/decide/host-vms.ts';
import { namedVmOf } from '#core/vms/decide/reading.ts';
import { currentSweep } from '#core/vms/decide/unseen-outages.ts';
import { withFreshReadings } from '#core/vms/restart/fresh-readings.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../../cli/command.ts';
import { knownHosts, resolveHosts } from '../../cli/host-arguments.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import type { Arguments, Options } from '../../cli/options.ts';
import { type Output, spaced, table } from '../../cli/output.ts';
import { compactDurationText, printableJsonText } from '../../cli/tables.ts';
import { otherVmLines, printable, type VmNamer, vmNamerFor, whyDownText } from './vm-texts.ts';

const readingLimitSeconds = 120;

/** One VM in `vms --json`. Other tools rely on its keys. */
export function describeVm(down: DownVm, world: World, projects: ProjectNames) {
	const { vm, of } = down;
	const since = vm.since ?? of.list.at;
	return {
		id: vm.id,
		name: vm.name,
		project: vm.project ?? null,
		project_name: projects.get(vm.project ?? '') ?? null,
		host: vm.on ?? of.list.name,
		failed_host: of.facts.host,
		down_since: timeText(since),
		down_seconds: Math.max(0, Math.round((world.now - since) / 1000)),
		state: vm.state,
		status: vm.status,
		why: whyDownText(down, world),
		source: of.reading ? 'nova' : 'stored',
	};
}

const namesOf = (hosts: readonly HostVms[]) => nameListText(hosts.map(({ list }) => list.name));

/** Returns each reason why VMs may be down that these lists do not show. */
export function gapsOf(hosts: readonly HostVms[], world: World): string[] {
	const open = hosts.filter(({ isAcknowledged }) => !isAcknowledged);
	const unlisted = open.filter(({ list }) => awaitsListing(list));
	const stale = open.filter(({ list, error }) => error && list.vms);
	const errorOf = ([first]: readonly HostVms[]) =>
		first?.error ? ` (${printable(first.error)})` : '';
	return [
		unlisted.length > 0 &&
			`There is no list from Nova of the VMs of ${namesOf(unlisted)}${errorOf(unlisted)}, so they may be down.`,
		stale.length > 0 &&
			`The VMs of ${namesOf(stale)} cannot be read${errorOf(stale)}. This is their stored list, which may be out of date.`,
		liveViews(world).length === 0
			? 'No controller is running its checks, so outages are not recorded.'
			: currentSweep(world) &&
				'The controllers could not observe the hosts for a while, and still search for VMs that were stopped meanwhile.',
	].filter((text) => typeof text === 'string');
}

/** Returns the KV values that do not parse, and that may list further VMs. */
export const unreadableVmKeys = ({ stored }: World) =>
	stored.unreadable.filter(({ key }) => /^(must-run|vm-watch|before|hosts)\//i.test(key));

export function acknowledgedLines(hosts: readonly HostVms[]): string[] {
	const hidden = hosts.filter(
		({ list, isAcknowledged }) =>
			isAcknowledged && (awaitsListing(list) || downVmsOf(list).length > 0),
	);
	if (hidden.length === 0) return [];
	const fix = fixes.restartAcknowledgedVms({ names: hidden.map(({ list }) => list.name) });
	return [
		`The VMs of ${namesOf(hidden)} are acknowledged, and may still be down. To bring them back all the same, run: ${fix}`,
	];
}

/** Nova is asked once first, so that a Nova that is away costs one timeout, and not one for each host. */
async function readHosts(stored: readonly HostVms[], world: World, operator: OperatorContext) {
	const context = withLongNovaTimeout(operator);
	const services = context.nova && (await readServices(context.nova, world));
	if (services?.ok) {
		const hosts = await withFreshReadings(stored, world, context, readingLimitSeconds);
		return { hosts, gaps: gapsOf(hosts, world) };
	}
	const gap = services
		? `Nova cannot be read (${printable(services.error)}). These are the stored lists, which may be out of date.`
		: 'hostmonitor does not read Nova, because it reaches Masakari without Keystone.';
	return { hosts: stored, gaps: [gap, ...gapsOf(stored, world)] };
}

function headline(
	vms: readonly Pick<ListedVm, 'state'>[],
	isComplete: boolean,
	hasAcknowledged: boolean,
): string {
	const count = downVmCountText(countDownVms(vms));
	if (count) return isComplete ? count : `Listed: ${count}`;
	if (!isComplete) return 'Cannot tell whether VMs are down.';
	return hasAcknowledged ? 'Only acknowledged VMs may be down.' : 'No VM is down.';
}

function vmTable(
	vms: readonly ReturnType<typeof describeVm>[],
	nameOf: VmNamer,
	projects: ProjectNames,
): Output {
	const projectNameOf = projectNamerOf(projects);
	const rows = vms.map((vm) => [
		nameOf(vm),
		projectNameOf(vm.project),
		printable(vm.host),
		compactDurationText(vm.down_seconds),
		vm.state,
		vm.why,
	]);
	return rows.length > 0
		? table([['VM', 'project', 'host', 'for', 'state', 'why'], ...rows], '')
		: [];
}

const options = {
	json: {
		help: [
			'print {vms, is_complete, gaps, unlisted_hosts, acknowledged_hosts, paused_vms, locked_vms}.',
			'`is_complete` is false if VMs may be missing or out of date, and `gaps` says why',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	const operator = await call.open(call, values);
	const world = await observe(operator);
	const names = operands.length > 0 ? resolveHosts(operands, knownHosts(world)) : undefined;
	// A VM that was evacuated to one of these hosts is on the list of another.
	const stored = storedHostVms(world).filter(
		({ facts, list }) =>
			!names ||
			names.includes(facts.host) ||
			downVmsOf(list).some(({ on }) => on && names.includes(on.toLowerCase())),
	);
	const { hosts, gaps } = await readHosts(stored, world, operator);
	const down = downVmsIn(hosts).filter(
		({ vm, of }) =>
			!names ||
			names.includes(of.facts.host) ||
			names.includes((vm.on ?? of.list.name).toLowerCase()),
	);
	// Keystone is not asked, because it may have failed with the hosts.
	const projects = down.length > 0 ? await readStoredProjectNames(operator) : new Map();
	const vms = down.map((one) => describeVm(one, world, projects));
	const unreadable = unreadableVmKeys(world).map(
		({ key, error }) => `\n${operator.config.kvPrefix}/${key}: ${error}`,
	);
	const isComplete = gaps.length + unreadable.length === 0;
	const acknowledged = acknowledgedLines(hosts);
	const hostsWhere = (matches: (one: HostVms) => boolean) =>
		hosts.filter(matches).map(({ facts }) => facts.host);
	// Nova powers such a VM off within minutes, although no failed host has it. `otherVmLines` names it.
	const replayedStops = hosts
		.flatMap(({ list }) => strayGuestsOf(list))
		.flatMap(({ id, action }) =>
			action === 'stop' && !vms.some((vm) => vm.id === id) ? { state: 'unknown' as const } : [],
		);
	const needsOperator = vms.some(({ state }) => state !== 'unknown');
	// The table has the VMs whose new host has failed.
	const unserved = unservedVmsOf(plan(world)).filter(
		({ cause, source, destination }) =>
			cause !== 'outage' && (!names || names.includes(source) || names.includes(destination)),
	);
	const output = values.json
		? printableJsonText({
				vms,
				is_complete: isComplete,
				gaps,
				unlisted_hosts: hostsWhere((one) => !one.isAcknowledged && awaitsListing(one.list)),
				acknowledged_hosts: hostsWhere((one) => one.isAcknowledged),
				paused_vms: hosts.flatMap(({ list }) => stoppedPausedVmsOf(list).map(namedVmOf)),
				locked_vms: hosts.flatMap(({ list }) => list.locked ?? []),
			})
		: spaced([
				[
					headline(
						[...down.map((one) => countedVmOf(one, world.stored)), ...replayedStops],
						isComplete,
						acknowledged.length > 0,
					),
					gaps,
					acknowledged,
				],
				vmTable(vms, vmNamerFor(hosts), projects),
				unservedVmsText(unserved) || [],
				otherVmLines(hosts),
				needsOperator
					? `To see which can be brought back, run: hostmonitor restart-vms ${names?.join(' ') ?? '--all'} --dry-run`
					: [],
			]);
	if (unreadable.length === 0) return { output };
	const message = `these KV values cannot be parsed, and were left out:${unreadable.join('')}`;
	return { output, error: new InputError(message) };
}

export const vms = defineCommand({
	summary: 'list the VMs that are down after a failure, and why',
	options,
	operands: { usage: '[HOST...]', offers: 'hosts' },
	deadlineSeconds: slowDeadlineSeconds,
	printsData: ({ json }) => json,
	help: [
		[
			'Lists the VMs that were running when their host failed, and do not run again yet. A VM',
			'leaves the list when Nova shows it running, when it is deleted, when its owner stops',
			'it, or when you run `hostmonitor acknowledge`. The command queries Nova, and changes',
			'nothing. If Nova does not answer, it shows the stored list, and says so.',
		],
		[
			'A VM is `left` on its failed host, `stopped` (which includes ERROR), `moving` to another',
			'host, or `starting`. It is `unknown` if Nova cannot tell whether it runs, as just after its',
			"host's return.",
		],
		[
			'As with `status`, the exit code is 0 even if VMs are down. If the command cannot parse',
			"a list in Consul's KV store, it names that list on stderr, and exits with 65.",
		],
	],
	run,
});
