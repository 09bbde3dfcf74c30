/**
 * Simulates one failure. At first only the controllers react to it. Then an operator arrives, and
 * does what the check advises.
 */

import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Finding, levels } from '#checks/model/finding.ts';
import { stepOf } from '#checks/report/answers/step.ts';
import { gates } from '#core/decide/gates/gates.ts';
import type { Hold } from '#core/model/hold.ts';
import { keepsLocalDisks, type Settings } from '#core/model/settings.ts';
import { timers } from '#core/model/timers.ts';
import { planAfter } from '../simulator/idle-cycles.ts';
import type { Failure } from './failures.ts';
import { gracePeriodsOf } from './grace-periods.ts';
import type { RehearsalInput } from './input.ts';
import { Recorder } from './recorder.ts';
import { Testbed } from './testbed.ts';
import { type VmOutcome, vmOutcomeOf } from './vm-outcome.ts';

/**
 * What has become of a host when the operator arrives. The keys and values are part of the `--json`
 * output.
 */
export interface HostOutcome {
	readonly host: string;
	/**
	 * `needless`: reported although it was healthy. `waits`: it is down until an operator acts.
	 * `repair`: alive, and waiting for the repair of a network. `alone`: left alone, that is, not
	 * reported on purpose. `back`: it returned without being reported.
	 */
	readonly kind: 'needless' | 'reported' | 'waits' | 'repair' | 'alone' | 'back';
	/** Seconds from the host's own failure until it was reported. */
	readonly after: number | null;
	/**
	 * What held the host, for a while or until the end. `no-hub`: the hub has no leader. `blind`: the
	 * controller cannot observe a network that the host has lost.
	 */
	readonly cause: Hold['kind'] | 'unproven' | 'matrix' | 'unmonitored' | 'no-hub' | 'blind' | null;
	/** It is reported, but Nova refuses to move its VMs, because nobody has powered it off. */
	readonly needs_power_off?: true;
}

/** One action of the operator, and its result. Durations are seconds since `at`. */
export interface OperatorAction {
	readonly at: number;
	/** The findings of the check just before the action. */
	readonly findings: readonly Finding[];
	readonly kind: 'repair' | RecoverKind | 'switchOff';
	readonly hosts: readonly string[];
	/** Other hosts that the operator has first disabled in Nova. */
	readonly disabled: readonly string[];
	readonly refusal: string | null;
	readonly reported: readonly { readonly host: string; readonly after: number }[];
	/** Null if the check stays critical. */
	readonly alarmEndsAfter: number | null;
}

/** The option of `hostmonitor recover` that the operator types, by the `kind` of the action. */
export const recoverOptions = {
	recoverOff: ['--is-off'],
	recoverPowerOff: ['--power-off'],
	recover: [],
} as const;
type RecoverKind = keyof typeof recoverOptions;

export const isRecover = (kind: string): kind is RecoverKind => kind in recoverOptions;

export interface FinishedRun {
	readonly failure: Failure;
	readonly testbed: Testbed;
	readonly recorder: Recorder;
	readonly outcomes: readonly HostOutcome[];
	readonly vms: VmOutcome;
	readonly operatorActions: readonly OperatorAction[];
	/**
	 * If the operator runs a command before the repair: the result of the repair without that
	 * command.
	 */
	readonly repairOnly?: OperatorAction | undefined;
}

type ActiveRun = Pick<FinishedRun, 'failure' | 'testbed' | 'recorder'> & {
	readonly signal: AbortSignal;
};

/**
 * When the operator arrives. The late time is used if waiting longer still changes the outcome, as
 * it does with the hour of `per_hour`.
 */
const [earlyArrivalSeconds, lateArrivalSeconds] = [900, 4500];
/**
 * The operator gives up if no host's state has changed for this long, which exceeds every back-off,
 * plus the grace period: that starts again when the operator powers off a partly reachable host.
 */
const giveUpSeconds = 400;
/** The operator waits at least this long after each change, for gossip and the check to follow. */
const settleSeconds = 45;

/**
 * The BMCs of held hosts are read in every cycle, so those cycles are never idle. To save run time,
 * most of them are skipped after this long without a change. The step that ends a long wait can
 * therefore be shown somewhat late.
 */
const throttleAfterSeconds = 70;

