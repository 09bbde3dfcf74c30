/** One failure in words and facts: all that the card and the page show of it. */

import { holdText } from '../../../handlers/lib/messages/holds.ts';
import { fixes, shellWord } from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { problemLines } from '../operate/status.ts';
import { byNumber } from './input.ts';
import type { Change, State } from './recorder.ts';
import type { Attempt, Placement, Played } from './run-failure.ts';

/** A sentence of the story. */
interface Line {
	readonly at: number;
	readonly by: 'cloud' | 'hostmonitor' | 'check' | 'you';
	readonly text: string;
}

/** Times are seconds since the failure began. */
export interface Story {
	/** The line of the card, in parts. */
	readonly result: readonly { readonly kind: Placement['kind']; readonly text: string }[];
	readonly why: readonly string[];
	readonly needs_person: boolean;
	readonly fates: readonly Placement[];
	/** The longest time for which the check is critical. Without `seconds` it lasts until a person acts. */
	readonly alarm: {
		readonly at: number;
		readonly seconds: number | null;
		readonly text: string;
	} | null;
	/** Nobody does anything before this. */
	readonly comes: number;
	readonly attempts: readonly (Omit<Attempt, 'findings' | 'calmAfter'> & {
		readonly calm_after: number | null;
		readonly check: readonly string[];
		readonly action: string;
		readonly command: string | null;
		readonly result: string;
	})[];
	readonly lines: readonly Line[];
	readonly links: readonly Change<readonly string[]>[];
	readonly states: readonly Change<State>[];
	readonly checks: readonly {
		readonly at: number;
		readonly level: number;
		readonly lines: readonly string[];
	}[];
}

export const countText = (count: number, one: string, many = `${one}s`): string =>
	`${count} ${count === 1 ? one : many}`;

/** About how long: in life it differs by some seconds each time. */
export function about(seconds: number): string {
	if (seconds < 100) return `${Math.max(5, Math.round(seconds / 5) * 5)} s`;
	return `${Math.round(seconds / 60)} min`;
}

function between(times: readonly number[]): string {
	const [first, last] = [about(Math.min(...times)), about(Math.max(...times))];
	const [number, unit] = first.split(' ');
	return first === last ? first : `${last.endsWith(` ${unit}`) ? number : first} to ${last}`;
}

/** When hosts were reported. Those that came after a long gap are told apart. */
function reportedText(reports: readonly Pick<Placement, 'after'>[], how = 'reported'): string {
	const times = reports.map(({ after }) => after ?? 0).sort((a, b) => a - b);
	const gap = times.findIndex((after, i) => after - (times[i - 1] ?? after) > 180);
	const late = gap < 0 ? [] : times.splice(gap);
	const text = `${times.length} ${how} after ${between(times)}`;
	return gap < 0 ? text : `${text}, ${late.length} after ${between(late)}`;
}

type ByCause = Partial<Record<NonNullable<Placement['cause']>, string>>;

const aloneWords: ByCause = {
	matrix: 'not dead by your matrix',
	left: 'it left in good order',
	unmonitored: 'not monitored',
	'consul-maint': 'maintenance',
};

const fateWords: Readonly<Record<Placement['kind'], (all: readonly Placement[]) => string>> = {
	needless: (all) => reportedText(all, 'REPORTED NEEDLESSLY'),
	reported: reportedText,
	waits: ({ length }) => `${countText(length, 'WAITS', 'WAIT')} FOR YOU`,
	repair: ({ length }) => `${countText(length, 'waits', 'wait')} for the repair`,
	alone: (all) => {
		const causes = new Set(all.map(({ cause }) => (cause && aloneWords[cause]) ?? cause));
		return `${all.length} left alone: ${[...causes].join(', ')}`;
	},
	back: ({ length }) => countText(length, 'back by itself', 'back by themselves'),
};

const inMaintenance = 'A host in maintenance is not reported.';

