/**
 * Keeps `drains/<host>/`, which says which of Nova's migration records belong to the host's last drain. Those
 * records show neither who has asked for them nor why. If the key is lost, `--move-back` moves nothing.
 */

import { updateAnnotation } from '#core/kv/store.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import type { ComputeService } from '#core/model/openstack.ts';

import { askNova, patiently, type Waiter } from './patience.ts';

/** The ids grow within a cell, and so need no clock. */
async function readLastRecordId(name: string, waiter: Waiter): Promise<number> {
	const records = await askNova(waiter, (nova) => nova.readMigrations({ host: name }));
	return records.reduce((last, { id }) => Math.max(last, id), 0);
}

/** A run on a host that is still disabled continues its drain. So this comes before the host is disabled. */
export async function noteRunBegins(host: string, service: ComputeService, waiter: Waiter) {
	const lastId = await readLastRecordId(service.host, waiter);
	await patiently(waiter, () =>
		updateAnnotation(waiter.operator.kv, 'drains', host, (before) => {
			const goesOn = before && before.ended_at === undefined && !service.isEnabled;
			return { version: 1, after_record: goesOn ? before.after_record : lastId };
		}),
	);
}

export async function noteRunEnds(host: string, name: string, waiter: Waiter) {
	const last_record = await readLastRecordId(name, waiter);
	await patiently(waiter, () =>
		updateAnnotation(waiter.operator.kv, 'drains', host, (before) => ({
			...(before ?? { version: 1, after_record: last_record }),
			last_record,
		})),
	);
}

/** A run that was killed has not noted its end, so that is made up for. */
export async function noteDrainIsOver(
	host: string,
	name: string,
	drain: DrainRecord,
	waiter: Waiter,
) {
	const { kv, clock } = waiter.operator;
	const last_record = drain.last_record ?? (await readLastRecordId(name, waiter));
	const ended = { ...drain, last_record, ended_at: clock.now() };
	await patiently(waiter, () => updateAnnotation(kv, 'drains', host, () => ended));
}
