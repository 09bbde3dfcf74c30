/**
 * Finds the reserved hosts that are down, and the failover segments that evacuate only to a reserved host
 * and have none that is up. Masakari reads only its own flags, so it also sends VMs to a dead one.
 */

import { currentSnapshots, vectorsOf } from '#core/decide/network/snapshot.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import type { SegmentHost } from '#core/model/openstack.ts';
import {
	type MissingReserves,
	type Stored,
	storedMissingReserves,
	type World,
} from '#core/model/world.ts';
import { levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

type Observed = Pick<World, 'settings' | 'reads' | 'stored'> & Partial<Pick<World, 'services'>>;

/** If Nova was not read, what it last said about a reserved host still holds. */
export function decideMissingReserves(
	hosts: ReadonlyMap<string, SegmentHost>,
	{ settings, reads, stored, services }: Observed,
): MissingReserves {
	const relevant = [...hosts].filter(([, host]) => host.segment_enabled && host.recoveryMethod);
	if (relevant.length === 0) return { version: 1, segments: [] };
	const vectors = vectorsOf(settings, currentSnapshots(settings, reads, stored));
	const reserves = relevant.filter(([, host]) => host.reserved && !host.on_maintenance);
	const last = storedMissingReserves(stored);
	const serviceOf = (host: string) => (services?.ok ? services.byHost.get(host) : undefined);
	const asDown = ([host, { name, segment }]: (typeof relevant)[number]) => {
		const [vector, service] = [vectors.get(host), serviceOf(host)];
		const hasFailed =
			vector && (isUpNowhere(vector) || decideVerdict(settings.matrix, vector) === 'recovery');
		// While Nova does not answer, the last stored answer is kept.
		const in_nova = service
			? !service.isUp || service.isForcedDown
			: !!last.down?.some((one) => one.name === name && one.in_nova);
		return hasFailed || in_nova ? [{ name, segment, in_nova }] : [];
	};
	const down = reserves.flatMap(asDown);
	// An operator who only clears the flag leaves the host disabled.
	const wasDown = [...(last.down ?? []).map(({ name }) => name), ...(last.used ?? [])];
	const used = relevant
		.filter(
			([host, one]) =>
				!one.reserved && wasDown.includes(one.name) && serviceOf(host)?.isEnabled !== false,
		)
		.flatMap(asDown)
		.map(({ name }) => name);
	const withSpare = reserves.flatMap(([, { name, segment }]) =>
		down.some((one) => one.name === name) ? [] : segment,
	);
	const segments = relevant.flatMap(([, { segment, recoveryMethod }]) =>
		recoveryMethod === 'reserved_host' && !withSpare.includes(segment) ? segment : [],
	);
	return {
		version: 1,
		segments: [...new Set(segments)].sort(),
		...(down.length > 0 && { down }),
		...(used.length > 0 && { used }),
	};
}

/** For the check `events`, which does not read Masakari's segments. */
export const storedReserveFindings = (stored: Stored) =>
	missingReserveFindings(storedMissingReserves(stored));

/** Returns one finding for each segment without a reserved host, and one for each other reserved host that is down. */
export const missingReserveFindings = ({ segments, down = [] }: MissingReserves) =>
	[
		...segments.map((segment) => ({ segment })),
		...down.flatMap(({ segment, name }) => (segments.includes(segment) ? [] : { segment, name })),
	].map((facts) => finding('no-reserved-host', levels.warning, facts));
