/** A virtual cloud like the operator's own, and what a failure or a person can do to it. Times count from the failure. */

import { HostmonitorError } from '../../../handlers/lib/errors.ts';
import { foreignBmc, type Power } from '../../../handlers/lib/model/kv.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import { recover } from '../operate/recover.ts';
import { Cloud, type Controller } from '../simulator/cloud.ts';
import { openContext } from '../simulator/context.ts';
import { Process } from '../simulator/process.ts';
import { assumed } from '../simulator/times.ts';
import type { Subject } from './input.ts';

/** What befalls the cloud. */
export interface Deed {
	readonly at: number;
	readonly hosts: readonly string[];
	readonly text: string;
}

interface Cut {
	readonly at?: number;
	readonly until?: number;
	/** Only this network is lost. */
	readonly on?: string;
	/** All networks are lost, and the machine runs on. */
	readonly lives?: true;
	/** What the BMC says from then on. */
	readonly bmc?: Power['says'];
}

/** The controllers have looked at a well cloud for this long when a failure begins, seconds. */
const begin = 30;
/** Hosts to which nothing happens are all alike: this many are played. */
const mostBystanders = 6;
/** The same cloud gets the same card each time. */
const seed = 7;
/** The dice of gossip lie between these times, seconds. */
const [soonestNotice, latestNotice] = [5, 13];
/** With `vm_disks: ask`, every host has this VM, whose disk lies on the host. */
const localVm = { id: 'vm', name: 'vm', status: 'SHUTOFF', fault: null };

export class Stage {
	readonly cloud: Cloud;
	readonly subject: Subject;
	/** When a person comes. */
	readonly comes: number;
	readonly deeds: Deed[] = [];
	readonly #bmcs = new Map<string, Power['says']>();

	constructor(subject: Subject, struck: readonly string[], comes: number) {
		const { controllers, now, stored } = subject;
		const taking = new Set([...struck, ...controllers]);
		const bystanders = subject.hosts.filter((host) => !taking.has(host)).slice(0, mostBystanders);
		const hosts = subject.hosts.filter((host) => taking.has(host) || bystanders.includes(host));
		const settings = { ...subject.settings, mode: 'act' } as const;
		const cloud = new Cloud(seed, hosts, settings, controllers, now - begin * 1000);
		this.cloud = cloud;
		this.subject = subject;
		this.comes = comes;
		cloud.skipsIdleCycles = true;
		cloud.masakari.succeeds = 1;
		// Watches only bring news some seconds sooner than checks do. Where all hosts fall, they would take most of the time.
		const hasWatches = bystanders.length > 0 || hosts.length <= 20;
		for (const one of cloud.controllers) Object.assign(one, { hasWatches, offsetMs: 0 });
		cloud.power.says = (host, controller) => {
			const faults = stored.bmcs[controller]?.value.faults;
			if (faults?.[host] === foreignBmc) return 'off';
			const isBroken = faults ? Object.hasOwn(faults, host) : subject.brokenBmcs.includes(host);
			return isBroken ? 'nothing' : (this.#bmcs.get(host) ?? 'on');
		};
		for (const host of settings.holdsForDisks ? hosts : []) cloud.power.vms.set(host, [localVm]);
		this.#copyKv();
	}

	#copyKv(): void {
		const { cloud } = this;
		const { stored, lately, controllers, settings } = this.subject;
		if (stored.paused) cloud.put('paused', stored.paused.value);
		for (const [key, record] of Object.entries(lately)) cloud.put(`history/${key}`, record);
		for (const folder of ['maintenance', 'bmcs'] as const) {
			for (const name of [...cloud.hosts, ...controllers]) {
				const entry = stored[folder][name];
				if (entry) cloud.put(`${folder}/${keyOf(name)}`, entry.value);
			}
		}
		for (const network of settings.networks) {
			const listed = stored.snapshots[network]?.value.maintenance ?? [];
			const hosts = listed.filter((host) => cloud.hosts.includes(host));
			for (const name of controllers) {
				cloud.networks.agentOf(name, network).record(hosts, '_node_maintenance', 'critical');
			}
		}
	}

	get now(): number {
		return this.cloud.time.time - begin;
	}

	/** The controller whose check a person reads: the first that can decide. */
	get witness(): Controller | undefined {
		const { controllers, networks } = this.cloud;
		return controllers.find(({ name, settings }) => networks.reachesLeader(name, settings.hub));
	}

	// What a failure does

	#tell(at: number, hosts: readonly string[], text: string): void {
		this.deeds.push({ at, hosts, text });
	}

	/** Hosts fall silent, or lose one network. */
	cut(
		hosts: readonly string[],
		text: string,
		{ at = 0, until = Infinity, on, lives, bmc }: Cut,
	): void {
		const { cloud } = this;
		const [from, to] = [begin + at, begin + until];
		const cutAll = () => {
			for (const host of hosts) {
				if (bmc) this.#bmcs.set(host, bmc);
				const isController = this.subject.controllers.includes(host);
				if (isController && !on && !lives) cloud.stop(host, from, to, true);
				else cloud.networks.cut(host, from, to, on === undefined ? undefined : [on]);
			}
		};
		// Several hosts are noticed seconds apart, which a short `confirm` gets wrong. One alone takes the usual time.
		const usual = (assumed.gossip.seconds - soonestNotice) / (latestNotice - soonestNotice);
		if (hosts.length > 1) cutAll();
		else cloud.time.withLoadedDice(usual, cutAll);
		this.#tell(at, hosts, text);
	}

	shutDown(hosts: readonly string[]): void {
		for (const host of hosts) {
			this.cloud.networks.leave(host, begin);
			this.#bmcs.set(host, 'off');
		}
		this.#tell(0, hosts, 'is shut down in good order');
	}

	silenceMasakari(until: number): void {
		this.cloud.masakari.silence(begin, begin + until);
		this.#tell(0, [], 'Masakari stops answering');
		this.#tell(until, [], 'Masakari answers again');
	}

	/** They stay off until a person comes. */
	stopControllers(names: readonly string[]): void {
		for (const name of names) this.cloud.stop(name, begin, begin + this.comes, true);
		this.#tell(0, names, 'switched off');
	}

	whenReported(host: string, act: (at: number) => void): void {
		const { masakari, time } = this.cloud;
		if (masakari.told.some((row) => row.host === host)) act(Math.round(this.now));
		else time.after(5, () => this.whenReported(host, act));
	}

	// What a person does

	switchOff(hosts: readonly string[]): void {
		for (const host of hosts) {
			this.#bmcs.set(host, 'off');
			this.cloud.networks.cut(host, this.cloud.time.time);
		}
	}

	/** Runs the real `hostmonitor recover` on a virtual controller. It ends while time is played. */
	recover(argv: readonly string[], signal: AbortSignal, onRefusal: (text: string) => void): void {
		const { cloud, witness: machine } = this;
		if (!machine) return;
		const process = new Process(cloud.time, cloud.faults);
		const context = openContext({ outside: cloud, machine, process, observer: {} }, 0, 0);
		const open = async () => ({ ...context, config: { kvPrefix: 'hostmonitor' }, requester: null });
		const call = { argv, env: { SUDO_USER: 'you' }, signal, open, log: () => {}, tell: () => {} };
		process
			.sleep(0)
			.then(() => recover.run(call))
			.catch((error: unknown) => {
				if (error instanceof HostmonitorError) onRefusal(error.message);
				else cloud.bugs.push(error);
			});
	}
}