/** Whether nothing has happened for a while, and no host is about to be reported. */
function canThrottle({ testbed, recorder: { lostNetworks, states, checks } }: ActiveRun): boolean {
	const latestEvents = [
		...testbed.injectedEvents,
		lostNetworks.changes.at(-1),
		states.changes.at(-1),
		checks.at(-1),
	];
	const now = testbed.elapsedSeconds;
	const isRecent = (at: number) => at <= now && now - at < throttleAfterSeconds;
	if (latestEvents.some((event) => event && isRecent(event.at))) return false;
	const { holds, view, stormHoldEnds, world } = testbed.firstWorkingController?.lastPlan ?? {};
	const isAboutToBeReported = (host: string) =>
		['suspect', 'fencing'].includes(states.currentOf(host)) ||
		Math.abs((stormHoldEnds?.byHost.get(host)?.at ?? Infinity) - (world?.uptime ?? 0)) <
			settleSeconds ||
		view?.hosts.get(host)?.power?.answer === 'off';
	return (
		now > 0 &&
		now < testbed.operatorArrivesAt - 10 &&
		![...(holds?.keys() ?? [])].some(isAboutToBeReported)
	);
}

async function simulateUntil(run: ActiveRun, isOver: () => boolean): Promise<void> {
	const { testbed, recorder, signal } = run;
	const { time, bugs } = testbed.cloud;
	while (!isOver()) {
		testbed.cloud.isThrottled = testbed.cloud.skipsIdleCycles && canThrottle(run);
		await time.runUntil(time.seconds + 1);
		if (bugs.length > 0) throw bugs[0];
		if (testbed.elapsedSeconds >= 0) recorder.record();
		// The simulation never waits for I/O, so it must yield for Ctrl-C to be handled.
		if (testbed.elapsedSeconds % 10 === 0) await yieldToEventLoop();
		signal.throwIfAborted();
	}
}

/** Whether a host is about to be reported, or the plan shows that waiting alone opens its gate. */
function mayChangeByWaiting({ testbed, recorder: { states } }: ActiveRun): boolean {
	const plan = testbed.firstWorkingController?.lastPlan;
	if (!plan) return false;
	if ([...plan.stormHoldEnds.byHost.values()].some(({ objection }) => objection === null))
		return true;
	const future = planAfter(plan, lateArrivalSeconds - earlyArrivalSeconds);
	return [...plan.holds].some(([host, [hold]]) =>
		hold ? hold.gate !== future.holds.get(host)?.[0]?.gate : states.currentOf(host) !== 'unproven',
	);
}

const reportsIn = ({ states }: Recorder) =>
	states.changes.flatMap(({ at, is: state, hosts }) =>
		state === 'reported' ? hosts.map((host) => ({ host, at })) : [],
	);

function outcomeOf(host: string, { failure, testbed, recorder }: ActiveRun): HostOutcome {
	const hold = recorder.lastHolds.get(host);
	const outcome = (
		kind: HostOutcome['kind'],
		cause: HostOutcome['cause'] = hold?.kind ?? null,
	) => ({
		host,
		kind,
		after: null,
		cause,
	});
	const report = reportsIn(recorder).find((candidate) => candidate.host === host);
	if (report) {
		const hostFailure = testbed.injectedEvents.findLast(
			({ at, hosts }) => at < report.at && hosts.includes(host),
		);
		const { engine, nova } = testbed.cloud;
		const needsPowerOff =
			!failure.reboots && (engine.wasRunningAtEvacuation.get(host) ?? nova.sendsHeartbeats(host));
		return {
			...outcome(failure.isHarmless ? 'needless' : 'reported'),
			after: report.at - (hostFailure?.at ?? 0),
			...(needsPowerOff && { needs_power_off: needsPowerOff }),
		};
	}
	const lost = recorder.lostNetworks.currentOf(host);
	const plan = testbed.firstWorkingController?.lastPlan;
	const isPartlyReachable = lost.length < testbed.input.settings.networks.length;
	const waitingKind = isPartlyReachable && failure.repairText ? 'repair' : 'waits';
	if (lost.length === 0) return outcome('back');
	if (!plan) return outcome(waitingKind, 'no-hub');
	if (recorder.states.currentOf(host) === 'unproven') return outcome(waitingKind, 'unproven');
	if (hold)
		return outcome(
			gates[hold.gate].isIntentional || hold.gate === 'leaving' ? 'alone' : waitingKind,
		);
	const isUnmonitored = Object.values(plan.world.reads).some(
		(read) => read.ok && read.unmonitored.has(host),
	);
	if (isUnmonitored) return outcome('alone', 'unmonitored');
	if (plan.hosts.get(host)?.verdict === 'none') return outcome('alone', 'matrix');
	const readErrors = plan.view.networkErrors;
	return outcome(waitingKind, lost.some((network) => readErrors[network]) ? 'blind' : null);
}

