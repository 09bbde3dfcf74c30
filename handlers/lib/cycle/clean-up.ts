/** Deletes the keys that nothing needs any more. */

import type { Context } from '../context.ts';
import { outdatedHistoryKeys } from '../decide/closing.ts';
import { isOwnShutdownOver } from '../decide/host/shutdown.ts';
import { deleteIfUnchanged } from '../kv/transactions.ts';
import type { World } from '../model/world.ts';
import { outdatedAnnotations } from './outdated-keys.ts';

/**
 * Deletes outdated history records and annotations. It also deletes the maintenance that this
 * controller set for itself when it shut down, once it is healthy again. This needs no lock:
 * nothing depends on these keys any more, and nothing is deleted if one of them has changed since
 * it was read.
 */
export const deleteOutdatedKeys = (world: World, { kv }: Context): Promise<void> =>
	deleteIfUnchanged(kv, world.stored, {
		records: outdatedHistoryKeys(world.stored, world.now),
		annotations: outdatedAnnotations(world),
		maintenances: isOwnShutdownOver(world) ? [world.self] : [],
	});
