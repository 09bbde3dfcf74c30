/**
 * What the operator does for a step. A repair ends only the faults that its words name. A condition
 * is judged by what a person could see at the machine.
 */

import type { Step } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';
import type { World } from '../world/world.ts';
import { bmcFaults, isDeadHardware, linkFaults, powerFaults } from './hardware.ts';

/** The work that one event has caused. */
export interface Task {
	readonly world: World;
	/** All of what the operator is reading. */
	readonly text: string;
	/** The hosts that the text is about. */
	readonly hosts: readonly string[];
	/** The command that has printed the text, or null for that of the event. */
	readonly command: string | null;
	/** The text is that of a critical event, whose command must work as it is printed. */
	readonly isPage: boolean;
	/** Returns the hosts of the event about which no later mail has come. */
	hostsWithoutNews(): string[];
	/** Ends those of these faults that can be repaired, and returns whether there were any. */
	repair(isNamed: (fault: Step) => boolean): boolean;
	faultsOf(host: string): Step[];
	follow(advice: string): Promise<void>;
	/** Runs `hostmonitor`, and follows what it prints. */
	run(line: string, controller?: string): Promise<void>;
}

/** Gets the groups of its pattern. With `stop`, the rest of the text does not apply. */
export type Action = (task: Task, ...groups: string[]) => unknown;

export const agentFaults: readonly VerbName[] = ['firewall', 'agents-hang'];

/** A host that is started is up after this time. */
const bootSeconds = (world: World) => (world.has('slow-boot') ? 570 : 240);

export const repairs =
	(...verbs: readonly VerbName[]): Action =>
	({ repair }) =>
		repair((fault) => verbs.includes(fault.do));

export const repairsOnHosts =
	(...verbs: readonly VerbName[]): Action =>
	({ repair, hosts }) =>
		repair((fault) => verbs.includes(fault.do) && fault.on.some((one) => hosts.includes(one)));

export const onlyIf =
	(isTrue: (world: World, host: string) => boolean): Action =>
	({ world, hosts }) =>
		hosts.every((host) => isTrue(world, host)) || 'stop';

export const isOff = (world: World, host: string) => world.machine(host).state === 'off';
export const isRunning = (world: World, host: string) => world.machine(host).state === 'running';

export async function powerOff({ world, hosts }: Task, names?: string) {
	const powered = (names?.match(/n\d\d/g) ?? hosts).filter((host) => !isOff(world, host));
	for (const host of powered) world.machine(host).enter('off');
	if (powered.length > 0) await world.sleep(30);
}

/** Where a text offers a repair or a power-off, the story's seed chooses, unless the repair fails. */
export const repairsOrPowersOff =
	(...verbs: readonly VerbName[]): Action =>
	(task) =>
		(task.world.cloud.randomOf('operator').chance(0.5) && repairsOnHosts(...verbs)(task)) ||
		powerOff(task);

/** A host with a lasting crash does not start before its repair, and is left off. */
export async function tryToStart(task: Task) {
	const { world, hosts, faultsOf } = task;
	for (const host of hosts.filter((one) => !isRunning(world, one))) {
		const isBroken = faultsOf(host).some((fault) => fault.do === 'crash' && isDeadHardware(fault));
		if (isBroken) await powerOff(task, host);
		else world.powerOn(host);
	}
}

/** Waits for the VMs of the hosts, or of those that are named, to work again. Powers off the other hosts. */
export async function powerOffIfStillDown(task: Task, names = '') {
	const { world, hostsWithoutNews, command } = task;
	const named: string[] = names.match(/n\d\d/g) ?? [...task.hosts];
	await world.sleep(bootSeconds(world));
	const serves = (host: string) => world.nova.canWrite(host) && world.hasLink(host, 'tenant');
	const down = (command ? task.hosts : hostsWithoutNews()).filter(
		(host) => named.includes(host) && !serves(host) && world.machine(host).state !== 'booting',
	);
	return down.length > 0 ? powerOff({ ...task, hosts: down }) : 'stop';
}

