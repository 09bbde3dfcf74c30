/**
 * The steps that the operator understands, by their words in the product's texts. A repair ends only
 * the faults that its words name. A condition is judged by what a person could see at the machine.
 */

import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { networks, type Step } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';
import type { SentEvent, World } from '../world/world.ts';

/** The work that one event has caused. */
export interface Task {
	readonly world: World;
	readonly event: SentEvent;
	/** All of what the operator is reading. */
	readonly text: string;
	/** The hosts that the text is about. */
	readonly hosts: readonly string[];
	/** The command that has printed the text, or null for that of the event. */
	readonly command: string | null;
	/** Ends these faults, and returns whether there were any. */
	repair(isNamed: (fault: Step) => boolean): boolean;
	/** A host with a lasting crash does not start before its repair. */
	isBroken(host: string): boolean;
	follow(advice: string): Promise<void>;
	/** Runs `hostmonitor`, and follows what it prints. */
	run(line: string, controller?: string): Promise<void>;
}

/** Gets the groups of its pattern. With `stop`, the rest of the text does not apply. */
type Action = (task: Task, ...groups: string[]) => unknown;

const power: VerbName[] = ['power-loss', 'power-loss-with-bmc'];
const links: VerbName[] = ['link-down', 'switch-down-with-bmcs', 'core-switch-down'];
const agents: VerbName[] = ['firewall', 'agents-hang'];
const bmcs: VerbName[] = ['bmc-silent', 'bmc-slow', 'bmc-ignores'];
const nova: VerbName[] = ['nova-away', 'nova-slow', 'controller-loses-nova'];
const masakari: VerbName[] = ['masakari-away', 'masakari-refuses'];
const consulServers: VerbName[] = ['controller-crash', 'controller-link-down', 'consul-stalls'];

/** What "that cause" is, by the words of the text. */
const causes: readonly (readonly [RegExp, readonly VerbName[]])[] = [
	[/BMC/, bmcs],
	[/Ceph/, ['ceph-monitors-away', 'ceph-cannot-write']],
	[/Nova/, [...nova, 'cell-down']],
	[/notify Masakari|Masakari cannot be|Masakari refuses/, [...masakari, 'rabbitmq-away']],
];

const repairs =
	(...verbs: readonly VerbName[]): Action =>
	({ repair }) =>
		repair((fault) => verbs.includes(fault.do));

const repairsOnHosts =
	(...verbs: readonly VerbName[]): Action =>
	({ repair, hosts }) =>
		repair((fault) => verbs.includes(fault.do) && fault.on.some((one) => hosts.includes(one)));

const repairCause: Action = (task) =>
	repairs(...causes.flatMap(([words, verbs]) => (words.test(task.text) ? verbs : [])))(task);

const onlyIf =
	(isTrue: (world: World, host: string) => boolean): Action =>
	({ world, hosts }) =>
		hosts.every((host) => isTrue(world, host)) || 'stop';

/** Where a text offers two ways, the story's seed chooses. */
const either =
	(first: Action, second: Action): Action =>
	(task) =>
		(task.world.cloud.randomOf('operator').chance(0.5) ? first : second)(task);

const isOff = (world: World, host: string) => world.machine(host).state === 'off';
const isRunning = (world: World, host: string) => world.machine(host).state === 'running';

async function powerOff({ world, hosts }: Task, named?: string) {
	const powered = (named ? [named] : hosts).filter((host) => !isOff(world, host));
	for (const host of powered) world.machine(host).enter('off');
	if (powered.length > 0) await world.sleep(30);
}

/** A host that does not start stays off, which is the condition of the event's `recover`. */
async function tryToStart(task: Task) {
	const { world, hosts, event, isBroken, run } = task;
	for (const host of hosts.filter((one) => !isRunning(world, one))) {
		if (isBroken(host)) await powerOff(task, host);
		else world.powerOn(host);
	}
	const dead = hosts.filter((host) => isOff(world, host));
	const options = /^hostmonitor recover .*?( --.*)/.exec(event.fix ?? '')?.[1];
	if (dead.length > 0 && options) await run(`recover ${dead.join(' ')}${options}`);
}

/** A further fault can undo a repair. */
async function repairHosts(task: Task, attempts = 3): Promise<unknown> {
	const { world, hosts } = task;
	repairsOnHosts('crash', 'panic', ...power, ...links, ...agents, ...bmcs)(task);
	for (const host of hosts) world.powerOn(host);
	await world.sleep(240);
	if (hosts.every((host) => isRunning(world, host))) return;
	return attempts > 1 ? repairHosts(task, attempts - 1) : 'stop';
}

