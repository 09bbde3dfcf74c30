/**
 * The steps of `hostmonitor fence --test`: powers a host off as a recovery does, watches which
 * hosts go down, powers it on, and waits for its return. Each step is timed.
 *
 * If another host fails meanwhile, a wrong entry in fencing.yaml may have powered it off. So the command
 * puts that host into maintenance, and even after a real failure it is not evacuated until the operator acts.
 */

import { HostmonitorError } from '#core/base/errors.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { probeAddress } from '#core/decide/host/probes.ts';
import { awaitsNotification } from '#core/decide/host/state.ts';
import type { EnabledFencing } from '#core/model/settings.ts';
import { timers, timersMs } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import { observe } from '#core/observe/observe.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { isUpEverywhere } from './refusals.ts';

/** Consul detects a power-off within this time, even with default gossip in a large cluster. */
const detectionTimeoutSeconds = 120;
/** Below `shutdownGraceMs`, so that the command can end in time after SIGINT or SIGTERM. */
const pollIntervalMs = 2000;
/** A BMC can refuse commands for some seconds after its host has lost power. */
const [powerOnAttempts, powerOnIntervalMs] = [3, pollIntervalMs];

export interface PowerTest {
	readonly host: string;
	/** The observation before the power-off. */
	readonly before: World;
	readonly fencingSettings: EnabledFencing;
	readonly operator: OperatorContext;
	readonly signal: AbortSignal;
	/** Receives each step when it has ended, with its duration. */
	readonly onStep: (step: string, seconds: number) => void;
}

export interface PowerCycleResult {
	/** Why a recovery would have had no proof that the host is off, or null if it would. */
	readonly offError: string | null;
	readonly onError: string | null;
	/** When the power-on ended, in seconds since boot. */
	readonly poweredOnAt: number;
	/** Whether Consul had the tested host down on all networks. */
	readonly wentDown: boolean;
	/** The other hosts that went down meanwhile. */
	readonly othersDown: readonly string[];
}

/** Runs one call of the fence agent, and reports its duration. */
async function timed<T>(test: PowerTest, step: string, call: () => Promise<T>): Promise<T> {
	const { clock } = test.operator;
	const startedAt = clock.uptime();
	const result = await call();
	test.signal.throwIfAborted();
	test.onStep(step, clock.uptime() - startedAt);
	return result;
}

/** Observes until `isDone` is true, or `deadline` (seconds since boot). Returns whether it was. */
async function observeUntil(
	{ operator, signal }: PowerTest,
	deadline: number,
	isDone: (world: World) => boolean | Promise<boolean>,
): Promise<boolean> {
	for (;;) {
		const world = await observe(operator).catch((error: unknown) => {
			// A failed read must not leave the host off. The hub may only be electing a new leader.
			if (error instanceof HostmonitorError) return null;
			throw error;
		});
		signal.throwIfAborted();
		if (world && (await isDone(world))) return true;
		if (operator.clock.uptime() >= deadline) return false;
		await operator.clock.sleep(pollIntervalMs);
	}
}

/** Powers the host off, and reads its BMC as often as a proof needs. Returns the error, or null. */
async function powerOffAndProve(test: PowerTest): Promise<string | null> {
	const { host, fencingSettings } = test;
	const { fence, clock } = test.operator;
	const result = await timed(test, 'power off', () => fence.powerOff(host));
	if (!result.ok) return result.error;
	for (let number = 1; number <= fencingSettings.readings; number++) {
		const nextAt = clock.uptime() * 1000 + timersMs.powerReadingInterval;
		const step = `reading ${number} of ${fencingSettings.readings}`;
		const reading = await timed(test, step, () => fence.readPower(host));
		if (reading.kind === 'error') return reading.error;
		if (reading.kind === 'on') return `the BMC reports on in ${step}`;
		if (number < fencingSettings.readings)
			await clock.sleep(Math.max(0, nextAt - clock.uptime() * 1000));
	}
	return null;
}

/** Whether an agent of the host answers a probe, which shows at once that it still has power. */
async function answersProbe({ host, before, operator }: PowerTest): Promise<boolean> {
	const { networks, agentProbe } = before.settings;
	const addresses = agentProbe ? networks.flatMap((n) => probeAddress(host, n, before) ?? []) : [];
	return (await Promise.all(addresses.map((at) => operator.probe(at)))).includes('answered');
}

/** Returns the error of the last attempt, or null. */
async function powerOn(test: PowerTest): Promise<string | null> {
	const { fence, clock } = test.operator;
	for (let attempt = 1; ; attempt++) {
		const result = await timed(test, 'power on', () => fence.powerOn(test.host));
		if (result.ok) return null;
		if (attempt === powerOnAttempts) return result.error;
		await clock.sleep(powerOnIntervalMs);
	}
}

