/**
 * Keeps `drains/<host>/`, which says which of Nova's migration records belong to the host's last drain. Those
 * records show neither who has asked for them nor why. If the key is lost, `--move-back` moves nothing.
 */

import type { EpochMs } from '#core/base/time.ts';
import { updateAnnotation } from '#core/kv/store.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import { moveBackWindowMs } from '#core/model/drain.ts';
import type { ComputeService } from '#core/model/openstack.ts';
import type { Stored } from '#core/model/world.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { endOfDrain } from './decide/obstacles.ts';
import { askNova, patiently, type Waiter } from './patience.ts';

/** A run on a host that is still disabled continues its drain. So this comes before the host is disabled. */
export async function noteRunBegins(host: string, service: ComputeService, waiter: Waiter) {
	const { kv, clock } = waiter.operator;
	const earlier = await askNova(waiter, (nova) => nova.readMigrations({ host: service.host }));
	// The ids grow within a cell, and so need no clock.
	const after_record = earlier.reduce((last, { id }) => Math.max(last, id), 0);
	await patiently(waiter, () =>
		updateAnnotation(kv, 'drains', host, (before) => {
			const at = clock.now();
			const isOpen = before && before.ended_at === undefined && at - before.at < moveBackWindowMs;
			return isOpen && !service.isEnabled
				? { ...before, at }
				: { version: 1, after_record, records: [], at };
		}),
	);
}

/** A colleague may migrate VMs away from the same host, during a run or between two. So each of ours is noted. */
export async function noteMigration(host: string, record: number, waiter: Waiter) {
	const { kv, clock } = waiter.operator;
	const withRecord = (before: DrainRecord | null) =>
		before && { ...before, records: [...before.records, record], at: clock.now() };
	await patiently(waiter, () => updateAnnotation(kv, 'drains', host, withRecord));
}

export async function noteDrainIsOver(host: string, ended_at: EpochMs, waiter: Waiter) {
	const withEnd = (before: DrainRecord | null) => before && { ...before, ended_at };
	await patiently(waiter, () => updateAnnotation(waiter.operator.kv, 'drains', host, withEnd));
}

/**
 * A host that is enabled has left its last drain, although nobody may have noted that. If it is disabled again for a
 * maintenance, that drain would seem to have lasted until now, and `--move-back` would undo it.
 */
export async function endForgottenDrains(
	services: readonly (readonly [string, ComputeService])[],
	{ annotations }: Stored,
	{ kv, clock }: OperatorContext,
) {
	for (const [host, service] of services) {
		if (!service.isEnabled || !annotations.drains[host]) continue;
		const withEnd = (before: DrainRecord | null) =>
			before && { ...before, ended_at: endOfDrain(before, service, clock.now()) };
		await updateAnnotation(kv, 'drains', host, withEnd);
	}
}
