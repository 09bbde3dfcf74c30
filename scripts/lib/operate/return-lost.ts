/**
 * What `return` says about the work that a recovery has left unfinished: a notification that a restarted
 * masakari-engine has lost, and a request that may wait in the host's queue.
 */

import { sentences } from '#checks/messages/parts.ts';
import { expiryAdvice, isLostNotification } from '#checks/restart/masakari-work.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { unreturnedIncident } from '#core/decide/recovery/return-to-service.ts';
import { requestsQueuedFor } from '#core/decide/vms/queued-requests.ts';
import { fixes, nameListText } from '#core/messages/text.ts';
import { downVmsOn, vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { printable } from './vms/vm-texts.ts';

/** Masakari keeps it `running`, so waiting is useless. */
export const lostNotificationText = (uuid: string, hostName: string): string =>
	`masakari-engine has lost its notification ${uuid} for ${hostName}, and Masakari changes no host of the segment until that expires, after a day. ${expiryAdvice}`;

/** Returns the refusal for a host whose own notification is lost, or null. VMs that are down come first. */
export function lostEvacuationRefusal(host: string, world: World): string | null {
	const incident = unreturnedIncident(host, world.stored);
	if (!incident?.uuid || !isLostNotification(incident.uuid, world)) return null;
	const hasDownVms = downVmsOn(host, world.stored).length > 0;
	// The VMs of a host that is back may need its return first, so that advice would go in a circle.
	return hasDownVms && evaluateHost(host, world).verdict !== 'none'
		? `masakari-engine has lost its notification ${incident.uuid}, and some of its VMs are still down. To bring them back first, run: ${fixes.restartVms(incident)}`
		: sentences(lostNotificationText(incident.uuid, incident.name), 'Then run this command again.');
}

/** Returns null if no request may wait for this host. nova-compute reads its queue even while it is forced down. */
export function queuedRequestsWarning(host: string, world: World): string | null {
	const [requests, list] = [requestsQueuedFor(host, world), vmListOf(host, world.stored)];
	if (requests.length === 0 || !list) return null;
	const names = printable(nameListText(requests.map(({ name }) => name)));
	return `${host}: warning: its queue may hold an old evacuation of ${names}. When its nova-compute starts, such a VM gets stuck in REBUILD, and an alert gives the repair. To prevent that, run on a node of RabbitMQ before the host has booted: ${fixes.purgeQueue(list)}`;
}
