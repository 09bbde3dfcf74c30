/** A simulated cloud, on which an operator runs commands. */

import assert from 'node:assert/strict';
import type { QueuedEvent } from '#checks/model/event.ts';
import type { Call, Command } from '#cli/cli/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import type { Feature, Setup } from '#test/simulated/search/story.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

interface Variant {
	readonly fencing?: Setup['fencing'];
	readonly features?: readonly Feature[];
	/** Four, unless given. */
	readonly hostCount?: number;
	/** On n01. */
	readonly vmCount?: number;
	readonly evacuatesAll?: boolean;
	readonly otherSettings?: object;
	/** hostmonitor has no login in RabbitMQ. */
	readonly keepsQueues?: boolean;
}

export async function startCloud(variant: Variant = {}) {
	const { fencing = 'power-off', features = [], vmCount = 2, evacuatesAll = true } = variant;
	const { settings, capacity } = await loadConfigFor(
		{ fencing, features: variant.keepsQueues ? features : [...features, 'deletes-queues'] },
		variant.otherSettings,
	);
	const hosts = hostNames(variant.hostCount ?? 4);
	const cloud = new Cloud(1, hosts, { ...settings, masakariWaitMs: 60_000 });
	const { time, nova, engine } = cloud;
	cloud.skipsIdleCycles = true;
	[nova.resumesVms, engine.waitSeconds] = [false, 60];
	while (nova.vmsOn('n01').length < vmCount) nova.addVm('n01');
	const programs = new Programs(cloud, {
		capacity: { ...capacity, evacuate_all_instances: evacuatesAll },
	});
	const events: QueuedEvent[] = [];
	programs.startChecks((event) => events.push(event));
	const until = async (isReached: () => unknown) => {
		for (const end = time.seconds + 1500; !isReached(); await time.runUntil(time.seconds + 1))
			assert.ok(time.seconds < end, `not reached: ${isReached}`);
	};
	/** `changes` are to the call, such as a terminal. */
	const run = async (command: Command, args = '', changes: Partial<Call> = {}) => {
		let hasEnded = false;
		const changed = (call: Call) => command.run({ ...call, ...changes });
		const argv = args.split(' ').filter(Boolean);
		const result = programs.runCommand('c1', { run: changed }, argv).finally(() => {
			hasEnded = true;
		});
		await until(() => hasEnded);
		assert.deepEqual(cloud.bugs, []);
		const { isComplete, text } = await result;
		return { ok: isComplete, text };
	};
	const own = nova.vmsOn('n01');
	const copies = () => own.map((vm) => vm.copies.size);
	const wait = (seconds: number) => time.runUntil(time.seconds + seconds);
	/** Waits for a finding that causes no event of its own, and returns the output of `status`. */
	const untilFinding = async (code: string) => {
		for (const end = time.seconds + 1500; time.seconds < end; await wait(30)) {
			const { text } = await run(status);
			if (text.includes(`[${code}]`)) return text;
		}
		return assert.fail(`no finding ${code}`);
	};
	const pages = () => events.filter(({ level }) => level === 'critical');
	return { cloud, run, until, untilFinding, wait, own, copies, events, pages };
}

/** n01 crashes, and is back before it is reported. */
export async function afterReboot(variant?: Variant) {
	const story = await startCloud({ features: ['long-grace'], fencing: 'none', ...variant });
	story.cloud.machine('n01').fail('hung', 20, 80);
	await story.until(() => story.own.every(({ status }) => status === 'SHUTOFF'));
	return story;
}

/** n01 crashes, and masakari-engine is restarted during its wait. */
export async function afterEngineRestart(variant?: Variant, prepare?: (cloud: Cloud) => void) {
	const story = await startCloud(variant);
	const { cloud } = story;
	prepare?.(cloud);
	cloud.machine('n01').fail('hung', 20);
	await story.until(() => cloud.masakari.rows[0]?.status === 'running');
	cloud.engine.restart();
	await story.wait(250);
	return story;
}
