/**
 * Decides when annotations are deleted. An annotation is a further fact, usually about one host, in a
 * KV value of its own, and `model/annotations.ts` describes each kind.
 */

import { currentEarlyReturns } from '../decide/fencing/early-return.ts';
import { evaluateHost } from '../decide/host/evaluate.ts';
import { awaitsNotification } from '../decide/host/state.ts';
import { lastClosedIncident } from '../decide/incident/return-to-service.ts';
import type { AnnotationId, AnnotationKind, AnnotationValues } from '../model/annotations.ts';
import { moveBackWindowMs } from '../model/drain.ts';
import type { Entry } from '../model/kv.ts';
import { longestStormHoldMs } from '../model/settings.ts';
import { vmListOf } from '../model/stored-vm-lists.ts';
import { timersMs } from '../model/timers.ts';
import type { World } from '../model/world.ts';
import { isVmListNeeded } from '../vms/decide/lifecycle.ts';

/**
 * The command `forget` marks a host as retired for this long. If the host is still in its Masakari
 * segment after that, it counts as lost again.
 */
const forgottenRetentionMs = 30 * 86_400_000;
/** `forget` also sets that mark if it refuses a blocked host, for an operator who then removes the block. */
const refusedForgetMs = 3_600_000;

/**
 * Returns the annotations that can be deleted. Each callback below says whether an annotation is
 * still needed, so `true` keeps it.
 */
export function outdatedAnnotations(world: World): AnnotationId[] {
	const { stored, now } = world;
	const outdatedOfKind = <Kind extends AnnotationKind>(
		kind: Kind,
		isNeeded: (annotation: AnnotationValues[Kind], host: string) => boolean,
	) =>
		Object.entries<Entry<AnnotationValues[Kind]>>(stored.annotations[kind]).flatMap(
			([host, { value, index }]) => (isNeeded(value, host) ? [] : [{ kind, host, index }]),
		);
	const needsVmList = (_: unknown, host: string) => {
		const list = vmListOf(host, stored);
		return list !== undefined && isVmListNeeded(list, host, world);
	};
	const surveyLifetimeMs = timersMs.stormSurveyLifetime + longestStormHoldMs(world.settings);
	return [
		...outdatedOfKind('in-repair', ({ until }, host) => {
			if (stored.maintenance[host]?.value.until !== until) return false;
			return awaitsNotification(world, host) || evaluateHost(host, world).verdict !== 'none';
		}),
		// The host's state in Nova before its recovery is needed until the host has returned to
		// service.
		...outdatedOfKind('before', ({ at }, host) => {
			if (host in stored.incidents || now - at < timersMs.followAfterReturn) return true;
			const last = lastClosedIncident(host, stored)?.record;
			return last?.reason === 'returned' && last.served_at === undefined;
		}),
		// The record of a block that no incident has set (`opened_at` is 0) is deleted once Ceph no
		// longer lists that block. All other records are deleted when their block is lifted.
		...outdatedOfKind('blocked', ({ opened_at, listed }) => opened_at > 0 || listed !== false),
		...outdatedOfKind(
			'crash-kernel',
			({ at }) => Math.abs(now - at) < 2 * timersMs.crashKernelProofLifetime,
		),
		// What Ceph and the capacity forecast have shown about hosts that failed together.
		...outdatedOfKind('dark-hosts', ({ at }) => Math.abs(now - at) < surveyLifetimeMs),
		...outdatedOfKind('storm-notices', ({ hosts }) =>
			Object.values(hosts).some(
				({ renewed_at }) => Math.abs(now - renewed_at) <= timersMs.stormNoticeLifetime,
			),
		),
		// The record of a fenced host that booted too early is kept for a while after its incident,
		// because the event that sums up the recovery may still follow, and names the power-offs in
		// this record.
		...outdatedOfKind('early-return', ({ opened_at }, host) => {
			const closed = lastClosedIncident(host, stored)?.record;
			const isRecent =
				closed?.opened_at === opened_at && now - closed.closed_at < timersMs.followAfterReturn;
			return isRecent || currentEarlyReturns(world).some((other) => other.host === host);
		}),
		...outdatedOfKind(
			'forgotten',
			({ at }, host) =>
				now - at <
					(stored.annotations.blocked[host]?.value.listed
						? refusedForgetMs
						: forgottenRetentionMs) && world.snapshots[world.settings.hub]?.up[host] === undefined,
		),
		// The list of a failed host's VMs that must run. Its older form goes once `must-run` has replaced it.
		...outdatedOfKind('must-run', needsVmList),
		...outdatedOfKind(
			'vm-watch',
			(watch, host) =>
				vmListOf(host, stored) !== stored.annotations['must-run'][host]?.value &&
				needsVmList(watch, host),
		),
		...outdatedOfKind(
			'maintenance-vms',
			(_, host) => evaluateHost(host, world).maintenance !== null,
		),
		...outdatedOfKind(
			'drains',
			({ ended_at = now }, host) =>
				now - ended_at < moveBackWindowMs && !stored.annotations.forgotten[host],
		),
		// An operator's declaration that the host is off. The command writes it just before its
		// `recover` override, so a new one is kept even without that override.
		...outdatedOfKind(
			'said-off',
			({ at }, host) =>
				host in stored.recover || host in stored.incidents || now - at < timersMs.recoverLifetime,
		),
	];
}
