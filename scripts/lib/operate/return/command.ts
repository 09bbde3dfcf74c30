/**
 * `hostmonitor return`: returns recovered hosts to service once they are back, so that they get VMs
 * again. With `--power-on`, `power.ts` starts them first.
 */

import { oldDisksWarning } from '#checks/messages/old-disks.ts';
import { sentences } from '#checks/messages/parts.ts';
import type { StartingHosts } from '#core/act/return/power-cycle.ts';
import { HostmonitorError, InputError, UsageError, WriteError } from '#core/base/errors.ts';
import type { UptimeSeconds } from '#core/base/time.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { journalTexts } from '#core/messages/journal.ts';
import { nameListText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { timers } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import { observeWithMasakari } from '#core/observe/observe.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../../cli/command.ts';
import { hasConsent } from '../../cli/consent.ts';
import { knownHosts, resolveHosts } from '../../cli/host-arguments.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { type Arguments, dryRunOption, type Options, requireHosts } from '../../cli/options.ts';
import { parseOptionalReason } from '../../cli/override-arguments.ts';
import { printToStdout } from '../../cli/terminal.ts';
import { migrationDeadlineSeconds, openMigrator } from '../drain/migrate.ts';
import { moveBack, moveBackOption } from '../drain/move-back.ts';
import { tryToReturn } from './attempt.ts';
import { askAboutDisks, type DisksQuestion } from './disks.ts';
import { takePowerStep } from './power.ts';
import { previewReturn } from './preview.ts';
import { askAboutQueues, isAcceptedByYes, type QueueQuestion } from './queue.ts';
import { returnedText } from './result.ts';

/** The interval between attempts, and how long the command keeps trying for a host that is back. */
const [retryIntervalMs, timeoutSeconds] = [5000, 600];

const options = {
	'power-on': {
		help: 'first switch on hosts that are off, and power-cycle those that hang or are blocked in Ceph',
	},
	yes: {
		help: 'do not ask before a power cycle, a boot that deletes local disks, or a boot in a cloud without the section rabbitmq',
	},
	'move-back': moveBackOption,
	reason: { value: '"TEXT"', help: 'your reason, which the journal gets if the command succeeds' },
	'dry-run': dryRunOption,
} as const satisfies Options;

/** How far one host has come. */
interface Progress extends QueueQuestion, DisksQuestion {
	/** `switch`: its power is yet to be checked. `boot`: it or its outlet has power, and it is not back. */
	phase: 'switch' | 'boot' | 'return' | 'done';
	deadline: UptimeSeconds;
	/** Whether its BMC has reported on. Until then the BMC is asked again, and told to switch it on. */
	isOn?: boolean;
	/** Until this time, waiting is a normal part of its start, so no reason or advice is printed. */
	quietUntil?: UptimeSeconds;
	consent: 'unasked' | 'wanted' | 'given';
	/** What it was last said to wait for. */
	waitsFor?: string;
	/** What it is in the end. */
	result?: string;
}

const isOpen = ({ phase, error }: Progress): boolean => phase !== 'done' && !error;

const notUpText = 'it has not come up. Check its console and its links.';
const onlyOutletText =
	'its outlet is on, but its BMC does not answer, so the host may still be off. Check its console.';

/** These steps are not printed for a host whose boot the command has awaited, because a rack has many. */
const routineSteps: readonly string[] = [
	journalTexts.unblocked,
	journalTexts.offMaintenance,
	journalTexts.enabledInNova,
];

/** Takes the host's next steps. Returns null if it has nothing to wait for, or else what that is. */
async function advance(
	progress: Progress,
	starting: StartingHosts,
	world: World,
	operator: OperatorContext,
	print: (line: string) => void,
) {
	const { host } = progress;
	const enter = (phase: Progress['phase'], seconds: number) =>
		Object.assign(progress, { phase, deadline: operator.clock.uptime() + seconds });
	if (progress.phase === 'boot') {
		// After a power cycle, Consul goes on showing the host as up for some seconds.
		const bootSeconds = operator.clock.uptime() - (progress.deadline - timers.boot);
		const isDetected = !starting.has(host) || bootSeconds >= timers.powerOffDetection;
		if (isDetected && evaluateHost(host, world).verdict === 'none') {
			enter('return', timeoutSeconds);
			progress.quietUntil = operator.clock.uptime() + timers.computeStart;
		} else if (progress.isOn) return notUpText;
	}
	if (progress.phase !== 'return') {
		const step = await takePowerStep(host, world, operator, {
			mayPowerCycle: progress.consent === 'given',
			mayKeep: (queue) => progress.queue === 'accepted' || isAcceptedByYes(queue, progress),
			mayDeleteDisks: progress.disks === 'accepted',
			starting,
		});
		if (step.kind === 'refuse')
			throw new InputError(`${host} is not returned to service: ${step.why}`);
		if (step.kind === 'wait') return step.why;
		if (step.kind === 'deletes-disks') {
			progress.disks = step.disks;
			return null;
		}
		if (step.kind === 'keeps-queue') {
			progress.queue = step.queue;
			return null;
		}
		if (step.kind === 'needs-consent') {
			progress.consent = 'wanted';
			return null;
		}
		if (progress.phase === 'switch' && step.kind !== 'needless') {
			print(
				`${host}: ${starting.has(host) ? 'switched on' : 'has power'}, and gets ${timers.boot / 60} minutes to boot`,
			);
			progress.quietUntil = enter('boot', timers.boot).deadline;
		}
		progress.isOn = step.kind === 'is-on';
		if (progress.phase === 'boot') return step.kind === 'outlet-is-on' ? onlyOutletText : notUpText;
		enter('return', timeoutSeconds);
	}
	// A host can count as back before all of its Consul agents have joined their clusters.
	const hasJoined = Object.values(world.reads).every(
		(reading) => reading?.ok && reading.nodes.get(host)?.health === 'up',
	);
	if (hasJoined) starting.delete(host);
	const isStarting = operator.clock.uptime() < (progress.quietUntil ?? 0);
	if (isStarting && evaluateHost(host, world).verdict !== 'none') return notUpText;
	const outcome = await tryToReturn(host, world, operator, (name, text) => {
		if (progress.quietUntil === undefined || !routineSteps.includes(text))
			print(`${name}: ${text}`);
	});
	if (typeof outcome === 'string') return outcome;
	[progress.phase, progress.result] = ['done', returnedText(host, outcome, world)];
	return null;
}

/** Asks once for all hosts that are to be power-cycled. Without consent, the command gives them up. */
async function askForPowerCycles(all: readonly Progress[], call: Call): Promise<void> {
	const hosts = all.filter((progress) => isOpen(progress) && progress.consent === 'wanted');
	if (hosts.length === 0) return;
	const names = hosts.map(({ host }) => host).join(', ');
	const question = `Hung or blocked in Ceph, and may still run duplicates of evacuated VMs: ${names}. Power-cycle without a shutdown?`;
	const hasAgreed = await hasConsent(call, { question, withoutTerminal: 'refuse' });
	for (const progress of hosts) {
		if (hasAgreed) progress.consent = 'given';
		else
			progress.error = new InputError(
				`${progress.host} is not returned to service: it hangs or is blocked in Ceph, and may still run duplicates of its VMs. Reboot it, or add --yes to have it power-cycled.`,
			);
	}
}

/** Observes the cloud, and outlasts an election: a host that was power-cycled may have led the hub. */
async function observeAgain(operator: OperatorContext, { signal }: Call): Promise<World> {
	const { clock } = operator;
	for (const end = clock.uptime() + timers.powerOffDetection; ;) {
		try {
			return await observeWithMasakari(operator);
		} catch (error) {
			if (!(error instanceof HostmonitorError) || signal.aborted || clock.uptime() >= end)
				throw error;
		}
		await clock.sleep(retryIntervalMs, signal);
	}
}

/** Works on all hosts side by side, until each is in service or given up. One that fails holds no other. */
async function returnAll(
	all: readonly Progress[],
	firstWorld: World,
	operator: OperatorContext,
	call: Call,
) {
	const { clock } = operator;
	const { printProgress = printToStdout, signal } = call;
	const starting: StartingHosts = new Map();
	const work = async (progress: Progress, world: World) => {
		const { host } = progress;
		const waitsFor = signal.aborted
			? null
			: await advance(progress, starting, world, operator, printProgress);
		if (progress.result && all.length > 1) printProgress(progress.result);
		// Ctrl-C also cancels the fence agents, whose errors then say nothing about the host.
		if (waitsFor === null || signal.aborted) return;
		if (clock.uptime() >= progress.deadline)
			throw new WriteError(
				`${host} is not in service yet: ${sentences(waitsFor, 'Once that is mended, run this command again.')}`,
			);
		if (clock.uptime() < (progress.quietUntil ?? 0)) return;
		if (waitsFor !== progress.waitsFor) printProgress(`${host}: waiting: ${waitsFor}`);
		progress.waitsFor = waitsFor;
	};
	for (let world = firstWorld; ; world = await observeAgain(operator, call)) {
		await mapWithLimit(all.filter(isOpen), maxParallelRequests, (progress) =>
			work(progress, world).catch((error: unknown) => {
				if (!(error instanceof HostmonitorError) || signal.aborted) throw error;
				progress.error = error;
			}),
		);
		await askAboutDisks(all.filter(isOpen), call);
		await askAboutQueues(all.filter(isOpen), call);
		await askForPowerCycles(all, call);
		if (!all.some(isOpen)) return;
		await clock.sleep(retryIntervalMs, signal);
		signal.throwIfAborted();
	}
}

async function returnAndSumUp(
	all: readonly Progress[],
	world: World,
	operator: OperatorContext,
	call: Call,
): Promise<Result> {
	const [only] = all.length === 1 ? all : [];
	const summary = () =>
		`${all.filter(({ phase }) => phase === 'done').length} of ${all.length} hosts are in service.`;
	try {
		await returnAll(all, world, operator, call);
	} catch (error) {
		if (only || !call.signal.aborted) throw error;
		return { output: `${summary()} To go on, run the command again.`, error: call.signal.reason };
	}
	if (only?.error) throw only.error;
	if (only?.result) return { output: only.result };
	const failed = all.flatMap(({ host, error }) => (error ? { host, error } : []));
	if (failed.length === 0) return { output: summary() };
	// The exit code is that of a refusal, if there is one. Otherwise another run may succeed.
	const isRefused = failed.some(({ error }) => error instanceof InputError);
	const message = `not in service: ${nameListText(failed.map(({ host }) => host))}`;
	return {
		output: [...failed.map(({ error }) => error.message), summary()],
		error: isRefused ? new InputError(message) : new WriteError(message),
	};
}

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	const names = requireHosts(operands);
	// The journal gets the whole command line, so the reason only has to be valid.
	parseOptionalReason(values.reason);
	if (values.yes && !values['power-on']) throw new UsageError('only --power-on takes --yes');
	const operator = await call.open(call, values);
	if (values['power-on'] && operator.settings.fencing.mode === 'none')
		throw new InputError('--power-on needs fencing, because it uses the BMCs in fencing.yaml.');
	const migrator = values['move-back'] && (await openMigrator(call, operator));
	const deadline = operator.clock.uptime() + timeoutSeconds;
	const world = await observeWithMasakari(operator);
	const hosts = resolveHosts(names, knownHosts(world));
	const { 'power-on': powersOn = false, yes = false } = values;
	// The operator may be told to start a host or its nova-compute. `--power-on` asks Nova about a host that is down.
	const { printProgress = printToStdout } = call;
	for (const host of hosts) {
		const warning = oldDisksWarning(vmListOf(host, world.stored));
		if (warning && !(powersOn && evaluateHost(host, world).verdict !== 'none'))
			printProgress(`${host}: ${warning}`);
	}
	if (values['dry-run']) {
		const preview = await previewReturn(hosts, world, operator, { powersOn, yes });
		return migrator ? moveBack(hosts, migrator, { isDryRun: true, before: preview }) : preview;
	}
	const all = hosts.map(
		(host): Progress => ({
			host,
			phase: powersOn ? 'switch' : 'return',
			deadline,
			yes,
			consent: values.yes ? 'given' : 'unasked',
		}),
	);
	const result = await returnAndSumUp(all, world, operator, call);
	const returned = all.flatMap(({ host, phase }) => (phase === 'done' ? host : []));
	if (!migrator || returned.length === 0 || call.signal.aborted) return result;
	return moveBack(returned, migrator, { isDryRun: false, before: result });
}

