/**
 * Nova gives a VM's ports and volumes to the destination before it starts the guest there, and does not
 * take them back if that fails. On its old host such a VM would be `ACTIVE` without a network, which
 * would end its alarm. So it is left down until an operator has repaired it.
 */

import { hasReachedDestination } from '../../decide/incident/evacuations.ts';
import type { NovaResult } from '../../io/openstack/nova-result.ts';
import type { Evacuation } from '../../model/openstack.ts';

export interface Binding {
	readonly kind: 'port' | 'volume';
	readonly id: string;
	/** Empty if it is bound nowhere. A volume can have several attachments for one VM. */
	readonly hosts: readonly string[];
	/** Set for a port whose binding names a PCI device of its host, as with SR-IOV. */
	readonly hasPciAddress?: true;
}

/** Never throws. */
export type ReadBindings = (vm: string) => Promise<NovaResult<readonly Binding[]>>;

/** The ports and volumes that are not bound to their VM's host, or why that is unknown. */
export type StrayBindings = NovaResult<readonly Binding[]>;

export interface PlacedVm {
	readonly id: string;
	readonly host: string;
}

/** Returns null if there are none. Nothing is read unless another host has begun to rebuild the VM. */
export async function readStrayBindings(
	{ id, host }: PlacedVm,
	evacuations: readonly Evacuation[],
	readBindings: ReadBindings,
): Promise<StrayBindings | null> {
	const rebuilds = evacuations.filter(hasReachedDestination);
	if (!rebuilds.some(({ vm, to }) => vm === id && to !== host)) return null;
	const bindings = await readBindings(id);
	if (!bindings.ok) return bindings;
	const value = bindings.value.filter(({ hosts }) => !hosts.includes(host));
	return value.length > 0 ? { ok: true, value } : null;
}
