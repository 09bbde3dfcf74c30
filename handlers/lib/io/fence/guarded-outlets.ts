/**
 * Stands between all users of a host's power and its devices, so that no caller can believe or switch a
 * wrong BMC (I10). An "off" that confirms nothing becomes a failed reading.
 *
 * BMCs with DHCP can swap their addresses in the very outage that makes hosts fail. So a device is asked
 * whose it is right before it is switched, and right after its first "off". If it does not answer that
 * question, it is used all the same, because many devices have no identity.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import type { BmcDistrust } from '../../model/kv.ts';
import { wrongBmcFacts } from '../../model/kv.ts';
import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import { timers } from '../../model/timers.ts';
import type { HostFencing } from '../../schema/files/fencing-file.ts';
import type { Clock } from '../clock.ts';

/** A BMC, or one outlet of a PDU or chassis. */
export interface Outlet {
	/** Why it must not be used. */
	readonly refusal?: string | null;
	/** Returns the id of the device that is logged in to. */
	device(): Promise<string>;
	read(timeoutMs: number, expectsOn?: boolean): Promise<PowerReading>;
	switch(action: 'off' | 'on', timeoutMs: number): Promise<PowerOffResult>;
	/** Returns the machine whose identity the device has, or null if nothing is proven. */
	readOwner?(timeoutMs: number): Promise<string | null>;
}

export interface GuardedOutlet extends Outlet {
	/** Returns why it must not be switched now, or null. */
	readObjection(action: 'off' | 'on', timeoutMs: number): Promise<string | null>;
}

/** What the controllers have stored about the BMCs, and how a process adds to that. No call rejects. */
export interface BmcTrust {
	distrustOf(host: string): BmcDistrust | undefined;
	recordOwner?(host: string, owner: string): Promise<void>;
	/** A BMC that had long been silent has said "on". */
	recordPowerOn?(host: string): Promise<void>;
}

/** No device is asked for its identity with less time than this. */
const minIdentityMs = 100;

/** Without `trust`, as in the fencing check, every answer is passed on as it is. */
export function openOutletGuard(clock: Pick<Clock, 'uptime'>, trust: BmcTrust | undefined) {
	// What this process has seen itself counts even if KV could not be written.
	const owners = new Map<string, { readonly owner: string; readonly at: UptimeSeconds }>();
	const hasSaidOn = new Set<string>();
	/** By outlet, the last question for its identity. Its `limitMs` is Infinity if the answer was clear. */
	const questions = new Map<string, { readonly at: UptimeSeconds; readonly limitMs: number }>();
	const isRecent = ({ at }: { readonly at: UptimeSeconds }) =>
		clock.uptime() - at <= timers.powerLossProofLifetime;

	function distrustOf(host: string): BmcDistrust | undefined {
		const found = owners.get(host);
		if (found && isRecent(found)) return { kind: 'foreign', owner: found.owner };
		const stored = trust?.distrustOf(host);
		return stored?.kind === 'long-silent' && hasSaidOn.has(host) ? undefined : stored;
	}

	/** Returns why no device of the host is read or switched, or null. */
	function refusalOf(host: string): string | null {
		const distrust = distrustOf(host);
		return distrust?.kind === 'foreign' ? reasons.bmcWrong(distrust) : null;
	}

	function guard(
		host: string,
		outlet: Outlet,
		id: string,
		{ isPrimary = false, needsProof = true },
	) {
		async function compareIdentity(limitMs: number): Promise<void> {
			if (!trust || !outlet.readOwner || limitMs < minIdentityMs || refusalOf(host)) return;
			const owner = await outlet.readOwner(limitMs);
			questions.set(id, { at: clock.uptime(), limitMs: owner === null ? limitMs : Infinity });
			if (owner === null || owner === host) return;
			owners.set(host, { owner, at: clock.uptime() });
			await trust.recordOwner?.(host, owner);
		}

		/** It is not stored which device has said a false "off", so none of the host's is believed. */
		function doubtOfOff(): string | null {
			const distrust = distrustOf(host);
			if (distrust?.kind === 'long-silent')
				return isPrimary && needsProof ? reasons.bmcLongSilent : null;
			return distrust ? reasons.bmcWrong(wrongBmcFacts(distrust)) : null;
		}

		async function read(limitMs: number, expectsOn?: boolean): Promise<PowerReading> {
			const startedAt = clock.uptime();
			const reading = await outlet.read(limitMs, expectsOn);
			if (reading.kind === 'on' && isPrimary && distrustOf(host)?.kind === 'long-silent') {
				hasSaidOn.add(host);
				await trust?.recordPowerOn?.(host);
			}
			if (reading.kind !== 'off') return reading;
			// One question serves a series of readings, unless there is much more time for an answer now.
			const [leftMs, last] = [limitMs - (clock.uptime() - startedAt) * 1000, questions.get(id)];
			if (!last || !isRecent(last) || leftMs > 2 * last.limitMs) await compareIdentity(leftMs);
			const error = doubtOfOff();
			return error === null ? reading : { kind: 'error', error };
		}

		async function readObjection(action: 'off' | 'on', limitMs: number) {
			await compareIdentity(limitMs);
			// A power-off that nothing could confirm would stop VMs for nothing.
			return action === 'off' ? doubtOfOff() : refusalOf(host);
		}
		return { ...outlet, read, readObjection };
	}

	return {
		refusalOf,
		/** With `needsProof: false`, the "off" of a BMC that has long been silent is passed on. */
		guardOutlets: (
			host: string,
			{ primary, fallback }: HostFencing<Outlet>,
			{ needsProof = true } = {},
		): HostFencing<GuardedOutlet> => ({
			primary: primary.map((one, i) =>
				guard(host, one, `${host} primary ${i}`, { isPrimary: true, needsProof }),
			),
			fallback: fallback.map((one, i) => guard(host, one, `${host} fallback ${i}`, {})),
		}),
	};
}
