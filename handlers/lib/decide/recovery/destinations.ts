/**
 * Nova's scheduler knows nothing of storage. It sends VMs to every host that is enabled and sends
 * heartbeats, and they end in `ERROR` on one that cannot reach their disks.
 */

import { isUpNowhere } from '../../model/health.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostFacts, World } from '../../model/world.ts';

export const nameInNova = ({ host, name }: HostFacts, { services }: World): string =>
	(services?.ok && services.byHost.get(host)?.host) || name;

/** Whether Nova may send VMs to this host, although they could not run there. */
export function isFailedDestination(facts: HostFacts, { settings, services, now }: World): boolean {
	const { host, verdict, vector, incident } = facts;
	if (verdict !== 'recovery' && vector[settings.fencing.block ?? 'storage'] !== 'down')
		return false;
	// If Nova keeps such a host up, only its agents have failed.
	if (isUpNowhere(vector) && !incident) return false;
	if (incident?.nova?.down_at !== undefined || incident?.state === 'notified') return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	if (services?.ok) return !!service?.isUp && service.isEnabled;
	// Without Nova's list, that is assumed of every host whose heartbeats may not have timed out.
	const hadHeartbeats = (incident?.vector ?? vector)[settings.heartbeatNetwork ?? ''] !== 'down';
	return hadHeartbeats && now - (incident?.fencing?.proven_at ?? now) < timersMs.forceDownTimeout;
}
