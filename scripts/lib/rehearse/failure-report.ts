/**
 * Turns the run of one failure into its part of the report: all facts and sentences that the text
 * output and the HTML page show for it.
 */

import { causeText } from '#core/messages/hold-causes.ts';
import { countText, shellQuote } from '#core/messages/text.ts';
import type { Finding } from '#core/model/finding.ts';
import { type NonPowerProof, nonPowerProofOf } from '#core/model/incident.ts';
import { powerOffMode, type Settings } from '#core/model/settings.ts';
import { timers } from '#core/model/timers.ts';
import { groupFindings } from '#core/report/status/overview.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { problemLines } from '../operate/status.ts';
import { gracePeriodsOf } from './grace-periods.ts';
import { compareNaturally } from './input.ts';
import type { Change, RecoveryState } from './recorder.ts';
import {
	commandTexts,
	type FinishedRun,
	type HostOutcome,
	type OperatorAction,
} from './run-failure.ts';

interface TimelineEntry {
	readonly at: number;
	readonly by: 'cloud' | 'hostmonitor' | 'check' | 'you';
	readonly text: string;
}

/**
 * The report of one failure. Times are seconds since the failure began. The keys are part of the
 * `--json` output.
 */
export interface FailureReport {
	/** The parts of the one-line result. */
	readonly result: readonly { readonly kind: HostOutcome['kind']; readonly text: string }[];
	readonly why: readonly string[];
	readonly needs_person: boolean;
	/** The outcome for each affected host. */
	readonly fates: readonly HostOutcome[];
	/**
	 * The longest period in which the check is critical. `seconds` is null if it lasts until an
	 * operator acts.
	 */
	readonly alarm: {
		readonly at: number;
		readonly seconds: number | null;
		readonly text: string;
	} | null;
	/** When the operator arrives. No manual action happens before that. */
	readonly comes: number;
	/** The operator's actions. `calm_after` is the seconds until the check is no longer critical. */
	readonly attempts: readonly (Omit<OperatorAction, 'findings' | 'alarmEndsAfter'> & {
		readonly calm_after: number | null;
		readonly check: readonly string[];
		readonly action: string;
		readonly command: string | null;
		readonly result: string;
	})[];
	/** The timeline. */
	readonly lines: readonly TimelineEntry[];
	/** The networks that hosts have lost, over time. */
	readonly links: readonly Change<readonly string[]>[];
	readonly states: readonly Change<RecoveryState>[];
	readonly checks: readonly {
		readonly at: number;
		readonly level: number;
		readonly lines: readonly string[];
	}[];
}

/** Formats a duration roughly, because real times vary by some seconds. */
export function roughDurationText(seconds: number): string {
	if (seconds < 100) return `${Math.max(5, Math.round(seconds / 5) * 5)} s`;
	return `${Math.round(seconds / 60)} min`;
}

function durationRangeText(times: readonly number[]): string {
	const [first, last] = [
		roughDurationText(Math.min(...times)),
		roughDurationText(Math.max(...times)),
	];
	const [number, unit] = first.split(' ');
	return first === last ? first : `${last.endsWith(` ${unit}`) ? number : first} to ${last}`;
}

/** Describes when hosts were reported. Reports that follow a long pause are listed separately. */
function reportTimesText(
	reports: readonly Pick<HostOutcome, 'after'>[],
	verb = 'reported',
): string {
	const times = reports.map(({ after }) => after ?? 0).sort((a, b) => a - b);
	const gap = times.findIndex((after, i) => after - (times[i - 1] ?? after) > 180);
	const late = gap < 0 ? [] : times.splice(gap);
	const text = `${countText(times.length, 'host')} ${verb} after ${durationRangeText(times)}`;
	return gap < 0 ? text : `${text}, ${late.length} after ${durationRangeText(late)}`;
}

type TextByCause = Partial<Record<NonNullable<HostOutcome['cause']>, string>>;

const notEvacuatedReasons: TextByCause = {
	matrix: 'no action in the matrix',
	left: 'clean shutdown',
	unmonitored: 'not monitored',
	paused: 'recoveries are paused',
	maintenance: 'in maintenance',
	'consul-maint': 'in maintenance',
};

const outcomeTexts: Readonly<
	Record<HostOutcome['kind'], (outcomes: readonly HostOutcome[]) => string>
