/** The gate `migration`: it holds a host while a VM of it is in a harmful step of a migration (I26). */

import type { Cause } from '../../model/hold.ts';
import { isHarmful, isMarkOf } from '../../model/migration.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { markedVmsOf } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';

/**
 * The stored marks decide. A migration that has begun since the last reading of the list has none yet, so
 * the last check before a request adds those that Nova shows then. After a notification it is too late.
 */
export function migrationHold({ host, incident }: HostFacts, world: World): Cause | null {
	if (world.settings.fencing.mode === 'none' || incident?.state === 'notified') return null;
	const list = vmListOf(host, world.stored);
	const unmarked = (world.migratingVms?.get(host) ?? []).filter(
		(vm) => !list?.migrations?.some((mark) => isHarmful(mark) && isMarkOf(mark, vm)),
	);
	const vms = [...markedVmsOf(list).filter(isHarmful), ...unmarked];
	return vms.length > 0 ? { kind: 'moves-vms', vms } : null;
}
