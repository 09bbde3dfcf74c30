/**
 * Simulates one failure. At first the controllers are left alone with it. Then an operator arrives,
 * and does what the check advises.
 */

import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { gates } from '../../../handlers/lib/decide/gates/gates.ts';
import { fixes } from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { Hold } from '../../../handlers/lib/model/hold.ts';
import { planAfter } from '../simulator/idle-cycles.ts';
import type { Failure } from './failures.ts';
import type { RehearsalInput } from './input.ts';
import { Recorder } from './recorder.ts';
import { Testbed } from './testbed.ts';

/**
 * What has become of a host when the operator arrives. `report.ts` explains each `kind`. The keys
 * and values are part of the `--json` output.
 */
export interface HostOutcome {
	readonly host: string;
	readonly kind: 'needless' | 'reported' | 'waits' | 'repair' | 'alone' | 'back';
	/** Seconds from the host's own failure until it was reported. */
	readonly after: number | null;
	/**
	 * What held the host, for a while or until the end. `no-hub`: the hub has no leader. `blind`: the
	 * controller cannot observe a network that the host has lost.
	 */
	readonly cause: Hold['kind'] | 'unproven' | 'matrix' | 'unmonitored' | 'no-hub' | 'blind' | null;
}

/** One action of the operator, and its result. Durations are seconds since `at`. */
export interface Attempt {
	readonly at: number;
	/** The findings of the check just before the action. */
	readonly findings: readonly Finding[];
	readonly kind: 'repair' | 'recover' | 'recoverOff' | 'switchOff';
	readonly hosts: readonly string[];
	readonly refusal: string | null;
	readonly reported: readonly { readonly host: string; readonly after: number }[];
	/** Null if the check stays critical. */
	readonly alarmEndsAfter: number | null;
}

export interface FinishedRun {
	readonly failure: Failure;
	readonly testbed: Testbed;
	readonly recorder: Recorder;
	readonly outcomes: readonly HostOutcome[];
	readonly attempts: readonly Attempt[];
	/**
	 * If the operator runs a command before the repair: the result of the repair without that
	 * command.
	 */
	readonly repairOnly?: Attempt | undefined;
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
 * The operator gives up if no host's state has changed for this long. It exceeds every back-off.
 */
const giveUpSeconds = 400;

/**
 * The BMCs of held hosts are read in every cycle, so those cycles are never idle. After this long
 * without a change, most of them are skipped anyway.
 */
const throttleAfterSeconds = 70;

/** Whether nothing has happened for a while, and no host is about to be reported. */
function canThrottle({ testbed, recorder: { links, states, checks } }: ActiveRun): boolean {
	const latestEvents = [
		...testbed.events,
		links.changes.at(-1),
		states.changes.at(-1),
		checks.at(-1),
	];
	if (
		latestEvents.some(
			(event) => event && event.at <= testbed.now && testbed.now - event.at < throttleAfterSeconds,
		)
	)
		return false;
	const { holds, view } = testbed.decidingController?.lastPlan ?? {};
	const isAboutToBeReported = (host: string) =>
		['suspect', 'fencing'].includes(states.of(host)) || view?.hosts[host]?.power?.says === 'off';
	return (
		testbed.now > 0 &&
		testbed.now < testbed.operatorArrivesAt - 10 &&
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
		if (testbed.now >= 0) recorder.record();
		// The simulation never waits for I/O, so it must yield for Ctrl-C to be handled.
		if (testbed.now % 10 === 0) await yieldToEventLoop();
		signal.throwIfAborted();
	}
}

/** Whether a host is about to be reported, or the plan shows that waiting alone opens its gate. */
function isUnsettled({ testbed, recorder: { states } }: ActiveRun): boolean {
	const plan = testbed.decidingController?.lastPlan;
	if (!plan) return false;
	const future = planAfter(plan, lateArrivalSeconds - earlyArrivalSeconds);
	return [...plan.holds].some(([host, [hold]]) =>
		hold ? hold.gate !== future.holds.get(host)?.[0]?.gate : states.of(host) !== 'unproven',
	);
}

const reportsIn = ({ states }: Recorder) =>
	states.changes.flatMap(({ at, is: state, hosts }) =>
		state === 'reported' ? hosts.map((host) => ({ host, at })) : [],
	);

function outcomeOf(host: string, { failure, testbed, recorder }: ActiveRun): HostOutcome {
	const hold = recorder.holds.get(host);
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
		const hostFailure = testbed.events.findLast(
			({ at, hosts }) => at < report.at && hosts.includes(host),
		);
		return {
			...outcome(failure.isHarmless ? 'needless' : 'reported'),
			after: report.at - (hostFailure?.at ?? 0),
		};
	}
	const lost = recorder.links.of(host);
	const plan = testbed.decidingController?.lastPlan;
	const isPartlyReachable = lost.length < testbed.input.settings.networks.length;
	const waitingKind = isPartlyReachable && failure.repair ? 'repair' : 'waits';
	if (lost.length === 0) return outcome('back');
	if (!plan) return outcome(waitingKind, 'no-hub');
	if (recorder.states.of(host) === 'unproven') return outcome(waitingKind, 'unproven');
	if (hold)
		return outcome(
			gates[hold.gate].isIntentional || hold.gate === 'leaving' ? 'alone' : waitingKind,
		);
	const isUnmonitored = Object.values(plan.world.reads).some(
		(read) => read.ok && read.unmonitored.has(host),
	);
	if (isUnmonitored) return outcome('alone', 'unmonitored');
	if (plan.hosts.get(host)?.verdict === 'none') return outcome('alone', 'matrix');
	return outcome(waitingKind, lost.some((network) => plan.view.networks[network]) ? 'blind' : null);
}

