/**
 * Simulates the two sources of evidence that a host is off: its BMC, which can be dead, slow or
 * wrong, and its heartbeats in Nova.
 */

import type { Fence } from '../../../handlers/lib/io/fence-agents.ts';
import type { Nova } from '../../../handlers/lib/io/openstack/nova-client.ts';
import type { Power } from '../../../handlers/lib/model/kv.ts';
import type { Vm } from '../../../handlers/lib/model/openstack.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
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
	bmcReading: (host: string, controller: string) => Power['says'] = () => 'on';
	/** By host, how long each operation of its slow BMC takes. */
	readonly slowBmcSeconds = new Map<string, number>();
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
	readonly #time: Timeline;
	readonly #networks: Networks;

	constructor(time: Timeline, networks: Networks) {
		this.#time = time;
		this.#networks = networks;
	}

	/**
	 * Returns the fence agents of one process. With a dead BMC an agent uses up its whole timeout.
	 */
	openFence(process: Process, controller: string, { fencing }: Settings): Fence {
		const timeoutMs = fencing.mode === 'none' ? 0 : fencing.timeoutMs;
		const error = 'the fence agent did not end in time';
		const request = async (target: string, action: 'status' | 'off', limitMs: number) => {
			const host = this.wrongBmcs.get(target) ?? target;
			const reading = this.bmcReading(host, controller);
			const seconds =
				reading === 'nothing' ? Infinity : (this.slowBmcSeconds.get(host) ?? bmcSeconds);
			// A slow BMC cuts the power even after the fence agent has timed out.
			if (action === 'off') this.#time.after(seconds, () => this.#powerOff(host));
			await process.sleep(Math.min(seconds, limitMs / 1000));
			if (seconds > limitMs / 1000) return 'nothing';
			return this.poweredOff.has(host) ? 'off' : reading;
		};
		return {
			readPower: async (host, limitMs = timeoutMs) => {
				const kind = await request(host, 'status', Math.min(limitMs, timeoutMs));
				return kind === 'nothing' ? { kind: 'error', error } : { kind };
			},
			powerOn: async () => ({ ok: false, error: 'no recovery powers a host on' }),
			powerOff: async (host) =>
				(await request(host, 'off', timeoutMs)) === 'nothing' ? { ok: false, error } : { ok: true },
		};
	}

	#powerOff(host: string): void {
		this.poweredOff.add(host);
		this.#networks.cut(host, this.#time.seconds);
		this.onPowerOff(host);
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
			readVms: (host) => request(() => this.vms.get(host) ?? []),
			readEvacuations: () => request(() => []),
		};
	}
}
