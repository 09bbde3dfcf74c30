/** Hosts and controllers that crash, dump their memory, lose their power, and boot again. */

import { addressOn } from '../../../scripts/lib/simulator/agent.ts';
import { networks } from '../story.ts';
import type { Stage } from './stage.ts';

export type State = 'running' | 'booting' | 'hung' | 'dumping' | 'off';

export class Machine {
	readonly name: string;
	state: State = 'running';
	/** Counts the changes of its state. */
	life = 0;
	/** It is off because the product has switched it off. */
	isOffByProduct = false;
	/** Called when its kernel stops, and when it has booted. */
	onStop = () => {};
	onBoot = () => {};
	readonly #stage: Stage;

	constructor(name: string, stage: Stage) {
		this.name = name;
		this.#stage = stage;
	}

	get isController(): boolean {
		return this.#stage.controllers.includes(this.name);
	}

	/** Schedules a change, which is dropped if the machine's state changes before. */
	later(seconds: number, change: () => void): void {
		const { life } = this;
		this.#stage.after(seconds, () => this.life === life && change());
	}

	enter(state: State): void {
		const [stage, { name }] = [this.#stage, this];
		const random = stage.randomOf(`machine ${name}`);
		if (this.state === 'running') this.#stopKernel();
		Object.assign(this, { state, life: this.life + 1, isOffByProduct: false });
		stage.history('crash-kernel', name).set(false);
		if (state === 'booting')
			this.later((stage.has('fast-boot') ? 45 : 150) + random.between(0, 10), () =>
				this.enter('running'),
			);
		if (state === 'dumping') this.later(random.between(10, 25), () => this.#runCrashKernel());
		if (state === 'running') this.#startKernel();
		stage.refresh();
		if (state === 'running') stage.onHappening('boot', name);
	}

	/** Presses the power button, or the reset button of a machine that hangs. */
	powerOn(): void {
		const hasPower = !this.#stage.history('power-loss', this.name).isTrue;
		if (hasPower && (this.state === 'off' || this.state === 'hung')) this.enter('booting');
	}

	/** Reboots in good order. A host's agents leave; those of a controller do not. */
	reboot(): void {
		const [stage, { name }] = [this.#stage, this];
		stage.history('shut-down', name).set(true);
		const canLeave = (network: string) =>
			!this.isController &&
			stage.hasLink(name, network) &&
			!stage.history('agent-unreachable', name, network).isTrue;
		for (const network of networks.filter(canLeave))
			stage.cloud.networks.leaveNetwork(name, stage.now, network);
		this.later(this.isController ? 13 : 5, () => this.enter('booting'));
	}

	/** Records its conditions. A crash kernel refuses probes on each link that it has. */
	refresh(): void {
		const [stage, { name, state }] = [this.#stage, this];
		const { history, cloud, now } = stage;
		history('running', name).set(state === 'running');
		history('stopped', name).set(state !== 'running');
		history('without-disks', name).set(state !== 'running' || !stage.hasLink(name, 'storage'));
		if (!history('crash-kernel', name).was()) return;
		for (const network of stage.has('crash-kernel-on-all-networks') ? networks : ['management']) {
			const isOnline = history('crash-kernel', name).isTrue && stage.hasLink(name, network);
			if (isOnline !== history('crash-kernel', name, network).isTrue)
				cloud.networks.setProbeResult(name, now, isOnline ? 'refused' : null, [network]);
			history('crash-kernel', name, network).set(isOnline);
		}
		history('announces-dump', name).set(history('crash-kernel', name, 'management').isTrue);
	}

	#stopKernel(): void {
		const { cloud, now } = this.#stage;
		if (this.isController) cloud.stopController(this.name, now);
		else cloud.networks.cut(this.name, now);
		this.onStop();
	}

	#startKernel(): void {
		const { cloud, history } = this.#stage;
		if (this.isController) cloud.bootController(this.name);
		else cloud.networks.reconnect(this.name);
		history('shut-down', this.name).set(false);
		this.onBoot();
	}

	#runCrashKernel(): void {
		const [stage, { name }] = [this.#stage, this];
		stage.history('crash-kernel', name).set(true);
		if (stage.hasLink(name, 'management'))
			stage.cloud.crashKernels.send(addressOn('management', name), stage.now, stage.now + 1);
		this.later(3, () => this.#runCrashKernel());
	}
}
