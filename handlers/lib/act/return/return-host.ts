/**
 * Returns a recovered host to service: undoes the changes that its recovery made in Nova and
 * Masakari.
 */

import type { Context } from '../../context.ts';
import { unrecordedBlocks } from '../../decide/fencing/block.ts';
import { isOpenEvacuation } from '../../decide/incident/evacuations.ts';
import {
	awaitsReturnToService,
	lastClosedIncident,
} from '../../decide/incident/return-to-service.ts';
import type { UpdateResult } from '../../io/openstack/masakari-client.ts';
import type { NovaFailure } from '../../io/openstack/nova-result.ts';
import { putAnnotation, readStored, updateClosedIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import { reasons } from '../../messages/reasons.ts';
import { hostOfRecord } from '../../model/history.ts';
import type { SegmentHost } from '../../model/openstack.ts';
import { baselineOf } from '../../model/stored-vm-lists.ts';
import type { Stored } from '../../model/world.ts';
import { failureReasonOf, readAllVms } from '../../observe/nova.ts';
import { refreshHeartbeats } from '../../observe/observe.ts';
import { liftBlock } from '../fencing/block.ts';
import { nextReturnStep, type ReturnStep } from './return-steps.ts';

/**
 * Turns a failed request into a step. A missing permission (401, 403) or an unknown Nova address
 * (status 0) needs an operator. Any other error may clear by itself.
 */
const stepAfterError = (failure: NovaFailure) =>
	({
		kind: failureReasonOf(failure) === 'refused' ? 'refuse' : 'wait',
		why: failure.error,
	}) as const;

/** Returns the name under which KV has a host of Masakari. */
function nameInKv({ name }: SegmentHost, stored: Stored): string {
	const lastClosed = lastClosedIncident(name.toLowerCase(), stored);
	return lastClosed ? hostOfRecord(lastClosed.key, lastClosed.record) : name.toLowerCase();
}

/** Returns the host's baseline in KV, which may be from an earlier outage. */
export const storedBaseline = (host: SegmentHost, stored: Stored) =>
	stored.annotations.before[nameInKv(host, stored)]?.value;

async function readNextStep(
	host: SegmentHost,
	stored: Stored,
	context: Context,
	origin: { readonly lacksRequiredBaseline: boolean; readonly isByOperator: boolean },
): Promise<ReturnStep> {
	const { nova } = context;
	const facts = { host, before: storedBaseline(host, stored), ...origin };
	if (nova === null) return nextReturnStep({ ...facts, evacuations: [] });
	const service = await nova.readService(host.name);
	if (!service.ok) return stepAfterError(service);
	const tracked = service.value?.isForcedDown ? await refreshHeartbeats(context) : null;
	const heartbeats = tracked?.heartbeats.get(nameInKv(host, stored));
	const evacuations = await nova.readEvacuations(host.name);
	if (!evacuations.ok) return stepAfterError(evacuations);
	const returning = {
		...facts,
		service: service.value,
		heartbeats,
		evacuations: evacuations.value,
	};
	const step = nextReturnStep(returning);
	// A failed listing must not delay the end of a maintenance in Masakari, which protects the host again.
	if (step.kind === 'end-maintenance' || !evacuations.value.some(isOpenEvacuation)) return step;
	const vms = await readAllVms(host.name, nova);
	return vms.ok ? nextReturnStep({ ...returning, vmsOnHost: vms.value }) : stepAfterError(vms);
}

/** Whether there is a baseline from before the host's last recovery. */
function hasBaseline({ name }: SegmentHost, stored: Stored): boolean {
	const lastClosed = lastClosedIncident(name.toLowerCase(), stored);
	return (
		!!lastClosed &&
		!!baselineOf(hostOfRecord(lastClosed.key, lastClosed.record), lastClosed.record, stored)
	);
}

/** Returns KV with a record of the host's block, if Ceph has one of which KV knows nothing (I16). */
async function withUnrecordedBlock(host: string, stored: Stored, context: Context) {
	const { ceph, settings, kv } = context;
	const { block: network } = settings.fencing;
	if (!ceph || network === undefined || stored.annotations.blocked[host]) return stored;
	const found = await ceph('blocks');
	if (!found.ok) return { kind: 'wait', why: reasons.cephUnreadable(found.error) } as const;
	const blocks = unrecordedBlocks(found.addresses, stored.snapshots[network]?.value, stored);
	const block = new Map(blocks).get(host);
	if (block === undefined) return stored;
	await putAnnotation(context, stored, 'blocked', host, block);
	return readStored({ kv });
}

/** Whether the host was a reserved one until the recovery that has put it on maintenance. */
function wasReserved(host: SegmentHost, stored: Stored): boolean {
	const last = lastClosedIncident(host.name.toLowerCase(), stored)?.record;
	if (!host.on_maintenance || !last || !awaitsReturnToService(last)) return false;
	return baselineOf(nameInKv(host, stored), last, stored)?.was_reserved === true;
}

/** The end of a return. `host` is the host as Masakari has it now. */
export interface ReturnedHost {
	readonly kind: 'done';
	readonly host: SegmentHost;
}

const stepTexts = {
	enable: journalTexts.enabledInNova,
	'force-up': journalTexts.forcedUp,
	'end-maintenance': journalTexts.offMaintenance,
};

/** One pass changes Masakari, one changes Nova, and the last finds both done. */
const maxPasses = 3;

/**
 * Takes all steps that are possible now for a host that is healthy in Consul, passes a message for
 * each to `printProgress`, and returns the final step. It is idempotent: a host that is in service
 * is not changed. `initiator` is `person` for an operator's command, and `itself` for an automatic
 * return. Without a baseline the host may have been disabled by an operator, so only the command
 * enables it.
 */
export async function undoRecovery(
	host: SegmentHost,
	stored: Stored,
	context: Context,
	printProgress: (text: string) => void,
	initiator: 'person' | 'itself',
): Promise<ReturnedHost | Extract<ReturnStep, { kind: 'wait' | 'refuse' }>> {
	// The block comes first, because no VM could open its disk on the host.
	const name = nameInKv(host, stored);
	const withBlock = await withUnrecordedBlock(name, stored, context);
	if ('why' in withBlock) return withBlock;
	if (withBlock.annotations.blocked[name]) {
		const obstacle = await liftBlock(name, withBlock, context);
		if (obstacle) return obstacle;
		if (initiator === 'person') printProgress(journalTexts.unblocked);
	}
	const lacksBaseline = !hasBaseline(host, stored);
	let current: SegmentHost = wasReserved(host, stored) ? { ...host, reserved: true } : host;
	for (let pass = 0; pass < maxPasses; pass++) {
		const step = await readNextStep(current, stored, context, {
			lacksRequiredBaseline: lacksBaseline && initiator === 'itself',
			isByOperator: initiator === 'person',
		});
		if (step.kind === 'done') {
			await recordInService(host, stored, context);
			return { kind: 'done', host: current };
		}
		if (step.kind === 'wait' || step.kind === 'refuse') return step;
		const answer = await applyStep(step, current, context);
		if (!answer.ok && step.kind === 'end-maintenance' && answer.status === 409)
			return { kind: 'wait', why: reasons.segmentInUse };
		if (!answer.ok) return stepAfterError(answer);
		if (step.kind === 'end-maintenance') current = { ...current, on_maintenance: false };
		printProgress(stepTexts[step.kind]);
		if (lacksBaseline && step.kind === 'enable' && !step.service.isEnabled)
			printProgress(reasons.enabledWithoutBaseline(host.name));
	}
	return { kind: 'wait', why: reasons.changeNotShown };
}

async function applyStep(
	step: Extract<ReturnStep, { kind: keyof typeof stepTexts }>,
	host: SegmentHost,
	{ nova, masakari }: Context,
): Promise<UpdateResult> {
	if (step.kind === 'end-maintenance') return masakari.endMaintenance(host);
	if (!nova) return { ok: true };
	return step.kind === 'enable' ? nova.returnToService(step.service) : nova.forceUp(step.service);
}

/**
 * Records that the host is back in service (`served_at`). If it is disabled after this, the
 * recovery is not the cause.
 */
export async function recordInService(
	{ name }: SegmentHost,
	stored: Stored,
	{ kv, clock }: Context,
) {
	const lastClosed = lastClosedIncident(name.toLowerCase(), stored);
	if (!lastClosed || lastClosed.record.served_at !== undefined) return;
	const served_at = clock.now();
	await updateClosedIncident(kv, lastClosed.key, (closed) => ({ ...closed, served_at }));
}
