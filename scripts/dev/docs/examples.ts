/**
 * The example output in the manual: the real commands, run against a simulated cloud
 * without fencing. A page shows one with `<!-- generated: example NAME -->`.
 */

import { plainText } from '#cli/cli/output.ts';
import { dispatch } from '#cli/main.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { openContext } from '#cli/simulator/context.ts';
import { Process } from '#cli/simulator/process.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { shellQuote } from '#core/messages/text.ts';
import { defaultLimits } from '#core/model/time-limits.ts';
import type { Notification } from '#core/protocol/masakari.ts';
import { codeBlock } from './markdown.ts';
import { minimalConfig } from './settings.ts';

const hosts = ['compute-1', 'compute-2', 'compute-3', 'compute-4', 'compute-5'];
const controllers = ['control-1', 'control-2', 'control-3'];
const { settings } = minimalConfig({ fencing: { mode: 'none' }, vm_disks: 'local' });
const projects = ['0c5e8a7b1d2f4e3a9b6c7d8e9f0a1b2c', '7d41f0c2a9e84b5d8c3e6f1a2b9d0e47'];
/** Fixed, so that a page changes only if the code does. */
const seed = 1;
/** The second at which hosts fail, and the one at which the operator looks at the result. */
const [failureAt, operatorAt] = [30, 180];
/** No command in an example runs for longer. */
const commandSeconds = 5;

/** Returns a cloud in which these hosts have lost all networks. */
async function cloudAfterFailure(failed: readonly string[]) {
	const cloud = new Cloud(seed, hosts, settings, controllers);
	const notifications: Notification[] = [];
	cloud.observerOf = () => ({
		posted: (body) => {
			notifications.push(body);
			return () => {};
		},
	});
	for (const host of failed) cloud.networks.cut(host, failureAt, Infinity);
	await cloud.time.runUntil(operatorAt);
	return { cloud, notifications };
}

/** Returns a cloud in which one host has crashed and booted at once, and another has been evacuated. */
async function cloudAfterOutages() {
	const cloud = new Cloud(seed, hosts, { ...settings, startsVms: true }, controllers);
	const { nova, scheduler } = cloud;
	[cloud.skipsIdleCycles, scheduler.publishesReports, nova.resumesVms] = [true, true, false];
	nova.addVm('compute-1');
	const vms = [...nova.vmsOn('compute-1'), ...nova.vmsOn('compute-2')];
	for (const [i, name] of ['db-1', 'web-1', 'web-2'].entries())
		Object.assign(vms[i] ?? {}, { name, project: projects[Math.min(i, 1)] });
	for (const vm of nova.vms) vm.project ??= projects[1];
	for (const [i, name] of ['bank', 'shop'].entries())
		nova.projectNames.set(projects[i] ?? '', name);
	cloud.machine('compute-2').fail('hung', failureAt, failureAt + 25);
	cloud.machine('compute-1').fail('off', 600, 900);
	await cloud.time.runUntil(1000);
	return cloud;
}

/** Runs `hostmonitor ARGV` on the first controller. Returns the command line and its output. */
async function transcript(cloud: Cloud, argv: readonly string[]): Promise<string> {
	const machine = cloud.controller('control-1');
	const process = new Process(cloud.time, cloud.faults);
	const context = openContext({
		environment: cloud,
		machine,
		process,
		observer: {},
		limits: defaultLimits,
	});
	const open = async () => ({ ...context, config: { kvPrefix: 'hostmonitor' }, requester: null });
	const { signal } = new AbortController();
	const words = argv.map((word) => (word.startsWith('--') ? word : shellQuote(word)));
	const lines = [`$ hostmonitor ${words.join(' ')}`];
	const run = { argv, env: { SUDO_USER: 'ann' }, signal, log: () => {} };
	const [{ text, error }] = await Promise.all([
		process
			.sleep(0)
			.then(() => dispatch(run, open, (output) => void lines.push(plainText(output)))),
		cloud.time.runUntil(cloud.time.seconds + commandSeconds),
	]);
	if (error) throw error;
	return [...lines, text].join('\n');
}

const consoleBlock = async (cloud: Cloud, argv: readonly string[]): Promise<string> =>
	codeBlock('console', await transcript(cloud, argv));

/**
 * Shows `vms` in a cloud where one host has lost its power and Masakari its
 * recovery, and another has crashed and booted within its grace period.
 */
async function vmsExample(): Promise<string> {
	const cloud = new Cloud(seed, hosts, settings, controllers);
	const { time, nova, engine } = cloud;
	const programs = new Programs(cloud);
	[cloud.skipsIdleCycles, nova.resumesVms, engine.waitSeconds] = [true, false, 180];
	nova.addVm('compute-1');
	cloud.machine('compute-1').fail('off', failureAt);
	time.at(operatorAt, () => engine.restart());
	cloud.machine('compute-2').fail('hung', 1000, 1025);
	await time.runUntil(1200);
	const [{ text }] = await Promise.all([
		programs.runCommand('control-1', vms, []),
		time.runUntil(time.seconds + 60),
	]);
	return codeBlock('console', `$ hostmonitor vms\n${text}`);
}

async function renderExamples(): Promise<Record<string, string>> {
	const { cloud: healthy } = await cloudAfterFailure([]);
	const { notifications } = await cloudAfterFailure(['compute-1']);
	const afterOutages = await cloudAfterOutages();
	return {
		vms: await vmsExample(),
		notification: codeBlock('json', JSON.stringify(notifications[0], null, 2)),
		'history-vms': await consoleBlock(afterOutages, ['history', '--vms']),
		'history-by-project': await consoleBlock(afterOutages, ['history', '--by-project']),
		maintenance: await consoleBlock(healthy, [
			'maintenance',
			'compute-3',
			'--for',
			'2h',
			'--reason',
			'replace a DIMM',
		]),
		pause: await consoleBlock(healthy, ['pause', '--reason', 'switch upgrade']),
	};
}

/** The Markdown of each example, by its name. */
export const examples: Readonly<Record<string, string>> = await renderExamples();
