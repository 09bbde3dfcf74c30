/** Decides whether a block in Ceph is all that keeps old copies of a host's VMs from writing. */

import { wasMasakariNeverNotified } from '../../decide/fencing/block.ts';
import { storedHeartbeats } from '../../decide/host/heartbeats.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import type { Block } from '../../model/block.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import type { Stored } from '../../model/world.ts';
import { hadNoVms } from './empty-hosts.ts';

/** Whether VMs have left the blocked host, or Masakari was asked to move any. */
export const mayHaveLostVms = (host: string, block: Block, stored: Stored): boolean =>
	!wasMasakariNeverNotified(host, block, stored) ||
	!!vmListOf(host, stored)?.vms?.some(({ on }) => on !== undefined);

/**
 * Whether the host may have old copies, which only its block keeps from writing. An operator who has
 * begun to retire it with `forget` says that it has none, which holds for as long as it stays down.
 */
export function isBlockNeeded(host: string, stored: Stored): boolean {
	const { blocked, forgotten } = stored.annotations;
	const block = blocked[host]?.value;
	if (!block || block.is_cleaned_up || !mayHaveLostVms(host, block, stored)) return false;
	const incident = unreturnedIncident(host, stored);
	if (incident?.opened_at === block.since && hadNoVms(host, incident, stored)) return false;
	const isUp = Object.values(stored.snapshots).some(({ value }) => value.up[host] !== undefined);
	return !forgotten[host] || isUp || !!storedHeartbeats(stored)?.[host]?.received;
}
