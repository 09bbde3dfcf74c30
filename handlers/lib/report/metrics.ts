import type { Metric, Sample } from './prometheus.ts';

/** What Prometheus is told: numbers about the hosts, the networks, and what was done. */

import { gates } from '../decide/gates/gates.ts';
import { states } from '../decide/network/snapshot.ts';
import { holdsOn, type Plan } from '../decide/plan.ts';
import { stillSendsHeartbeats } from '../decide/recovery/compute-service.ts';
import { recoveryProblem, returnedProblems } from '../decide/recovery/vms.ts';
import { levelNames } from '../messages/findings.ts';
import type { Finding } from '../model/finding.ts';
import { finalStatuses, type Incident } from '../model/incident.ts';
import type { Totals } from '../model/kv.ts';
import type { MasakariFacts } from '../model/openstack.ts';
import { isInForce, type World } from '../model/world.ts';
import { decideFindings, isUnrecovered } from './pipeline-check.ts';
import type { MetricName } from './prometheus.ts';
import type { decideProtection } from './protection.ts';

/** Numbers that go up and down. */
export const gauge = (name: MetricName, samples: readonly Sample[]): Metric => ({
	name,
	type: 'gauge',
	samples,
});

/** How often each word occurs, as one number a word. */
function counted(label: string, words: readonly string[], more: Sample['labels'] = {}): Sample[] {
	const counts = new Map<string, number>();
	for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1);
	return [...counts].map(([word, value]) => ({ labels: { ...more, [label]: word }, value }));
}

/** How far an incident is, in one word. Once Masakari has it, this is Masakari's word, unless VMs need somebody. */
function stateOf(incident: Incident, now: number): string {
	const { state, masakari_status = 'new', acknowledged } = incident;
	if (state !== 'notified') return state;
	if (acknowledged) return 'acknowledged';
	if (stillSendsHeartbeats(incident)) return 'alive';
	return masakari_status === 'ignored'
		? masakari_status
		: (recoveryProblem(incident, now) ?? masakari_status);
}

function hostMetrics(planned: Plan): Metric[] {
	const { view, world } = planned;
	const listed = Object.entries(world.snapshots).flatMap(([network, snapshot]) =>
		states.map((state) => {
			return { labels: { network, state }, value: Object.keys(snapshot[state]).length };
		}),
	);
	const held = Object.keys(view.hosts).flatMap((host) => {
		const closed = holdsOn(host, planned).map(({ gate }) => gate);
		// Each host counts once. If somebody asked for it to be held, nobody has to get up.
		return closed.find((gate) => gates[gate].wanted) ?? closed.slice(0, 1);
	});
	const findings = decideFindings(planned).filter(({ level }) => level === 2);
	const unrecovered = new Set(findings.filter(isUnrecovered).flatMap(({ host }) => host ?? []));
	const open = Object.entries(world.stored.incidents).map(([host, { value }]) => ({
		host,
		record: value,
	}));
	const opened = [...open, ...returnedProblems(world)].map(({ host, record }) => {
		return {
			labels: { host, state: stateOf(record, world.now) },
			value: Math.round(record.opened_at / 1000),
		};
	});
	return [
		gauge('hosts', listed),
		gauge('hosts_unrecovered', [{ value: unrecovered.size }]),
		gauge('hosts_held', counted('gate', held)),
		gauge('incident_opened_timestamp_seconds', opened),
	];
}

function controllerMetrics({ view, world }: Plan, version: string): Metric[] {
	const { digest, stored, now } = world;
	const pauses = Object.values(stored.paused?.value.pauses ?? {});
	const isPaused = pauses.some((pause) => isInForce(pause, now));
	const readable = Object.entries(view.networks).map(([network, error]) => {
		return { labels: { network }, value: error === null ? 1 : 0 };
	});
	return [
		gauge('build_info', [{ labels: { version, configuration: digest }, value: 1 }]),
		gauge('network_readable', readable),
		gauge('paused', [{ value: isPaused ? 1 : 0 }]),
	];
}

