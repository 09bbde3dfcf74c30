/** What people are woken for, or told of, as one controller sees it now. `outbox.ts` makes one event of each. */

import { evaluateHost } from '../decide/host/evaluate.ts';
import { liveViews, returnedAt } from '../decide/host/state.ts';
import { silentControllers } from '../decide/host/vote.ts';
import type { Plan } from '../decide/plan.ts';
import { stillSendsHeartbeats } from '../decide/recovery/compute-service.ts';
import { lastClosed } from '../decide/recovery/return-to-service.ts';
import { eventMessages } from '../messages/events.ts';
import { levelNames } from '../messages/findings.ts';
import type { Message } from '../messages/text.ts';
import type { Code, Finding, Level } from '../model/finding.ts';
import { type ClosedIncident, hostOfRecord, type Incident } from '../model/incident.ts';
import type { View } from '../model/kv.ts';
import { type Stored, type World, wallTime } from '../model/world.ts';
import { finding } from './findings.ts';
import { decideFindings, isUnrecovered } from './pipeline-check.ts';

/** Receivers choose by these names, so they stay. */
export type EventKind =
	| 'host-waits'
	| 'host-recovered'
	| 'recovery-failed'
	| 'host-back'
	| 'controller-fails'
	| 'test';

/** A reason for an event. */
export interface EventTrigger extends Message {
	readonly kind: EventKind;
	/** Tells it from others of its kind. All controllers come to the same words. */
	readonly about: readonly (string | number)[];
	readonly level: 'info' | 'warning' | 'critical';
	readonly code: Code | null;
	/** Lower-cased. */
	readonly host: string | null;
	/** It has to last this long first. */
	readonly patienceMs?: number;
	/** The controller that has acted, and so sends it. */
	readonly actor?: string;
}

/** How long a power-off, a restart of a controller, and an outage of Masakari may take without waking anybody, ms. */
const [powerOffMs, restartMs, masakariMs] = [30_000, 60_000, 120_000];

/** An outage that ended earlier than this is no news, ms. */
const newsMs = 3_600_000;

function occasionOf(kind: EventKind, about: EventTrigger['about'], found: Finding): EventTrigger {
	const { level, code, host, text, fix } = found;
	return { kind, about, level: levelNames[level], code, host, text, fix };
}

/** Whether a host died by surprise, and the check only warns because of a pause or of mode observe. */
function isHeldQuietly({ why }: Finding): boolean {
	const gates = 'holds' in why ? why.holds.map(({ gate }) => gate) : [];
	if (gates.includes('maintenance') || gates.includes('leaving')) return false;
	return gates.includes('paused') || gates.includes('mode');
}

function ofWaitingHost(found: Finding): EventTrigger[] {
	const { host, level, code } = found;
	if (host === null || !isUnrecovered(found) || (level === 1 && !isHeldQuietly(found))) return [];
	const patienceMs = level === 2 && code.startsWith('held-by-') ? 0 : powerOffMs;
	return [{ ...occasionOf('host-waits', [host, level], found), patienceMs }];
}

const failures: readonly Code[] = ['recovery-failed', 'recovery-stalled', 'vms-run-twice'];

function ofFailedRecovery(found: Finding, stored: Stored): EventTrigger[] {
	const { host, code } = found;
	if (host === null || !failures.includes(code)) return [];
	const incident = stored.incidents[host]?.value ?? lastClosed(host, stored)?.record;
	if (!incident) return [];
	const occasion = occasionOf('recovery-failed', [host, incident.opened_at, code], found);
	return [{ ...occasion, actor: incident.attempt.controller }];
}

function ofRecovery(host: string, incident: Incident): EventTrigger[] {
	const { name, masakari_status: status, uuid = null, vms = null, opened_at, attempt } = incident;
	if (status !== 'finished' || vms?.running !== vms?.total || stillSendsHeartbeats(incident))
		return [];
	const found = finding('host-reported', 1, { name, uuid, status, vms });
	const occasion = occasionOf('host-recovered', [host, opened_at], found);
	return [{ ...occasion, host, level: 'info', actor: attempt.controller }];
}

