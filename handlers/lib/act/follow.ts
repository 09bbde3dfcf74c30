/** Follows a recovery: how far Masakari is, and how many VMs run again. */

import type { Context } from '../context.ts';
import { decideBaseline, needsBaseline, ranBefore } from '../decide/recovery/baseline.ts';
import { isWatchingHeartbeat, recordHeartbeat } from '../decide/recovery/compute-service.ts';
import { countVms, movesIn, withStatus } from '../decide/recovery/vms.ts';
import type { Recovery, StepOf } from '../decide/steps.ts';
import { MasakariError } from '../errors.ts';
import { readEvacuationsFrom, readVmsOn } from '../io/openstack/nova-client.ts';
import { vmsText } from '../messages/hosts.ts';
import { finalStatuses, type Incident, type VmCount } from '../model/incident.ts';
import { isSame, type World } from '../model/world.ts';
import { journal } from '../report/journal.ts';
import { putAnnotation, updateClosed, updateIncident } from '../store.ts';

/** Notes what Nova says of a host that is about to be recovered. If Nova is silent, the recovery does without. */
export async function recordBaseline(
	{ host: { host, name } }: Recovery,
	world: World,
	context: Context,
): Promise<void> {
	const { nova } = context;
	if (nova === null || !needsBaseline(host, world)) return;
	const [service, vms] = await Promise.all([nova.readService(name), nova.readVms(name)]);
	if (!service.ok || service.value === null) return;
	const { stored, now } = world;
	const note = decideBaseline(
		service.value,
		vms.ok ? vms.value : null,
		stored.annotations.before[host]?.value,
		now,
	);
	await putAnnotation(context, stored, 'before', host, note);
}

/** The VMs of a dead host as Nova has them; null if it does not say, which is no reason to complain. */
async function readVms(
	{ name, vms }: Incident,
	ran: readonly string[] | undefined,
	{ nova, clock }: Context,
): Promise<VmCount | null> {
	// In this order, a VM that has left the host has its evacuation, and is not taken for deleted.
	const here = nova && (await readVmsOn(name, nova));
	if (!nova || !here?.ok) return null;
	const moves = await readEvacuationsFrom(name, nova);
	if (!moves.ok) return null;
	const targets = movesIn(moves.value, ran).flatMap(({ to }) => (to && to !== name ? [to] : []));
	const found = await Promise.all([...new Set(targets)].map((host) => readVmsOn(host, nova)));
	if (found.some(({ ok }) => !ok)) return null;
	const there = found.flatMap((list) => (list.ok ? list.value : []));
	const stayed = here.value.filter(({ id }) => !there.some((vm) => vm.id === id));
	return countVms(vms, moves.value, stayed, there, clock.now(), ran);
}

/** Writes down how far a recovery is. */
export async function follow(
	{ host, uuid, key }: StepOf<'follow'>,
	{ stored }: World,
	context: Context,
): Promise<void> {
	const { masakari, nova, clock, kv, log } = context;
	const incident = (key ? stored.history[key] : stored.incidents[host])?.value;
	if (incident === undefined) return;
	const known = incident.masakari_status;
	const isOver = known !== undefined && finalStatuses.includes(known);
	const found = isOver ? { ok: true as const, status: known } : await masakari.readStatus(uuid);
	// If Masakari stays silent about a host that is back, its recovery counts as stalled.
	if (!found.ok && key) return;
	if (!found.ok) throw new MasakariError(`${host}: status of ${uuid} unknown: ${found.error}`);
	const { status } = found;
	const vms = await readVms(incident, ranBefore(host, incident, stored), context);
	const service =
		!key && isWatchingHeartbeat(incident, clock.now())
			? await nova?.readService(incident.name)
			: null;
	let [isNews, isCounted] = [false, false];
	const withNews = (last: Incident): Incident => {
		if (last.uuid !== uuid) return last;
		const current = service?.ok && service.value ? recordHeartbeat(last, service.value) : last;
		isNews = current.masakari_status !== status;
		isCounted = vms !== null && !isSame(vms, current.vms);
		if (!isNews && !isCounted) return current;
		return {
			...(isNews ? withStatus(current, status, clock.now()) : current),
			...(vms && isCounted && { vms }),
		};
	};
	if (key) {
		await updateClosed(kv, key, (closed) => {
			const next = withNews(closed);
			const { closed_at, reason } = closed;
			return next === closed ? closed : { ...next, closed_at, reason };
		});
	} else await updateIncident(kv, host, withNews);
	const hasFailed = ['error', 'failed', 'ignored'].includes(status);
	if (isNews)
		log(hasFailed ? 'warn' : 'info', journal.recovery(status), { host, notification: uuid });
	if (vms && isCounted) log('info', vmsText(vms), { host });
}