> = {
	needless: (outcomes) => reportTimesText(outcomes, 'REPORTED NEEDLESSLY'),
	reported: (outcomes) => {
		const { length } = outcomes.filter(({ needs_power_off }) => needs_power_off);
		const which = length === outcomes.length ? 'but' : `${length} of them`;
		return `${reportTimesText(outcomes)}${length > 0 ? `, ${which} NOT EVACUATED without a power-off` : ''}`;
	},
	waits: ({ length }) => `${countText(length, 'host NEEDS', 'hosts NEED')} AN OPERATOR`,
	repair: ({ length }) => `${countText(length, 'host needs', 'hosts need')} a network repair`,
	alone: (outcomes) => {
		const causes = new Set(
			outcomes.map(({ cause }) => (cause && notEvacuatedReasons[cause]) ?? cause),
		);
		return `${countText(outcomes.length, 'host')} not evacuated: ${[...causes].join(', ')}`;
	},
	back: ({ length }) => `${countText(length, 'host')} back without evacuation`,
};

const maintenanceExplanation = 'A host in maintenance is not reported to Masakari.';

const causeExplanations = ({ storm, fencing, hub }: Settings): TextByCause => ({
	'fell-together': `Hosts that fail at the same time are held (storm.at_once: ${storm.atOnce}), because they may still be running behind a failed switch.${fencing.mode === 'none' ? '' : ` A held host is reported once its BMC has shown power off for ${roughDurationText(timers.stormPowerOffProof)}.`}`,
	'per-hour': `hostmonitor reports at most ${countText(storm.perHour, 'host')} per hour (storm.per_hour), so that one fault cannot take down host after host.`,
	unproven:
		'Masakari is not notified until the BMC confirms that the power is off. Otherwise a VM could run twice and corrupt its disk.',
	'after-total-outage': `After an outage of everything, a host that is late is held for ${roughDurationText(timers.stormCooldown)}, because ports and hosts come back one by one.`,
	'sends-heartbeats':
		'A host whose heartbeats still reach Nova is running, whatever Consul reports, so it is not evacuated.',
	'needed-for-quorum':
		'A Consul server is not powered off if the others would lose their quorum, because Masakari could not be notified then.',
	'bmc-foreign':
		"The fence agent is configured with another host's BMC, so it cannot confirm that this host is off.",
	'masakari-unreadable':
		'The controllers keep the failure on record, and notify Masakari once it is available again.',
	'local-disks':
		'An evacuation erases local VM disks, so with vm_disks: ask an operator must approve it. In this simulation every host has one VM with a local disk.',
	left: 'A host whose Consul agents left gracefully is not evacuated, because the shutdown was probably planned. VMs that were still on it stay down.',
	matrix:
		'The matrix has no recovery action for the loss of this network. The VMs stay on the host, without that network.',
	unmonitored: 'The setting hosts excludes this host from monitoring.',
	'no-hub': `Without a majority of the controllers, the Consul cluster on the ${hub} network has no quorum, and no host can be reported.`,
	blind:
		'If no host answers on a network, its state counts as unknown, not as down. No host is reported for losing that network, not even one that has crashed.',
	paused: 'No host is reported while recoveries are paused.',
	maintenance: maintenanceExplanation,
	'consul-maint': maintenanceExplanation,
	overdue:
		'A host that is down when its maintenance ends stays held, because it may still be under repair.',
});

const fencingExplanations: Readonly<Record<Settings['fencing']['mode'], string>> = {
	none: 'Fencing is disabled, so the host is not powered off first.',
	verify: 'Its BMC must confirm that the power is off before Masakari is notified.',
	[powerOffMode]: 'It is powered off through its BMC before Masakari is notified.',
};

/** Explains how a host that no gate holds comes to be reported. */
function reportExplanations(settings: Settings, isPartlyReachable: boolean): string[] {
	const { unreachableSeconds, partlyReachableSeconds } = gracePeriodsOf(settings);
	const gracePeriod = isPartlyReachable
		? `A host that is still up on another network has a grace period of ${partlyReachableSeconds} s, because its link may come back.`
		: `A host that fails alone and is down on all networks has a grace period of ${unreachableSeconds} s.`;
	return [
		`${gracePeriod} It is then reported if the controllers agree.`,
		fencingExplanations[settings.fencing.mode],
	];
}

const stillInUseExplanation =
	"Its nova-compute still sends heartbeats, so Nova refuses to move its VMs. An operator must power it off before Masakari's wait is over, or else power it off and evacuate them by hand.";

const darkRackExplanation =
	'The hosts and their BMCs stay silent for fencing.block_after, so they are blocked in Ceph and reported. The simulation assumes that Ceph can write, and that their VMs fit elsewhere.';

const proofExplanations: Readonly<Record<NonPowerProof, string>> = {
	'crash-kernel':
		'Its crash kernel proves that its VMs are gone, so it is reported at once and keeps its power. The simulation assumes a first message after 20 s.',
	block:
		'Its BMC does not answer after the grace period, so its address is blocked in Ceph before Masakari is notified.',
};

