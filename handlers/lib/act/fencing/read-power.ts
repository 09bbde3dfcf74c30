/**
 * Reads the BMCs of failed hosts that may have lost their power by themselves. Nothing is switched
 * here. The readings are stored in this controller's view (its assessment of all hosts in KV),
 * where they can prove that a host is off. They are made in two cases:
 *
 * - `detectPowerLoss`: a host has just become unreachable. If it is off, it need not wait for its
 *   full grace period.
 * - `recordPowerInStorm`: hosts are held because they failed together (a storm). If they stay off
 *   for minutes, the cause is no switch, and they can be evacuated.
 *
 * The rules are in `decide/fencing/power-polling.ts` and `power-loss.ts`.
 */

import type { Seconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import {
	isReadAsOn,
	withHostPower,
	withStormPowerReading,
} from '../../decide/fencing/power-loss.ts';
import {
	bmcsToReadEarly,
	bmcsToReadInStorm,
	decideReadingAfterWait,
	isReadingPutOff,
	skipsStormReading,
} from '../../decide/fencing/power-polling.ts';
import { sharesPowerLossIn } from '../../decide/host/boot.ts';
import type { Plan } from '../../decide/plan.ts';
import { maxParallelFenceAgents } from '../../io/fence/device-queue.ts';
import { readStored, updateView } from '../../kv/store.ts';
import type { PowerReading } from '../../model/power.ts';
import { mapWithLimit } from '../../model/selection.ts';
import type { EnabledFencing } from '../../model/settings.ts';
import { timers } from '../../model/timers.ts';
import type { Period } from '../../model/world.ts';
import { sleepUntilNextReading } from './fencing-round.ts';
import { readQuickly, takeSeriesLock } from './read-bmc.ts';

/**
 * How many hosts are read or waiting to be read at a time. This is more than the number of fence
 * agents that run at once, because the hosts on one PDU wait for each other, and would otherwise
 * fill all places.
 */
const maxHostsInProgress = 8 * maxParallelFenceAgents;

/**
 * Reads the BMCs of these hosts in the given order, at a lower priority than any recovery. A host's
 * reading is null if the time was up, or its device stayed busy, before it could be read. `runs`
 * has, for each host, the start and end of every successful run of a fence agent.
 */
export async function readBmcs(
	{ clock, fence, fenceEndDeadline }: Pick<Context, 'clock' | 'fence' | 'fenceEndDeadline'>,
	hosts: Iterable<string>,
	wasOn = (_host: string) => false,
) {
	const readings = new Map<string, PowerReading | null>();
	const runs = new Map<string, Period[]>();
	const read = async (host: string) => {
		const remainingMs = (fenceEndDeadline - clock.uptime()) * 1000;
		if (remainingMs <= 0) return null;
		const onAnswer = (run: Period) => void runs.getOrInsert(host, []).push(run);
		const options = { isRoutine: true, expectsOn: wasOn(host), onAnswer };
		const reading = await fence.readPower(host, remainingMs, options);
		return reading.kind === 'error' && reading.isDeviceBusy ? null : reading;
	};
	await mapWithLimit([...hosts], maxHostsInProgress, async (host) => {
		readings.set(host, await read(host));
	});
	return { readings, runs };
}

/**
 * Returns for each host how many of these hosts share its most used BMC or PDU. The number includes
 * the host itself, so 1 means that it shares no device.
 */
async function countHostsOnDevices(hosts: readonly string[], { fence }: Context) {
	const devices = await Promise.all(hosts.map((host) => fence.devicesOf(host)));
	const users = new Map<string, number>();
	for (const device of devices.flat()) users.set(device, (users.get(device) ?? 0) + 1);
	const countAt = (i: number) => Math.max(1, ...(devices[i] ?? []).map((id) => users.get(id) ?? 1));
	return new Map(hosts.map((host, i) => [host, countAt(i)]));
}

/**
 * Reads the BMCs of the hosts that failed in a storm, and stores the readings in this controller's
 * view, from which the other controllers read them too.
 */
export async function recordPowerInStorm({ view, world }: Plan, context: Context): Promise<void> {
	const { clock } = context;
	const polled = bmcsToReadInStorm(view, world).filter(
		(host) => !isReadingPutOff(host, view, world),
	);
	if (polled.length === 0) return;
	// Count all hosts in the view, even those that are already reported to Masakari. Only one
	// controller keeps reading a host on a shared PDU. If the last unreported host seemed to have its
	// PDU to itself, every controller would start a new series of readings of that host.
	const counts = await countHostsOnDevices([...view.hosts.keys()], context);
	const hosts = polled.filter(
		(host) => !skipsStormReading(host, counts.get(host) !== 1, view, world),
	);
	if (hosts.length === 0) return;
	const from = clock.uptime();
	const wasOn = (host: string) => view.hosts.get(host)?.power?.answer === 'on';
	const { readings, runs } = await readBmcs(context, hosts, wasOn);
	const to = clock.uptime();
	// Each host gets the times of its own reading, because the last host on a PDU is read long after
	// the first.
	const timesOf = (host: string) => ({
		from: runs.get(host)?.[0]?.began ?? from,
		to: runs.get(host)?.at(-1)?.ended ?? to,
	});
	// Dead devices are slow to read, so the power can be back before each host has had its turn. A host
	// that no controller has read yet is then judged by the hosts that have failed with it.
	const sharesPowerLoss = sharesPowerLossIn(view.hosts.values());
	await updateView(context, (current) => {
		const states = [...current.hosts].map(([host, state]) => {
			const reading = readings.get(host);
			const mayHaveLostPower = sharesPowerLoss(state) && !isReadAsOn(host, world);
			return [
				host,
				withStormPowerReading(state, reading, timesOf(host), counts.get(host), {
					mayHaveLostPower,
				}),
			] as const;
		});
		return { ...current, hosts: new Map(states) };
	});
}

/** The longest time that `readSeries` takes. A fallback that has to answer can add 0.5 s to each reading. */
const seriesSeconds = ({ readings }: EnabledFencing): Seconds =>
	readings * (timers.bmcResponse + timers.powerReadingInterval);

/**
 * Reads a BMC as often as a proof needs, or until a reading is not `off`, and stores the result in
 * this controller's view. Returns whether all readings were `off`.
 */
async function readSeries(host: string, fencingSettings: EnabledFencing, context: Context) {
	const { clock } = context;
	const firstAt = clock.uptime();
	let readAt = firstAt;
	let reading = await readQuickly(host, context);
	for (let left = fencingSettings.readings - 1; left > 0 && reading.kind === 'off'; left--) {
		await sleepUntilNextReading(context, readAt);
		readAt = clock.uptime();
		reading = await readQuickly(host, context);
	}
	// A busy device says nothing about the host. Nothing is stored, so that the next cycle tries
	// again.
	if (reading.kind === 'error' && reading.isDeviceBusy) return false;
	const answer = reading.kind === 'error' ? 'nothing' : reading.kind;
	// Dated by its end, a reading that has waited for its turn and timed out would suggest a loss of power.
	const power = {
		answer,
		firstAt,
		lastAt: answer === 'nothing' ? readAt : clock.uptime(),
	} as const;
	await updateView(context, (current) => withHostPower(current, host, power));
	return answer === 'off';
}

/**
 * Returns whether a host that has just become unreachable is off.
 *
 * The handlers and checks of all controllers ask this at the same moment, and a BMC takes one login
 * at a time. If they took turns for each reading, all of them would finish late. So they take turns
 * for a whole series of readings, with a lock for each host. A process that had to wait for this
 * lock first looks in KV whether its reading is still needed.
 */
async function isOffByEarlyReadings(
	host: string,
	fencingSettings: EnabledFencing,
	context: Context,
) {
	const { clock, fenceEndDeadline } = context;
	const latestStartAt = Math.min(
		fenceEndDeadline - seriesSeconds(fencingSettings),
		clock.uptime() + seriesSeconds(fencingSettings),
	);
	if (clock.uptime() > latestStartAt) return false;
	let release = await takeSeriesLock(host, 0, context);
	while (release === null) {
		if (clock.uptime() > latestStartAt) return false;
		release = await takeSeriesLock(host, clock.uptime() + timers.routineDevicePoll, context);
		const stored = await readStored(context).catch(() => null);
		const turn = stored ? decideReadingAfterWait(host, stored, context.self) : 'needless';
		// The reading is still needed. The loop ends if the lock was taken, and otherwise waits again.
		if (turn === 'now') continue;
		await release?.();
		return turn === 'is-off';
	}
	return readSeries(host, fencingSettings, context).finally(release);
}

/**
 * Reads the BMCs of the hosts that have just become unreachable. Returns whether any host is off,
 * and so need not wait for its full grace period.
 */
export async function detectPowerLoss(
	{ hosts, view, world }: Plan,
	context: Context,
): Promise<boolean> {
	const { fencing } = context.settings;
	if (fencing.mode === 'none') return false;
	const candidates = bmcsToReadEarly(hosts, view, world).slice(0, maxParallelFenceAgents);
	const results = candidates.map((host) => isOffByEarlyReadings(host, fencing, context));
	return (await Promise.all(results)).some(Boolean);
}
