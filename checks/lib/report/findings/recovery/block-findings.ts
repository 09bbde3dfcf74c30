/** The findings about blocks in Ceph: hosts that run while blocked, and the fencing check's. */

import { isAboutToBeLifted } from '#core/decide/fencing/block.ts';
import {
	hostIpIn,
	hostsThatCannotBlocklist,
	unknownClients,
} from '#core/decide/fencing/block-address.ts';
import { isBeingPoweredOff } from '#core/decide/fencing/pending-power-off.ts';
import { keepsSendingHeartbeats } from '#core/decide/host/heartbeats.ts';
import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import { isUpInCatalog } from '#core/decide/host/signs-of-life.ts';
import type { Plan } from '#core/decide/plan.ts';
import type { Annotations } from '#core/model/annotations.ts';
import { isLostFromBlocklist } from '#core/model/block.ts';
import { type CephSession, sessionsWithRight } from '#core/model/ceph-caps.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import { showsEmptyHost } from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import { isBlockNeeded, mayHaveLostVms } from '#core/vms/decide/needed-blocks.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** For a blocked host that is back. One that has booted runs no old copy, which Nova shows within minutes. */
function cleanUpOf(host: string, { stored, now }: World): 'done' | 'awaited' | null {
	const block = stored.annotations.blocked[host]?.value;
	const list = vmListOf(host, stored);
	if (!block || !(isEvacuated(host, stored) || showsEmptyHost(list))) return null;
	if (block.is_cleaned_up !== undefined) return block.is_cleaned_up ? 'done' : null;
	const backAt = list ? (list.back_at ?? now) : 0;
	return Math.abs(now - backAt) < timersMs.computeStart ? 'awaited' : null;
}

/**
 * Reports blocked hosts, and other hosts that are up at a blocked address. A host
 * that is back before its notification is left out, because its block is lifted shortly. Also reports
 * the blocks of evacuated hosts that Ceph has lost.
 */
export function blockedHostFindings({ hosts, view, world }: Plan): Finding[] {
	const { stored, snapshots } = world;
	return Object.entries(stored.annotations.blocked).flatMap(([name, { value }]): Finding[] => {
		const { address } = value;
		if (value.listed === false)
			return isLostFromBlocklist(value) && isBlockNeeded(name, stored)
				? [finding('block-missing', levels.critical, { name, address })]
				: [];
		const isUnconfirmed = value.listed === undefined && value.confirmed_at === undefined;
		const facts = {
			name,
			address,
			...(!mayHaveLostVms(name, value, stored) && { unreported: true as const }),
			...(isUnconfirmed && { unconfirmed: true as const }),
		};
		const isPoweredOff = value.power_off?.sent_at !== undefined && !value.is_cleaned_up;
		const all = Object.values(snapshots);
		const { upDespiteConsul, verdict = 'none', incident } = hosts.get(name) ?? {};
		const isUp = upDespiteConsul
			? upDespiteConsul.length > 0 || isUpInCatalog(name, world)
			: all.some(({ up }) => up[name] !== undefined);
		const isRunning = isUp || keepsSendingHeartbeats(name, world);
		const isLiftedSoon = verdict === 'none' && isAboutToBeLifted(name, value, world);
		const clean_up = (verdict === 'none' || value.is_cleaned_up) && cleanUpOf(name, world);
		// Without old copies it harms nobody, but only for as long as Nova sends it no VMs.
		const isHarmless = clean_up && !value.is_schedulable;
		const needsNoOperator = isHarmless || isBeingPoweredOff(name, view.hosts.get(name), world);
		const level = needsNoOperator ? levels.warning : levels.critical;
		const ofRunning = finding('host-blocked', level, {
			...facts,
			...(clean_up && { clean_up }),
			...(!clean_up && needsNoOperator && { powering_off: true as const }),
			...(value.is_schedulable && { schedulable: true as const }),
		});
		const hostsAtAddress = all.flatMap((snapshot) =>
			Object.keys(snapshot.up).filter(
				(host) => host !== name && hostIpIn(snapshot, host) === address,
			),
		);
		return [
			...(isRunning && !isLiftedSoon ? [ofRunning] : []),
			// While it has an incident, that names the block, but not its later power-off.
			...(isRunning || (incident && !isPoweredOff)
				? []
				: [
						finding('host-blocked', levels.warning, {
							...facts,
							down: true,
							...(isPoweredOff && { powered_off: true }),
						}),
					]),
			...hostsAtAddress.map((hostAtAddress) =>
				finding('host-blocked', levels.critical, { name: hostAtAddress, address, meant_for: name }),
			),
		];
	});
}

/** The addresses and sessions of the VMs' clients, and the addresses that are blocked. */
export type CephReading =
	| {
			readonly ok: true;
			readonly clients: readonly string[];
			readonly sessions: readonly CephSession[];
			/** Clients may be missing, because the monitors have only just formed their quorum. */
			readonly isIncomplete?: boolean;
			readonly fsid?: string | undefined;
			readonly blocks: readonly string[];
	  }
	| { readonly ok: false; readonly error: string };

/** Returns the findings of the fencing check, and how many hosts a block would stop. */
export function decideCephCheck(
	reading: CephReading,
	snapshot: Snapshot,
	blocked: Annotations['blocked'],
): { readonly findings: Finding[]; readonly summary: string } {
	if (!reading.ok)
		return {
			findings: [finding('ceph-unreadable', levels.critical, { error: reading.error })],
			summary: '',
		};
	const { clients, sessions, blocks } = reading;
	const [unjudged] = sessionsWithRight(sessions, 'unknown');
	const up = Object.keys(snapshot.up);
	const seen = up.filter((host) => clients.includes(hostIpIn(snapshot, host) ?? ''));
	const addresses = unknownClients(clients, snapshot);
	const missing = Object.entries(blocked).filter(([, { value }]) =>
		isLostFromBlocklist({ ...value, listed: blocks.includes(value.address) }),
	);
	return {
		findings: [
			...missing.map(([name, { value }]) =>
				finding('block-missing', levels.critical, { name, address: value.address }),
			),
			...hostsThatCannotBlocklist(sessions, snapshot).map(([name, user]) =>
				finding('ceph-caps-missing', levels.critical, { name, user }),
			),
			...(addresses.length > 0 ? [finding('block-unsafe', levels.critical, { addresses })] : []),
			...(clients.length === 0 && up.length > 0 && !reading.isIncomplete
				? [finding('block-unsafe', levels.warning, { addresses })]
				: []),
		],
		summary: `Ceph has clients on ${seen.length} of ${up.length} hosts${unjudged ? `, caps of ${unjudged.user} unknown` : ''}`,
	};
}
