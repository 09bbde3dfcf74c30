import { currentEarlyReturns } from '#core/decide/fencing/early-return.ts';
import type { Plan } from '#core/decide/plan.ts';
import { type Incident, stillSendsHeartbeats } from '#core/model/incident.ts';
import { downVmsOn, vmListOf } from '#core/model/stored-vm-lists.ts';
import type { Stored } from '#core/model/world.ts';
import {
	powerOffsWithoutNotification,
	problemsOfReturnedHosts,
} from '#core/vms/decide/problems.ts';
import { stageOf } from '#core/vms/decide/stage.ts';
import type { Finding } from '../../model/finding.ts';
import { rewrittenHealthCheckFindings } from '../findings/pipeline/pipeline-findings.ts';

/** Where a host's alerts are stored. Each place has its own acknowledgement. */
export interface Alerts {
	/** Their keys in the history. */
	readonly closedIncidents: readonly string[];
	readonly hasVmList: boolean;
	readonly hasEarlyReturn: boolean;
	readonly openIncident: Incident | null;
}

/** The VMs of a held host stay on their list, because they are still to be evacuated. */
function hasVmAlert(host: string, findings: readonly Finding[], stored: Stored): boolean {
	const list = vmListOf(host, stored);
	if (!list || downVmsOn(host, stored).length === 0) return false;
	const isOver = list.back_at !== undefined || (list.is_planned && !stored.incidents[host]);
	return isOver || findings.some(({ code }) => code === 'vms-stopped' || code === 'vms-down');
}

function hasEndableAlert(
	host: string,
	incident: Incident,
	current: Plan,
	kvPrefix: string,
): boolean {
	const [{ world }, facts] = [current, current.hosts.get(host)];
	const stage = facts && stageOf(facts, world);
	return (
		stage?.reason === 'needs-power-off' ||
		stage?.kind === 'evacuation-failed' ||
		rewrittenHealthCheckFindings(current, kvPrefix).some((found) => found.host === host) ||
		// Scripts may acknowledge whatever Masakari calls a failure, although all VMs run.
		incident.masakari_status === 'failed' ||
		incident.masakari_status === 'ignored' ||
		stillSendsHeartbeats(incident)
	);
}

/** Returns null if the host has none. `findings` are its own. */
export function acknowledgeableAlertsOf(
	host: string,
	findings: readonly Finding[],
	current: Plan,
	kvPrefix: string,
): Alerts | null {
	const { world } = current;
	const isAbout = (other: { readonly host: string | null }) => other.host === host;
	const closed = [
		...problemsOfReturnedHosts(world),
		...powerOffsWithoutNotification(world).filter((one) => one.needsOperator),
	].filter(isAbout);
	const incident = world.stored.incidents[host]?.value;
	const isSlowRecovery =
		incident?.state === 'notified' && findings.some(({ code }) => code === 'vms-down');
	// A slow or stalled recovery that then fails is critical again, so its VMs stay on their list.
	const hasVmList =
		!isSlowRecovery &&
		closed.every(({ record }) => record.state !== 'notified') &&
		hasVmAlert(host, findings, world.stored);
	// A harmless one has no alert, but its acknowledgement still prevents the next power-off.
	const hasEarlyReturn = currentEarlyReturns(world).some(
		(one) => isAbout(one) && !one.earlyReturn.acknowledged,
	);
	const openIncident =
		incident &&
		(hasEarlyReturn || isSlowRecovery || hasEndableAlert(host, incident, current, kvPrefix))
			? incident
			: null;
	if (closed.length === 0 && !hasVmList && !hasEarlyReturn && !openIncident) return null;
	return { closedIncidents: closed.map(({ key }) => key), hasVmList, hasEarlyReturn, openIncident };
}
