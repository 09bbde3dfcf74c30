/**
 * Simulates the two sources of evidence that a host is off: its BMC, which can be dead, slow or
 * wrong, and its heartbeats in Nova.
 */

import type { Outlet } from '../../../handlers/lib/io/fence/power-control.ts';
import type { Nova } from '../../../handlers/lib/io/openstack/nova-client.ts';
import type { Vm } from '../../../handlers/lib/model/openstack.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { BmcAnswer } from '../../../handlers/lib/model/view.ts';
import { assumedTimes } from './assumed-times.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';

const bmcSeconds = assumedTimes.bmc.seconds;
const [heartbeatSeconds, serviceDownSeconds] = [
	assumedTimes.novaReport.seconds,
	assumedTimes.novaDown.seconds,
];

export class VirtualPower {
	/**
	 * Returns the power state that a controller reads from a host's BMC, unless a fence agent has cut
	 * the power. `nothing` is a dead BMC, which neither answers nor acts.
	 */
	bmcReading: (host: string, controller: string) => BmcAnswer = () => 'on';
	/** By host, how long each operation of its slow BMC takes. */
	readonly slowBmcSeconds = new Map<string, number>();
	/** By host, how long a power-off takes, if that is longer than a reading. */
	readonly slowPowerOffSeconds = new Map<string, number>();
	/** By host, a device that it shares with others. It refuses a login while it has another. */
	readonly singleLoginDevices = new Map<string, string>();
	/** Each outlet takes a login of its own. All outlets of a host have the same state. */
	outletsPerHost = 1;
	/** How many logins such devices have refused. */
	refusedLogins = 0;
	/** By host, the other host whose BMC its fence agent reaches by mistake. */
	readonly wrongBmcs = new Map<string, string>();
	/** Hosts that a fence agent has powered off, and hosts that are forced down in Nova. */
	readonly poweredOff = new Set<string>();
	readonly forcedDown = new Set<string>();
	/** By host, the VMs that Nova lists. They are never evacuated. */
	readonly vms = new Map<string, readonly Vm[]>();
	/** By host, when its nova-compute stops although its link works. */
	readonly heartbeatsEndAt = new Map<string, number>();
	/** False for a cloud in which Masakari is reached without Keystone, so that Nova is not found. */
	hasNova = true;
	/** Called when a fence agent has cut a host's power. */
	onPowerOff = (_host: string) => {};
	/** Carries out a power-off that was sent at that time. By default the host stays off for good. */
	cutPower = (host: string, _sentAt: number): void => {
		this.poweredOff.add(host);
		this.#networks.cut(host, this.#time.seconds);
		this.onPowerOff(host);
	};
	/** The VMs that Nova lists on a host. */
	vmsOn = (host: string): readonly Vm[] => this.vms.get(host) ?? [];
	/** By device, when its current login ends. */
	readonly #busyUntil = new Map<string, number>();
	readonly #time: Timeline;
	readonly #networks: Networks;

	constructor(time: Timeline, networks: Networks) {
		this.#time = time;
		this.#networks = networks;
	}

	/** Returns a host's BMC for one process. With a dead BMC an agent uses up its whole timeout. */
	openBmc(process: Process, controller: string, target: string): Outlet {
		const error = 'the fence agent did not end in time';
		const sharedDevice = this.singleLoginDevices.get(target);
		const request = async (action: 'status' | 'off', limitMs: number) => {
			const host = this.wrongBmcs.get(target) ?? target;
			const [reading, sentAt] = [this.bmcReading(host, controller), this.#time.seconds];
			const offSeconds = action === 'off' ? this.slowPowerOffSeconds.get(host) : undefined;
			const answerSeconds = offSeconds ?? this.slowBmcSeconds.get(host) ?? bmcSeconds;
			const seconds = reading === 'nothing' ? Infinity : answerSeconds;
			const runSeconds = Math.min(seconds, limitMs / 1000);
			if (sharedDevice !== undefined && !this.#logIn(sharedDevice, runSeconds)) return 'nothing';
			// A slow BMC cuts the power even after the fence agent has timed out.
			if (action === 'off') this.#time.after(seconds, () => this.cutPower(host, sentAt));
			await process.sleep(runSeconds);
			if (seconds > runSeconds) return 'nothing';
			return this.poweredOff.has(host) ? 'off' : reading;
		};
		return {
			device: async () => sharedDevice ?? `bmc-${target}`,
			read: async (limitMs) => {
				const kind = await request('status', limitMs);
				return kind === 'nothing' ? { kind: 'error', error } : { kind };
			},
			switch: async (action, limitMs) => {
				if (action === 'on') return { ok: false, error: 'no recovery powers a host on' };
				return (await request('off', limitMs)) === 'nothing' ? { ok: false, error } : { ok: true };
			},
		};
	}

	#logIn(device: string, seconds: number): boolean {
		const now = this.#time.seconds;
		const isFree = now >= (this.#busyUntil.get(device) ?? 0);
		if (isFree) this.#busyUntil.set(device, now + seconds);
		else this.refusedLogins++;
		return isFree;
	}

	/** Returns the Nova client of one process. */
	openNova(process: Process, { hub, heartbeatNetwork = hub }: Settings): Nova {
		const request = <T>(apply: () => T) =>
			process
				.effect(() => ({ ok: true as const, value: apply() }))
				.catch(() => ({ ok: false as const, error: 'no answer' }));
		const serviceOf = (host: string) => {
			const { seconds, epochMs } = this.#time;
			const connectedUntil = Math.min(
				this.#networks.linkDownSince(host, heartbeatNetwork) ?? seconds,
				this.heartbeatsEndAt.get(host) ?? seconds,
			);
			const updatedAt =
				epochMs + Math.floor(connectedUntil / heartbeatSeconds) * heartbeatSeconds * 1000;
			const isForcedDown = this.forcedDown.has(host);
			const state = {
				isUp: !isForcedDown && seconds - connectedUntil < serviceDownSeconds,
				isForcedDown,
				updatedAt,
			};
			return { id: host, host, isEnabled: true, disabledReason: null, ...state };
		};
		const changeForcedDown = (operation: 'add' | 'delete', host: string) => {
			this.forcedDown[operation](host);
			return null;
		};
		return {
			readService: (host) => request(() => serviceOf(host)),
			forceDown: ({ host }) => request(() => changeForcedDown('add', host)),
			returnToService: ({ host }) => request(() => changeForcedDown('delete', host)),
			readVms: (host) => request(() => this.vmsOn(host)),
			readEvacuations: () => request(() => []),
		};
	}
}
