/** Reads what Masakari and Nova show of Masakari's work on a host. `masakari-work.ts` judges it. */

import type { EpochMs } from '../../base/time.ts';
import { servicesOf } from '../../decide/host/heartbeats.ts';
import type { Masakari } from '../../io/openstack/masakari-client.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import { isLostNotification } from '../../model/lost-recovery.ts';
import type { NotificationRow } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import type { World } from '../../model/world.ts';
import { isLockOfMasakari } from '../decide/action-log.ts';
import type { HostVms } from '../decide/host-vms.ts';
import { allVmsIn } from '../decide/reading.ts';
import { type MasakariState, masakariStateOf } from './masakari-work.ts';

/** By a clock that is further behind, Masakari's newest moves would look old. */
const maxNovaLagMs = 120_000;

function isNovasClockBehind({ services, now }: World): boolean {
	const heartbeats = servicesOf(services).flatMap(
		([, { isUp, updatedAt }]) => (isUp && updatedAt) || [],
	);
	return heartbeats.length > 0 && heartbeats.every((at) => now - at > maxNovaLagMs);
}

interface Readers {
	readonly masakari: Masakari;
	readonly nova: Nova;
}

/** Returns when Masakari set the newest lock that a VM of the host still has, or undefined if it has none. */
export async function readNewestLock(
	{ list, reading }: HostVms,
	{ now }: World,
	{ nova }: Readers,
): Promise<EpochMs | undefined> {
	const locked = (reading ? allVmsIn(reading) : []).filter(({ isLocked }) => isLocked);
	const times = await mapWithLimit(locked, maxParallelRequests, async ({ id }) => {
		const log = await nova.readActions(id);
		// A lock of which we know nothing may be Masakari's, and new.
		if (!log.ok) return [now];
		const lockedAt = log.value.find(({ name }) => name === 'lock')?.at ?? now;
		return isLockOfMasakari(log.value, list.at) ? [lockedAt] : [];
	});
	return times.flat().length > 0 ? Math.max(...times.flat()) : undefined;
}

/** Whether an engine is at work on a notification. One that an engine has lost stays `running` for a day. */
const isInWork = (row: NotificationRow, world: World): boolean =>
	row.status === 'running' && !isLostNotification(row.uuid, world);

/** Reads Masakari's notifications. `lockedAt` is from `readNewestLock`. */
export async function readMasakariState(
	of: HostVms,
	lockedAt: EpochMs | undefined,
	world: World,
	{ masakari }: Readers,
): Promise<MasakariState> {
	const uuid = of.facts.incident?.uuid;
	if (uuid === undefined) return masakariStateOf(of, world);
	const [ours, unfinished] = await Promise.all([
		masakari.readNotificationStatus(uuid),
		masakari.listUnfinishedNotifications(),
	]);
	const rows = (unfinished.ok ? unfinished.rows : []).filter((row) => row.uuid !== uuid);
	const source = ours.ok ? ours.source : undefined;
	const isUnreadable = !(ours.ok || ours.gone) || !unfinished.ok;
	// By default every engine retries, so an unknown number counts as several.
	const mayHaveSeveralEngines = (world.settings.retryingEngines ?? Infinity) > 1;
	const busy = rows.find((row) => isInWork(row, world));
	return masakariStateOf(of, world, {
		...(ours.ok && { status: ours.status }),
		...(lockedAt !== undefined && { lockedAt }),
		others: rows.filter((row) => row.source_host_uuid === source && row.event === 'STOPPED'),
		...(mayHaveSeveralEngines && busy && { busyWith: busy.uuid }),
		isUnreadable,
		isNovasClockBehind: isNovasClockBehind(world),
	});
}
