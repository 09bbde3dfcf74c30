/**
 * Nova gives a VM's ports and volumes to the destination of a move before the guest runs there, and does not
 * take them back if the move breaks off. On its old host such a VM would be `ACTIVE` without a network, which
 * would end its alarm. So it is left down until an operator has repaired it.
 *
 * During a live migration a volume has an attachment on both hosts, and only the source deletes its own. If the
 * source fails, Cinder refuses that volume to every host, so that no evacuation can succeed.
 */

import { hasReachedDestination } from '../../decide/incident/evacuations.ts';
import type { NovaResult } from '../../io/openstack/nova-result.ts';
import type { Evacuation, Migration } from '../../model/openstack.ts';
import type { Decision } from '../decide/restart.ts';

export interface Binding {
	/** `unused-attachment`: Cinder has it for this VM, and Nova uses another. */
	readonly kind: 'port' | 'volume' | 'unused-attachment';
	readonly id: string;
	/** Empty if it is bound nowhere. A volume has several only if Nova does not say which attachment it uses. */
	readonly hosts: readonly string[];
	/** Set for a port whose binding names a PCI device of its host, as with SR-IOV. */
	readonly hasPciAddress?: true;
}

export const isUnusedAttachment = ({ kind }: Binding): boolean => kind === 'unused-attachment';

/** Never throws. */
export type ReadBindings = (vm: string) => Promise<NovaResult<readonly Binding[]>>;

/** The bindings that an operator must repair, or why they are unknown. */
export type StrayBindings = NovaResult<readonly Binding[]>;

export interface PlacedVm {
	readonly id: string;
	readonly host: string;
}

/** In these statuses, Nova has taken a live migration to its end, or has rolled it back. */
const cleanStatuses = ['completed', 'failed', 'cancelled'];

/** Whether another host has begun to rebuild the VM, or a live migration of it has broken off. */
export const mayHaveMovedBindings = (
	{ id, host }: PlacedVm,
	evacuations: readonly Evacuation[],
	migrations: readonly Migration[],
): boolean =>
	evacuations.some((one) => one.vm === id && one.to !== host && hasReachedDestination(one)) ||
	migrations.some(
		({ vm, type, to, status }) =>
			vm === id && type === 'live-migration' && !!to && !cleanStatuses.includes(status),
	);

/** Returns null if there are none. An evacuation binds ports and volumes anew, so only an unused attachment is in its way. */
export async function readStrayBindings(
	{ id, host }: PlacedVm,
	next: Exclude<Decision['kind'], 'leave'>,
	readBindings: ReadBindings,
): Promise<StrayBindings | null> {
	const bindings = await readBindings(id);
	if (!bindings.ok) return bindings;
	const value = bindings.value.filter(
		(one) => isUnusedAttachment(one) || (next === 'start' && !one.hosts.includes(host)),
	);
	return value.length > 0 ? { ok: true, value } : null;
}
