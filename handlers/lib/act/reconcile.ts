/**
 * Compares Nova with our records (I16). It starts from Nova's list of services, so it also finds
 * what KV has lost: a host that is still forced down, and one that runs old copies of its VMs.
 */

import type { Context } from '../context.ts';
import { sendsHeartbeats } from '../decide/host/heartbeats.ts';
import { earlyReturnOf, newEarlyReturn } from '../decide/recovery/early-return.ts';
import { unreturnedIncident } from '../decide/recovery/return-to-service.ts';
import type { Finding } from '../model/finding.ts';
import type { ComputeService } from '../model/openstack.ts';
import type { World } from '../model/world.ts';
import { finding } from '../report/findings.ts';
import { journalTexts } from '../report/journal.ts';
import { putAnnotation } from '../store.ts';

type Observed = Pick<World, 'stored' | 'services' | 'heartbeats' | 'now'>;

/** The evacuations of at most this many hosts are read in one run. */
const maxQueriedHosts = 16;

const servicesOf = ({ services }: Observed) => (services?.ok ? [...services.byHost] : []);

/** Whether nova-compute runs on a host whose VMs may have been evacuated, and no alert says so. */
function mayRunOldCopies(host: string, service: ComputeService, observed: Observed): boolean {
	const { stored } = observed;
	// Nova has a dead host up for a minute if `forced_down` is cleared, so that takes a heartbeat.
	const beats = observed.heartbeats.get(host);
	if (!(beats ? sendsHeartbeats(beats) : service.isUp)) return false;
	if (stored.annotations.blocked[host]) return false;
	const incident = unreturnedIncident(host, stored);
	if (incident === undefined) return service.isForcedDown;
	return incident.state === 'notified' && !earlyReturnOf(host, incident, stored);
}

/**
 * Raises the alert for hosts that run old copies (I17). nova-compute removes them when it starts,
 * before its first heartbeat, and their evacuations are then no longer `done`. Returns the findings
 * that no incident can hold.
 */
export async function findOldCopies(observed: Observed, context: Context): Promise<Finding[]> {
	const { stored, now } = observed;
	const suspects = servicesOf(observed).filter(([host, service]) =>
		mayRunOldCopies(host, service, observed),
	);
	const findings = suspects.slice(0, maxQueriedHosts).map(async ([host, { host: name }]) => {
		const evacuations = await context.nova?.readEvacuations(name);
		if (!evacuations?.ok || evacuations.value.every(({ status }) => status !== 'done')) return [];
		const incident = unreturnedIncident(host, stored);
		if (incident === undefined) return [{ ...finding('vms-run-twice', 2, { name }), host }];
		await putAnnotation(context, stored, 'early-return', host, newEarlyReturn(incident, now));
		context.log('warn', journalTexts.returnedEarly(name), { host });
		return [];
	});
	return (await Promise.all(findings)).flat();
}

/** Reports those of `hosts` that are forced down, and have neither an incident nor another finding. */
export const forcedDownFindings = (
	hosts: ReadonlyMap<string, unknown>,
	observed: Observed,
	others: readonly Finding[],
): Finding[] =>
	servicesOf(observed).flatMap(([host, { host: name, isForcedDown }]) => {
		if (!isForcedDown || !hosts.has(host) || observed.stored.incidents[host]) return [];
		const isNamed = others.some(
			(found) => found.host === host || found.host === name.toLowerCase(),
		);
		return isNamed ? [] : [{ ...finding('forced-down', 1, { name }), host }];
	});
