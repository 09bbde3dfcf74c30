import type { AnnotationKind, AnnotationValues } from '../../model/annotations.ts';
import { timers, timersMs } from '../../model/timers.ts';

/** Facts about a host for which release 0.2.0 has no place. Each is a note: a KV key of its own, `KIND/HOST/`. */

import { isUnreachable } from '../../model/health.ts';
import type { Entry, HostState } from '../../model/kv.ts';
import { keyOf } from '../../model/names.ts';
import { type HostFacts, isInForce, type World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { awaitsNotification } from '../host/state.ts';
import { lastClosed } from './return-to-service.ts';
import { returnedMs } from './vms.ts';

/** 0.2.0 takes a key that ends with `/` for a folder, and passes it over. */
export const annotationKey = (kind: AnnotationKind, host: string): string =>
	`${kind}/${keyOf(host)}/`;

/** Whether a dead host may have been down since before its maintenance ends, or ended. */
export function isInRepair(
	host: string,
	opinion: HostState | undefined,
	{ stored, now }: World,
): boolean {
	const said = stored.maintenance[host]?.value;
	if (said?.until === undefined) return false;
	const isNoted = stored.annotations['in-repair'][host]?.value.until === said.until;
	// Gossip notices a fall late.
	return isNoted || isInForce(said, (opinion?.fell_at ?? now) - timers.detectionSkew * 1000);
}

/** The note that a host in repair still lacks; null if it needs none. A silent host may be called dead only later. */
export function missingRepairAnnotation(
	{ host, vector, verdict }: HostFacts,
	opinion: HostState | undefined,
	world: World,
): AnnotationValues['in-repair'] | null {
	const { maintenance, annotations: notes } = world.stored;
	const until = maintenance[host]?.value.until;
	const isDown = verdict === 'recovery' || (verdict === 'undecided' && isUnreachable(vector));
	if (!isDown || until === undefined || notes['in-repair'][host]) return null;
	return isInRepair(host, opinion, world) ? { version: 1, until } : null;
}

/** The notes that nothing needs any more. */
export function outdatedAnnotations(world: World): { key: string; index: number }[] {
	const { stored, now } = world;
	const unless = <Kind extends AnnotationKind>(
		kind: Kind,
		isNeeded: (note: AnnotationValues[Kind], host: string) => boolean,
	) =>
		Object.entries<Entry<AnnotationValues[Kind]>>(stored.annotations[kind]).flatMap(
			([host, { value, index }]) =>
				isNeeded(value, host) ? [] : [{ key: annotationKey(kind, host), index }],
		);
	return [
		...unless('in-repair', ({ until }, host) => {
			if (stored.maintenance[host]?.value.until !== until) return false;
			return awaitsNotification(world, host) || evaluateHost(host, world).verdict !== 'none';
		}),
		...unless('before', ({ at }, host) => {
			if (host in stored.incidents || now - at < returnedMs) return true;
			const last = lastClosed(host, stored)?.record;
			return last?.reason === 'returned' && last.served_at === undefined;
		}),
		// The command writes this note a moment before its `recover`.
		...unless(
			'said-off',
			({ at }, host) =>
				host in stored.recover || host in stored.incidents || now - at < timersMs.recoverLifetime,
		),
	];
}
