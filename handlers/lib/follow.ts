/** Follows a recovery: how far Masakari is, and how many VMs run again. */

import type { Context } from './context.ts';
import { finalStatuses, type Incident, type VmCount } from './decide/incident.ts';
import { isListened, recordHeard } from './decide/nova.ts';
import type { StepOf } from './decide/steps.ts';
import { countVms } from './decide/vms.ts';
import { isSame } from './decide/world.ts';
import { MasakariError } from './errors.ts';
import { updateIncident } from './store.ts';
import { vmsText } from './words/hosts.ts';
import { journal } from './words/journal.ts';

/** The VMs of a dead host as Nova has them; null if it does not say, which is no reason to complain. */
async function readVms({ name, vms }: Incident, { nova, clock }: Context): Promise<VmCount | null> {
	const moves = await nova?.readEvacuations(name);
	if (!nova || !moves?.ok) return null;
	const targets = moves.value.flatMap(({ status, to }) => (status === 'done' && to ? [to] : []));
	const others = [...new Set(targets)].filter((host) => host !== name);
	const [here, ...there] = await Promise.all([name, ...others].map(nova.readVms));
	const arrived = there.flatMap((found) => (found.ok ? [found.value] : []));
	if (!here?.ok || arrived.length < there.length) return null;
	return countVms(vms, moves.value, here.value, arrived.flat(), clock.now());
}

/** Writes down how far a recovery is. */
export async function follow(
	{ host, uuid }: StepOf<'follow'>,
	incident: Incident,
	context: Context,
): Promise<void> {
	const { masakari, nova, clock, kv, log } = context;
	const known = incident.masakari_status;
	const isOver = known !== undefined && finalStatuses.includes(known);
	const found = isOver ? { ok: true as const, status: known } : await masakari.readStatus(uuid);
	if (!found.ok) throw new MasakariError(`${host}: status of ${uuid} unknown: ${found.error}`);
	const { status } = found;
	const vms = await readVms(incident, context);
	const service = isListened(incident, clock.now()) ? await nova?.readService(incident.name) : null;
	let [isNews, isCounted] = [false, false];
	await updateIncident(kv, host, (last) => {
		if (last.uuid !== uuid) return last;
		const current = service?.ok && service.value ? recordHeard(last, service.value) : last;
		isNews = current.masakari_status !== status;
		isCounted = vms !== null && !isSame(vms, current.vms);
		if (!isNews && !isCounted) return current;
		return {
			...current,
			masakari_status: status,
			...(isNews && { status_at: clock.now() }),
			...(vms && isCounted && { vms }),
		};
	});
	const hasFailed = ['error', 'failed', 'ignored'].includes(status);
	if (isNews)
		log(hasFailed ? 'warn' : 'info', journal.recovery(status), { host, notification: uuid });
	if (vms && isCounted) log('info', vmsText(vms), { host });
}
