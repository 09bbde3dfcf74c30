/**
 * Reads and switches all power of a host. Its outlets are used one by one, and it is off only if
 * all of them are (I10). If that fails, the same is tried with the outlets of its fallback.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import { timersMs } from '../../model/timers.ts';
import type { Period } from '../../model/world.ts';
import type { HostFencing } from '../../schema/files/fencing-file.ts';
import type { Clock } from '../clock.ts';
import {
	type DeviceLocks,
	type DeviceQueue,
	makeDeviceSerializer,
	openDeviceQueue,
} from './device-queue.ts';
import {
	type BmcTrust,
	type GuardedOutlet,
	type Outlet,
	openOutletGuard,
} from './guarded-outlets.ts';

interface ReadOptions {
	/** A routine reading has low priority: it waits while a recovery needs the device. */
	readonly isRoutine?: boolean;
	/** The last reading was "on", so the BMC may be asked without its agent whether that is still so. */
	readonly expectsOn?: boolean;
	/** Further time for the fallback. Without it, the primary outlets get only half of the call's limit. */
	readonly fallbackMs?: number;
	/** Instead of that half: the time of the primary outlets, if there is a fallback. */
	readonly primaryMs?: number;
	/** False if an "off" only leads to a power-on, which does no harm to a running host. */
	readonly needsProof?: boolean;
	/** Called for each agent that has answered, with the start and end of its run. */
	readonly onAnswer?: (run: Period) => void;
}

/** Power control of hosts. No call throws, and no error contains an option's value (I7). */
export interface Fence {
	/**
	 * Reads the host's power state. Each agent gets the configured timeout. `limitMs` limits the
	 * whole call, with the time that it waits for devices.
	 */
	readPower(host: string, limitMs?: number, options?: ReadOptions): Promise<PowerReading>;
	/**
	 * Powers the host off, which can take minutes. `isStillAllowed` is asked right before each outlet
	 * is switched. Success does not prove that the host is off: only `readPower` does.
	 */
	powerOff(host: string, isStillAllowed?: () => Promise<boolean>): Promise<PowerOffResult>;
	/** Powers the host on, for an operator's command. No recovery does that. */
	powerOn(host: string): Promise<PowerOffResult>;
	/** Returns the ids of the host's BMC and PDUs, each once. */
	devicesOf(host: string): Promise<readonly string[]>;
	/**
	 * Returns an id that changes when the host's entry names other devices, and is the same on all
	 * controllers. Undefined if there is no entry, or the file cannot be read.
	 */
	entryIdOf(host: string): string | undefined;
	/** Returns those of the hosts for which the fencing file has no entry, or none if it cannot be read. */
	hostsWithoutEntry(hosts: readonly string[]): readonly string[];
	/** Returns, by host, why its entry allows only readings. Empty if the fencing file cannot be read. */
	powerOffObstacles(hosts: readonly string[]): ReadonlyMap<string, string>;
}

interface Setup {
	/** Absent in the fencing check, which has to read a wrong BMC to notice its correction. */
	readonly trust?: BmcTrust | undefined;
	readonly entryIdOf?: (host: string) => string | undefined;
	readonly powerOffObstacles?: Fence['powerOffObstacles'];
	readonly clock: Pick<Clock, 'uptime'>;
	/** The timeout of one reading. */
	readonly timeoutMs: number;
	/** For the fencing check: every outlet is read, also those of the fallback. */
	readonly readsAllOutlets?: boolean;
	readonly locks?: DeviceLocks;
}

/** What the steps of one call share. `endsAt` may be Infinity. */
interface Call extends Setup, ReadOptions {
	readonly queue: DeviceQueue;
	readonly endsAt: UptimeSeconds;
	/** Serializes the routine readings of outlet lists whose first outlets share a device. */
	readonly inTurn: ReturnType<typeof makeDeviceSerializer>;
	/** The sequence number of a routine reading. At each device the lowest number goes first. */
	readonly rank?: number;
	/**
	 * Whether the fallback bears half of the wait for a busy BMC. Otherwise a BMC that shows `off` would
	 * time out after that wait, and the outlet's `on` would pass for the host's state.
	 */
	readonly sharesWait?: boolean;
}

