/**
 * What a guest's disk shows: downtime, two writers and lost writes. `guest.s` describes the layout.
 * A copy is one boot of the VM.
 */

export const sectorBytes = 512;
export const sectorsPerLane = 1 << 14;
/** The part of a sector that a record uses. */
export const recordBytes = 32;

/** One write of a copy, as it is on the disk. */
export interface DiskRecord {
	/** The copy's random id. */
	readonly copy: number;
	readonly number: number;
	/** Whether the shared sector had another copy's record where this copy's own should have been. */
	readonly sawOtherWriter: boolean;
	/** The guest's clock in ms. It counts whole seconds, and is up to 2 s behind. */
	readonly at: number;
}

/** What a copy has printed to its console about one write. */
export interface ConsoleLine {
	readonly copy: number;
	/** 0 is the write that takes a lane, and is no record. */
	readonly number: number;
	readonly isAcknowledged: boolean;
}

/** Parses the first `recordBytes` of a sector that is not empty. */
export function parseRecord(bytes: Buffer): DiskRecord {
	const [copy = 0, number = 0, acknowledged = 0, seen] = [0, 4, 8, 12].map((offset) =>
		bytes.readUInt32LE(offset),
	);
	const bcd = bytes.toString('hex', 16, 22);
	const at = Date.parse(bcd.replace(/(..)(..)(..)(..)(..)(..)/, '20$1-$2-$3T$4:$5:$6Z'));
	return { copy, number, sawOtherWriter: acknowledged > 0 && seen !== copy, at };
}

/** Returns null for a line that is not the guest's, or not complete. */
export function parseConsoleLine(line: string): ConsoleLine | null {
	const [, copy, number = '', sign] = /^([\dA-F]{8}) ([\dA-F]{8}) ([+-])$/i.exec(line.trim()) ?? [];
	if (copy === undefined) return null;
	const fromHex = (digits: string) => Number.parseInt(digits, 16);
	return { copy: fromHex(copy), number: fromHex(number), isAcknowledged: sign === '+' };
}

/** The evidence of one disk. */
export interface DiskReport {
	/** How many copies have a record on the disk. */
	readonly copies: number;
	/** For each copy but the first: the seconds without a write before its first. */
	readonly downtimesSeconds: readonly number[];
	/** How often a copy found another writer's record. This proof needs no clock. */
	readonly sawOtherWriter: number;
	/** The records that a copy wrote after a later copy had begun. */
	readonly lateWrites: number;
	/** The writes that were acknowledged, and are not on the disk. */
	readonly lostWrites: number;
	/** The writes for which a guest got an error. */
	readonly refusedWrites: number;
}

/** `records` are in the disk's order. `lines` must have been read before them. */
export function judgeDisk(
	records: readonly DiskRecord[],
	lines: readonly ConsoleLine[],
): DiskReport {
	const ids = [...new Set(records.map(({ copy }) => copy))];
	const copies = ids.map((id) => records.filter(({ copy }) => copy === id).map(({ at }) => at));
	const starts = copies.map((times) => Math.min(...times));
	const downtimeBefore = (start: number, index: number) => {
		const earlierWrites = copies.slice(0, index + 1).flat();
		return (start - Math.max(...earlierWrites.filter((at) => at <= start))) / 1000;
	};
	const lateWrites = copies.flatMap((times, index) =>
		times.filter((at) => at > (starts[index + 1] ?? Infinity)),
	);
	const keyOf = ({ copy, number }: DiskRecord | ConsoleLine) => `${copy} ${number}`;
	const stored = new Set(records.map(keyOf));
	const isLost = (line: ConsoleLine) =>
		line.isAcknowledged && line.number > 0 && !stored.has(keyOf(line));
	return {
		copies: copies.length,
		downtimesSeconds: starts.slice(1).map(downtimeBefore),
		sawOtherWriter: records.filter(({ sawOtherWriter }) => sawOtherWriter).length,
		lateWrites: lateWrites.length,
		lostWrites: lines.filter(isLost).length,
		refusedWrites: lines.filter(({ isAcknowledged }) => !isAcknowledged).length,
	};
}
