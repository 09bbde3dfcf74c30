/**
 * The checklist at the end of `validate --online`: is this cloud ready for `mode: act`? A point is
 * open only if the operator can close it. A risk that was chosen, or cannot be measured, is a note.
 */

import type { CapacityReport } from '#core/capacity/report.ts';
import { capacityText, diskTexts } from '#core/messages/capacity.ts';
import { countText, nameListText, timeText } from '#core/messages/text.ts';
import type { Code, Finding } from '#core/model/finding.ts';
import { shortageFindings } from '#core/report/checks/capacity-check.ts';
import type { UnprotectedFinding } from '#core/report/status/protection.ts';
import type { Config } from '#core/schema/files/config.ts';
import { type Output, table, toned } from '../cli/output.ts';
import { durationText } from '../cli/tables.ts';

export interface ChecklistFacts {
	readonly config: Config;
	readonly findings: readonly Finding[];
	/** Each host's protection in mode `act` and without a pause. Null if it could not be observed. */
	readonly protection: ReadonlyMap<string, UnprotectedFinding | null> | null;
	readonly isPaused: boolean;
	/** The hosts whose BMC has shown their identity, and those whose BMC has proven nothing. */
	readonly identities?: Readonly<Record<'verified' | 'unverified', readonly string[]>> | undefined;
	/** Null without Keystone. */
	readonly capacity: CapacityReport | null;
	readonly now: number;
}

interface Point {
	readonly state: 'ok' | 'note' | 'open';
	readonly text: string;
	readonly next: string | null;
}

const ok = (text: string): Point => ({ state: 'ok', text, next: null });
const note = (text: string, next: string | null = null): Point => ({ state: 'note', text, next });
const open = (text: string, next: string): Point => ({ state: 'open', text, next });
const openFor = ({ summary, next }: Finding): Point => open(summary, next.replace(/\.$/, ''));

const firstOf = (findings: readonly Finding[], ...codes: Code[]) =>
	findings.find(({ code }) => codes.includes(code));

function hostsPoint({ protection, findings }: ChecklistFacts): Point {
	if (!protection?.size) return open('no host can be observed', 'run: hostmonitor status');
	const unprotected = [...protection.values()].filter((reason) => reason !== null);
	const count = protection.size - unprotected.length;
	const text = `${count} of ${countText(protection.size, 'host')} protected in mode act`;
	// The count has only monitored hosts, and assumes that the controllers run this configuration.
	const obstacle =
		unprotected.find(({ reason }) => reason !== 'maintenance' || count === 0) ??
		firstOf(findings, 'host-unmonitored', 'segment-host-unknown', 'segment-host-server') ??
		firstOf(findings, 'configuration-differs');
	if (obstacle) return { ...openFor(obstacle), text: `${text}. ${obstacle.summary}` };
	return unprotected.length > 0 ? note(`${text}, and the others are in maintenance`) : ok(text);
}

function alarmsPoint({ config: { eventProgram, metricsDir }, findings }: ChecklistFacts): Point {
	const notLoaded = firstOf(findings, 'events-not-loaded');
	if (notLoaded) return openFor(notLoaded);
	if (eventProgram) return ok('events are configured. To test them: hostmonitor events --test');
	if (metricsDir) return ok(`metrics go to ${metricsDir}. Prometheus' rules are not tested`);
	return open('nobody is told of a held host', 'set events.run or metrics_dir: see docs/events.md');
}

function disksPoint({ config: { vmDisks }, findings }: ChecklistFacts): Point {
	const unlisted = firstOf(findings, 'vms-unlisted');
	if (unlisted) return openFor(unlisted);
	if (vmDisks === undefined)
		return open('unknown whether an evacuation erases them', 'set vm_disks: see docs/storage.md');
	return vmDisks === 'shared' ? ok(diskTexts.shared) : note(diskTexts[vmDisks]);
}

function bmcsPoint({ config, findings, identities }: ChecklistFacts): Point {
	if (config.settings.fencing.mode === 'none')
		return note(
			'no fencing: the VMs of a host that is cut off may run twice',
			'see docs/fencing.md',
		);
	const fault = firstOf(findings, 'bmc-foreign') ?? firstOf(findings, 'bmc-unreadable');
	if (fault) return openFor(fault);
	if (!identities) return note('no identity was compared');
	const { verified, unverified } = identities;
	const text = `${verified.length} of ${verified.length + unverified.length} proven to be their host's`;
	if (unverified.length === 0) return ok(text);
	const risk = `A swapped BMC would go unnoticed on ${nameListText(unverified)}`;
	return note(`${text}. ${risk}`, 'see docs/bmc-identity.md');
}