const notRead: PowerReading = { kind: 'error', error: reasons.deviceBusy, isDeviceBusy: true };
const isDeviceBusy = (reading: PowerReading) =>
	reading.kind === 'error' && reading.isDeviceBusy === true;

const refusalOf = (outlets: readonly Outlet[]) => outlets.find(({ refusal }) => refusal)?.refusal;

const outletText = (index: number, { length }: readonly unknown[], error: string) =>
	length > 1 ? `outlet ${index + 1} of ${length}: ${error}` : error;

/**
 * No agent is started with less time than this. The fencing check needs the whole timeout, because
 * it reports a timeout as a fault.
 */
function minRunMs({ readsAllOutlets, isRoutine, timeoutMs }: Call): number {
	if (readsAllOutlets) return timeoutMs;
	return isRoutine ? Math.min(timeoutMs, timersMs.bmcResponse) : 250;
}

async function readOutlet(outlet: Outlet, call: Call): Promise<PowerReading> {
	const { clock, queue, endsAt, rank, isRoutine = false } = call;
	const wait = { isRoutine, rank, until: endsAt - minRunMs(call) / 1000 };
	const queuedAt = clock.uptime();
	const answer = await queue(await outlet.device(), wait, async () => {
		const began = clock.uptime();
		const leftSeconds = endsAt - began + (call.sharesWait ? (began - queuedAt) / 2 : 0);
		const limitMs = Math.min(call.timeoutMs, Math.max(minRunMs(call), leftSeconds * 1000));
		const reading = await outlet.read(limitMs, call.expectsOn);
		if (reading.kind !== 'error') call.onAnswer?.({ began, ended: clock.uptime() });
		return reading;
	});
	return answer ?? notRead;
}

/**
 * Reads a list of outlets. The result is `on` if any outlet is on. The fencing check reports a mix
 * of on and off as a fault: the outlet that is off may be listed by mistake, in place of one that
 * powers the host.
 */
async function readEachOutlet(outlets: readonly Outlet[], call: Call): Promise<PowerReading> {
	const refusal = refusalOf(outlets);
	if (refusal) return { kind: 'error', error: refusal };
	const readings: PowerReading[] = [];
	for (const [index, outlet] of outlets.entries()) {
		const reading = await readOutlet(outlet, call);
		if (reading.kind === 'on' && !call.readsAllOutlets) return reading;
		const error = reading.kind === 'error' && { error: outletText(index, outlets, reading.error) };
		readings.push({ ...reading, ...error });
	}
	const failed = readings.find(({ kind }) => kind === 'error');
	if (failed) return failed;
	const firstOff = readings.findIndex(({ kind }) => kind === 'off');
	if (firstOff < 0) return { kind: 'on' };
	return readings.every(({ kind }) => kind === 'off')
		? { kind: 'off' }
		: { kind: 'error', error: outletText(firstOff, outlets, reasons.outletOff) };
}

/**
 * Routine readings finish all outlets of one host before they start the next host on that device.
 * Otherwise the time could run out with one outlet of each host read, and no host complete.
 */
async function readOutlets(outlets: readonly Outlet[], call: Call): Promise<PowerReading> {
	const read = () => readEachOutlet(outlets, call);
	const [first] = outlets;
	return call.isRoutine && first ? call.inTurn(await first.device(), read, call.rank) : read();
}

/**
 * The result is `on` only if the fallback reports it too, so that a wrong outlet is noticed before
 * it is needed. An `off` from either takes precedence over an error.
 */
async function readBoth({ primary, fallback }: HostFencing<Outlet>, call: Call) {
	const first = await readOutlets(primary, call);
	if (fallback.length === 0) return first;
	const second = await readOutlets(fallback, call);
	if (first.kind === 'on' && second.kind !== 'on')
		return { ...second, source: 'fallback' as const };
	return second.kind === 'off' ? second : first;
}

