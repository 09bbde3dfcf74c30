/** What each verb of the vocabulary does to the world. */

import { networks, type Step } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';
import type { CloudCondition, Condition } from './history.ts';
import type { State } from './machines.ts';
import type { CommandLine } from './programs.ts';
import type { World } from './world.ts';

export type Ending = () => void;
/** Does a step to one machine, or to the cloud. Returns the function that ends it, if it lasts. */
type Effect = (world: World, name: string, step: Step) => Ending | undefined;

const once =
	(effect: (world: World, name: string) => unknown): Effect =>
	(world, name) =>
		void effect(world, name);

/** Makes conditions true until the step ends, and then calls `onEnd`. */
function holding(world: World, conditions: readonly Condition[], onEnd: Ending = () => {}): Ending {
	const releases = conditions.map((condition) => condition.hold());
	world.refresh();
	return () => {
		for (const release of releases) release();
		world.refresh();
		onEnd();
	};
}

const outageOf =
	(name: CloudCondition): Effect =>
	(world) =>
		holding(world, [world.history(name)]);

/** Stops a kernel. At the step's end the machine resets itself, unless something else has happened. */
function stopKernel(world: World, name: string, state: State): Ending {
	const machine = world.machine(name);
	machine.enter(state);
	const { life } = machine;
	return () => machine.life === life && machine.enter('booting');
}

const crash: Effect = (world, name) =>
	world.machine(name).state === 'off' ? undefined : stopKernel(world, name, 'hung');

/** The BIOS switches a host on when its power returns, unless it was off before. */
function losePower(world: World, name: string, ...others: Condition[]): Ending {
	const machine = world.machine(name);
	const wasOn = machine.state !== 'off';
	if (wasOn) machine.enter('off');
	return holding(
		world,
		[world.history('power-loss', name), ...others],
		() => wasOn && machine.powerOn(),
	);
}

const cutLinks: Effect = (world, name, { networks: on = networks, on: all }) => {
	const { history, cloud, now } = world;
	cloud.networks.cut(name, now, Infinity, on);
	const links = on.map((network) => history('link-down', name, network));
	const cause = history(all.length > 1 ? 'switch-down' : 'own-link-down', name);
	return holding(world, [...links, cause], () => cloud.networks.reconnect(name, on));
};

const unreachableAgents = ({ history }: World, name: string, on: readonly string[]) => [
	history('agent-unreachable', name),
	...on.map((network) => history('agent-unreachable', name, network)),
];

/** Sets a pause or a maintenance. It counts from the command's success until the operator ends it. */
function order(world: World, condition: Condition, set: CommandLine, clear?: CommandLine): Ending {
	let isWanted = true;
	const clearUntilDone = async () => {
		if (clear && !(await world.command(clear))) world.after(30, clearUntilDone);
	};
	void world.command([...set, '--reason', 'work']).then((ok) => {
		if (!ok) return;
		condition.set(true);
		if (!isWanted) end();
	});
	const end = () => {
		isWanted = false;
		condition.set(false);
		void clearUntilDone();
	};
	return end;
}

/** The pause and the maintenances, which are as good as the KV that stores them. */
const ordersOf = ({ history, hosts }: World) => [
	history('pause'),
	...hosts.map((host) => history('maintenance', host)),
];

function replaceKv(world: World, change: () => void, orders: readonly Condition[]): void {
	change();
	world.history('kv-lost').mark();
	for (const condition of ordersOf(world)) condition.set(orders.includes(condition));
	world.cloud.onWritten('networks/');
	world.refresh();
}