const causeWords = ({ storm, fencing }: Settings): ByCause => ({
	'fell-together': `Hosts that fall together may be healthy behind a dead switch, so they are held (storm.at_once: ${storm.atOnce})${fencing.mode === 'none' ? '' : ', unless their BMCs keep saying off'}.`,
	'per-hour': `Reports are limited to ${storm.perHour} an hour (storm.per_hour), so that one fault cannot empty the cloud.`,
	unproven:
		'No BMC proves that the power is off. Without that proof a VM could run twice, and ruin its disk.',
	'bmc-foreign': "The fence agent reaches another host's BMC, which proves nothing.",
	'masakari-unreadable':
		'The controllers remember the host, and tell Masakari as soon as it answers.',
	'local-disks':
		'With vm_disks: ask you decide, since a recovery erases local disks. Here every host has one such VM.',
	left: 'Work on a host must evacuate nobody. VMs that were still on it stay down.',
	matrix: 'The matrix does not call that dead: the VMs stay where they are, without that network.',
	'no-hub': 'Without most controllers Consul has no leader, and nothing is decided.',
	blind: 'A network on which nobody answers makes no host dead, not even one that crashes.',
	paused: 'Nobody is reported during a pause.',
	maintenance: inMaintenance,
	'consul-maint': inMaintenance,
	overdue:
		'A host that is down when its maintenance ends stays held: somebody may still work on it.',
});

function whyOf({ fates, chronicle, stage: { subject } }: Played): string[] {
	const words = causeWords(subject.settings);
	const proof =
		subject.settings.fencing.mode === 'none'
			? 'Nobody cuts its power first'
			: 'Its BMC has to say off first';
	const plain = `A host is reported once most controllers agree that it is dead. ${proof}.`;
	const patient =
		'A host that still speaks on another network is given more time, since a link may come back.';
	const all = fates.flatMap(({ host, kind, cause }) => {
		if (kind === 'needless') return 'The hosts were healthy, and these settings do not hold them.';
		if (cause) return words[cause] ?? [];
		if (kind !== 'reported') return [];
		const lost = chronicle.links.changes.find(({ hosts }) => hosts.includes(host))?.is ?? [];
		return lost.length < subject.settings.networks.length ? [patient, plain] : plain;
	});
	return [...new Set(all)];
}

function namesText(hosts: readonly string[]): string {
	const sorted = hosts.toSorted(byNumber);
	return hosts.length > 2 ? `${sorted[0]} and ${hosts.length - 1} more` : sorted.join(' and ');
}

/** What tells dead hosts from those that only wait for a repair, and whether that repair helps them, too. */
function deadAmongLiving({ fates, repairAlone }: Played): string[] {
	const dead = fates.flatMap(({ host, kind }) => (kind === 'waits' ? [host] : []));
	if (dead.length === 0 || !fates.some(({ kind }) => kind === 'repair')) return [];
	const sign = `All networks of ${namesText(dead)} are down, while the other hosts still answer.`;
	if (!repairAlone) return [sign];
	const { reported } = repairAlone;
	return [
		sign,
		`If you only repair, and type nothing: ${reported.length > 0 ? reportedText(reported) : 'nobody is reported'}.`,
	];
}

/** The check's own lines, the worst first, as `status` groups them. */
function checkLines(findings: readonly Finding[]): string[] {
	const worst = findings.filter(({ level }) => level === findings[0]?.level);
	const lines = problemLines(worst.sort((a, b) => byNumber(a.host ?? '', b.host ?? '')));
	return lines.length > 5 ? [...lines.slice(0, 4), '…'] : lines;
}

function attemptOf(
	{ findings, calmAfter, ...attempt }: Attempt,
	{ failure, stage }: Played,
): Story['attempts'][number] {
	const { kind, hosts, refusal, reported } = attempt;
	const actions = {
		repair: failure.repair,
		recover: 'cut the power by BMC or plug, so that no VM runs there, and type',
		recoverOff: 'make sure that the power is off, and type',
		switchOff: `switch ${namesText(hosts)} off`,
	};
	const isTyped = kind === 'recover' || kind === 'recoverOff';
	const names = () => hosts.map(shellWord).join(' ');
	const yes = stage.subject.settings.holdsForDisks ? ' --yes' : '';
	const results = [
		...(refusal === null ? [] : [`it is refused: ${refusal.split('\n')[0]}`]),
		...(reported.length > 0 ? [reportedText(reported)] : []),
		...(calmAfter === null ? ['the check stays critical'] : []),
	];
	return {
		...attempt,
		calm_after: calmAfter,
		check: checkLines(findings),
		action: `You ${actions[kind]}`,
		command: isTyped ? fixes[kind]({ name: 'HOST' }).replace('HOST', names) + yes : null,
		result: results.join(', and ') || `the alarm ends after ${about(calmAfter ?? 0)}`,
	};
}

/** What happens to hosts at most this many seconds apart is one sentence, at the moment when it is true of all. */
const atOnceSeconds = 150;

