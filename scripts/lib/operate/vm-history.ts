/** `hostmonitor history --vms`: which VMs were down, for how long, and who has brought them back. */

import { type Actor, type DowntimeRecord, downtimeLimits } from '#checks/model/downtime.ts';
import {
	cutOffPeriodsOf,
	type DownPeriod,
	downPeriodsIn,
} from '#checks/report/downtime/periods.ts';
import { isHarmlessWork, type Outage } from '#checks/report/history/outages.ts';
import { InputError } from '#core/base/errors.ts';
import { countText, nameListText, timeText } from '#core/messages/text.ts';
import { type Output, spaced, table } from '../cli/output.ts';
import { compactDurationText } from '../cli/tables.ts';
import { printable, vmNamerAmong } from './vms/vm-texts.ts';

export interface VmSelection {
	readonly hosts: ReadonlySet<string>;
	readonly projects: readonly string[];
	readonly since: number;
	readonly until: number;
	readonly now: number;
}

/** One period in which a VM was down. Other tools rely on its keys. */
function describePeriod(period: DownPeriod, { since, until: selectedUntil, now }: VmSelection) {
	const { vm, host, from, until, state, on, isCertain, isPlanned } = period;
	const seconds = (start: number, end: number) => Math.max(0, Math.round((end - start) / 1000));
	return {
		id: vm.id,
		name: vm.name,
		project: vm.project ?? null,
		host,
		down_at: timeText(from),
		ended_at: until === null ? null : timeText(until),
		down_seconds: seconds(from, until ?? now),
		/** The part of `down_seconds` between `--since` and `--until`. */
		selected_seconds: seconds(Math.max(from, since), Math.min(until ?? now, selectedUntil)),
		state,
		ran_on: on,
		by: vm.end ? (vm.end.by ?? 'unknown') : null,
		user: vm.end?.user ?? null,
		is_certain: isCertain,
		is_planned: isPlanned,
		/** It ran, but its host lacked a network. Such a period counts in `cut_off`, and not in `total`. */
		...(period.isCutOff && { is_cut_off: true }),
	};
}
type VmRow = ReturnType<typeof describePeriod>;

/** Keystone prints a uuid without its dashes, and other tools with them. */
const plainId = (id: string) => id.trim().toLowerCase().replaceAll('-', '');

/** A project's name matches no record, which must not look as if none of its VMs had been down. */
function parseProjects(values: readonly string[], periods: readonly DownPeriod[]): Set<string> {
	const recorded = new Set(periods.flatMap(({ vm }) => (vm.project ? plainId(vm.project) : [])));
	const words = values.flatMap((value) => value.split(','));
	const name = words.find(
		(word) => !recorded.has(plainId(word)) && !/^[0-9a-f]{32}$/.test(plainId(word)),
	);
	if (name === undefined) return new Set(words.map(plainId));
	throw new InputError(
		`--project ${printable(name)}: no recorded VM has a project with this id. To get the id of a name, run: openstack project show -f value -c id NAME`,
	);
}

function totalOf(rows: readonly VmRow[]) {
	return {
		vms: new Set(rows.map(({ id }) => id)).size,
		seconds: rows.reduce((sum, row) => sum + row.selected_seconds, 0),
	};
}

/** Returns the content of `history --vms --json`. `outages` are those that the arguments select. */
export function vmHistoryOf(
	downtime: readonly DowntimeRecord[],
	outages: readonly Outage[],
	selection: VmSelection,
) {
	const { hosts, since, until } = selection;
	const periods = [...downPeriodsIn(downtime), ...downtime.flatMap(cutOffPeriodsOf)].sort(
		(a, b) => b.from - a.from,
	);
	const projects = parseProjects(selection.projects, periods);
	const isSelected = ({ host, from, until: end, vm }: DownPeriod) =>
		hosts.has(host) &&
		from <= until &&
		(end ?? Infinity) >= since &&
		(projects.size === 0 || projects.has(plainId(vm.project ?? '')));
	const vms = periods.filter(isSelected).map((period) => describePeriod(period, selection));
	const unrecorded = outages.filter((outage) =>
		outage.outcome === 'cut-off'
			? downtime.some(
					(one) =>
						one.is_incomplete && one.host === outage.host && timeText(one.at) === outage.began_at,
				)
			: outage.stopped_vms === null && outage.vms?.total !== 0 && !isHarmlessWork(outage),
	);
	const oldest = downtime.reduce((at, record) => Math.min(at, record.at), Infinity);
	return {
		vms,
		total: totalOf(vms.filter(({ is_certain, is_cut_off }) => is_certain && !is_cut_off)),
		doubtful: totalOf(vms.filter(({ is_certain }) => !is_certain)),
		cut_off: totalOf(vms.filter(({ is_cut_off }) => is_cut_off)),
		outages_without_vms: unrecorded.map(({ host, began_at }) => ({ host, began_at })),
		oldest_record_at: downtime.length > 0 ? timeText(oldest) : null,
	};
}
type VmHistory = ReturnType<typeof vmHistoryOf>;