/** Every result is told as 0 before the first of it: Prometheus counts only what grows. */
const results = {
	notifications: ['accepted', 'refused', 'unsent', 'ambiguous'],
	recoveries: finalStatuses,
	fencing: ['proven', 'failed'],
} as const;

/** What all controllers together have done since the first one was installed. */
function totalMetrics({ stored }: World): Metric[] {
	const counter = (name: keyof Omit<Totals, 'version'>): Metric => {
		const none = Object.fromEntries(results[name].map((result) => [result, 0]));
		const all = Object.entries({ ...none, ...stored.totals?.value[name] });
		const samples = all.map(([result, value]) => ({ labels: { result }, value }));
		return { name: `${name}_total`, type: 'counter', samples };
	};
	return [counter('notifications'), counter('recoveries'), counter('fencing')];
}

/** Everything that one look of a controller tells in numbers, Masakari aside. */
export const decideMetrics = (planned: Plan, version: string): Metric[] => [
	...controllerMetrics(planned, version),
	...hostMetrics(planned),
	...totalMetrics(planned.world),
];

/** Whether Masakari answers, how far our clock is from its, and which hosts it would be told of. */
export function masakariMetrics(
	masakari: MasakariFacts,
	protection: ReturnType<typeof decideProtection>,
): Metric[] {
	const reasons = [...protection.values()].flatMap((lack) => lack?.reason ?? []);
	const offset = masakari.ok ? masakari.offsetMs : null;
	return [
		gauge('masakari_up', [{ value: masakari.ok ? 1 : 0 }]),
		gauge('clock_offset_seconds', offset === null ? [] : [{ value: offset / 1000 }]),
		gauge('hosts_protected', [{ value: protection.size - reasons.length }]),
		gauge('hosts_unprotected', counted('reason', reasons)),
	];
}

/** How a check ended, and when (wall ms). */
interface CheckRun {
	readonly exit: number;
	readonly findings?: readonly Finding[];
	readonly startedAt: number;
	readonly endedAt: number;
}

/** A check's own run: whether it runs at all is what an alert has to know first. */
export function checkMetrics(check: string, run: CheckRun): Metric[] {
	const { exit, findings = [], startedAt, endedAt } = run;
	const one = (value: number) => [{ labels: { check }, value }];
	const began = Math.round(startedAt / 1000);
	const found = ([2, 1] as const).flatMap((level) => {
		const codes = findings.filter((each) => each.level === level).map(({ code }) => code);
		return counted('code', codes, { check, level: levelNames[level] });
	});
	return [
		gauge('check_last_run_timestamp_seconds', one(began)),
		gauge('check_duration_seconds', one((endedAt - startedAt) / 1000)),
		gauge('check_status', one(exit)),
		gauge('check_findings', found),
	];
}

/** Something that has ended, and how. */
export type Ended = readonly [total: keyof Omit<Totals, 'version'>, result: string];

/** What has ended by this change of an incident. */
export function endedBy(before: Incident, after: Incident): Ended[] {
	const { outcome } = after.attempt;
	const { masakari_status: status, fencing } = after;
	const isFinal = status !== undefined && finalStatuses.includes(status);
	const isProven = fencing?.proven_at !== undefined && before.fencing?.proven_at === undefined;
	const hasFailed = (fencing?.failures ?? 0) > (before.fencing?.failures ?? 0);
	return [
		...(outcome && outcome !== before.attempt.outcome ? [['notifications', outcome] as const] : []),
		...(isFinal && status !== before.masakari_status ? [['recoveries', status] as const] : []),
		...(isProven ? [['fencing', 'proven'] as const] : []),
		...(hasFailed ? [['fencing', 'failed'] as const] : []),
	];
}

/** The totals with what has ended. */
export function addEnded(before: Totals | null, ended: readonly Ended[]): Totals {
	let totals: Totals = before ?? { version: 1, notifications: {}, recoveries: {}, fencing: {} };
	for (const [name, result] of ended) {
		const results = totals[name];
		totals = { ...totals, [name]: { ...results, [result]: (results[result] ?? 0) + 1 } };
	}
	return totals;
}
