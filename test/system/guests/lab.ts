/**
 * What a story can do and observe. `real-lab.ts` and `simulated-lab.ts` both offer it, so the same
 * stories hold the simulator against the real programs.
 */

import type { Stored } from '#core/model/world.ts';
import type { NotFound } from '#test/support/clusters/until-found.ts';
import type { ComputeHost } from '#test/support/guests/compute-host.ts';
import type { SentEvent, Status } from '#test/support/guests/controllers.ts';
import type { DiskReport } from '#test/support/guests/disk.ts';
import type { Guest } from '#test/support/guests/guest.ts';
import type { Monitoring } from '#test/support/guests/lab.ts';

export interface LabSettings {
	readonly monitoring: Monitoring;
	/** Default: 0. */
	readonly masakariWaitSeconds?: number;
}

/** The host that fails in a story. */
export interface LabHost extends Pick<ComputeHost, 'name' | 'boot' | 'hang' | 'losePower'> {
	/** Both by its BMC and in truth. */
	isOff(): boolean;
	/** How often its BMC has cut the power in this story. */
	countPowerOffs(): number;
	setBmcSilent(isSilent: boolean): void;
	/** Without a network, these apply to all. */
	cut(network?: 'storage'): Promise<void>;
	reconnect(network?: 'storage'): Promise<void>;
	killLibvirt(): Promise<void>;
	restartNovaCompute(): Promise<void>;
	/** Whether libvirt has any VM, running or not. */
	hasDomains(): Promise<boolean>;
	/** Whether a monitor of Ceph has a session of a client on the host. */
	hasCephSession(): Promise<boolean>;
	/** Whether Nova's scheduler accepts it for a VM. */
	isChosenByNova(): Promise<boolean>;
}

export interface LabGuest extends Pick<Guest, 'untilWrite'> {
	readDisk(): Promise<DiskReport>;
	/** Where Nova has it. */
	readHost(): Promise<string | null>;
	/** Its status in Nova. */
	readStatus(): Promise<string>;
	hardReboot(): Promise<void>;
	/** Asks Nova to stop it, as its owner would. */
	stop(): Promise<void>;
	/** Asks Nova to start it. The request goes to its host, even if that is dead. */
	start(): Promise<void>;
	removeExclusiveLock(): Promise<void>;
	/** Its disk outlives it, as a multiattach volume does. */
	delete(): Promise<void>;
}

/** A healthy cloud, in which `host` is protected. What a story changes is undone when it ends. */
export interface Lab {
	readonly host: LabHost;
	/** Another host, behind the same switch. */
	readonly neighbour: LabHost;
	/** Boots a VM on one of the two, and resolves once it has stored a record. */
	bootGuest(host?: LabHost): Promise<LabGuest>;
	/** The wall time in ms. */
	now(): number;
	/** Asks again and again, until the answer is truthy. */
	until<T>(
		what: string,
		find: () => T | NotFound | Promise<T | NotFound>,
		timeoutMs?: number,
	): Promise<T>;

	/** Whether Nova's key in Ceph may blocklist another client. */
	setMayBlocklist(mayBlocklist: boolean): Promise<void>;
	isBlocked(): Promise<boolean>;
	slowDownNova(delayMs: number): Promise<void>;
	untilService(status: 'enabled' | 'disabled', state: 'up' | 'down'): Promise<void>;
	/** Stops Masakari's engine until `during` is over, so that its wait lasts on any machine. */
	whileMasakariWaits(during: () => Promise<void>): Promise<void>;
	/** Restarts Masakari's engine once it has disabled the host. */
	restartMasakariInItsWait(): Promise<void>;
	/** Ends the notifications that it has lost, as it does by itself after a day. */
	expireNotifications(): Promise<void>;
	/** The STOPPED notifications of this story. */
	countNotifications(): Promise<number>;

	untilStored<T>(what: string, find: (stored: Stored) => T | NotFound): Promise<T>;
	/** The events of this story, oldest first. */
	readEvents(): readonly Omit<SentEvent, 'at'>[];
	readStatus(): Promise<Status>;
	runFencingCheck(): Promise<void>;
	renewForecast(): Promise<void>;
	/** Runs `hostmonitor return` for long enough to see several heartbeats. Returns whether it succeeded. */
	tryToReturn(): Promise<boolean>;
	/** Runs `hostmonitor restart-vms` for the host, as an administrator. It must succeed. */
	restartVms(): Promise<void>;
	/** Runs `hostmonitor return` until it succeeds, and waits until Nova has the host in service. */
	returnToService(host?: LabHost): Promise<void>;
}