/** With `vm_disks: ask`, a rehearsed host has both kinds of VM if its local disks are kept, and otherwise only local ones. */
export function recoverArguments(
	kind: keyof typeof recoverOptions,
	reason: string,
	settings: Settings,
) {
	const keepsDisks = keepsLocalDisks(settings);
	const losesDisks = settings.holdsForDisks && !keepsDisks;
	return [
		...recoverOptions[kind],
		...(keepsDisks ? ['--keep-disks'] : []),
		'--reason',
		reason,
		...(losesDisks ? ['--yes'] : []),
	];
}

/** Returns the action that the alert of one of these hosts advises. `--is-off` comes first, because it suits all. */
function advisedFor(hosts: readonly string[], { testbed }: ActiveRun) {
	const plan = testbed.firstWorkingController?.lastPlan;
	const kinds = hosts.flatMap((host) => {
		const step = plan && stepOf(host, plan);
		if (step?.kind !== 'recover') return step?.kind === 'power-off' ? 'switchOff' : [];
		return { seen: 'recoverOff', order: 'recoverPowerOff', bmc: 'recover', 'by-hand': 'recover' }[
			step.proof
		];
	});
	return (['recoverOff', 'recoverPowerOff', 'recover', 'switchOff'] as const).find((kind) =>
		kinds.includes(kind),
	);
}

/** `recover --is-off` refuses a host that Consul still has up, so the operator waits for that. */
async function cutPower(hosts: readonly string[], run: ActiveRun): Promise<void> {
	const { testbed } = run;
	const running = hosts.filter((host) => testbed.cloud.machine(host).state === 'running');
	for (const host of hosts) testbed.cloud.machine(host).enter('off');
	const detectedAt = testbed.elapsedSeconds + (running.length > 0 ? timers.powerOffDetection : 0);
	await simulateUntil(run, () => testbed.elapsedSeconds >= detectedAt);
}

async function runOperatorAction(
	kind: OperatorAction['kind'],
	hosts: readonly string[],
	run: ActiveRun,
): Promise<OperatorAction> {
	const { testbed, recorder } = run;
	const { states, checks } = recorder;
	const findings = checks.at(-1)?.findings ?? [];
	const at = testbed.elapsedSeconds + 1;
	let refusal: string | null = null;
	await simulateUntil(run, () => testbed.elapsedSeconds >= at);
	const disabled = isRecover(kind) ? testbed.disableFailedHosts(hosts) : [];
	const isByHand = kind === 'recover' && testbed.input.settings.fencing.mode === 'none';
	if (kind === 'recoverOff' || isByHand) await cutPower(hosts, run);
	if (kind === 'switchOff') testbed.switchOff(hosts);
	else if (kind !== 'repair') {
		const options = recoverArguments(kind, 'a rehearsal', testbed.input.settings);
		testbed.startRecoverCommand([...options, '--', ...hosts], (text) => {
			refusal = text;
		});
	}
	const timeoutSeconds = giveUpSeconds + gracePeriodsOf(testbed.input.settings).unreachableSeconds;
	const isAlarmOver = () => recorder.currentFindings.every(({ level }) => level < levels.critical);
	const isFailedAndUnreported = (host: string) =>
		!['calm', 'reported'].includes(states.currentOf(host));
	await simulateUntil(run, () => {
		const unchangedSeconds = testbed.elapsedSeconds - Math.max(at, states.changes.at(-1)?.at ?? 0);
		if (unchangedSeconds < settleSeconds) return false;
		const unreported = hosts.filter((host) => states.currentOf(host) !== 'reported');
		const isNextCommandAdvised =
			kind !== 'repair' && (advisedFor(unreported, run) ?? kind) !== kind;
		const isResolved =
			kind === 'repair'
				? isAlarmOver() && !testbed.cloud.hosts.some(isFailedAndUnreported)
				: unreported.length === 0;
		return (
			isResolved || isNextCommandAdvised || refusal !== null || unchangedSeconds > timeoutSeconds
		);
	});
	const reported = reportsIn(recorder).flatMap((report) =>
		report.at >= at ? [{ host: report.host, after: report.at - at }] : [],
	);
	const alarmEnd = checks[checks.findLastIndex(({ level }) => level === levels.critical) + 1];
	return {
		at,
		findings,
		kind,
		hosts,
		disabled,
		refusal,
		reported,
		alarmEndsAfter: alarmEnd ? Math.max(0, alarmEnd.at - at) : null,
	};
}

