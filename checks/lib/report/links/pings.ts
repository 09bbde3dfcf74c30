/** Interprets the pings and TCP handshakes of one measurement, which `links/measure-links.ts` makes. */

import { type LinkFault, lossThresholds } from '#core/model/links.ts';

/** The round trip of each ping in ms, or null if it was lost. */
export type Pings = readonly (number | null)[];

export const lossPercent = (pings: Pings): number =>
	Math.round((100 * pings.filter((ms) => ms === null).length) / Math.max(1, pings.length));

/** Returns null if no ping was answered. */
export function medianRoundTripMs(pings: Pings): number | null {
	const sorted = pings.filter((ms) => ms !== null).sort((a, b) => a - b);
	return sorted[Math.floor(sorted.length / 2)] ?? null;
}

/**
 * Returns the fault that the pings suggest, or else whether any was answered. `mtu` is the size of those
 * in `fullSize`, and `isBad` the link's last verdict.
 */
export function suspectedFault(
	{
		small,
		fullSize,
		mtu,
	}: { readonly small: Pings; readonly fullSize: Pings; readonly mtu: number },
	isBad: boolean,
): LinkFault | 'good' | 'silent' {
	const round_trip_ms = medianRoundTripMs(small) ?? medianRoundTripMs(fullSize);
	if (round_trip_ms === null) return 'silent';
	const [ofSmall, ofFullSize] = [lossPercent(small), lossPercent(fullSize)];
	const measured = { loss_percent: ofFullSize, mtu, round_trip_ms };
	// If most small pings are lost too, the loss of all large ones can be chance.
	if (ofFullSize === 100 && ofSmall < 50) return { kind: 'mtu', ...measured, is_useless: true };
	const threshold = lossThresholds.bad[isBad ? 'until' : 'from'];
	// Bit errors, as from a failing optic, hit a frame in proportion to its length.
	if (ofFullSize >= threshold && ofFullSize > 3 * ofSmall)
		return { kind: 'full-size-loss', ...measured, is_useless: false };
	const loss_percent = ofFullSize === 100 ? ofSmall : lossPercent([...small, ...fullSize]);
	if (loss_percent < threshold) return 'good';
	const is_useless = loss_percent >= lossThresholds.useless.from;
	return { kind: 'loss', ...measured, loss_percent, is_useless };
}

/**
 * Whether a rate limit explains the loss of pings, given others that were sent four times as fast for
 * as long. A bad link loses the same share of both, and a limit passes the same number.
 */
export const isRateLimited = (usual: Pings, fast: Pings): boolean =>
	2 * (100 - lossPercent(fast)) < 100 - lossPercent(usual);

/** Linux repeats a lost SYN after a second, so a handshake within this time has lost no packet. */
export const handshakeTimeoutMs = 900;

const withLateAsLost = (handshakes: Pings): Pings =>
	handshakes.map((ms) => (ms !== null && ms <= handshakeTimeoutMs ? ms : null));

/**
 * Returns the fault that TCP handshakes show by themselves. `silent`: too many were seen late to tell,
 * or none was answered, which is an outage or a firewall, and for Consul to report.
 */
export function handshakeFault(handshakes: Pings, mtu: number): LinkFault | 'good' | 'silent' {
	const { bad, useless } = lossThresholds;
	const [round_trip_ms, loss_percent] = [medianRoundTripMs(handshakes), lossPercent(handshakes)];
	if (round_trip_ms === null) return 'silent';
	if (loss_percent < bad.from)
		return lossPercent(withLateAsLost(handshakes)) < bad.from ? 'good' : 'silent';
	const is_useless = loss_percent >= useless.from;
	return { kind: 'loss', of_handshakes: true, loss_percent, mtu, round_trip_ms, is_useless };
}

/**
 * Whether TCP handshakes confirm a loss of pings. A link loses both alike, and a rate limit for ICMP
 * loses no handshake. A third allows for chance. A busy controller sees handshakes too late to tell
 * whether they were repeated: if those would decide, the result is null.
 */
export function isConfirmedByTcp({ loss_percent }: LinkFault, handshakes: Pings): boolean | null {
	const confirms = (times: Pings) => 3 * lossPercent(times) >= loss_percent;
	if (confirms(handshakes)) return true;
	return confirms(withLateAsLost(handshakes)) ? null : false;
}