export const effects: Readonly<Record<VerbName, Effect>> = {
	crash,
	panic: (world, name) =>
		world.machine(name).state === 'running' ? stopKernel(world, name, 'dumping') : undefined,
	'power-loss': (world, name) => losePower(world, name),
	'power-loss-with-bmc': (world, name) => losePower(world, name, world.history('bmc-silent', name)),
	'link-down': cutLinks,
	firewall: (world, name) => {
		world.cloud.networks.cut(name, world.now);
		return holding(world, unreachableAgents(world, name, networks), () =>
			world.cloud.networks.reconnect(name),
		);
	},
	'agents-hang': (world, name, { networks: on = networks }) => {
		const hangs = world.history('agents-hang', name);
		// The simulator cannot nest two of these, or let one meet a stopped server.
		if (hangs.isTrue || world.controllers.includes(name)) return undefined;
		world.cloud.networks.hang(name, world.now, Infinity, on);
		return holding(world, [hangs, ...unreachableAgents(world, name, on)], () =>
			world.cloud.networks.reconnect(name, on, { wasHung: true }),
		);
	},
	'clean-reboot': once((world, name) => world.reboot(name)),
	'bmc-silent': (world, name) => holding(world, [world.history('bmc-silent', name)]),
	'bmc-slow': (world, name, { seconds = 0 }) => {
		const { slowBmcSeconds } = world.cloud.power;
		slowBmcSeconds.set(name, seconds);
		return holding(world, [world.history('bmc-slow', name)], () => slowBmcSeconds.delete(name));
	},

	'nova-away': outageOf('nova-away'),
	'nova-clock-wrong': ({ compute }, _, { seconds = 0 }) => {
		compute.clockErrorSeconds += seconds;
		return () => {
			compute.clockErrorSeconds -= seconds;
		};
	},
	'rabbitmq-away': outageOf('rabbitmq-away'),
	'masakari-away': outageOf('masakari-away'),
	'masakari-refuses': outageOf('masakari-refuses'),
	'engine-away': outageOf('engine-away'),
	'ceph-monitors-away': outageOf('ceph-monitors-away'),
	'consul-stalls': (world, _, { networks: [network = ''] = [] }) => {
		const [stalls, { stalledNetworks }] = [
			world.history('consul-stalls', network),
			world.cloud.networks,
		];
		stalledNetworks.add(network);
		return holding(world, [stalls], () => stalls.isTrue || stalledNetworks.delete(network));
	},
	'kv-lost': once((world) => {
		const { kv } = world.cloud;
		const deleteAll = () => {
			for (const { Key, ModifyIndex } of kv.readAll().entries) kv.deleteCas(Key, ModifyIndex);
		};
		replaceKv(world, deleteAll, []);
	}),
	'kv-restored': (world) => {
		const restore = world.cloud.kv.takeSnapshot();
		const orders = ordersOf(world).filter(({ isTrue }) => isTrue);
		return () => replaceKv(world, restore, orders);
	},

	'controller-reboot': once((world, name) => world.reboot(name)),
	'controller-crash': crash,
	'controller-link-down': cutLinks,
	'controller-loses-nova': (world, name) =>
		holding(world, [world.history('controller-loses-nova', name)]),
	'clock-wrong': (world, name, { seconds = 0 }) => {
		const controller = world.cloud.controller(name);
		controller.clockOffsetMs += seconds * 1000;
		return holding(world, [world.history('clock-wrong', name)], () => {
			controller.clockOffsetMs -= seconds * 1000;
		});
	},

	maintenance: (world, name) =>
		order(
			world,
			world.history('maintenance', name),
			['maintenance', name],
			['maintenance', '--clear', name, '--yes'],
		),
	'maintenance-that-expires': (world, name, { until }) => {
		world.history('maintenance-expires', name).mark();
		return order(world, world.history('maintenance', name), [
			'maintenance',
			name,
			'--for',
			`${until?.[1]}s`,
		]);
	},
	pause: (world) => order(world, world.history('pause'), ['pause'], ['resume', '--yes']),
	// The operator is honest: the host does not run, and `--is-off` is true.
	recover: once((world, name) => {
		const { state } = world.machine(name);
		if (state === 'running') return;
		world.history('recover', name).mark();
		void world.command([
			'recover',
			name,
			...(state === 'off' ? ['--is-off'] : []),
			'--yes',
			'--reason',
			'seen',
		]);
	}),
	acknowledge: once(async (world, name) => {
		if (await world.command(['acknowledge', name])) world.history('acknowledged', name).mark();
	}),
	return: once((world, name) => world.command(['return', name])),
	'power-on': once((world, name) => world.machine(name).powerOn()),
	'power-off-by-hand': once(
		(world, name) => world.machine(name).state === 'off' || world.machine(name).enter('off'),
	),
	'start-vms': once(({ compute }, name) => compute.startVms(name)),
	'delete-evacuated-vms': once(
		({ compute, history }, name) => history('nova-away').isTrue || compute.deleteEvacuatedVms(name),
	),
	'disable-in-nova': once(({ compute, history }, name) => {
		if (history('nova-away').isTrue) return;
		history('disabled-by-hand', name).mark();
		compute.editService(name, { isEnabled: false, disabledReason: 'bad memory' });
	}),
	'enable-in-nova': once(({ compute, history }, name) => {
		if (!history('nova-away').isTrue && compute.enable(name))
			history('enabled-by-hand', name).mark();
	}),
	'clear-in-masakari': once(({ cloud }, name) => cloud.masakari.endMaintenance(name)),
};
