/** What tells whether a host has power: its BMC, which can be dead, slow or wrong, and its reports to Nova. */

import type { Fence } from '../../../handlers/lib/io/fence-agents.ts';
import type { Nova } from '../../../handlers/lib/io/openstack/nova-client.ts';
import type { Power } from '../../../handlers/lib/model/kv.ts';
import type { Vm } from '../../../handlers/lib/model/openstack.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';
import { assumed } from './times.ts';

const usualSeconds = assumed.bmc.seconds;
const [reportSeconds, downSeconds] = [assumed.novaReport.seconds, assumed.novaDown.seconds];

export class VirtualPower {
	/** What a host's BMC says to a controller until it cuts the power. A dead BMC says nothing, and does nothing. */
	says: (host: string, controller: string) => Power['says'] = () => 'on';
	/** By host, how many seconds its slow BMC takes for anything. */
	readonly slow = new Map<string, number>();
	/** By host, the other host whose BMC the fence agent reaches by mistake. */
	readonly mistaken = new Map<string, string>();
	/** Hosts whose power a fence agent has cut, and hosts that Nova was told are down. */
	readonly poweredOff = new Set<string>();
	readonly forcedDown = new Set<string>();
	/** By host, the VMs that Nova lists. Nobody moves them. */
	readonly vms = new Map<string, readonly Vm[]>();
	readonly #time: Timeline;
	readonly #networks: Networks;

	constructor(time: Timeline, networks: Networks) {
		this.#time = time;
		this.#networks = networks;
	}

	/** The fence agents of one process. A BMC that does not answer costs an agent its whole time. */
	openFence(process: Process, controller: string, { fencing }: Settings): Fence {
		const timeoutMs = fencing.mode === 'none' ? 0 : fencing.timeoutMs;
		const error = 'the fence agent did not end in time';
		const ask = async (wanted: string, action: 'status' | 'off', limitMs: number) => {
			const host = this.mistaken.get(wanted) ?? wanted;
			const says = this.says(host, controller);
			const seconds = says === 'nothing' ? Infinity : (this.slow.get(host) ?? usualSeconds);
			// A slow BMC cuts the power even if nobody waits for its answer any more.
			if (action === 'off') this.#time.after(seconds, () => this.#powerOff(host));
			await process.sleep(Math.min(seconds, limitMs / 1000));
			if (seconds > limitMs / 1000) return 'nothing';
			return this.poweredOff.has(host) ? 'off' : says;
		};
		return {
			status: async (host, limitMs = timeoutMs) => {
				const kind = await ask(host, 'status', Math.min(limitMs, timeoutMs));
				return kind === 'nothing' ? { kind: 'error', error } : { kind };
			},
			off: async (host) =>
				(await ask(host, 'off', timeoutMs)) === 'nothing' ? { ok: false, error } : { ok: true },
		};
	}

	#powerOff(host: string): void {
		this.poweredOff.add(host);
		this.#networks.cut(host, this.#time.time);
	}

	/** Nova for one process. Hosts report to it over the hub's network. */
	openNova(process: Process, { hub }: Settings): Nova {
		const ask = <T>(apply: () => T) =>
			process
				.effect(() => ({ ok: true as const, value: apply() }))
				.catch(() => ({ ok: false as const, error: 'no answer' }));
		const serviceOf = (host: string) => {
			const { time, epoch } = this.#time;
			const heard = this.#networks.cutSince(host, hub) ?? time;
			const updatedAt = epoch + Math.floor(heard / reportSeconds) * reportSeconds * 1000;
			const isForcedDown = this.forcedDown.has(host);
			const state = { isUp: !isForcedDown && time - heard < downSeconds, isForcedDown, updatedAt };
			return { id: host, host, isEnabled: true, disabledReason: null, ...state };
		};
		const force = (how: 'add' | 'delete', host: string) => {
			this.forcedDown[how](host);
			return null;
		};
		return {
			readService: (host) => ask(() => serviceOf(host)),
			forceDown: ({ host }) => ask(() => force('add', host)),
			returnToService: ({ host }) => ask(() => force('delete', host)),
			readVms: (host) => ask(() => this.vms.get(host) ?? []),
			readEvacuations: () => ask(() => []),
		};
	}
}