async function runAgain({ world, command, run }: Task, minutes = '3') {
	await world.sleep(60 * Number(minutes));
	if (command) await run(command);
}

/** After a step that only says to wait or to look, an alert that still stands is looked up under its "More:". */
async function waitAndLookUp({ world, event, run }: Task) {
	await world.sleep(300);
	const [, line] = /^hostmonitor (.*)/.exec(event.parts?.more ?? '') ?? [];
	if (line && world.isStanding(event) && event.level !== 'info') await run(line);
}

async function lookForGuests(task: Task, ifAny = '', otherwise = '') {
	const hasGuests = task.hosts.some((host) => task.world.nova.copiesOn(host).length > 0);
	await task.follow(hasGuests ? ifAny : otherwise);
	await waitAndLookUp(task);
}

async function goOnSite(task: Task) {
	const isRepairable = task.world.cloud.randomOf('operator').chance(0.5);
	if (isRepairable && repairsOnHosts(...links, ...bmcs)(task)) return;
	await powerOff(task);
}

async function powerCycleAfterEvacuation(task: Task) {
	while (task.hosts.some((host) => task.world.isEvacuating(host))) await task.world.sleep(60);
	await powerOff(task);
	await repairHosts(task);
}

/** The end of a story's maintenance runs that command, unless the maintenance was to expire. */
async function endMaintenance(task: Task) {
	if (repairsOnHosts('maintenance')(task)) return;
	for (const host of task.hosts) {
		task.world.history('maintenance', host).set(false);
		task.world.history('maintenance-cleared', host).mark();
	}
	await task.run(`maintenance --clear ${task.hosts.join(' ')}`);
}

/** The command that ends such an alert is never its next step, but its `fix`. */
async function checkVms({ world, event, run }: Task) {
	const [, line] = /^hostmonitor (acknowledge .*)/.exec(event.fix ?? '') ?? [];
	if (line && world.downVms.size === 0) await run(line);
}