/** Reads the fallback after `first`, a reading of the primary outlets that has failed. */
async function readFallback(
	fallback: readonly Outlet[],
	first: Extract<PowerReading, { kind: 'error' }>,
	call: Call,
): Promise<PowerReading> {
	// Whoever is waiting for that BMC reads the fallback next. A rack's PDU has no time for readings
	// whose `on` would not count.
	if (call.isRoutine && isDeviceBusy(first)) return notRead;
	const second = await readOutlets(fallback, call);
	// A PDU's outlet stays on while its host is off. So `on` from the fallback does not count if the
	// BMC was only busy: it might have reported off.
	if (second.kind === 'off') return second;
	if (isDeviceBusy(first) || isDeviceBusy(second)) return notRead;
	return second.kind === 'on' ? second : { ...second, error: `${first.error}; ${second.error}` };
}

/** Runs `use` on each outlet, also after a failure. Returns the first failure. */
async function switchOutlets(
	outlets: readonly GuardedOutlet[],
	{ queue }: Call,
	use: (outlet: GuardedOutlet) => Promise<PowerOffResult>,
): Promise<PowerOffResult> {
	const refusal = refusalOf(outlets);
	if (refusal) return { ok: false, error: refusal };
	const errors: string[] = [];
	for (const [index, outlet] of outlets.entries()) {
		const wait = { isRoutine: false, until: Infinity };
		const result = await queue(await outlet.device(), wait, () => use(outlet));
		if (!result?.ok) errors.push(outletText(index, outlets, result?.error ?? reasons.deviceBusy));
	}
	const [error] = errors;
	return error === undefined ? { ok: true } : { ok: false, error };
}

/**
 * Only a device that answers a reading gets `limitMs` for the power-off. So a dead one costs no
 * more than a reading, before the fallback or another controller is tried.
 */
const powerOffOutlets = (
	outlets: readonly GuardedOutlet[],
	call: Call,
	limitMs: number,
	isStillAllowed: () => Promise<boolean>,
) =>
	switchOutlets(outlets, call, async (outlet) => {
		const reading = await outlet.read(call.timeoutMs);
		if (reading.kind === 'error') return { ok: false, error: reading.error };
		const objection = await outlet.readObjection('off', call.timeoutMs);
		if (objection !== null) return { ok: false, error: objection };
		if (!(await isStillAllowed())) return { ok: false, error: reasons.requestWithdrawn };
		return outlet.switch('off', limitMs);
	});

/**
 * If a host has a fallback, the power-off of a primary outlet gets at most this many reading
 * timeouts: three for the agent's logins, and one for its wait until the power drops.
 */
const loginsPerPowerOff = 4;