/** No API shows that a monitor has stopped, so its last notification blocks only for this long. */
const otherMonitorBlocksMs = 3_600_000;

function monitorPoint({ findings, now }: ChecklistFacts): Point {
	if (firstOf(findings, 'masakari-unreadable', 'hub-unreadable'))
		return open('the notifications cannot be compared', 'fix the critical findings');
	const other = findings.find((found) => found.code === 'other-monitor');
	if (!other) return ok('no other has notified Masakari lately. An idle one cannot be seen');
	const text = `another monitor or a person notified Masakari at ${timeText(other.why.at)}`;
	const next = "stop Masakari's own host monitor: see docs/migrate.md";
	const until = other.why.at + otherMonitorBlocksMs;
	return now < until ? open(`${text}. Open until ${timeText(until)}`, next) : note(text, next);
}

function capacityPoint({ capacity }: ChecklistFacts): Point {
	if (capacity === null) return note('no forecast without Keystone');
	const [shortage] = shortageFindings(capacity);
	if (shortage) return openFor(shortage);
	const isEnough = capacity.outlook?.short.length === 0 && capacity.outlook.hosts > 0;
	return (isEnough ? ok : note)(capacityText(capacity));
}

/** Nova's `service_down_time`, which no API shows. */
const serviceDownMs = { byDefault: 60_000, openstackAnsible: 120_000 };

/** Without `forced_down`, Nova refuses an evacuation until its `service_down_time` is over. */
function waitPoint({ config: { declared, settings }, findings }: ChecklistFacts): Point {
	const { waitMs } = declared.masakari;
	const option = 'wait_period_after_service_update';
	if (waitMs === undefined)
		return note("unknown. Masakari's default is safe", `set masakari.wait to its ${option}`);
	const { fencing, mode } = settings;
	const wait = waitMs === 0 ? '0s' : durationText(waitMs);
	const isShort = waitMs <= serviceDownMs.byDefault;
	const isRefused = findings.some(
		({ code, why }) =>
			code === 'nova-unreadable' || (code === 'nova-refuses' && !why.request.includes('/servers/')),
	);
	if (fencing.mode !== 'none' && fencing.forceDown && !isRefused) {
		if (!isShort) return ok(`${wait}: safe. In mode act, ${option} may be 0`);
		if (mode === 'act') return ok(`${wait}: safe, because hosts are forced down in Nova`);
		return note(`${wait}: safe in mode act, but too short for Masakari's own host monitor`);
	}
	const next = `set ${option} to 180, and masakari.wait to 3m`;
	if (isShort) return open(`${wait}: evacuations fail unless a host is forced down in Nova`, next);
	return waitMs > serviceDownMs.openstackAnsible
		? ok(`${wait}: longer than Nova's service_down_time of 60 or 120 s`)
		: note(`${wait}: too short if Nova's service_down_time is 120 s (openstack-ansible)`, next);
}

/** The points in their order. Their names are public, in the JSON. */
const pointsByName = {
	hosts: hostsPoint,
	alarms: alarmsPoint,
	disks: disksPoint,
	bmcs: bmcsPoint,
	monitor: monitorPoint,
	capacity: capacityPoint,
	wait: waitPoint,
};

/** The key `online.checklist` of the JSON. `missing` has open points and critical findings' codes. */
export type Checklist = ReturnType<typeof decideChecklist>;

export function decideChecklist(facts: ChecklistFacts) {
	const points = Object.entries(pointsByName).map(([name, decide]) => ({ name, ...decide(facts) }));
	const missing = [
		...points.filter(({ state }) => state === 'open').map(({ name }) => name),
		...new Set(facts.findings.filter(({ level }) => level === 2).map(({ code }) => code)),
	];
	const steps = [
		...(facts.config.settings.mode === 'observe'
			? ["stop Masakari's own host monitor if it runs, and set mode: act"]
			: []),
		...(facts.isPaused ? ['end the pause with hostmonitor resume'] : []),
	];
	const verdict =
		missing.length > 0
			? `not ready to act. To fix: ${missing.join(', ')}`
			: `ready to act${steps.length > 0 ? `. Next: ${steps.join('; ')}` : ''}`;
	return { ready: missing.length === 0, missing, verdict, points };
}

/** Returns the section. The playbook finds it by its first line, and the verdict by its last. */
export function checklistSection({ points, verdict }: Checklist): Output {
	const rows = points.map(({ state, name, text, next }) => {
		return [
			state === 'ok' ? toned('ok', state) : state,
			name,
			next === null ? text : `${text}. Next: ${next}`,
		];
	});
	return ['checklist', table(rows), verdict];
}