async function disableUntilRepaired({ world, text, command, run }: Task, names = '') {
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

function destroyStrayGuests({ world }: Task, names = '') {
	for (const host of names.match(/n\d\d/g) ?? [])
		for (const vm of world.nova.vms) if (vm.host !== host) vm.copies.delete(host);
}

const phrases: readonly (readonly [RegExp, Action])[] = [
	// Conditions
	[/if (it|n\d\d) is (up and )?fit to run VMs/, onlyIf(isRunning)],
	[/only if you have seen that \S+ has no power|only if it is (powered )?off/, onlyIf(isOff)],
	[/if it has restarted/, onlyIf(({ history }) => history('engine-restart').was())],
	[/unless its VMs work/, onlyIf(({ nova }, host) => !nova.canWrite(host))],
	[/if that is intended, add --yes/, ({ run, command }) => run(`${command} --yes`)],
	[/if it comes back instead/, (task) => task.world.sleep(240).then(() => onlyIf(isRunning)(task))],
	[/only if no operator objects/, () => 'stop'],
	[/if its VMs stay down/, onlyIf((world, host) => !world.isEvacuating(host))],
	[/(?:if virsh lists a VM on \S+|if \S+ stays on,) ([^.]*)\.(.*)/, lookForGuests],
	[/ask \S+ whether the work goes on/, tryToStart],

	// Hosts
	[/find out which machine the BMC/, tryToStart],
	[
		/repair that link, or power it off|repair its link\. Or power it off/,
		either(powerOff, repairsOnHosts(...links)),
	],
	[/power off evacuated (n\d\d)/, powerOff],
	[/make sure that \S+ is off|power (?:it|n\d\d) off|cut its power/, powerOff],
	[/try to start \S+|try a power-on by BMC|start it first/, tryToStart],
	[/once it is repaired and up|repair n\d\d/, (task) => repairHosts(task)],
	[/reboot (it|n\d\d)/, ({ world, hosts }) => hosts.map((host) => world.shutDown(host, 'booting'))],
	[/(hard-reboot|start) its VMs/, ({ world, hosts }) => hosts.map((one) => world.startVms(one))],
	[/check the rack's power/, repairsOnHosts(...power)],
	[/check (the )?power and (the )?switches/, repairsOnHosts(...power, ...links)],
	[/repair its links and BMC, or cut its power/, goOnSite],
	[/power-cycle it once this has ended/, powerCycleAfterEvacuation],
	[
		/when it starts: if this lasts, restart it/,
		({ world, hosts }) => hosts.map((host) => world.nova.startCompute(host)),
	],
	[/its Consul agents?|start consul@\S+/, repairsOnHosts(...agents)],
	[/check the BMC/, repairs(...bmcs)],

	// Networks
	[/(check|repair) its (link|networks)|check its cable/, repairsOnHosts(...links)],
	[/check (the|its) switches/, repairs(...links, 'controller-link-down')],
	[
		/repair (?:the )?(management|tenant|storage)/,
		({ repair }, network) =>
			repair((fault) => links.includes(fault.do) && (fault.networks ?? networks).includes(network)),
	],

	// Services
	[/remove any NAT or second address/, ({ world }) => world.cloud.ceph.clientAddresses.clear()],
	[/systemctl status '?consul@/, repairs(...consulServers, 'core-switch-down')],
	[/chronyc makestep/, repairs('clock-wrong')],
	[/Nova's clock is right/, repairs('nova-clock-wrong')],
	[/(restore|check)( Keystone,)? Nova's API|repair Nova/, repairs(...nova)],
	[/message (bus|broker)|RabbitMQ/, repairs('rabbitmq-away')],
	[/nova-conductor/, repairs('evacuation-hangs')],
	[/the database of its cell|that its cell is up/, repairs('cell-down')],
	[/check (that )?masakari-api/, repairs(...masakari)],
	[/check masakari-engine/, repairs('engine-away')],
	[/lower notifications_expired_interval/, ({ world }) => world.cloud.engine.expireLost()],
	[/check the section "block"/, repairs('ceph-monitors-away')],
	[/fix that cause|mend that|once that is mended/, repairCause],

	// Commands
	[
		/run only the first command(?=.* --on_maintenance False)/,
		({ world, hosts }) => hosts.map((host) => world.cloud.masakari.endMaintenance(host)),
	],
	[/cannot start: (.*?)\. Disable those until they are repaired/, disableUntilRepaired],
	[/on (n\d\d(?:(?:,| and) n\d\d)*), look for the guest with/, destroyStrayGuests],
	[/check (its VMs' disks for damage|that its VMs work)/, checkVms],
	[
		/still out of service: (.*?)\. For each .* run: hostmonitor (\w+) HOST/,
		({ run }, hosts, name) => Promise.all(hosts.split(', ').map((host) => run(`${name} ${host}`))),
	],
	[/if the work is done, run: hostmonitor resume/, repairs('pause')],
	[/if the work is done, run: hostmonitor maintenance --clear/, endMaintenance],
	[
		/on (c\d|each controller), run: hostmonitor status/,
		(task, name) =>
			task.repair(
				({ do: verb, on }) =>
					consulServers.includes(verb) && (name === 'each controller' || on.includes(name)),
			) ||
			(task.command === null && task.run('status', name)),
	],
	[
		/run(?:: | `)hostmonitor ([\w-]+(?: (?:n\d\d|--[\w-]+|"TEXT"|'\*'|\d+h))*)/,
		({ run }, line = '') => run(line.replaceAll("'", '')),
	],
	[
		/openstack server set --state error (\w+)/,
		({ world }, id) => {
			const vm = world.nova.vms.find((one) => one.id === id);
			if (vm) requestOnVm(world.nova, vm, 'resetState', 'admin');
		},
	],
	[/(?:try again in|no further move for|within about) (\d+) min/, runAgain],
	[/still down in (\d+) min, run this command again/, runAgain],
	[/try again|this command again/, (task) => runAgain(task)],
	// This is no refusal, and has its own page.
	[/^no leader$/, (task) => runAgain(task)],
	[/^wait\b|keep \S+ off|leave \S+ on|openstack server list/, waitAndLookUp],
];

const patterns = phrases.map(([words, action]) => [new RegExp(words, 'gi'), action] as const);

/** Returns the steps of a text in their order. Of two that overlap, the one that begins first counts. */
export function stepsIn(text: string) {
	let end = 0;
	return patterns
		.flatMap(([pattern, action]) => [...text.matchAll(pattern)].map((match) => ({ match, action })))
		.sort((a, b) => a.match.index - b.match.index)
		.flatMap(({ match, action }) => {
			const [words, ...groups] = match;
			if (match.index < end) return [];
			end = match.index + words.length;
			return { words, take: (task: Task) => action(task, ...groups) };
		});
}