const actorTexts: Readonly<Record<Exclude<Actor, 'user'>, string>> = {
	masakari: 'Masakari',
	start_vms: 'start_vms',
	evacuate_vms: 'evacuate_vms',
	owner: 'its owner',
	host: 'its host',
	unknown: 'unknown',
};

function cutOffEndText({ state, ran_on }: VmRow): string {
	if (state === 'down') return 'still cut off';
	if (state !== 'running')
		return `cut off until it was ${state === 'deleted' ? 'deleted' : 'stopped'}`;
	return ran_on ? 'cut off until it was moved' : 'cut off, but never stopped';
}

function endText({ state, by, user, is_certain }: VmRow): string {
	if (state === 'down') return is_certain ? 'still down' : 'may still be down';
	if (state === 'unknown') return 'still down when hostmonitor stopped following it';
	if (state === 'deleted') return 'nobody: it was deleted';
	if (state === 'stopped-by-owner') return 'nobody: its owner stopped it';
	if (!is_certain) return 'its host, or it never stopped';
	return by === 'user' ? `user ${printable(user ?? '?')}` : actorTexts[by ?? 'unknown'];
}

function vmTable(vms: readonly VmRow[]): Output {
	const nameOf = vmNamerAmong(vms);
	const rows = vms.map((vm) => [
		nameOf(vm),
		printable(vm.project ?? '-'),
		vm.host,
		vm.down_at,
		vm.state === 'running' ? (vm.ended_at ?? '-') : '-',
		compactDurationText(vm.down_seconds),
		printable(vm.ran_on ?? '-'),
		vm.is_cut_off ? cutOffEndText(vm) : endText(vm),
	]);
	const head = [
		'VM',
		'project',
		'host',
		'went down',
		'ran again',
		'down for',
		'on',
		'brought back by',
	];
	return rows.length > 0 ? table([head, ...rows], '') : [];
}

const minutesText = (seconds: number) => `${(seconds / 60).toFixed(1)} min`;

function sumText({ vms, total, doubtful, cut_off: cutOff }: VmHistory): string {
	// The selected period may begin before the records do, so this is no proof that all VMs ran.
	if (vms.length === 0) return 'No VM is known to have been down.';
	const isCut = vms.some((vm) => vm.selected_seconds < vm.down_seconds);
	const stillDown = vms.filter(
		(vm) => vm.state === 'down' && vm.is_certain && !vm.is_cut_off,
	).length;
	const sum = `for ${minutesText(total.seconds)} in all${isCut ? ', counting only the selected time' : ''}`;
	return [
		total.vms > 0 && `${countText(total.vms, 'VM was', 'VMs were')} down ${sum}.`,
		stillDown > 0 && `${stillDown} of them ${stillDown === 1 ? 'is' : 'are'} still down.`,
		doubtful.vms > 0 &&
			`${countText(doubtful.vms, 'VM')} may have been down for ${total.vms > 0 ? 'a further ' : ''}${minutesText(doubtful.seconds)} in all.`,
		cutOff.vms > 0 &&
			`${countText(cutOff.vms, 'VM was', 'VMs were')} cut off for ${minutesText(cutOff.seconds)} in all, on a host that lacked a network.`,
	]
		.filter(Boolean)
		.join(' ');
}

export const downtimeRetentionText = `${downtimeLimits.retentionMs / 86_400_000} days, up to ${downtimeLimits.maxBytes / 1e6} MB`;

export function vmHistoryOutput(history: VmHistory): Output {
	const { vms, outages_without_vms: unrecorded, oldest_record_at: oldest } = history;
	const names = unrecorded.map(({ host, began_at }) => `${host} at ${began_at}`);
	const notes = [
		vms.length > 0 &&
			"A VM counts as down from when Consul lost its host until Nova had started it. Consul needs some seconds to notice a failure, and the guest's boot is not counted.",
		unrecorded.length > 0 &&
			`The records of ${countText(unrecorded.length, 'outage')} lack the VMs, because they are older than this list, or Nova did not list them: ${nameListText(names)}.`,
		`${oldest ? `The oldest record of VMs is of ${oldest}.` : 'KV has no record of VMs.'} Records are kept for ${downtimeRetentionText}.`,
	];
	return spaced([vmTable(vms), [...notes.filter((note) => note !== false), sumText(history)]]);
}
