/**
 * Sends a host on Ceph's blocklist the power-off that its BMC did not take. The rules are in
 * `decide/fencing/pending-power-off.ts`. A cycle claims a try in the record of the block, and a
 * separate process asks the BMC, Ceph and Nova, and then observes everything again.
 */

import { type Context, withLongNovaTimeout } from '../../context.ts';
import { withoutSignsOfReturn } from '../../decide/fencing/early-return.ts';
import {
	isPowerOffDue,
	runsCephDaemon,
	withPendingReading,
	withPendingTry,
} from '../../decide/fencing/pending-power-off.ts';
import { incidentAwaitingPowerOff } from '../../decide/finish-power-off.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { hasMoveWithoutCleanUp } from '../../decide/incident/evacuations.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import { type Plan, plan } from '../../decide/plan.ts';
import type { StepOf } from '../../decide/steps.ts';
import { putAnnotation, readStored, updateAnnotation, updateIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import { type Block, isLostFromBlocklist, type PendingPowerOff } from '../../model/block.ts';
import type { PendingPowerOffJob } from '../../model/fencing-job.ts';
import { isEvacuating } from '../../model/incident.ts';
import { isSchedulable } from '../../model/openstack.ts';
import type { SharedWorld, World } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';
import { alreadyExpired } from '../commit.ts';
import { makeRequestGuard, sendPowerOff } from './fencing-round.ts';

/** Does nothing if another run has changed the record of the block, and so may have claimed this try. */
export async function startPendingPowerOff(
	{ host, block }: StepOf<'finish-power-off'>,
	world: World,
	context: Context,
): Promise<void> {
	const claimed = { ...block, power_off: withPendingTry(host, block, world) };
	if (!(await putAnnotation(context, world.stored, 'blocked', host, claimed))) return;
	const job = { host, openedAt: block.opened_at, commitExpiresAt: alreadyExpired };
	await context.startFencingProcess({ kind: 'finish-power-off', ...job }, 0);
}

/** For a host that was seen off, and is about to be started. Its boot must not bring it another power-off. */
export async function endPendingPowerOff(
	host: string,
	{ stored }: World,
	{ kv }: Context,
): Promise<void> {
	if (!stored.annotations.blocked[host]) return;
	await updateAnnotation(
		kv,
		'blocked',
		host,
		(block) => block && { ...block, power_off: { tried_at: 0, ...block.power_off, is_over: true } },
	);
}

/**
 * Whether Nova shows now that the host gets no new VMs, and has old copies of evacuated VMs. With
 * `isBeforeMoves`, it need not have any yet.
 */
async function hasOnlyOldCopies(
	name: string,
	{ isBeforeMoves }: { readonly isBeforeMoves: boolean },
	context: Context,
): Promise<boolean> {
	const { nova } = withLongNovaTimeout(context);
	if (!nova) return false;
	const [service, records] = await Promise.all([
		nova.readService(name),
		nova.readEvacuations(name),
	]);
	if (!service.ok || !service.value || !records.ok) return false;
	return !isSchedulable(service.value) && (isBeforeMoves || hasMoveWithoutCleanUp(records.value));
}

/** Makes one try. If any answer is missing, a later try follows. */
export async function runPendingPowerOff(job: PendingPowerOffJob, context: Context): Promise<void> {
	const { host, openedAt } = job;
	const { ceph, clock, fence, log, uninterruptibleKv: kv } = context;
	const record = (update: (pending: PendingPowerOff) => PendingPowerOff) =>
		updateAnnotation(kv, 'blocked', host, (block): Block | null =>
			block?.opened_at === openedAt && block.power_off && !block.power_off.is_over
				? { ...block, power_off: update(block.power_off) }
				: block,
		);
	const reading = await fence.readPower(host);
	const last = unreturnedIncident(host, await readStored(context));
	const block = await record((pending) => withPendingReading(pending, reading, last, clock.now()));
	if (!ceph || reading.kind !== 'on' || block?.power_off?.up_since === undefined) return;
	const dueIncident = (world: SharedWorld) => {
		const found = incidentAwaitingPowerOff(host, world);
		const isDue = found?.opened_at === openedAt && isPowerOffDue(evaluateHost(host, world), world);
		return isDue ? found : null;
	};
	const { world } = plan(await observe(context));
	const incident = dueIncident(world);
	const daemons = incident && (await ceph('daemons'));
	if (!incident || !daemons?.ok) return;
	const { name } = incident;
	if (runsCephDaemon(host, daemons, world)) {
		await record((pending) => ({ ...pending, is_over: true }));
		log('warn', journalTexts.keptOnForCeph(name), { host });
		return;
	}
	// Without the block, the next move gives a disk two writers, so the power-off must come before it.
	const isBeforeMoves = isLostFromBlocklist(block) && isEvacuating(incident);
	// The guard asks Nova after the BMC has answered, because the host may have rebooted meanwhile.
	let hasCopies = false;
	const isAllowed = makeRequestGuard(
		context,
		job,
		(current: Plan) => hasCopies && dueIncident(current.world) !== null,
		async () => {
			hasCopies = await hasOnlyOldCopies(name, { isBeforeMoves }, context);
		},
	);
	// Only the process whose `sent_at` is stored sends it, because a slow try can outlast its claim.
	const sentAt = clock.now();
	const store = async () => {
		const stored = await record((pending) => ({ sent_at: sentAt, ...pending }));
		if (stored?.power_off?.sent_at !== sentAt) return false;
		log('warn', journalTexts.poweringOffBlocked(name), { host, decision: 'off' });
		// Our power-off must not count as a second failure of the host.
		await updateIncident(kv, host, (open) =>
			open.opened_at === openedAt ? withoutSignsOfReturn(open) : open,
		);
		return true;
	};
	const { result, isSent } = await sendPowerOff(context, host, isAllowed, store);
	await record(({ sent_at, ...pending }) => {
		if (sent_at !== sentAt) return { ...pending, ...(sent_at !== undefined && { sent_at }) };
		return isSent ? { ...pending, sent_at, is_over: true } : pending;
	});
	if (isSent && !result.ok)
		log('warn', journalTexts.powerOffFailed(name), { host, reason: result.error });
}
