/**
 * `hostmonitor fence --test`: powers an empty host off and on with the fence agents of a recovery.
 * This file has the command line, the order of the steps, and the result.
 */

import { oldDisksWarning } from '#checks/messages/old-disks.ts';
import { InputError, UsageError } from '#core/base/errors.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { nameListText, shellQuote } from '#core/messages/text.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { timers } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import { readAllVms } from '#core/observe/nova.ts';
import { observeWithMasakari } from '#core/observe/observe.ts';
import { type Call, defineCommand, type Result } from '../../cli/command.ts';
import { knownHosts, resolveOneHost } from '../../cli/host-arguments.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { type Arguments, type Options, requireOneArgument } from '../../cli/options.ts';
import { table } from '../../cli/output.ts';
import { operatorUserName } from '../../cli/override-arguments.ts';
import { durationText } from '../../cli/tables.ts';
import { type FenceTestHolds, maintenanceMs, openFenceTestHolds, pauseName } from './holds.ts';
import {
	awaitReturn,
	othersStillDown,
	type PowerCycleResult,
	type PowerTest,
	powerOffAndOn,
} from './power-cycle.ts';
import { decideRefusals, type HostInNova } from './refusals.ts';

async function readHostInNova(
	host: string,
	world: World,
	operator: OperatorContext,
): Promise<HostInNova> {
	const { nova } = withLongNovaTimeout(operator);
	if (nova === null) return { ok: false, error: 'hostmonitor has no credentials for Keystone' };
	const name = nameInMasakari(host, world) ?? evaluateHost(host, world).name;
	const service = await nova.readService(name);
	if (!service.ok) return service;
	if (service.value === null) return { ok: false, error: `Nova has no compute host ${name}` };
	const vms = await readAllVms(name, nova);
	return vms.ok ? { ok: true, service: service.value, vms: vms.value } : vms;
}

const clearCommand = (hosts: readonly string[]) =>
	`hostmonitor maintenance --clear ${hosts.map(shellQuote).join(' ')}`;

/** Returns what the operator agrees to with `--yes`. */
function warningLines(host: string, { reads, settings, stored }: World): string[] {
	const hub = reads[settings.hub];
	return [
		`${host} is powered off without a shutdown, and then on again. Recoveries are paused until it is down.`,
		'If its entry in fencing.yaml is wrong, another machine loses its power instead, with all its VMs.',
		...(settings.fencing.mode === 'verify'
			? ['With fencing.mode: verify, this tests the power-off that recover --power-off orders.']
			: []),
		...(hub?.ok && hub.liveVoters.has(host)
			? [`${host} is also a controller: its other services stop, and may raise alerts.`]
			: []),
		oldDisksWarning(vmListOf(host, stored)),
	].filter(Boolean);
}

/** Returns what went wrong with the power cycle, and what to do about it. */
function problemLines(host: string, result: PowerCycleResult): string[] {
	const { offError, onError, wentDown, othersDown } = result;
	const others = nameListText(othersDown);
	const problems = [
		offError !== null &&
			`A recovery could not prove that ${host} is off, and would not evacuate it: ${offError}. Check its entry in fencing.yaml, the BMC user's permissions and fencing.timeout.`,
		offError === null &&
			!wentDown &&
			`The BMC reported off, but ${host} kept running. Its entry in fencing.yaml controls another machine, or only one of its power supplies. A recovery would start its VMs twice: correct the entry now.`,
		othersDown.length > 0 &&
			`Went down during the test: ${others}. The entry of ${host} may control that power. To prevent an evacuation, the test has set a maintenance of ${durationText(maintenanceMs)}. Check fencing.yaml and the VMs there, and then run: ${clearCommand(othersDown)}`,
		onError !== null &&
			`The power-on failed: ${onError}. If it is off, switch the machine on yourself, at the BMC that fencing.yaml has for ${host}.`,
	].filter((line) => line !== false);
	const isSwitchedOn = problems.length > 0 && onError === null;
	return isSwitchedOn ? [...problems, 'The power was switched on again.'] : problems;
}

/** Returns what to do about other hosts that the power-on has not brought back. */
function stillDownLines(stillDown: readonly string[], { fencingSettings }: PowerTest): string[] {
	if (stillDown.length === 0) return [];
	const option = fencingSettings.mode === 'verify' ? ' --power-off' : '';
	const recover = `hostmonitor recover ${stillDown.map(shellQuote).join(' ')}${option} --reason 'failed during a fencing test'`;
	return [
		`Not back yet: ${nameListText(stillDown)}. That may be a real failure, unrelated to the test, and no VM is evacuated until you act. If the console shows no boot, and fencing.yaml is right, run: ${clearCommand(stillDown)} && ${recover}`,
	];
}

/** Runs the test under its holds. Returns the lines of its problems and of what remains. */
async function runUnderHolds(test: PowerTest, holds: FenceTestHolds, { printToStderr }: Call) {
	const { host } = test;
	await holds.startMaintenance(host);
	const result = await holds.renewDuring(host, powerOffAndOn(test));
	for (const other of result.othersDown) await holds.startMaintenance(other);
	await holds.resume();
	// VMs may be down, so this cannot wait for the boot of the tested host.
	for (const line of stillDownLines(await othersStillDown(test, result), test)) printToStderr(line);
	const isLeftOff = result.wentDown && result.onError !== null;
	const isBack = !isLeftOff && (await holds.renewDuring(host, awaitReturn(test, result)));
	const problems = [
		...problemLines(host, result),
		...stillDownLines(await othersStillDown(test, result), test),
	];
	if (!isBack) {
		const late = `${host} is not back ${timers.boot / 60} minutes after the power-on. Check its console.`;
		const held = `${host} stays in maintenance. If it is down when that expires, the check becomes critical. Once it is back, run: ${clearCommand([host])}`;
		return { problems: [...problems, ...(result.onError === null ? [late] : [])], notes: [held] };
	}
	const isEnded = await holds.endMaintenance(host);
	return { problems, notes: isEnded ? [] : [`${host} is still in an operator's maintenance.`] };
}

