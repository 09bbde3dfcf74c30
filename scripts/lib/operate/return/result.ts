/** The last line of `hostmonitor return` about a host: what it is now, and whether `status` calls it protected. */

import { sentences } from '#checks/messages/parts.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import type { ReturnedHost } from '#core/act/return/return-host.ts';
import { plan } from '#core/decide/plan.ts';
import { fixes, vmNamesText } from '#core/messages/text.ts';
import { allStrayGuests } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';

/** `world` was observed before the return, which has changed the host to `listed`. */
export function returnedText(host: string, { host: listed }: ReturnedHost, world: World): string {
	const { name, segment, reserved, recoveryMethod } = listed;
	if (reserved)
		return `${host} is a reserved host of the segment ${segment}: Masakari enables it in Nova when it needs it.`;
	const masakari = world.masakari?.ok
		? { ...world.masakari, hosts: new Map(world.masakari.hosts).set(host, listed) }
		: null;
	const unprotected = decideProtection(plan({ ...world, masakari }), []).get(host);
	const hasReserved = [...(masakari?.hosts.values() ?? [])].some(
		(other) => other.segment === segment && other.reserved,
	);
	const needsReserved =
		!!recoveryMethod && (!hasReserved || unprotected?.code === 'no-reserved-host');
	const strays = [...allStrayGuests(world.stored).values()].filter(({ guest }) =>
		guest.hosts.includes(name),
	);
	return sentences(
		unprotected
			? `${host} is in service: it gets VMs again, but is not protected. ${unprotected.summary}. ${unprotected.outlook}`
			: `${host} is in service: it gets VMs again, and can be evacuated if it fails.`,
		strays.length > 0 &&
			`But it may run a duplicate of ${vmNamesText(strays.map(({ guest }) => guest.name))}. For the step, run: ${fixes.explain({ name: strays[0]?.source ?? name })}`,
		needsReserved &&
			`To make it the segment's reserved host while it is empty, run: ${fixes.disableInNova({ names: [name] })} && ${fixes.reserve({ segment, name })}`,
	);
}
