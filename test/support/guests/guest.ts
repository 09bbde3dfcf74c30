/** Assembles the guest of `guest.s`, and follows a VM that runs it by its consoles and its disk. */

import { closeSync, existsSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Ceph } from '../ceph/ceph.ts';
import { defaultTimeoutMs, eventually } from '../eventually.ts';
import {
	type ConsoleLine,
	type DiskReport,
	judgeDisk,
	parseConsoleLine,
	parseRecord,
	recordBytes,
	sectorBytes,
	sectorsPerLane,
} from './disk.ts';

/** Returns the guest's raw image of 1 MiB. It is built in `dir`. */
export async function buildGuestImage(dir: string): Promise<Uint8Array> {
	const run = execa({ cwd: dir, timeout: 60_000 });
	await run`as --32 -o guest.o ${join(import.meta.dirname, 'guest.s')}`;
	await run`ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary -o guest.raw guest.o`;
	const image = new Uint8Array(1 << 20);
	image.set(readFileSync(join(dir, 'guest.raw')));
	return image;
}

/** Ceph's answer to one write, with the host of that copy and the wall time in ms. */
export interface Write extends ConsoleLine {
	readonly host: string;
	readonly at: number;
}

/** A VM whose guest writes to its disk three times a second. */
export interface Guest {
	readonly id: string;
	/** Its disk in Ceph, as `POOL/IMAGE`. */
	readonly disk: string;
	/** Waits for the first write, from the start, that meets the condition. */
	untilWrite(what: string, condition: (write: Write) => boolean): Promise<Write>;
	/** Waits for the first record that is stored by a copy on another host. */
	untilWritesElsewhere(host: string): Promise<Write>;
	/** Reads its disk. That takes no lock. */
	readDisk(): Promise<DiskReport>;
	close(): void;
}

/** Whether Ceph has stored a record. */
export const isStored = ({ isAcknowledged, number }: Write): boolean =>
	isAcknowledged && number > 0;

/** Returns a function that reads the complete lines which a file has gained, and one that closes it. */
function tail(path: string) {
	let open: { fd: number; offset: number } | undefined;
	const close = () => {
		if (open) closeSync(open.fd);
		open = undefined;
	};
	const readLines = (): string[] => {
		if (!open && existsSync(path)) open = { fd: openSync(path, 'r'), offset: 0 };
		if (!open) return [];
		const { size, nlink } = fstatSync(open.fd);
		// Each start of the VM empties the file, and Nova deletes it with the copy.
		if (size < open.offset) open.offset = 0;
		const bytes = Buffer.alloc(size - open.offset);
		readSync(open.fd, bytes, { position: open.offset });
		const length = bytes.lastIndexOf('\n') + 1;
		open.offset += length;
		if (nlink === 0) close();
		return bytes.toString('latin1', 0, length).split('\n');
	};
	return { readLines, close };
}

/** Prints the beginning of each sector that has a record, in hex. Sector 1 counts the lanes. */
const dumpRecords = (pool: string, image: string, offsetBytes: number) =>
	[
		`disk = rbd.Image(c.open_ioctx('${pool}'), '${image}', read_only=True)`,
		`lane = ${sectorBytes * sectorsPerLane}`,
		`data = disk.read(${offsetBytes} + lane, lane * int.from_bytes(disk.read(${offsetBytes + sectorBytes}, 2), 'little'))`,
		'disk.close()',
		`sectors = (data[at:at + ${recordBytes}] for at in range(0, len(data), ${sectorBytes}))`,
		'print(*(sector.hex() for sector in sectors if any(sector)))',
	].join('; ');

/** A VM, and where its records are. The default is the beginning of Nova's own disk. */
interface GuestVm {
	readonly id: string;
	readonly disk?: string;
	readonly offsetBytes?: number;
}

/** `stateDirs` has Nova's `state_path` of each host on which the VM may run. */
export function followGuest(
	{ id, disk = `vms/${id}_disk`, offsetBytes = 0 }: GuestVm,
	stateDirs: Readonly<Record<string, string>>,
	ceph: Ceph,
): Guest {
	const writes: Write[] = [];
	const consoles = Object.entries(stateDirs).map(([host, dir]) => ({
		host,
		...tail(join(dir, 'instances', id, 'console.log')),
	}));
	const timer = setInterval(() => {
		for (const { host, readLines } of consoles)
			for (const line of readLines().map(parseConsoleLine))
				if (line) writes.push({ ...line, host, at: Date.now() });
	}, 100);
	const untilWrite: Guest['untilWrite'] = (what, condition) =>
		eventually(() => writes.find(condition), { what, timeoutMs: 2 * defaultTimeoutMs });
	return {
		id,
		disk,
		untilWrite,
		untilWritesElsewhere: (host) =>
			untilWrite(`a write off ${host}`, (write) => isStored(write) && write.host !== host),
		readDisk: async () => {
			// Whatever the consoles show as acknowledged now must be on the disk afterwards.
			const lines = [...writes];
			const [pool = '', image = ''] = disk.split('/');
			const sectors = (await ceph.python(dumpRecords(pool, image, offsetBytes)))
				.split(' ')
				.filter(Boolean);
			return judgeDisk(
				sectors.map((hex) => parseRecord(Buffer.from(hex, 'hex'))),
				lines,
			);
		},
		close: () => {
			clearInterval(timer);
			for (const { close } of consoles) close();
		},
	};
}
