/** What `return` says about a notification that a restarted masakari-engine has lost. */

import { sentences } from '#checks/messages/parts.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { fixes } from '#core/messages/text.ts';
import { isLostNotification } from '#core/model/lost-recovery.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { expiryAdvice } from '#core/vms/restart/masakari-work.ts';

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