function explanationsOf({ outcomes, recorder, testbed }: FinishedRun): string[] {
	const { input, cloud } = testbed;
	const { entries, index } = cloud.kv.readAll();
	const { incidents } = parseStored(entries, index);
	const { settings } = input;
	const byCause = causeExplanations(settings);
	const sentences = outcomes.flatMap(({ host, kind, cause, needs_power_off }) => {
		if (needs_power_off) return [...reportExplanations(settings, true), stillInUseExplanation];
		if (kind === 'needless')
			return 'The outage was temporary, but it outlasted the grace period, and storm.at_once allows this many hosts to fail at the same time.';
		if (cause) return byCause[cause] ?? [];
		if (kind !== 'reported') return [];
		const proof = nonPowerProofOf(incidents[host]?.value ?? {});
		if (proof === 'block' && !incidents[host]?.value.fencing?.offs) return darkRackExplanation;
		if (proof) return proofExplanations[proof];
		const lost = recorder.lostNetworks.changes.find(({ hosts }) => hosts.includes(host))?.is ?? [];
		return reportExplanations(settings, lost.length < settings.networks.length);
	});
	return [...new Set(sentences)];
}

function namesText(hosts: readonly string[]): string {
	const sorted = hosts.toSorted(compareNaturally);
	return hosts.length > 2 ? `${sorted[0]} and ${hosts.length - 1} more` : sorted.join(' and ');
}

/**
 * Explains how to tell dead hosts from those that only wait for a repair, and whether the repair
 * alone gets the dead ones reported.
 */
function explainDeadHosts({ outcomes, repairOnly }: FinishedRun): string[] {
	const dead = outcomes.flatMap(({ host, kind }) => (kind === 'waits' ? [host] : []));
	if (dead.length === 0 || !outcomes.some(({ kind }) => kind === 'repair')) return [];
	const sign = `All networks of ${namesText(dead)} are down, while the other hosts are still up on at least one.`;
	if (!repairOnly) return [sign];
	const { reported } = repairOnly;
	return [
		sign,
		`Result of the repair alone, without any command: ${reported.length > 0 ? reportTimesText(reported) : 'no host is reported'}.`,
	];
}

/** Returns the check's worst findings, as `status` shows them. */
function worstFindingLines(findings: readonly Finding[]): string[] {
	const worst = findings.filter(({ level }) => level === findings[0]?.level);
	const sorted = worst.sort((a, b) => compareNaturally(a.host ?? '', b.host ?? ''));
	return groupFindings(sorted)
		.slice(0, 3)
		.flatMap(({ first, others }, i) =>
			i < 2 ? problemLines({ first: { ...first, more: '' }, others }) : '…',
		);
}

function describeOperatorAction(
	{ findings, alarmEndsAfter, ...attempt }: OperatorAction,
	{ failure, testbed }: FinishedRun,
): FailureReport['attempts'][number] {
	const { kind, hosts, refusal, reported } = attempt;
	const actions = {
		repair: failure.repairText,
		recover: testbed.input.settings.fencing.block
			? 'decides not to wait for the hosts, and runs'
			: 'cuts the power by BMC or PDU, so that no VM can still be running, and then runs',
		recoverOff: 'confirms on site that the power is off, and then runs',
		switchOff: `powers off ${namesText(hosts)}`,
	};
	const isCommand = kind === 'recover' || kind === 'recoverOff';
	const names = () => hosts.map(shellQuote).join(' ');
	const yesOption = testbed.input.settings.holdsForDisks ? ' --yes' : '';
	const results = [
		...(refusal === null ? [] : [`the command is refused: ${refusal.split('\n')[0]}`]),
		...(reported.length > 0 ? [reportTimesText(reported)] : []),
		...(alarmEndsAfter === null ? ['the health check stays critical'] : []),
	];
	return {
		...attempt,
		calm_after: alarmEndsAfter,
		check: worstFindingLines(findings),
		action: `The operator ${actions[kind]}`,
		command: isCommand
			? commandTexts[kind]({ name: 'HOST' }).replace('HOST', names) + yesOption
			: null,
		result:
			results.join(', and ') ||
			`the health check is no longer critical after ${roughDurationText(alarmEndsAfter ?? 0)}`,
	};
}

/** Equal changes of hosts at most this far apart become one sentence, dated at the last of them. */
const groupingSeconds = 150;

