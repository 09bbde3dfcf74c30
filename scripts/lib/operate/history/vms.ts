/** `hostmonitor history --vms`: which VMs were down, for how long, and who has brought them back. */

import type { Actor, DowntimeEnd, DowntimeRecord } from '#checks/model/downtime.ts';
import { type ProjectNames, projectNamerOf } from '#checks/model/project-names.ts';
import { actorFinderOf } from '#checks/report/downtime/actors.ts';
import { type DownPeriod, isPlanned } from '#checks/report/downtime/periods.ts';
import type { Outage } from '#checks/report/history/outages.ts';
import { countText, timeText } from '#core/messages/text.ts';
import { csvText } from '../../cli/csv.ts';
import { type Output, table } from '../../cli/output.ts';
import { compactDurationText } from '../../cli/tables.ts';
import { printable, vmNamerAmong } from '../vms/vm-texts.ts';
import { type Coverage, describeCoverage } from './period.ts';

interface Circumstances {
	readonly coverage: Coverage;
	/** The selected outages whose VMs are not known. */
	readonly gaps: readonly Outage[];
	readonly names: ProjectNames;
	readonly now: number;
}

/** One period in which a VM was down. Other tools rely on its keys. */
function describePeriod(
	period: DownPeriod,
	{ coverage, names, now }: Circumstances,
	actorOf: (end: DowntimeEnd) => Actor,
) {
	const { since, until: selectedUntil } = coverage;
	const { vm, host, from, until, state, on, isCertain } = period;
	const seconds = (start: number, end: number) => Math.max(0, Math.round((end - start) / 1000));
	return {
		id: vm.id,
		name: vm.name,
		project: vm.project ?? null,
		project_name: names.get(vm.project ?? '') ?? null,
		host,
		down_at: timeText(from),
		ended_at: until === null ? null : timeText(until),
		down_seconds: seconds(from, until ?? now),
		/** The part of `down_seconds` between `--since` and `--until`. */
		selected_seconds: seconds(Math.max(from, since), Math.min(until ?? now, selectedUntil)),
		state,
		ran_on: on,
		by: vm.end ? actorOf(vm.end) : null,
		user: vm.end?.user ?? null,
		is_certain: isCertain,
		is_planned: isPlanned(period, now),
		/** It ran, but its host lacked a network. Such a period counts in `cut_off`, and not in `total`. */
		...(period.isCutOff && { is_cut_off: true }),
		...(vm.may_have_lost_disk && { may_have_lost_disk: true }),
	};
}
type VmRow = ReturnType<typeof describePeriod>;

function totalOf(rows: readonly VmRow[]) {
	return {
		vms: new Set(rows.map(({ id }) => id)).size,
		seconds: rows.reduce((sum, row) => sum + row.selected_seconds, 0),
	};
}

/** Returns the content of `history --vms --json`. `periods` are the selected ones, and `downtime` has all records. */
export function vmHistoryOf(
	periods: readonly DownPeriod[],
	downtime: readonly DowntimeRecord[],
	circumstances: Circumstances,
) {
	const actorOf = actorFinderOf(downtime);
	const vms = periods.map((period) => describePeriod(period, circumstances, actorOf));
	const oldest = downtime.reduce((at, record) => Math.min(at, record.at), Infinity);
	return {
		vms,
		total: totalOf(vms.filter(({ is_certain, is_cut_off }) => is_certain && !is_cut_off)),
		doubtful: totalOf(vms.filter(({ is_certain }) => !is_certain)),
		cut_off: totalOf(vms.filter(({ is_cut_off }) => is_cut_off)),
		outages_without_vms: circumstances.gaps.map(({ host, began_at }) => ({ host, began_at })),
		oldest_record_at: downtime.length > 0 ? timeText(oldest) : null,
		period: describeCoverage(circumstances.coverage),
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

function actorText({ by, user }: VmRow): string {
	if (by === 'user') return `user ${printable(user ?? '?')}`;
	if (by === 'unknown' && user) return `user ${printable(user)}, which may be Masakari`;
	return actorTexts[by ?? 'unknown'];
}

function endText(vm: VmRow): string {
	const { state, by, user, is_certain } = vm;
	if (state === 'down') return is_certain ? 'still down' : 'may still be down';
	if (state === 'unknown') return 'still down when hostmonitor stopped following it';
	if (state === 'deleted') return 'nobody: it was deleted';
	if (state === 'stopped-by-owner')
		return `nobody: it was stopped${by === 'unknown' && !user ? ', and it is not known by whom' : ` by ${actorText(vm)}`}`;
	return is_certain ? actorText(vm) : 'its host, or it never stopped';
}

export function vmTable({ vms }: VmHistory, names: ProjectNames): Output {
	const projectNameOf = projectNamerOf(names);
	const nameOf = vmNamerAmong(vms);
	const rows = vms.map((vm) => [
		nameOf(vm),
		projectNameOf(vm.project),
		vm.host,
		vm.down_at,
		vm.state === 'running' ? (vm.ended_at ?? '-') : '-',
		compactDurationText(vm.down_seconds),
		printable(vm.ran_on ?? '-'),
		`${vm.is_cut_off ? cutOffEndText(vm) : endText(vm)}${vm.may_have_lost_disk ? ', without any local disk that it had' : ''}`,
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

/** The last line has the sums. */
export function vmNotes(history: VmHistory): string[] {
	const counting =
		"A VM counts as down from when Consul lost its host until Nova had started it. Consul needs some seconds to notice a failure, and the guest's boot is not counted.";
	return [...(history.vms.length > 0 ? [counting] : []), sumText(history)];
}

/** Has the keys of `--json`. */
export const vmCsv = ({ vms }: VmHistory): string =>
	csvText(
		[
			'id',
			'name',
			'project',
			'project_name',
			'host',
			'down_at',
			'ended_at',
			'down_seconds',
			'selected_seconds',
			'state',
			'ran_on',
			'by',
			'user',
			'is_certain',
			'is_planned',
			'is_cut_off',
			'may_have_lost_disk',
		],
		vms.map((vm) => ({ is_cut_off: false, may_have_lost_disk: false, ...vm })),
	);