/** Returns the `Fence` of one process. `configuredOutletsOf` returns an error if a host has no outlets. */
export function powerControl(
	configuredOutletsOf: (host: string) => HostFencing<Outlet> | string,
	setup: Setup,
): Fence {
	const { clock, timeoutMs } = setup;
	const guard = openOutletGuard(clock, setup.trust);
	const outletsOf = (host: string, options: ReadOptions = {}) => {
		const outlets = guard.refusalOf(host) ?? configuredOutletsOf(host);
		return typeof outlets === 'string' ? outlets : guard.guardOutlets(host, outlets, options);
	};
	const unlimited: Call = {
		...setup,
		queue: openDeviceQueue(clock, setup.locks),
		inTurn: makeDeviceSerializer(),
		endsAt: Infinity,
	};
	// The primary outlets of these hosts are read with a short timeout. A BMC that has lost its power
	// would otherwise use up the full timeout in each reading that proves its host off.
	const hostsWithFailedPrimary = new Set<string>();
	const cutByFallback = new Set<string>();
	let routineReadings = 0;
	return {
		readPower: async (host, limitMs = Infinity, options = {}) => {
			const outlets = outletsOf(host, options);
			if (typeof outlets === 'string') return { kind: 'error', error: outlets };
			const startedAt = clock.uptime();
			const rank = options.isRoutine ? ++routineReadings : 0;
			const call = { ...unlimited, ...options, rank, endsAt: startedAt + limitMs / 1000 };
			if (setup.readsAllOutlets) return readBoth(outlets, call);
			if (outlets.fallback.length === 0) return readOutlets(outlets.primary, call);
			const { fallbackMs = 0, primaryMs = limitMs / 2 } = options;
			const first = await readOutlets(outlets.primary, {
				...call,
				endsAt: fallbackMs > 0 ? call.endsAt : startedAt + primaryMs / 1000,
				sharesWait: !options.isRoutine && fallbackMs === 0,
				timeoutMs: hostsWithFailedPrimary.has(host)
					? Math.min(timeoutMs, timersMs.bmcResponse)
					: timeoutMs,
			});
			const rest = { ...call, endsAt: call.endsAt + fallbackMs / 1000 };
			const reading =
				first.kind === 'error' ? await readFallback(outlets.fallback, first, rest) : first;
			hostsWithFailedPrimary[first.kind === 'error' && reading.kind === 'off' ? 'add' : 'delete'](
				host,
			);
			if (reading.kind === 'error') return reading;
			return { ...reading, source: first.kind === 'error' ? 'fallback' : 'primary' };
		},
		powerOff: async (host, isStillAllowed = async () => true) => {
			const outlets = outletsOf(host);
			if (typeof outlets === 'string') return { ok: false, error: outlets };
			const { primary, fallback } = outlets;
			const fullMs = timersMs.powerOffTimeout;
			const limitMs =
				fallback.length > 0 ? Math.min(fullMs, loginsPerPowerOff * timeoutMs) : fullMs;
			const first = await powerOffOutlets(primary, unlimited, limitMs, isStillAllowed);
			if (first.ok) return first;
			if (fallback.length === 0 || guard.refusalOf(host))
				return { ok: false, error: `off: ${first.error}` };
			const second = await powerOffOutlets(fallback, unlimited, fullMs, isStillAllowed);
			if (!second.ok) return { ok: false, error: `off: ${first.error}; ${second.error}` };
			hostsWithFailedPrimary.add(host);
			cutByFallback.add(host);
			return second;
		},
		entryIdOf: (host) => setup.entryIdOf?.(host),
		powerOffObstacles: (hosts) => setup.powerOffObstacles?.(hosts) ?? new Map(),
		hostsWithoutEntry: (hosts) => {
			const withoutEntry: string[] = [];
			for (const host of hosts) {
				const outlets = configuredOutletsOf(host);
				if (outlets === reasons.noBmcEntry) withoutEntry.push(host);
				// Any other error is about the whole file, which each further host would read again.
				else if (typeof outlets === 'string') return [];
			}
			return withoutEntry;
		},
		devicesOf: async (host) => {
			const outlets = outletsOf(host);
			const all = typeof outlets === 'string' ? [] : [...outlets.primary, ...outlets.fallback];
			return [...new Set(await Promise.all(all.map((outlet) => outlet.device())))];
		},
		// Either the primary outlets or the fallback may have cut the power. The fallback is switched
		// on first, because it also powers the BMC.
		powerOn: async (host) => {
			const outlets = outletsOf(host);
			if (typeof outlets === 'string') return { ok: false, error: outlets };
			const switchOn = async (outlet: GuardedOutlet): Promise<PowerOffResult> => {
				// A BMC whose outlet was off cannot answer yet, so it gets little time.
				const error = await outlet.readObjection('on', timersMs.bmcResponse);
				return error === null
					? outlet.switch('on', timersMs.powerOffTimeout)
					: { ok: false, error };
			};
			const fallback = await switchOutlets(outlets.fallback, unlimited, switchOn);
			const primary = await switchOutlets(outlets.primary, unlimited, switchOn);
			// An outlet that was on all along does not start a host that its BMC has switched off.
			const result = cutByFallback.has(host) ? fallback : primary;
			if (result.ok) cutByFallback.delete(host);
			hostsWithFailedPrimary.delete(host);
			return result.ok ? result : { ok: false, error: `on: ${result.error}` };
		},
	};
}
