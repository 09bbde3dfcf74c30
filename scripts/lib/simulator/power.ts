/**
 * Simulates the two sources of evidence that a host is off: its BMC, which can be dead, slow or
 * wrong, and its heartbeats in Nova. A host can also have a switched PDU as its BMC's fallback.
 */

import type { Outlet } from '#core/io/fence/guarded-outlets.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import type { BmcAnswer } from '#core/model/view.ts';
import { assumedTimes } from './assumed-times.ts';
import type { Journal } from './journal.ts';
import type { Machine } from './machine.ts';
import { openNovaApi } from './nova-api.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';
import type { VirtualNova } from './virtual-nova.ts';

interface Surroundings {
	readonly time: Timeline;
	readonly nova: VirtualNova;
	readonly journal: Journal;
	machine(name: string): Machine;
}

export class VirtualPower {
	/** What a controller reads from the BMC of a host with power. `nothing`: it neither answers nor acts. */
	bmcReading: (host: string, controller: string) => BmcAnswer = () => 'on';
	/** Why the logins in `fencing.yaml` may only read, if that is so. */
	powerOffObstacle: string | null = null;
	/** Whether `fencing.yaml` lists the host. */
	hasEntry: (host: string) => boolean = () => true;
	/** How long each operation of a BMC takes. */
	bmcSeconds: number = assumedTimes.bmc.seconds;
	/** By host, how long each operation of its slow BMC takes. */
	readonly slowBmcSeconds = new Map<string, number>();
	/** By host, how long a power-off takes, if that is longer than a reading. */
	readonly slowPowerOffSeconds = new Map<string, number>();
	/** By host, a device that it shares with others. It refuses a login while it has another. */
	readonly singleLoginDevices = new Map<string, string>();
	/** By host, the PDU that is its fallback. */
	readonly pdus = new Map<string, string>();
	/** Whether the host's PDU answers. It does not if its rack has no power. */
	pduAnswers: (host: string) => boolean = () => true;
	/** By host that stays off when its outlet is switched on, how long its BMC then needs to start. */
	readonly bmcStartSeconds = new Map<string, number>();
	/** Each outlet takes a login of its own. All outlets of a host have the same state. */
	outletsPerHost = 1;
	/** How many logins such devices have refused. */
	refusedLogins = 0;
	/** By host, the other host whose BMC its fence agent reaches by mistake. */
	readonly wrongBmcs = new Map<string, string>();
	/** Whether `fencing.yaml` has the hosts' identities. */
	hasIdentities = true;
	/** By host, the address in its entry, once an operator has changed that. */
	readonly changedAddresses = new Map<string, string>();
	/** The least number of healthy BMCs that a fencing check reads with their agents, if not the product's own. */
	minTurnSize: number | undefined;
	/** Hosts whose BMC acknowledges a power-off, and does nothing. */
	readonly ignoringBmcs = new Set<string>();
	/** Hosts whose BMC has carried out a power-off, even if they were off already. */
	readonly poweredOff = new Set<string>();
	/** False for a cloud in which Masakari is reached without Keystone, so that Nova is not found. */
	hasNova = true;
	/** By device, when its current login ends. */
	readonly #busyUntil = new Map<string, number>();
	/** By host, its `life` when its outlet was switched off, which also leaves its BMC without power. */
	readonly #cutAtLife = new Map<string, number>();
	readonly #startingBmcs = new Set<string>();
	readonly #cloud: Surroundings;

	constructor(cloud: Surroundings) {
		this.#cloud = cloud;
	}

	/** Returns what a controller reads if it asks for the power of this host. */
	readingOf(target: string, controller: string): BmcAnswer {
		const host = this.wrongBmcs.get(target) ?? target;
		if (this.#isCutByPdu(host) || this.#startingBmcs.has(host)) return 'nothing';
		const reading = this.bmcReading(host, controller);
		return reading === 'on' && this.#cloud.machine(host).state === 'off' ? 'off' : reading;
	}

	/** Returns the host whose identity the BMC in this host's entry reports. */
	identify(target: string): string | null {
		return this.hasIdentities ? (this.wrongBmcs.get(target) ?? target) : null;
	}

	entryIdOf(host: string): string | undefined {
		return this.hasEntry(host) ? (this.changedAddresses.get(host) ?? `bmc-${host}`) : undefined;
	}

	#cutPower(host: string, sentAt: number): void {
		this.poweredOff.add(host);
		this.#cloud.journal.emit('action', 'power-off', host, sentAt);
		this.#cloud.machine(host).enter('off');
	}

