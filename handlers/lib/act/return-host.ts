/** Returns a host to service: undoes what its recovery has done in Nova and Masakari. */

import type { Context } from '../context.ts';
import { baselineOf } from '../decide/recovery/baseline.ts';
import {
	lastClosed,
	mayReturn,
	nextReturn,
	type ReturnStep,
} from '../decide/recovery/return-to-service.ts';
import type { Changed } from '../io/openstack/masakari-client.ts';
import { reasons } from '../messages/reasons.ts';
import type { Finding } from '../model/finding.ts';
import { hostOfRecord } from '../model/incident.ts';
import type { SegmentHost } from '../model/openstack.ts';
import type { Stored } from '../model/world.ts';
import { finding } from '../report/findings.ts';
import { journal } from '../report/journal.ts';
import { updateClosed } from '../store.ts';

/** Only a person can give a right that is missing, or say where Nova is; all else may come by itself. */
function unanswered({ error, status = 500 }: { readonly error: string; readonly status?: number }) {
	return { kind: [0, 401, 403].includes(status) ? 'refuse' : 'wait', why: error } as const;
}

async function decide(
	host: SegmentHost,
	stored: Stored,
	{ nova, clock }: Context,
): Promise<ReturnStep> {
	const name = host.name.toLowerCase();
	const last = lastClosed(name, stored);
	const backAt = last?.record.closed_at ?? 0;
	const before =
		stored.annotations.before[last ? hostOfRecord(last.key, last.record) : name]?.value;
	const known = { host, before, backAt, now: clock.now() };
	if (nova === null) return nextReturn({ ...known, evacuations: [] });
	const service = await nova.readService(host.name);
	if (!service.ok) return unanswered(service);
	const evacuations = await nova.readEvacuations(host.name);
	if (!evacuations.ok) return unanswered(evacuations);
	return nextReturn({ ...known, service: service.value, evacuations: evacuations.value });
}

/** Whether it is known what Nova said of this host before its last recovery. */
function isBeforeKnown({ name }: SegmentHost, stored: Stored): boolean {
	const last = lastClosed(name.toLowerCase(), stored);
	return !!last && !!baselineOf(hostOfRecord(last.key, last.record), last.record, stored);
}

/** One change in Nova, then one in Masakari, and a look that finds both done. */
const looks = 3;

/**
 * Does what can be done now for a host that Consul has well, tells it, and returns what is next. All of it may be done
 * again: a host that is in service stays as it is. Only a person enables a host that an operator may have disabled.
 */
export async function returnToService(
	host: SegmentHost,
	stored: Stored,
	context: Context,
	tell: (text: string) => void,
	by: 'person' | 'itself',
): Promise<Extract<ReturnStep, { kind: 'done' | 'wait' | 'refuse' }>> {
	let known = host;
	for (let look = 0; look < looks; look++) {
		const step = await decide(known, stored, context);
		if (step.kind === 'done') {
			await recordServed(host, stored, context);
			return step;
		}
		if (step.kind === 'wait' || step.kind === 'refuse') return step;
		const isBlind =
			step.kind === 'enable' && !step.service.isEnabled && !isBeforeKnown(host, stored);
		if (isBlind && by === 'itself')
			return { kind: 'refuse', why: reasons.beforeUnknown(host.name) };
		const answer = await change(step, host, context);
		if (!answer.ok) return unanswered(answer);
		if (step.kind === 'end-maintenance') known = { ...host, on_maintenance: false };
		tell(step.kind === 'enable' ? journal.enabled : journal.offMaintenance);
		if (isBlind) tell(reasons.enabledBlindly(host.name));
	}
	return { kind: 'wait', why: reasons.changeNotShown };
}

async function change(
	step: Extract<ReturnStep, { kind: 'enable' | 'end-maintenance' }>,
	host: SegmentHost,
	{ nova, masakari }: Context,
): Promise<Changed> {
	if (step.kind === 'end-maintenance') return masakari.endMaintenance(host);
	return nova ? nova.returnToService(step.service) : { ok: true };
}

/** Keeps that it was returned: whoever takes it out of service from now on has other reasons. */
async function recordServed({ name }: SegmentHost, stored: Stored, { kv, clock }: Context) {
	const last = lastClosed(name.toLowerCase(), stored);
	if (!last || last.record.served_at !== undefined) return;
	const served_at = clock.now();
	await updateClosed(kv, last.key, (closed) => ({ ...closed, served_at }));
}

/** Returns hosts to service that are back and have been quiet for ten minutes. What stands against that is said. */
export async function returnQuietHosts(
	hosts: readonly SegmentHost[],
	stored: Stored,
	context: Context,
): Promise<Finding[]> {
	const found: Finding[] = [];
	for (const host of hosts) {
		const { name } = host;
		if (!mayReturn(name.toLowerCase(), stored, context.clock.now())) continue;
		const tell = (text: string) => context.log('info', text, { host: name });
		const next = await returnToService(host, stored, context, tell, 'itself');
		if (next.kind === 'done') continue;
		found.push(finding('return-waits', 1, { name, error: next.why }));
	}
	return found;
}
