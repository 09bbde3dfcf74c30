/**
 * Reads the field `vms` of an event from Nova. The list of VMs that must run cannot supply it: the field
 * also has the VMs that were stopped before the outage, and those of a host that has not failed.
 */

import type { Context } from '#core/context.ts';
import { successfulEvacuations } from '#core/decide/incident/evacuations.ts';
import { lastClosedIncident } from '#core/decide/incident/return-to-service.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import { vmListOf, vmsRunningBefore } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import type { EventVm } from '../messages/events.ts';
import type { QueuedEvent } from '../model/event.ts';
import type { ProjectNames } from '../model/project-names.ts';
import { readStoredProjectNames } from '../stored-projects.ts';

/**
 * Returns the VMs on an event's host and, after a recovery, those that it has moved away. Returns null
 * if Nova does not answer: the event is then sent without VMs.
 */
export async function readEventVms(
	{ host, kind }: Pick<QueuedEvent, 'host' | 'kind'>,
	{ stored, masakari }: World,
	nova: Pick<Nova, 'readVms' | 'readEvacuations'> | null,
): Promise<EventVm[] | null> {
	if (host === null || nova === null) return null;
	const isRecovery = kind === 'host-recovered' || kind === 'recovery-failed';
	const incident = stored.incidents[host]?.value ?? lastClosedIncident(host, stored)?.record;
	const knownName = incident?.name ?? vmListOf(host, stored)?.name ?? host;
	const name = (masakari?.ok && masakari.hosts.get(host)?.name) || knownName;
	const evacuations = incident && isRecovery ? await nova.readEvacuations(name) : null;
	if (evacuations?.ok === false) return null;
	const moves = successfulEvacuations(
		evacuations?.value ?? [],
		incident && vmsRunningBefore(host, incident, stored),
	);
	const hostNames = [...new Set([name, ...moves.flatMap(({ to }) => to ?? [])])];
	const answers = await Promise.all(hostNames.map((hostName) => nova.readVms(hostName)));
	if (!answers.every((answer) => answer.ok)) return null;
	return hostNames.flatMap((on, i) =>
		(answers[i]?.value ?? [])
			.filter(({ id }) => on === name || moves.some(({ vm }) => vm === id))
			.map(({ id, name, status, project = null }) => ({ id, name, status, project, host: on })),
	);
}

/** The same with the names of their projects, if KV has answered by the time that Nova has. No event waits for a name. */
export async function readNamedEventVms(
	event: Pick<QueuedEvent, 'host' | 'kind'>,
	world: World,
	context: Pick<Context, 'kv' | 'nova' | 'readProjects'>,
): Promise<EventVm[] | null> {
	if (event.host === null) return null;
	let names: ProjectNames = new Map();
	void readStoredProjectNames(context).then((stored) => {
		names = stored;
	});
	const vms = await readEventVms(event, world, context.nova);
	const withName = (vm: EventVm): EventVm => {
		const name = names.get(vm.project ?? '');
		return { ...vm, ...(name && { project_name: name }) };
	};
	return vms?.map(withName) ?? null;
}