async function runTest(subject: Omit<PowerTest, 'onStep' | 'signal'>, call: Call): Promise<Result> {
	const { host, fencingSettings, operator } = subject;
	const rows: string[][] = [];
	const onStep = (step: string, seconds: number) => {
		rows.push([step, `${seconds.toFixed(1)} s`.padStart(7)]);
		call.printToStderr(`${host}: ${step}: ${seconds.toFixed(1)} s`);
	};
	const holds = openFenceTestHolds(operator, call);
	await holds.pause();
	// This is printed in advance, because a command that is killed can print nothing.
	call.printToStderr(
		`If this command is interrupted, switch the power on at the BMC that fencing.yaml has for ${host}, and run: hostmonitor resume ${pauseName}\n` +
			`Once ${host} is back, end the test's maintenance, if it has set one: ${clearCommand([host])}`,
	);
	call.log('warn', `${operatorUserName(call.env)}: powers ${host} off and on, to test its fencing`);
	const { problems, notes } = await runUnderHolds(
		{ ...subject, signal: call.signal, onStep },
		holds,
		call,
	);
	const hasPassed = problems.length === 0;
	const headline = `The fencing test of ${host} has ${hasPassed ? 'passed' : 'failed'}.`;
	call.log(hasPassed ? 'info' : 'warn', [headline, ...problems].join(' '));
	const lines = [
		headline,
		table(rows),
		`fencing.timeout is ${durationText(fencingSettings.timeoutMs)}. ${host} is still disabled in Nova.`,
		...problems,
		...notes,
	];
	return { output: lines, ...(!hasPassed && { exit: 1 }) };
}

const options = {
	test: { help: null },
	yes: { help: 'run the test' },
	'dry-run': { help: 'only show every refusal and warning' },
} as const satisfies Options;

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	if (!values.test)
		throw new UsageError(
			'--test is missing. To evacuate a failed host, see: hostmonitor recover --help',
		);
	const name = requireOneArgument(operands, 'HOST');
	const operator = await call.open(call, values);
	const fencingSettings = operator.settings.fencing;
	const host = resolveOneHost(name, knownHosts(await observeWithMasakari(operator)));
	// A BMC can take minutes, so the rest is read after it.
	const power = fencingSettings.mode === 'none' ? null : await operator.fence.readPower(host);
	const world = await observeWithMasakari(operator);
	const nova = await readHostInNova(host, world, operator);
	const powerOffObstacle = operator.fence.powerOffObstacles([host]).get(host);
	const refusals = decideRefusals({ host, world, nova, power, powerOffObstacle });
	if (refusals.length > 0 || fencingSettings.mode === 'none') {
		const list = refusals.map((refusal) => `- ${refusal}`);
		throw new InputError([`${host} cannot be tested. Nothing was changed.`, ...list].join('\n'));
	}
	const warning = warningLines(host, world).join('\n');
	const refusal = `${warning}\nNothing was changed. To run the test, add --yes`;
	if (values['dry-run']) {
		// A dry run does not store the pause. This only tests that the ACL token may write it.
		await openFenceTestHolds(operator, call).pause();
		return { output: values.yes ? warning : refusal };
	}
	if (!values.yes) throw new InputError(refusal);
	call.printToStderr(warning);
	return await runTest({ host, before: world, fencingSettings, operator }, call);
}

/** Tests the power-off that a recovery would depend on. */
export const fence = defineCommand({
	summary: 'test fencing: power an empty host off and on',
	options,
	operands: { usage: 'HOST', offers: 'hosts' },
	usage: ({ test, yes, 'dry-run': dryRun }, operands) => [
		[test, operands, `[${yes}]`, `[${dryRun}]`],
	],
	// It waits for a host to boot.
	deadlineSeconds: 3600,
	help: [
		[
			'Tests that hostmonitor can fence HOST. The command powers HOST off as a real recovery',
			'would, with the same fence agents, timeout and number of readings. It checks that HOST',
			'is the machine that goes down, powers it on again, and waits up to 15 minutes for it',
			'to boot. It prints how long each step took. The exit code is 1 if the test fails.',
		],
		[
			'If the entry of HOST in fencing.yaml is wrong, another machine loses its power. The',
			'test then tells you so, and switches that machine on again.',
		],
		[
			'HOST must be up, be disabled in Nova, and have no VMs. It must not be this controller,',
			'and Consul must keep its quorum without it. The test works with fencing.mode:',
			'power-off or verify, and also with mode: observe. With verify, it shows whether',
			'`recover --power-off` would work.',
		],
		[
			'Masakari is not notified. The test puts HOST into maintenance until it is back, and',
			'pauses all recoveries until HOST is down. If you interrupt the command, HOST may stay',
			'off. The maintenance and the pause then expire by themselves.',
		],
	],
	run,
});
