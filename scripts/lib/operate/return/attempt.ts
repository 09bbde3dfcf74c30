/** One attempt of `hostmonitor return` to return a host that has power to service. */

import { type ReturnedHost, undoRecovery } from '#core/act/return/return-host.ts';
import { InputError } from '#core/base/errors.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { fixes, healthText, networksText } from '#core/messages/text.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { isEvacuationOver, wasPowerOffSent } from '#core/model/incident.ts';
import { isLostNotification } from '#core/model/lost-recovery.ts';
import type { SegmentHost } from '#core/model/openstack.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import { type HostFacts, missingNetworksOf, type World } from '#core/model/world.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { lostEvacuationRefusal, lostNotificationText } from './lost.ts';

/**
 * Masakari changes no host while any notification of its segment is unfinished. Returns the words for
 * such a notification, or null if none is known. Throws if an engine has lost it, because waiting is useless.
 */
async function readBlockingNotification(
	{ name, segment }: SegmentHost,
	world: World,
	operator: OperatorContext,
): Promise<string | null> {
	const unfinished = await operator.masakari.listUnfinishedNotifications();
	const hosts = world.masakari?.ok ? [...world.masakari.hosts.values()] : [];
	const blocking = (unfinished.ok ? unfinished.rows : []).flatMap((row) => {
		const host = hosts.find(({ uuid }) => uuid === row.source_host_uuid);
		return host?.segment === segment ? [{ ...row, hostName: host.name }] : [];
	});
	const lost = blocking.find(({ uuid }) => isLostNotification(uuid, world));
	if (lost)
		throw new InputError(
			`${name} is not returned to service: ${lostNotificationText(lost.uuid, lost.hostName)}`,
		);
	const [first] = blocking;
	return first
		? `Masakari changes no host of the segment ${segment} until its notification ${first.uuid} for ${first.hostName} has ended. Its status is "${first.status}".`
		: null;
}

/** Says what a host needs that is not back. If it boots while its VMs are moving, they may run twice. */
function stepBeforeReturn({ host, name, vector, incident }: HostFacts, { stored }: World): string {
	if (incident && !isEvacuationOver(incident))
		return `Its evacuation has not ended. Keep ${name} off until it has: hostmonitor status shows that. Then start the host, and run this command again.`;
	const ifDown = incident && downVmsOn(host, stored).length > 0;
	const start = wasPowerOffSent(incident)
		? 'Start it first, or add --power-on.'
		: 'Start it first.';
	const step = isUpNowhere(vector) ? start : 'Repair its networks first.';
	return ifDown
		? `Some of its VMs are still down, so before you start it, run: ${fixes.restartVms({ name })}`
		: step;
}

/**
 * Takes all steps that are possible now. Returns the host if it is in service, or else what it is
 * waiting for. Throws an InputError if the host must not be returned.
 */
export async function tryToReturn(
	host: string,
	world: World,
	operator: OperatorContext,
	printStep: (name: string, text: string) => void,
): Promise<string | ReturnedHost> {
	const facts = evaluateHost(host, world);
	const { name, vector, verdict, upDespiteConsul } = facts;
	const lost = facts.incident && lostEvacuationRefusal(host, world);
	if (lost) throw new InputError(`${name} is not returned to service: ${lost}`);
	if (verdict !== 'none')
		throw new InputError(
			`${name} is not back (${healthText(vector, upDespiteConsul)}), so it cannot return to service. ${stepBeforeReturn(facts, world)}`,
		);
	const { masakari, stored } = world;
	if (!masakari?.ok) return `Masakari cannot be queried (${masakari?.error}).`;
	const masakariHost = masakari.hosts.get(host);
	if (masakariHost === undefined)
		throw new InputError(
			`${name} is in no failover segment of Masakari, so it cannot return to service.`,
		);
	if (stored.incidents[host])
		return 'the controllers close its incident once it has stayed up for a while.';
	// A host that boots joins its networks one by one.
	const missing = missingNetworksOf(facts, world);
	if (missing.length > 0)
		return `it is not up on ${networksText(missing)}, so its VMs could be cut off. Repair its networks.`;
	const next = await undoRecovery(
		masakariHost,
		stored,
		withLongNovaTimeout(operator),
		(text) => printStep(name, text),
		'person',
	);
	if (next.kind === 'refuse')
		throw new InputError(
			`${name} is not returned to service: ${next.why} ${next.remedy ?? ''}`.trimEnd(),
		);
	if (next.kind === 'done') return next;
	const blocking =
		masakariHost.on_maintenance && (await readBlockingNotification(masakariHost, world, operator));
	return blocking || next.why;
}
