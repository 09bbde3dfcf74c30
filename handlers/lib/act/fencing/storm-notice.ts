/**
 * Stores the notices that precede the fencing of hosts that failed together. The rules are in
 * `decide/gates/storm-notice.ts`.
 */

import type { Context } from '../../context.ts';
import { nextNotices, type StormNotices, storedNotices } from '../../decide/gates/storm-notice.ts';
import type { Plan } from '../../decide/plan.ts';
import { updateAnnotation } from '../../kv/store.ts';
import { isSameJson } from '../../model/world.ts';

/** Applies `update` to the notices in KV. It is called again after a write conflict. */
export async function updateNotices(
	{ kv, settings }: Context,
	update: (before: StormNotices) => StormNotices,
): Promise<void> {
	await updateAnnotation(kv, 'storm-notices', settings.hub, (last) => {
		const hosts = update(last?.hosts ?? {});
		if (Object.keys(hosts).length === 0) return null;
		return isSameJson(hosts, last?.hosts) ? last : { version: 1, hosts };
	});
}

/** Gives, renews and withdraws notices as the plan says. Most plans need no request to KV for that. */
export async function storeNotices(
	{ world, stormHoldEnds }: Plan,
	context: Context,
): Promise<void> {
	const update = (before: StormNotices) => nextNotices(before, stormHoldEnds, world.now);
	const observed = storedNotices(world);
	if (update(observed) !== observed) await updateNotices(context, update);
}
