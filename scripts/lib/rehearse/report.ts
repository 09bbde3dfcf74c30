/**
 * Builds the report of a rehearsal. `--json` prints it, so its keys are public. The text output and
 * the HTML page are rendered from it alone.
 */

import { nameListText, overrideText, timeText } from '../../../handlers/lib/messages/text.ts';
import { isInForce } from '../../../handlers/lib/model/world.ts';
import { durationText } from '../cli/tables.ts';
import { assumedTimes } from '../simulator/assumed-times.ts';
import { countText, type FailureReport, roughDurationText } from './failure-report.ts';
import type { RehearsalInput } from './input.ts';
import type { HostOutcome } from './run-failure.ts';

/** One failure with the current settings (`now`), and with those of `--set` (`changed`). */
export interface FailureRow {
	readonly id: string;
	readonly name: string;
	readonly now: FailureReport;
	readonly changed: FailureReport | null;
}

interface Advice {
	readonly code: string;
	readonly what: string;
	readonly why: string;
}

export type Report = ReturnType<typeof reportOf>;

const outcomeLegend: Readonly<
	Record<HostOutcome['kind'], readonly [word: string, meaning: string]>
> = {
	reported: [
		'reported',
		'Masakari is told. The VMs are down for longer: by default it waits 3 min, then moves them.',
	],
	needless: ['REPORTED NEEDLESSLY', 'The host was healthy, and is evacuated all the same.'],
	waits: ['WAITS FOR YOU', 'The VMs stay down until somebody acts.'],
	repair: [
		'wait for the repair',
		'The hosts live, and no VM is moved. VMs that need that network hang.',
	],
	alone: ['left alone', 'Nobody is told, since the settings or a person want it so.'],
	back: ['back', 'The host returned, and no VM was moved.'],
};

/** Explains the terms in the report and in the check's output. */
const glossary = Object.entries({
	'the check': 'What your monitoring sees of hostmonitor.',
	BMC: "A host's remote power switch: IPMI, iDRAC, iLO.",
	fencing: 'Making sure that a host is off before its VMs start elsewhere.',
	matrix: 'Your setting of which lost networks make a host dead.',
	knock: "A controller's TCP connection to a host, to see whether it lives.",
	hub: 'The Consul cluster in which the controllers keep their state.',
}).map(([word, meaning]) => ({ word, meaning }));

const notSimulated = [
	'VMs: whether other hosts have room (hostmonitor status says that), and how long they need to start. By default Masakari first waits for 180 s (wait_period_after_service_update).',
	'Your Masakari, Nova and BMCs, and fallback fence agents. Here Masakari knows every host, and all controllers work: hostmonitor status says whether that is so.',
	'Your cabling. Here a rack has one switch for each network, BMCs do not depend on those, and only controllers that are compute hosts stand in a rack.',
	'Other luck. Each failure is played once: in life its times differ by some seconds.',
];

const activePauses = ({ stored, now }: RehearsalInput) =>
	Object.values(stored.paused?.value.pauses ?? {}).filter((pause) => isInForce(pause, now));

/** Returns one sentence that lists the names, or none if the list is empty. */
const listIfAny = (names: readonly string[], what: string) =>
	names.length > 0 ? [`${what}: ${nameListText(names)}.`] : [];

/** Describes how today's cloud differs from a healthy one in normal operation. */
function currentDeviationsOf(input: RehearsalInput): string[] {
	const { settings, stored, unhealthyHosts, inMaintenance, hostsWithBrokenBmc, recentIncidents } =
		input;
	return [
		...(settings.mode === 'observe'
			? ['mode is observe, so nobody is reported yet. This is what mode: act would do.']
			: []),
		...listIfAny(activePauses(input).map(overrideText), 'Recoveries are paused'),
		...listIfAny(inMaintenance, 'In maintenance'),
		...listIfAny(
			settings.fencing.mode === 'none' ? [] : hostsWithBrokenBmc,
			'BMCs that do not work',
		),
		...listIfAny(
			Object.values(recentIncidents).map(({ name }) => name),
			'Reported or powered off within the last hour',
		),
		...listIfAny(unhealthyHosts, 'Not well now, and so struck by no failure here'),
		...listIfAny(
			stored.unreadable.map(({ key }) => key),
			'Unreadable in KV and not played, though it may hold hosts',
		),
	];
}

/**
 * Returns the advice that follows from the results with the current settings, most urgent first.
 */
