/** `hostmonitor history --by-project`: each project's downtime and availability in a period. */

import { projectNamerOf } from '#checks/model/project-names.ts';
import { type Availability, availabilityOf } from '#checks/report/downtime/availability.ts';
import type { DownPeriod } from '#checks/report/downtime/periods.ts';
import type { Context } from '#core/context.ts';
import { countText, timeText } from '#core/messages/text.ts';
import type { VmLifetime } from '#core/model/openstack.ts';
import { csvText } from '../../cli/csv.ts';
import { type Output, table } from '../../cli/output.ts';
import type { KnownProjects } from '../../cli/projects.ts';
import { printable } from '../vms/vm-texts.ts';
import { type Coverage, describeCoverage } from './period.ts';

export type Lifetimes =
	| { readonly ok: true; readonly value: readonly VmLifetime[] }
	| { readonly ok: false; readonly error: string };

export async function readLifetimes(
	{ nova, patientNova }: Context,
	since: number,
): Promise<Lifetimes> {
	const lifetimes = await (patientNova ?? nova)?.readLifetimes(Math.max(0, since));
	if (!lifetimes) return { ok: false, error: 'hostmonitor reaches Masakari without Keystone' };
	// That is also Nova's answer if its cells cannot be read.
	if (lifetimes.ok && lifetimes.value.length === 0) return { ok: false, error: 'Nova lists no VM' };
	return lifetimes;
}

export interface ProjectInput {
	/** Those within the period, of the selected projects. */
	readonly periods: readonly DownPeriod[];
	readonly lifetimes: Lifetimes;
	readonly coverage: Coverage;
	readonly projects: KnownProjects;
	/** The ids that `--project` has selected, if any. */
	readonly selected: ReadonlySet<string>;
	readonly hasUnreadableRecords: boolean;
}

/** Says why no percentage can be given, or returns null. */
function obstacleOf({ lifetimes, coverage, hasUnreadableRecords }: ProjectInput): string | null {
	const { since, until, completeFrom } = coverage;
	if (!lifetimes.ok) return `the VMs' lifetimes cannot be read (${printable(lifetimes.error)}).`;
	if (hasUnreadableRecords) return 'records cannot be parsed.';
	if (since >= completeFrom) return null;
	const step = ` To get one for the rest of the period, use: --since ${timeText(completeFrom)}`;
	return `downtime may be missing.${completeFrom < until ? step : ''}`;
}

/** Returns the content of `history --by-project --json`. The project with the most downtime for its size comes first. */
export function projectHistoryOf(input: ProjectInput) {
	const { periods, coverage, projects, selected } = input;
	const isSelected = ({ project }: VmLifetime) =>
		selected.size === 0 || selected.has(project ?? '');
	const lifetimes = input.lifetimes.ok ? input.lifetimes.value.filter(isSelected) : null;
	// A record lacks the project of a VM that was deleted before Nova first listed it.
	const periodsById = Map.groupBy(periods, ({ vm }) => vm.project ?? null);
	const lifetimesById = Map.groupBy(lifetimes ?? [], ({ project }) => project);
	const obstacle = obstacleOf(input);
	const figuresOf = (
		own: readonly DownPeriod[],
		existing: readonly VmLifetime[] | null,
	): Availability => availabilityOf(own, existing, coverage, { isComplete: obstacle === null });
	const rows = [...new Set([...selected, ...periodsById.keys(), ...lifetimesById.keys()])]
		.map((id) => ({
			project: id,
			project_name: projects.names.get(id ?? '') ?? null,
			...figuresOf(periodsById.get(id) ?? [], lifetimes && (lifetimesById.get(id) ?? [])),
		}))
		.filter(({ project, vms, affected_vms }) => vms || affected_vms || selected.has(project ?? ''))
		.sort(
			(a, b) =>
				(a.availability_percent ?? 0) - (b.availability_percent ?? 0) ||
				b.down_seconds - a.down_seconds ||
				(a.project_name ?? a.project ?? '').localeCompare(b.project_name ?? b.project ?? ''),
		);
	return {
		projects: rows,
		total: figuresOf(periods, lifetimes),
		period: describeCoverage(coverage),
		no_percentage_because: obstacle,
		vms_with_unknown_end: new Set(
			periods.flatMap(({ vm, state }) => (state === 'unknown' ? vm.id : [])),
		).size,
	};
}
export type ProjectHistory = ReturnType<typeof projectHistoryOf>;

const minutesOf = (seconds: number) => Math.round(seconds / 6) / 10;

export function projectTable(history: ProjectHistory, { names }: KnownProjects): Output {
	const nameOf = projectNamerOf(names);
	const percentText = (percent: number | null) =>
		percent === null ? '-' : `${percent.toFixed(4)} %`;
	const cellsOf = (row: Availability) => [
		...[row.vms ?? '-', row.affected_vms, row.outages].map(String),
		...[row.down_seconds, row.cut_off_seconds, row.uncertain_seconds, row.planned_seconds].map(
			(seconds) => minutesOf(seconds).toFixed(1),
		),
		row.lifetime_seconds === null ? '-' : minutesOf(row.lifetime_seconds).toFixed(0),
		percentText(row.availability_percent),
		percentText(row.worst_availability_percent),
	];
	const head = ['project', 'VMs', 'affected', 'outages', 'down', 'cut off', 'uncertain', 'planned'];
	return table(
		[
			[...head, 'lifetime', 'availability', 'at worst'],
			...history.projects.map((row) => [nameOf(row.project), ...cellsOf(row)]),
			// No project is printed like this, because a name with a parenthesis gets quotes.
			['(total)', ...cellsOf(history.total)],
		],
		'',
	);
}

export function projectNotes(history: ProjectHistory): string[] {
	const { no_percentage_because: obstacle, vms_with_unknown_end: unknown } = history;
	const unknownEnd = `Some downtime may be missing, because hostmonitor stopped following ${countText(unknown, 'VM')} that had not come back. \`history --vms\` names each.`;
	return [
		'The times are minutes, summed over the VMs. `availability` is the part of their lifetime in which they were neither down nor cut off. `at worst` also takes off the uncertain minutes. Neither takes off the planned ones.',
		...(unknown > 0 ? [unknownEnd] : []),
		...(obstacle ? [`There is no percentage, because ${obstacle}`] : []),
	];
}

/** The last row is the total. Each row has the period, so that a sheet can hold several months. */
export function projectCsv({ projects, total, period }: ProjectHistory): string {
	const rows = [...projects, { project: '(total)', project_name: null, ...total }].map((row) => ({
		...row,
		...period,
		down_minutes: minutesOf(row.down_seconds),
		cut_off_minutes: minutesOf(row.cut_off_seconds),
		uncertain_minutes: minutesOf(row.uncertain_seconds),
		planned_minutes: minutesOf(row.planned_seconds),
		lifetime_minutes: row.lifetime_seconds === null ? null : minutesOf(row.lifetime_seconds),
	}));
	return csvText(
		[
			'project',
			'project_name',
			'vms',
			'affected_vms',
			'outages',
			'down_minutes',
			'cut_off_minutes',
			'uncertain_minutes',
			'planned_minutes',
			'lifetime_minutes',
			'availability_percent',
			'worst_availability_percent',
			'since',
			'until',
			'complete_from',
		],
		rows,
	);
}