/** Undoes what a recovery changed about its host in Nova and Masakari. */
export const returnHost = defineCommand({
	summary: 'return repaired hosts to service after their evacuation',
	options,
	operands: { usage: 'HOST...', offers: 'hosts' },
	deadlineSeconds: (values) =>
		(values['move-back'] ? migrationDeadlineSeconds : slowDeadlineSeconds) +
		(values['power-on'] ? timeoutSeconds + timers.boot : 0),
	isAudited: true,
	dryRunNotice: 'Dry run: nothing was changed.',
	help: [
		[
			'During an evacuation, Masakari disables the host in Nova and sets it on maintenance. The',
			'host then gets no VMs, and its next failure is ignored. This command undoes both, and',
			'clears forced_down. It first waits up to 10 minutes for nova-compute to remove its',
			'duplicates of the evacuated VMs, and for the host to be up on all networks. It refuses a',
			'host that an operator disabled for another reason. A reserved host of Masakari stays',
			'disabled. It is safe to repeat.',
		],
		[
			'If the host is blocked in Ceph, the block is lifted first, once those duplicates are',
			'gone.',
		],
		[
			"HOST is a name, a list, a range such as 'n[11:30]', or a pattern. The command works on all",
			'hosts side by side, and a host that fails holds no other.',
		],
		[
			'With --power-on it waits up to 15 minutes for each host to boot. It starts no host whose',
			"VMs may still be moving, whose BMC may be another host's, or that is in maintenance.",
		],
		[
			'A host that boots carries out the requests that have waited for it in RabbitMQ. So',
			'--power-on first deletes the queue of a host that was reported or evacuated. If it cannot,',
			'it asks whether you have done that.',
		],
		[
			'A boot also deletes the old local disks of the evacuated VMs. With vm_disks: ask,',
			'--power-on names those VMs, and asks first.',
		],
	],
	run,
});