	/** Returns a host's BMC for one process. With a dead BMC an agent uses up its whole timeout. */
	openBmc(process: Process, controller: string, target: string): Outlet {
		const { time } = this.#cloud;
		const error = 'the fence agent did not end in time';
		const sharedDevice = this.singleLoginDevices.get(target);
		const request = async (action: 'status' | 'off', limitMs: number) => {
			const host = this.wrongBmcs.get(target) ?? target;
			const [isSilent, sentAt] = [this.readingOf(target, controller) === 'nothing', time.seconds];
			const offSeconds = action === 'off' ? this.slowPowerOffSeconds.get(host) : undefined;
			const answerSeconds = offSeconds ?? this.slowBmcSeconds.get(host) ?? this.bmcSeconds;
			const seconds = isSilent ? Infinity : answerSeconds;
			const runSeconds = Math.min(seconds, limitMs / 1000);
			if (sharedDevice !== undefined && !this.#logIn(sharedDevice, runSeconds)) return 'nothing';
			// A slow BMC cuts the power even after the fence agent has timed out.
			if (action === 'off')
				time.after(seconds, () => this.ignoringBmcs.has(host) || this.#cutPower(host, sentAt));
			await process.sleep(runSeconds);
			return seconds > runSeconds ? 'nothing' : this.readingOf(target, controller);
		};
		return {
			device: async () => sharedDevice ?? `bmc-${target}`,
			read: async (limitMs) => {
				const kind = await request('status', limitMs);
				return kind === 'nothing' ? { kind: 'error', error } : { kind };
			},
			// A GUID needs no login, and takes no time to speak of.
			readOwner: async () =>
				this.readingOf(target, controller) === 'nothing' ? null : this.identify(target),
			switch: async (action, limitMs) => {
				if (action === 'on') {
					if ((await request('status', limitMs)) === 'nothing') return { ok: false, error };
					const machine = this.#cloud.machine(this.wrongBmcs.get(target) ?? target);
					if (machine.state === 'off') machine.enter('booting');
					return { ok: true };
				}
				return (await request('off', limitMs)) === 'nothing' ? { ok: false, error } : { ok: true };
			},
		};
	}

	/** Whoever has started the host since has also switched its outlet on. */
	#isCutByPdu(host: string): boolean {
		const life = this.#cutAtLife.get(host);
		return life !== undefined && life === this.#cloud.machine(host).life;
	}

	/** Returns a host's outlet on its PDU, if it has one. The outlet stays on if only the host is off. */
	openFallback(process: Process, host: string): Outlet[] {
		const device = this.pdus.get(host);
		if (device === undefined) return [];
		const machine = this.#cloud.machine(host);
		const error = 'the fence agent did not end in time';
		const answers = async (limitMs: number) => {
			const seconds = this.pduAnswers(host) ? assumedTimes.bmc.seconds : Infinity;
			await process.sleep(Math.min(seconds, limitMs / 1000));
			return seconds <= limitMs / 1000;
		};
		const outlet: Outlet = {
			device: async () => device,
			read: async (limitMs) => {
				if (!(await answers(limitMs))) return { kind: 'error', error };
				return { kind: this.#isCutByPdu(host) ? 'off' : 'on' };
			},
			switch: async (action, limitMs) => {
				const sentAt = this.#cloud.time.seconds;
				if (!(await answers(limitMs))) return { ok: false, error };
				if (action === 'off') {
					this.#cutPower(host, sentAt);
					this.#cutAtLife.set(host, machine.life);
				} else if (this.#isCutByPdu(host)) this.#restoreOutlet(host);
				return { ok: true };
			},
		};
		return [outlet];
	}

	#restoreOutlet(host: string): void {
		const seconds = this.bmcStartSeconds.get(host);
		this.#cloud.machine(host).enter(seconds === undefined ? 'booting' : 'off');
		if (seconds === undefined) return;
		this.#startingBmcs.add(host);
		this.#cloud.time.after(seconds, () => this.#startingBmcs.delete(host));
	}

	#logIn(device: string, seconds: number): boolean {
		const now = this.#cloud.time.seconds;
		const isFree = now >= (this.#busyUntil.get(device) ?? 0);
		if (isFree) this.#busyUntil.set(device, now + seconds);
		else this.refusedLogins++;
		return isFree;
	}

	openNova(process: Process, controller: string, timeoutMs: number): Nova {
		return openNovaApi(this.#cloud.nova, process, controller, timeoutMs / 1000);
	}
}
