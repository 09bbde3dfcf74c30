/** Reads Cinder's pools, and stores what follows from them. `decide/fencing/cinder-pools.ts` has the rules. */

import type { Context } from '../../context.ts';
import { withPoolsReading } from '../../decide/fencing/cinder-pools.ts';
import { updateAnnotation } from '../../kv/store.ts';
import { cinderPoolsKey } from '../../model/cinder.ts';
import { needsPools } from '../../model/settings.ts';

/** A failure of Cinder is stored, so only a failure of KV makes this function throw. */
export async function refreshPools({ readPools, settings, clock, kv }: Context): Promise<void> {
	if (!readPools || !needsPools(settings)) return;
	const reading = await readPools();
	await updateAnnotation(kv, 'pools', cinderPoolsKey, (before) =>
		withPoolsReading(before, reading, clock.now()),
	);
}