function groupedEntriesOf<T>(
	changes: readonly Change<T>[],
	by: TimelineEntry['by'],
	describe: (value: T, host: string) => string | null,
): TimelineEntry[] {
	const groups: { first: number; at: number; text: string; hosts: Set<string> }[] = [];
	for (const { at, is: value, hosts } of changes) {
		for (const host of hosts) {
			const text = describe(value, host);
			if (text === null) continue;
			const same = groups.findLast(
				(group) => group.text === text && at - group.at <= groupingSeconds,
			);
			if (same) Object.assign(same, { at }).hosts.add(host);
			else groups.push({ first: at, at, text, hosts: new Set([host]) });
		}
	}
	return groups.map(({ first, at, text, hosts }) => ({
		at,
		by,
		text: `${namesText([...hosts])}${at - first > 30 && hosts.size > 1 ? ', one after another' : ''}: ${text}`,
	}));
}

function timelineOf(
	{ testbed, recorder }: FinishedRun,
	attempts: FailureReport['attempts'],
): TimelineEntry[] {
	const { lostNetworks, states, checks, lastHolds } = recorder;
	const heldStateText = (host: string) => {
		const hold = lastHolds.get(host);
		if (hold?.kind === 'fell-together') return 'held: several hosts failed at the same time';
		return hold ? `held: ${causeText(hold)}` : 'held';
	};
	const stateTexts = {
		calm: 'no longer considered failed',
		suspect: 'failure detected, not reported yet',
		fencing: 'fencing started',
		unproven: 'power-off not confirmed by the BMC, so Masakari is not notified',
		reported: 'reported to Masakari',
	};
	const alarms = checks.filter(({ level }, i) => (level === 2) !== (checks[i - 1]?.level === 2));
	const lines: TimelineEntry[] = [
		...testbed.injectedEvents.map(
			({ at, hosts, text }): TimelineEntry => ({
				at,
				by: 'cloud',
				text: hosts.length > 0 ? `${namesText(hosts)}: ${text}` : text,
			}),
		),
		...attempts.map(
			({ at, kind, action, command }): TimelineEntry => ({
				at,
				by: 'you',
				text: command
					? `${action} hostmonitor recover${kind === 'recoverOff' ? ' --is-off' : ''}`
					: action,
			}),
		),
		...groupedEntriesOf(lostNetworks.changes, 'cloud', (lost) =>
			lost.length === 0 ? 'up on all networks again' : null,
		),
		...groupedEntriesOf(states.changes, 'hostmonitor', (value, host) =>
			value === 'held' ? heldStateText(host) : stateTexts[value],
		),
		...alarms.map(
			({ at, level }): TimelineEntry => ({
				at,
				by: 'check',
				text:
					level === 2
						? 'The health check becomes critical'
						: 'The health check is no longer critical',
			}),
		),
	];
	return lines.sort((a, b) => a.at - b.at);
}

/** Returns the longest period in which the check is critical before the operator arrives. */
function alarmOf({ recorder, testbed }: FinishedRun): FailureReport['alarm'] {
	const checks = recorder.checks.filter(({ at }) => at < testbed.operatorArrivesAt);
	const alarms = checks.flatMap(({ at, level }, i) => {
		if (level < 2 || checks[i - 1]?.level === 2) return [];
		const end = checks.find((check) => check.at > at && check.level < 2);
		const seconds = end ? end.at - at : null;
		const length =
			seconds === null ? 'until an operator acts' : `for ${roughDurationText(seconds)}`;
		return [{ at, seconds, text: `after ${roughDurationText(at)}, ${length}` }];
	});
	return alarms.sort((a, b) => (b.seconds ?? Infinity) - (a.seconds ?? Infinity))[0] ?? null;
}

export function failureReportOf(run: FinishedRun): FailureReport {
	const { outcomes, recorder, testbed } = run;
	const attempts = run.operatorActions.map((attempt) => describeOperatorAction(attempt, run));
	const result = Object.entries(outcomeTexts).flatMap(([kind, describe]) => {
		const ofKind = outcomes.filter((outcome) => outcome.kind === kind);
		return ofKind[0] ? [{ kind: ofKind[0].kind, text: describe(ofKind) }] : [];
	});
	return {
		result,
		why: [...explanationsOf(run), ...explainDeadHosts(run)],
		needs_person: outcomes.some(
			({ kind, needs_power_off }) => kind === 'waits' || kind === 'repair' || needs_power_off,
		),
		fates: outcomes,
		alarm: alarmOf(run),
		comes: testbed.operatorArrivesAt,
		attempts,
		lines: timelineOf(run, attempts),
		links: recorder.lostNetworks.changes,
		states: recorder.states.changes,
		checks: recorder.checks.map(({ at, level, findings }) => ({
			at,
			level,
			lines: worstFindingLines(findings),
		})),
	};
}