function sentencesOf<T>(
	changes: readonly Change<T>[],
	by: Line['by'],
	word: (shape: T, host: string) => string | null,
): Line[] {
	const groups: { first: number; at: number; text: string; hosts: Set<string> }[] = [];
	for (const { at, is: shape, hosts } of changes) {
		for (const host of hosts) {
			const text = word(shape, host);
			if (text === null) continue;
			const same = groups.findLast((one) => one.text === text && at - one.at <= atOnceSeconds);
			if (same) Object.assign(same, { at }).hosts.add(host);
			else groups.push({ first: at, at, text, hosts: new Set([host]) });
		}
	}
	return groups.map(({ first, at, text, hosts }) => ({
		at,
		by,
		text: `${namesText([...hosts])}${at - first > 30 && hosts.size > 1 ? ', one by one' : ''}: ${text}`,
	}));
}

function linesOf({ stage, chronicle }: Played, attempts: Story['attempts']): Line[] {
	const { links, states, checks, holds } = chronicle;
	const heldText = (host: string) => {
		const hold = holds.get(host);
		if (hold?.kind === 'fell-together') return 'held: several hosts fell together';
		return hold ? `held by ${hold.gate}: ${holdText(hold)}` : 'held';
	};
	const stateWords = {
		calm: 'no longer taken for dead',
		suspect: 'taken for dead, not reported yet',
		fencing: 'fencing: the power has to be off before VMs move',
		unproven: 'the BMC does not say off, so Masakari is not told',
		reported: 'reported to Masakari',
	};
	const alarms = checks.filter(({ level }, i) => (level === 2) !== (checks[i - 1]?.level === 2));
	const lines: Line[] = [
		...stage.deeds.map(
			({ at, hosts, text }): Line => ({
				at,
				by: 'cloud',
				text: hosts.length > 0 ? `${namesText(hosts)}: ${text}` : text,
			}),
		),
		...attempts.map(
			({ at, kind, action, command }): Line => ({
				at,
				by: 'you',
				text: command
					? `${action} hostmonitor recover${kind === 'recoverOff' ? ' --is-off' : ''}`
					: action,
			}),
		),
		...sentencesOf(links.changes, 'cloud', (lost) =>
			lost.length === 0 ? 'back on all networks' : null,
		),
		...sentencesOf(states.changes, 'hostmonitor', (shape, host) =>
			shape === 'held' ? heldText(host) : stateWords[shape],
		),
		...alarms.map(
			({ at, level }): Line => ({
				at,
				by: 'check',
				text: level === 2 ? 'The check is critical' : 'The check is critical no longer',
			}),
		),
	];
	return lines.sort((a, b) => a.at - b.at);
}

/** The longest alarm before the person comes. */
function alarmOf({ chronicle, stage }: Played): Story['alarm'] {
	const checks = chronicle.checks.filter(({ at }) => at < stage.comes);
	const alarms = checks.flatMap(({ at, level }, i) => {
		if (level < 2 || checks[i - 1]?.level === 2) return [];
		const end = checks.find((one) => one.at > at && one.level < 2);
		const seconds = end ? end.at - at : null;
		return [
			{
				at,
				seconds,
				text: `after ${about(at)}, ${seconds === null ? 'until somebody acts' : `for ${about(seconds)}`}`,
			},
		];
	});
	return alarms.sort((a, b) => (b.seconds ?? Infinity) - (a.seconds ?? Infinity))[0] ?? null;
}

export function storyOf(played: Played): Story {
	const { fates, chronicle, stage } = played;
	const attempts = played.attempts.map((attempt) => attemptOf(attempt, played));
	const result = Object.entries(fateWords).flatMap(([kind, word]) => {
		const all = fates.filter((fate) => fate.kind === kind);
		return all[0] ? [{ kind: all[0].kind, text: word(all) }] : [];
	});
	return {
		result,
		why: [...whyOf(played), ...deadAmongLiving(played)],
		needs_person: fates.some(({ kind }) => kind === 'waits' || kind === 'repair'),
		fates,
		alarm: alarmOf(played),
		comes: stage.comes,
		attempts,
		lines: linesOf(played, attempts),
		links: chronicle.links.changes,
		states: chronicle.states.changes,
		checks: chronicle.checks.map(({ at, level, findings }) => ({
			at,
			level,
			lines: checkLines(findings),
		})),
	};
}