/** Runs a command for those of its hosts that are off, and leaves the others out. */
export async function runForHostsThatAreOff(task: Task, name = '', names = '', options = '') {
	const off = names
		.split(' ')
		.filter((host) => task.hosts.includes(host) && isOff(task.world, host));
	return off.length > 0 ? task.run(`${name} ${off.join(' ')}${options}`) : 'stop';
}

/** A further fault can undo a repair. */
export async function repairHosts(task: Task, attempts = 3): Promise<unknown> {
	const { world, hosts, faultsOf } = task;
	const verbs: VerbName[] = ['crash', 'panic', ...powerFaults, ...linkFaults, ...agentFaults];
	repairsOnHosts(...verbs, ...bmcFaults)(task);
	if (hosts.flatMap(faultsOf).some((fault) => verbs.includes(fault.do))) return 'stop';
	for (const host of hosts) world.powerOn(host);
	await world.sleep(bootSeconds(world));
	if (hosts.every((host) => isRunning(world, host))) return;
	return attempts > 1 ? repairHosts(task, attempts - 1) : 'stop';
}

export async function runAgain({ world, command, run }: Task, minutes = '3') {
	await world.sleep(60 * Number(minutes));
	if (command) await run(command);
}

export async function waitForEvacuation({ world, hosts }: Task) {
	for (let i = 0; i < 20 && hosts.some((host) => world.isEvacuating(host)); i++)
		await world.sleep(60);
}

export async function lookForGuests(task: Task, ifAny = '', otherwise = '') {
	const hasGuests = task.hosts.some((host) => task.world.nova.copiesOn(host).length > 0);
	await task.follow(hasGuests ? `${ifAny}.` : otherwise);
}

/** The end of a story's maintenance runs that command, unless the maintenance was to expire. */
export async function endMaintenance(task: Task) {
	if (repairsOnHosts('maintenance')(task)) return;
	for (const host of task.hosts) {
		task.world.history('maintenance', host).set(false);
		task.world.history('maintenance-cleared', host).mark();
	}
	await task.run(`maintenance --clear ${task.hosts.join(' ')}`);
}

export async function disableUntilRepaired({ world, text, command, run }: Task, names = '') {
	const { nova: compute, cloud } = world;
	const enableLater = (host: string) =>
		cloud.time.after(60, () => {
			if (compute.canWrite(host)) compute.editService(host, { isEnabled: true });
			else enableLater(host);
		});
	for (const host of names.split(', ')) {
		compute.editService(host, { isEnabled: false });
		enableLater(host);
	}
	if (command && text.includes('Nothing was changed')) await run(command);
}

/** Makes true what a page asks for before its `recover`. */
export function disableAsTold(task: Task, line: string): void {
	const [, names] = /you have disabled (n\d\d(?:, n\d\d)*) in Nova/.exec(task.text) ?? [];
	if (names && line.startsWith('recover')) void disableUntilRepaired(task, names);
}

/** Drains hosts whose links the operator could not repair, and returns each to service once its link is back. */
export async function drainUntilRepaired({ world, run }: Task, line = '') {
	const hosts: string[] = line.match(/n\d\d/g) ?? [];
	const isCutOff = (host: string) => !world.cloud.networks.on('tenant').isOnline(host);
	if (!hosts.some(isCutOff)) return;
	await run(line);
	const returnLater = (host: string) =>
		world.cloud.time.after(120, async () => {
			if (!world.nova.serviceOf(host).flags.disabledReason?.includes('drain')) return;
			if (!isCutOff(host)) await world.commandWithOutput(['maintenance', '--clear', host]);
			returnLater(host);
		});
	for (const host of hosts) returnLater(host);
}

export function destroyStrayGuests({ world }: Task, names = '') {
	for (const host of names.match(/n\d\d/g) ?? [])
		for (const vm of world.nova.vms) if (vm.host !== host) vm.copies.delete(host);
}

export function blockAgain({ world: { cloud }, hosts }: Task) {
	for (const host of hosts) {
		cloud.ceph.blocked.add(cloud.ceph.addressOf(host));
		cloud.journal.emit('change', host);
	}
}