/** A host has `left` if its BMC answers a power-off with a graceful shutdown. */
const isDownEverywhere = (host: string, world: World): boolean =>
	Object.values(evaluateHost(host, world).vector).every((h) => h === 'down' || h === 'left');

/** Returns the hosts and Consul servers that were up on the hub before, and are down now. */
function newlyDown(before: World, world: World): string[] {
	const [earlier, current] = [before, world].map(({ reads, settings }) => reads[settings.hub]);
	if (!earlier?.ok || !current?.ok) return [];
	const hosts = [...earlier.nodes].flatMap(([host, { health }]) =>
		health === 'up' && !current.nodes.get(host)?.alive && isDownEverywhere(host, world) ? host : [],
	);
	const servers = [...earlier.liveVoters.keys()].filter(
		(server) => !earlier.nodes.has(server) && !current.liveVoters.has(server),
	);
	return [...hosts, ...servers];
}

/**
 * Powers the host off and on. It is powered on even if the power-off failed, because a BMC may
 * carry out a command after the fence agent has given up.
 */
export async function powerOffAndOn(test: PowerTest): Promise<PowerCycleResult> {
	const { host, before, onStep } = test;
	const { clock } = test.operator;
	const startedAt = clock.uptime();
	const down = new Set<string>();
	const watchUntil = (deadline: number, isDone: () => boolean) =>
		observeUntil(test, deadline, (world) => {
			for (const name of newlyDown(before, world)) down.add(name);
			return isDone();
		});

	const proofError = await powerOffAndProve(test);
	if (proofError === null) onStep('proven off, in total', clock.uptime() - startedAt);
	const detectionDeadline = clock.uptime() + detectionTimeoutSeconds;
	// If the host still answers, the BMC may have switched off another machine. That one must be
	// powered on at once, without waiting for gossip.
	const isStillRunning = proofError === null && (await answersProbe(test));
	const wentDown = !isStillRunning && (await watchUntil(detectionDeadline, () => down.has(host)));
	if (wentDown) onStep('down in Consul, in total', clock.uptime() - startedAt);
	// Another host may share an outlet with this one, and gossip may detect it later.
	const skewDeadline = clock.uptime() + timers.detectionSkew;

	const onError = await powerOn(test);
	const poweredOnAt = clock.uptime();
	if (wentDown) await watchUntil(skewDeadline, () => false);
	else await watchUntil(detectionDeadline, () => down.size > 0);
	const othersDown = [...down].filter((name) => name !== host);
	const isOffReportedTooEarly = isStillRunning && down.has(host);
	const offError = isOffReportedTooEarly
		? 'the BMC reported off while the host still ran'
		: proofError;
	return { offError, onError, poweredOnAt, wentDown: down.has(host), othersDown };
}

/**
 * Switches the host on if its BMC reports off. A BMC starts only after its PDU's outlet is on, so it
 * has missed the first power-on. Returns whether the BMC itself reports on.
 */
async function confirmPowerOn({ host, operator: { fence } }: PowerTest): Promise<boolean> {
	const reading = await fence.readPower(host);
	if (reading.kind === 'off') await fence.powerOn(host);
	return reading.kind === 'on' && reading.source !== 'fallback';
}

/**
 * Waits until the host is up, and no controller has it as failed: ending its maintenance sooner
 * would start its recovery. Returns false after `timers.boot`.
 */
export async function awaitReturn(
	test: PowerTest,
	{ poweredOnAt, wentDown }: PowerCycleResult,
): Promise<boolean> {
	const { host, operator, onStep } = test;
	let isOn = (await operator.fence.devicesOf(host)).length <= 1;
	const isBack = await observeUntil(test, poweredOnAt + timers.boot, async (world) => {
		if (isUpEverywhere(host, world)) return !awaitsNotification(world, host);
		if (!isOn) isOn = await confirmPowerOn(test);
		return false;
	});
	if (isBack && wentDown) onStep('boot, until up in Consul', operator.clock.uptime() - poweredOnAt);
	return isBack;
}

/** Returns the other hosts that went down and still are. If the hub cannot be read, all may be. */
export async function othersStillDown(
	test: PowerTest,
	{ othersDown }: PowerCycleResult,
): Promise<readonly string[]> {
	let stillDown = othersDown;
	if (othersDown.length === 0) return stillDown;
	await observeUntil(test, 0, (world) => {
		stillDown = othersDown.filter((host) => isDownEverywhere(host, world));
		return true;
	});
	return stillDown;
}
