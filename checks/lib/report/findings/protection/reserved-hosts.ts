/**
 * Finds the failover segments that evacuate only to a reserved host, and have none that could take
 * VMs. Masakari itself knows only its flags, so it would also send the VMs to a reserved host that is dead.
 */

import { currentSnapshots, vectorsOf } from '#core/decide/network/snapshot.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import type { SegmentHost } from '#core/model/openstack.ts';
import type { Stored, World } from '#core/model/world.ts';

type Observed = Pick<World, 'settings' | 'reads' | 'stored'> & Partial<Pick<World, 'services'>>;
type SegmentHosts = ReadonlyMap<string, SegmentHost>;

const segmentsToReserveIn = (hosts: SegmentHosts): string[] => {
	const needing = [...hosts.values()].filter(
		(host) => host.segment_enabled && host.recoveryMethod === 'reserved_host',
	);
	return [...new Set(needing.map(({ segment }) => segment))].sort();
};

/** Returns those segments by what was observed. What Consul or Nova does not show counts against no host. */
export function segmentsWithoutSpare(hosts: SegmentHosts, observed: Observed): string[] {
	const { settings, reads, stored, services } = observed;
	const segments = segmentsToReserveIn(hosts);
	if (segments.length === 0) return [];
	const vectors = vectorsOf(settings, currentSnapshots(settings, reads, stored));
	const couldTakeVms = (host: string) => {
		const vector = vectors.get(host);
		const service = services?.ok ? services.byHost.get(host) : undefined;
		const hasFailed =
			vector && (isUpNowhere(vector) || decideVerdict(settings.matrix, vector) === 'recovery');
		return !hasFailed && (!service || (service.isUp && !service.isForcedDown));
	};
	const withSpare = [...hosts].flatMap(([host, { reserved, on_maintenance, segment }]) =>
		reserved && !on_maintenance && couldTakeVms(host) ? segment : [],
	);
	return segments.filter((segment) => !withSpare.includes(segment));
}

/** Returns the segments that the check `masakari` has last found so. */
export const storedSegmentsWithoutSpare = ({ annotations }: Stored): readonly string[] =>
	annotations['no-spare']['masakari']?.value.segments ?? [];

/** Like `segmentsWithoutSpare`, but if Nova was not read, the check's last result stands in for it. */
export function segmentsKnownWithoutSpare(hosts: SegmentHosts, observed: Observed): string[] {
	const found = segmentsWithoutSpare(hosts, observed);
	const last = observed.services?.ok ? [] : storedSegmentsWithoutSpare(observed.stored);
	return segmentsToReserveIn(hosts).filter((one) => found.includes(one) || last.includes(one));
}