/** The end of the outage that began at `since`. A host that was reported gets no VMs until it is returned. */
export function hostBackTrigger(host: string, since: number, needsReturn = false): EventTrigger {
	const words = eventMessages.back(host, needsReturn);
	return { kind: 'host-back', about: [host, since], level: 'info', code: null, host, ...words };
}

function ofReturn(
	host: string,
	record: ClosedIncident,
	findings: readonly Finding[],
): EventTrigger {
	const { name, state, opened_at, served_at, attempt } = record;
	const back = hostBackTrigger(host, opened_at, state === 'notified' && served_at === undefined);
	const stopped = findings.find(({ code, why }) => code === 'vms-stopped' && why.name === name);
	const occasion =
		stopped && state !== 'notified' ? occasionOf(back.kind, back.about, stopped) : back;
	return { ...occasion, host, actor: attempt.controller };
}

/** A controller that cannot work. */
export const monitorFailingTrigger = (
	found: Finding,
	...about: readonly string[]
): EventTrigger => ({
	...occasionOf('controller-fails', [found.code, ...about, found.level], found),
	patienceMs: found.code === 'controller-cannot-notify' ? masakariMs : restartMs,
});

/** A trouble that several controllers have is one occasion. It is critical if all have it. */
function ofControllers(world: World): EventTrigger[] {
	const { settings, stored } = world;
	const views = liveViews(world);
	if (views.length === 0) return [monitorFailingTrigger(finding('no-controller-works', 2, {}))];
	const firstWith = (errorOf: (name: string, view: View) => string | null | undefined) => {
		const ill = views.flatMap(([controller, view]) => {
			const error = errorOf(controller, view);
			return error ? [{ controller, error }] : [];
		});
		const level: Level = ill.length === views.length ? 2 : 1;
		return ill.slice(0, 1).map((why) => ({ level, why }));
	};
	return [
		...silentControllers(world).map((controller) =>
			monitorFailingTrigger(finding('controller-silent', 1, { controller }), controller),
		),
		...firstWith((name) => stored.notifiers[name]?.value.faults[0]).map(({ level, why }) =>
			monitorFailingTrigger(finding('controller-cannot-notify', level, why)),
		),
		...settings.networks.flatMap((network) =>
			firstWith((_, view) => view.networks[network]).map(({ level, why }) =>
				monitorFailingTrigger(finding('network-unreadable', level, { ...why, network }), network),
			),
		),
	];
}

/** What is wrong in KV, and stands in the way of every controller. */
const blocking: readonly Code[] = ['lock-stuck', 'key-unreadable', 'key-too-new'];

/** What one look means for the events. */
export interface Sight {
	readonly occasions: readonly EventTrigger[];
	/** Whether a host lives again that this `witness` had seen dead. */
	readonly isBack: (host: string, witness: string) => boolean;
}

/** All that people should hear of now. */
export function decideSight(planned: Plan, kvPrefix?: string): Sight {
	const { world, view } = planned;
	const { stored, self, settings, uptime } = world;
	const now = wallTime(world.now, world.masakari);
	const findings = decideFindings(planned, kvPrefix);
	const ended = Object.entries(stored.history).flatMap(([key, { value }]) => {
		if (value.reason !== 'returned' || now - value.closed_at > newsMs) return [];
		const host = hostOfRecord(key, value);
		return [...ofRecovery(host, value), ofReturn(host, value, findings)];
	});
	return {
		occasions: [
			...ofControllers(world),
			...findings
				.filter(({ code }) => blocking.includes(code))
				.map((one) => monitorFailingTrigger(one)),
			...ended,
			...findings.flatMap((found) => ofFailedRecovery(found, stored)),
			...Object.entries(stored.incidents).flatMap(([host, { value }]) => ofRecovery(host, value)),
			...findings.flatMap(ofWaitingHost),
		],
		isBack: (host, witness) => {
			// Controllers that see a host differently would call it dead and back in turns.
			if (witness !== self && stored.views[witness]) return false;
			if (stored.incidents[host] || evaluateHost(host, world).verdict !== 'none') return false;
			return (uptime - (returnedAt(view.hosts[host]) ?? -Infinity)) * 1000 >= settings.confirmMs;
		},
	};
}