/** Whether the check advises this command for one of these hosts. */
const isAdvised = (
	kind: 'recover' | 'recoverOff',
	hosts: readonly string[],
	{ findings }: Recorder,
) =>
	hosts.some((name) =>
		findings.some(({ host, fix }) => host === name && fix === fixes[kind]({ name })),
	);

async function runAttempt(
	kind: Attempt['kind'],
	hosts: readonly string[],
	run: ActiveRun,
): Promise<Attempt> {
	const { testbed, recorder, signal } = run;
	const { findings, states, checks } = recorder;
	const at = testbed.now + 1;
	let refusal: string | null = null;
	await simulateUntil(run, () => testbed.now >= at);
	if (kind === 'switchOff') testbed.switchOff(hosts);
	else if (kind !== 'repair') {
		const options = [...(kind === 'recoverOff' ? ['--is-off'] : []), '--reason', 'a rehearsal'];
		if (testbed.input.settings.holdsForDisks) options.push('--yes');
		testbed.recover([...options, '--', ...hosts], signal, (text) => {
			refusal = text;
		});
	}
	const isAlarmOver = () => recorder.findings.every(({ level }) => level < 2);
	const isBusy = (host: string) => !['calm', 'reported'].includes(states.of(host));
	await simulateUntil(run, () => {
		const unchangedSeconds = testbed.now - Math.max(at, states.changes.at(-1)?.at ?? 0);
		if (unchangedSeconds < 45) return false;
		const unreported = hosts.filter((host) => states.of(host) !== 'reported');
		const isNextCommandAdvised =
			(kind === 'recover' && isAdvised('recoverOff', unreported, recorder)) ||
			(kind === 'switchOff' && isAdvised('recover', unreported, recorder));
		const isResolved =
			kind === 'repair'
				? isAlarmOver() && !testbed.cloud.hosts.some(isBusy)
				: unreported.length === 0;
		return (
			isResolved || isNextCommandAdvised || refusal !== null || unchangedSeconds > giveUpSeconds
		);
	});
	const reported = reportsIn(recorder).flatMap((report) =>
		report.at >= at ? [{ host: report.host, after: report.at - at }] : [],
	);
	const alarmEnd = checks[checks.findLastIndex(({ level }) => level === 2) + 1];
	return {
		at,
		findings,
		kind,
		hosts,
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
): Promise<Attempt[]> {
	const { failure, testbed, recorder } = run;
	const { repairSeconds = 0 } = failure;
	const isUnreportedAndDown = (host: string) =>
		recorder.states.of(host) !== 'reported' && recorder.links.of(host).length > 0;
	const waiting = () =>
		outcomes.flatMap(({ host, kind }) =>
			kind === 'waits' && isUnreportedAndDown(host) ? [host] : [],
		);
	const attempts: Attempt[] = [];
	const runAdvisedCommands = async () => {
		for (;;) {
			const kind = (['recoverOff', 'recover'] as const).find((candidate) =>
				isAdvised(candidate, waiting(), recorder),
			);
			// A command that has helped is repeated: its override may expire before a whole rack is
			// reported.
			if (!kind || attempts.findLast((candidate) => candidate.kind === kind)?.reported.length === 0)
				break;
			attempts.push(await runAttempt(kind, waiting(), run));
		}
	};
	if (failure.repair && outcomes.some(({ kind }) => kind === 'repair' || kind === 'waits')) {
		if (repairSeconds > 0) await runAdvisedCommands();
		await simulateUntil(run, () => testbed.now >= testbed.operatorArrivesAt + repairSeconds - 1);
		attempts.push(await runAttempt('repair', waiting(), run));
	}
	await runAdvisedCommands();
	const running = waiting().filter(
		(host) => recorder.states.of(host) === 'unproven' || recorder.holds.get(host)?.gate === 'disks',
	);
	if (running.length > 0) attempts.push(await runAttempt('switchOff', running, run));
	await runAdvisedCommands();
	return attempts;
}

export async function runFailure(
	failure: Failure,
	input: RehearsalInput,
	signal: AbortSignal,
): Promise<FinishedRun> {
	const testbed = new Testbed(
		input,
		failure.hosts,
		failure.operatorArrivalMinutes ? failure.operatorArrivalMinutes * 60 : earlyArrivalSeconds,
	);
	const run = { failure, testbed, recorder: new Recorder(testbed), signal };
	failure.inject(testbed, failure.repairSeconds);
	await simulateUntil(run, () => testbed.now >= testbed.operatorArrivesAt - 1);
	if (!failure.operatorArrivalMinutes && isUnsettled(run)) {
		return runFailure(
			{ ...failure, operatorArrivalMinutes: lateArrivalSeconds / 60 },
			input,
			signal,
		);
	}
	const affected = new Set(testbed.events.flatMap(({ hosts }) => hosts));
	const outcomes = testbed.cloud.hosts
		.filter((host) => affected.has(host))
		.map((host) => outcomeOf(host, run));
	const finished = { ...run, outcomes, attempts: await simulateOperator(outcomes, run) };
	if (finished.attempts.findIndex(({ kind }) => kind === 'repair') < 1) return finished;
	const { attempts } = await runFailure({ ...failure, repairSeconds: 0 }, input, signal);
	return { ...finished, repairOnly: attempts[0] };
}