/**
 * Simulates the operator, who repairs what is broken, and runs the commands that the check advises
 * for all hosts that still wait.
 */
async function simulateOperator(
	outcomes: readonly HostOutcome[],
	run: ActiveRun,
): Promise<OperatorAction[]> {
	const { failure, testbed, recorder } = run;
	const { repairSeconds = 0 } = failure;
	const isUnreportedAndDown = (host: string) =>
		recorder.states.currentOf(host) !== 'reported' &&
		recorder.lostNetworks.currentOf(host).length > 0;
	const waitingHosts = () =>
		outcomes.flatMap(({ host, kind }) =>
			kind === 'waits' && isUnreportedAndDown(host) ? [host] : [],
		);
	const operatorActions: OperatorAction[] = [];
	const runAdvisedCommands = async () => {
		for (;;) {
			const kind = advisedFor(waitingHosts(), run);
			// A command that has helped is repeated: its override may expire before a whole rack is
			// reported.
			const previous = operatorActions.findLast((action) => action.kind === kind);
			if (!kind || previous?.reported.length === 0) break;
			operatorActions.push(await runOperatorAction(kind, waitingHosts(), run));
		}
	};
	if (failure.repairText && outcomes.some(({ kind }) => kind === 'repair' || kind === 'waits')) {
		if (repairSeconds > 0) await runAdvisedCommands();
		await simulateUntil(
			run,
			() => testbed.elapsedSeconds >= testbed.operatorArrivesAt + repairSeconds - 1,
		);
		operatorActions.push(await runOperatorAction('repair', waitingHosts(), run));
	}
	await runAdvisedCommands();
	return operatorActions;
}

export async function runFailure(
	failure: Failure,
	input: RehearsalInput,
	signal: AbortSignal,
): Promise<FinishedRun> {
	const involved = new Set([...failure.hosts, ...input.controllers]);
	const healthyHosts = input.healthyHosts.filter(
		(host) => !failure.hitsAllHosts || involved.has(host),
	);
	const testbed = new Testbed(
		{ ...input, healthyHosts },
		failure.hosts,
		failure.operatorArrivalMinutes ? failure.operatorArrivalMinutes * 60 : earlyArrivalSeconds,
	);
	const run = { failure, testbed, recorder: new Recorder(testbed), signal };
	failure.inject(testbed, failure.repairSeconds);
	await simulateUntil(run, () => testbed.elapsedSeconds >= testbed.operatorArrivesAt - 1);
	if (!failure.operatorArrivalMinutes && mayChangeByWaiting(run)) {
		return runFailure(
			{ ...failure, operatorArrivalMinutes: lateArrivalSeconds / 60 },
			input,
			signal,
		);
	}
	const affected = new Set(testbed.injectedEvents.flatMap(({ hosts }) => hosts));
	const outcomes = testbed.cloud.hosts
		.filter((host) => affected.has(host))
		.map((host) => outcomeOf(host, run));
	const vms = vmOutcomeOf(testbed, run.recorder);
	const finished = {
		...run,
		outcomes,
		vms,
		operatorActions: await simulateOperator(outcomes, run),
	};
	if (finished.operatorActions.findIndex(({ kind }) => kind === 'repair') < 1) return finished;
	const { operatorActions } = await runFailure({ ...failure, repairSeconds: 0 }, input, signal);
	return { ...finished, repairOnly: operatorActions[0] };
}
