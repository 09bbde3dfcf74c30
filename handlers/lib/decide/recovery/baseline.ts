import type { Baseline } from '../../model/annotations.ts';
import { timersMs } from '../../model/timers.ts';

/** What Nova said of a dead host before its recovery. Masakari writes over all of it. */

import type { Incident } from '../../model/incident.ts';
import type { Vm } from '../../model/openstack.ts';
import type { Stored, World } from '../../model/world.ts';
import type { ComputeService } from './compute-service.ts';

/** Why Masakari says that it disables a host (`[host_failure] service_disable_reason`). */
const masakarisReason = /^Masakari /;
/** Its default. Before a recovery only this counts as left by an earlier one: operators write of Masakari, too. */
const defaultReason = /^Masakari detected host fail/;

/** Nova's statuses of a VM that ran when its host died. */
const runs = ['ACTIVE', 'REBOOT', 'HARD_REBOOT', 'REBUILD', 'MIGRATING', 'PASSWORD'];

/** Whether a VM on a dead host has to run again. Masakari stops all others, or leaves them in ERROR. */
export const hasRun = ({ status }: Pick<Vm, 'status'>): boolean => runs.includes(status);

/** Why an operator has disabled a host, also if Masakari has written its own reason over that. */
export function disabledByOperator(
	{ isEnabled, disabledReason: reason }: ComputeService,
	before: Baseline | undefined,
): Baseline['disabled'] {
	if (isEnabled) return undefined;
	return masakarisReason.test(reason ?? '') ? before?.disabled : { reason };
}

/** Whether Nova has to be asked. After the first POST its answer may be Masakari's work. */
export function needsBaseline(host: string, { stored, now }: World): boolean {
	const at = stored.annotations.before[host]?.value.at ?? 0;
	return (
		!stored.incidents[host]?.value.attempt.number && Math.abs(now - at) >= timersMs.baselineRefresh
	);
}

/** The note of Nova's answers. `last` is the note that it replaces. */
export function decideBaseline(
	service: ComputeService,
	vms: readonly Vm[] | null,
	last: Baseline | undefined,
	at: number,
): Baseline {
	const { isEnabled, disabledReason: reason } = service;
	const isOperators = !isEnabled && !defaultReason.test(reason ?? '');
	const disabled = isOperators ? { reason } : disabledByOperator(service, last);
	const running = vms?.filter(hasRun).map(({ id }) => id);
	return { version: 1, at, ...(disabled && { disabled }), ...(running && { running }) };
}

/** What Nova said before this incident; undefined if the note is missing, or of an earlier outage. */
export function baselineOf(
	host: string,
	{ opened_at }: Incident,
	{ annotations: notes }: Stored,
): Baseline | undefined {
	const note = notes.before[host]?.value;
	return note && opened_at - note.at < 2 * timersMs.baselineRefresh ? note : undefined;
}

/** The VMs that ran before this incident; undefined if that is not known. */
export const ranBefore = (host: string, incident: Incident, stored: Stored): Baseline['running'] =>
	baselineOf(host, incident, stored)?.running;