function adviceOf(input: RehearsalInput, rows: readonly FailureRow[]): Advice[] {
	const { settings, hostsWithBrokenBmc, controllers } = input;
	const { fencing, storm, mode } = settings;
	const outcomeIn = (id: string, cause: HostOutcome['cause']) =>
		rows.find((row) => row.id === id)?.now.fates.find((outcome) => outcome.cause === cause);
	const needingOperatorCount = rows.filter(({ now }) => now.needs_person).length;
	const waitingCount = rows.filter(({ now }) =>
		now.fates.some(({ kind }) => kind === 'waits'),
	).length;
	const rateLimited = outcomeIn('three-crashes', 'per-hour');
	const candidates: [applies: unknown, code: string, what: string, why: string][] = [
		[
			rows.some(({ now }) => now.fates.some(({ kind }) => kind === 'needless')),
			'needless',
			'Lower storm.at_once, or raise confirm.',
			'A switch that restarts has healthy hosts evacuated.',
		],
		[
			activePauses(input).length > 0,
			'paused',
			'End the pause when its work is done.',
			'No host is protected until then. --all-well plays the cloud without it.',
		],
		[
			fencing.mode === 'none',
			'no-fencing',
			'Set up fencing.',
			'Without it a host that only seems dead can run its VMs twice. Try --set fencing.mode=off, which powers dead hosts off.',
		],
		[
			fencing.mode === 'verify',
			'verify',
			'See that something switches crashed hosts off.',
			'With fencing.mode: verify hostmonitor does not. Try --set fencing.mode=off.',
		],
		[
			fencing.mode !== 'none' && hostsWithBrokenBmc.length > 0,
			'broken-bmcs',
			`Repair the BMC of ${nameListText(hostsWithBrokenBmc)}.`,
			'If such a host crashes, it waits for you.',
		],
		[
			controllers.length < 3,
			'controllers',
			'Run three controllers.',
			'With fewer, nothing is decided while one is off.',
		],
		[
			needingOperatorCount > 0,
			'pager',
			'Have a critical check wake somebody.',
			`A host WAITS FOR YOU in ${countText(waitingCount, 'failure')}${needingOperatorCount > waitingCount ? `, and hosts wait for a repair in ${needingOperatorCount - waitingCount} more` : ''}. Set events: in hostmonitor.yaml, as in "Have it wake you" of consul.d/README.md.`,
		],
		[
			outcomeIn('power', 'unproven'),
			'fallback',
			'Give each host a fallback fence agent, if it has none.',
			'A switched PDU in fencing.yaml proves a host off whose BMC died with it.',
		],
		[
			rateLimited,
			'per-hour',
			`Decide whether storm.per_hour: ${storm.perHour} suits you.`,
			`One crash too many waits ${rateLimited?.after ? roughDurationText(rateLimited.after) : 'for you'}, but the same limit stops a VM that crashes host after host. Try --set storm.per_hour=${storm.perHour + 1}.`,
		],
		[mode === 'observe', 'observe', 'Then set mode: act.', 'Until then no host is recovered.'],
	];
	return candidates.flatMap(([applies, code, what, why]) => (applies ? [{ code, what, why }] : []));
}

function summaryOf({
	settings,
	healthyHosts,
	unhealthyHosts,
	racks,
	areRacksByName,
	controllers,
}: RehearsalInput): string[] {
	const { confirmMs, unreachableGraceMs, storm, fencing } = settings;
	const fencingTexts = {
		none: 'No fencing: dead hosts are not powered off',
		verify: 'A dead host must be off before Masakari is told',
		off: 'A dead host is powered off before Masakari is told',
	};
	const rackSource = areRacksByName
		? 'by their names'
		: `assumed: ${racks[0]?.hosts.length} in a row`;
	return [
		`${countText(healthyHosts.length + unhealthyHosts.length, 'host')} in ${countText(racks.length, 'rack')} (${rackSource}), ${countText(controllers.length, 'controller')}.`,
		`${fencingTexts[fencing.mode]}. confirm: ${durationText(confirmMs)}${unreachableGraceMs ? ` (${durationText(unreachableGraceMs)} if all networks are down)` : ''}, storm.at_once: ${storm.atOnce}, storm.per_hour: ${storm.perHour}.`,
	];
}

/** `hasAllFailures` is true if every failure was simulated. Advice is given only then. */
export function reportOf(
	input: RehearsalInput,
	failures: readonly FailureRow[],
	set: readonly string[],
	hasAllFailures: boolean,
) {
	const { racks, controllers, settings, unhealthyHosts, inMaintenance, now } = input;
	const parts = failures.flatMap((row) => [...row.now.result, ...(row.changed?.result ?? [])]);
	return {
		at: timeText(now),
		summary: summaryOf(input),
		today: currentDeviationsOf(input),
		cloud: {
			networks: settings.networks,
			controllers,
			racks,
			unwell: unhealthyHosts,
			maintained: inMaintenance,
		},
		/** The arguments of `--set`. */
		set,
		failures,
		legend: Object.entries(outcomeLegend).flatMap(([kind, [word, meaning]]) =>
			parts.some((part) => part.kind === kind) ? [{ kind, word, meaning }] : [],
		),
		words: glossary,
		advice: hasAllFailures ? adviceOf(input, failures) : [],
		not_played: notSimulated,
		assumed: Object.values(assumedTimes),
	};
}
