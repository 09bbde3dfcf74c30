/** All that a rehearsal found. `--json` prints it, and the card and the page are drawn from it alone. */

import { firstNames, overrideText, timeText } from '../../../handlers/lib/messages/text.ts';
import { isInForce } from '../../../handlers/lib/model/world.ts';
import { durationText } from '../cli/tables.ts';
import { assumed } from '../simulator/times.ts';
import { about, countText, type Story } from './failure-report.ts';
import type { Subject } from './input.ts';
import type { Placement } from './run-failure.ts';

/** One failure with today's settings, and with those of `--set`. */
export interface Row {
	readonly id: string;
	readonly name: string;
	readonly now: Story;
	readonly changed: Story | null;
}

interface Advice {
	readonly code: string;
	readonly what: string;
	readonly why: string;
}

export type Report = ReturnType<typeof reportOf>;

const meanings: Readonly<Record<Placement['kind'], readonly [word: string, meaning: string]>> = {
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

/** Words of the card and of the check that a newcomer does not know. */
const words = Object.entries({
	'the check': 'What your monitoring sees of hostmonitor.',
	BMC: "A host's remote power switch: IPMI, iDRAC, iLO.",
	fencing: 'Making sure that a host is off before its VMs start elsewhere.',
	matrix: 'Your setting of which lost networks make a host dead.',
	knock: "A controller's TCP connection to a host, to see whether it lives.",
	hub: 'The Consul cluster in which the controllers keep their state.',
}).map(([word, meaning]) => ({ word, meaning }));

const notPlayed = [
	'VMs: whether other hosts have room (hostmonitor status says that), and how long they need to start. By default Masakari first waits for 180 s (wait_period_after_service_update).',
	'Your Masakari, Nova and BMCs, and fallback fence agents. Here Masakari knows every host, and all controllers work: hostmonitor status says whether that is so.',
	'Your cabling. Here a rack has one switch for each network, BMCs do not depend on those, and only controllers that are compute hosts stand in a rack.',
	'Other luck. Each failure is played once: in life its times differ by some seconds.',
];

const pausesOf = ({ stored, now }: Subject) =>
	Object.values(stored.paused?.value.pauses ?? {}).filter((said) => isInForce(said, now));

/** The sentence about these things; none if there are none. */
const ofAny = (names: readonly string[], what: string) =>
	names.length > 0 ? [`${what}: ${firstNames(names)}.`] : [];

/** What is special about the cloud today. */
function todayOf(subject: Subject): string[] {
	const { settings, stored, unwell, maintained, brokenBmcs, lately } = subject;
	return [
		...(settings.mode === 'observe'
			? ['mode is observe, so nobody is reported yet. This is what mode: act would do.']
			: []),
		...ofAny(pausesOf(subject).map(overrideText), 'Recoveries are paused'),
		...ofAny(maintained, 'In maintenance'),
		...ofAny(settings.fencing.mode === 'none' ? [] : brokenBmcs, 'BMCs that do not work'),
		...ofAny(
			Object.values(lately).map(({ name }) => name),
			'Reported or powered off within the last hour',
		),
		...ofAny(unwell, 'Not well now, and so struck by no failure here'),
		...ofAny(
			stored.unreadable.map(({ key }) => key),
			'Unreadable in KV and not played, though it may hold hosts',
		),
	];
}

/** What the stories with today's settings suggest, the most urgent first. */
function adviceOf(subject: Subject, rows: readonly Row[]): Advice[] {
	const { settings, brokenBmcs, controllers } = subject;
	const { fencing, storm, mode } = settings;
	const fateIn = (id: string, cause: Placement['cause']) =>
		rows.find((row) => row.id === id)?.now.fates.find((fate) => fate.cause === cause);
	const needing = rows.filter(({ now }) => now.needs_person).length;
	const waiting = rows.filter(({ now }) => now.fates.some(({ kind }) => kind === 'waits')).length;
	const limited = fateIn('three-crashes', 'per-hour');
	const all: [isSo: unknown, code: string, what: string, why: string][] = [
		[
			rows.some(({ now }) => now.fates.some(({ kind }) => kind === 'needless')),
			'needless',
			'Lower storm.at_once, or raise confirm.',
			'A switch that restarts has healthy hosts evacuated.',
		],
		[
			pausesOf(subject).length > 0,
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
			fencing.mode !== 'none' && brokenBmcs.length > 0,
			'broken-bmcs',
			`Repair the BMC of ${firstNames(brokenBmcs)}.`,
			'If such a host crashes, it waits for you.',
		],
		[
			controllers.length < 3,
			'controllers',
			'Run three controllers.',
			'With fewer, nothing is decided while one is off.',
		],
		[
			needing > 0,
			'pager',
			'Have a critical check wake somebody.',
			`A host WAITS FOR YOU in ${countText(waiting, 'failure')}${needing > waiting ? `, and hosts wait for a repair in ${needing - waiting} more` : ''}. Set events: in hostmonitor.yaml, as in "Have it wake you" of consul.d/README.md.`,
		],
		[
			fateIn('power', 'unproven'),
			'fallback',
			'Give each host a fallback fence agent, if it has none.',
			'A switched PDU in fencing.yaml proves a host off whose BMC died with it.',
		],
		[
			limited,
			'per-hour',
			`Decide whether storm.per_hour: ${storm.perHour} suits you.`,
			`One crash too many waits ${limited?.after ? about(limited.after) : 'for you'}, but the same limit stops a VM that crashes host after host. Try --set storm.per_hour=${storm.perHour + 1}.`,
		],
		[mode === 'observe', 'observe', 'Then set mode: act.', 'Until then no host is recovered.'],
	];
	return all.flatMap(([isSo, code, what, why]) => (isSo ? [{ code, what, why }] : []));
}

function summaryOf({ settings, hosts, unwell, racks, isByName, controllers }: Subject): string[] {
	const { confirmMs, silentMs, storm, fencing } = settings;
	const fenced = {
		none: 'No fencing: dead hosts are not powered off',
		verify: 'A dead host must be off before Masakari is told',
		off: 'A dead host is powered off before Masakari is told',
	};
	const how = isByName ? 'by their names' : `assumed: ${racks[0]?.hosts.length} in a row`;
	return [
		`${countText(hosts.length + unwell.length, 'host')} in ${countText(racks.length, 'rack')} (${how}), ${countText(controllers.length, 'controller')}.`,
		`${fenced[fencing.mode]}. confirm: ${durationText(confirmMs)}${silentMs ? ` (${durationText(silentMs)} if all networks are down)` : ''}, storm.at_once: ${storm.atOnce}, storm.per_hour: ${storm.perHour}.`,
	];
}

/** `isWhole`: every failure was played. Advice needs them all. */
export function reportOf(
	subject: Subject,
	failures: readonly Row[],
	set: readonly string[],
	isWhole: boolean,
) {
	const { racks, controllers, settings, unwell, maintained, now } = subject;
	const parts = failures.flatMap((row) => [...row.now.result, ...(row.changed?.result ?? [])]);
	return {
		at: timeText(now),
		summary: summaryOf(subject),
		today: todayOf(subject),
		cloud: { networks: settings.networks, controllers, racks, unwell, maintained },
		set,
		failures,
		legend: Object.entries(meanings).flatMap(([kind, [word, meaning]]) =>
			parts.some((part) => part.kind === kind) ? [{ kind, word, meaning }] : [],
		),
		words,
		advice: isWhole ? adviceOf(subject, failures) : [],
		not_played: notPlayed,
		assumed: Object.values(assumed),
	};
}
