/**
 * Operators often disable a host in Nova, move its VMs away and reset it, without setting a
 * maintenance. Such a host is "drained", and its outage counts as planned. The first reading of its
 * VMs decides that (`decide/vms/update.ts`). Until Nova has answered, no host counts as drained.
 */

import { vmListOf } from '../../model/stored-vm-lists.ts';
import type { Stored } from '../../model/world.ts';

/** Whether the host is down, and was drained when it went down. A recovery that has begun goes on. */
export function isDrained(host: string, stored: Stored): boolean {
	const { is_drained, back_at, vms } = vmListOf(host, stored) ?? {};
	// Compat 0.7.0: a list that it has stored can have both the mark and a VM.
	return !!is_drained && vms?.length === 0 && back_at === undefined && !stored.incidents[host];
}
