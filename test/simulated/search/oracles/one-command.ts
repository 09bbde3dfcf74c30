/**
 * The oracle `bad-advice/second-command`: with the defaults and BMCs that answer, one command brings back
 * the VMs of a single fault. `bad-advice/vms-down` objects if that command has not done so.
 */

import type { Story } from '../story.ts';
import type { World } from '../world/world.ts';
import type { Verdicts } from './verdicts.ts';

const commandsForVms = ['recover', 'restart-vms', 'drain'];

export class CommandCount {
	/** By host and the start of its outage, the command that was run for it. */
	readonly #commands = new Map<string, string>();
	readonly #world: World;
	readonly #verdicts: Verdicts;
	readonly #applies: boolean;

	constructor(world: World, verdicts: Verdicts, { setup, steps }: Story) {
		[this.#world, this.#verdicts] = [world, verdicts];
		const hasBmcs = setup.defaults === 'with-bmcs' && !steps.some((one) => /bmc/.test(one.do));
		// Until a nova-compute that was late has checked its VMs, `restart-vms` asks to be run again.
		const isSimple = steps.length === 1 && steps[0]?.do !== 'late-nova-compute';
		// Without `evacuate_vms`, `restart-vms` follows `recover --keep-disks`.
		const takesTwo = setup.hasMixedDisks && !setup.features.includes('auto-evacuate');
		this.#applies = hasBmcs && isSimple && !takesTwo;
	}

	onCommand(words: readonly string[], hosts: readonly string[]): void {
		if (!this.#applies || !commandsForVms.includes(words[0] ?? '')) return;
		const line = words.join(' ');
		const outages = [...this.#world.downVms.values()].filter(({ host }) => hosts.includes(host));
		for (const key of new Set(outages.map(({ host, since }) => `${host}@${since}`))) {
			const first = this.#commands.get(key);
			// The VMs whose disks are kept need a command of their own.
			if (first?.includes('--keep-disks') && words[0] === 'restart-vms') continue;
			if (first) this.#verdicts.judge('bad-advice/second-command', `${first}, and then ${line}`);
			else this.#commands.set(key, line);
		}
	}
}
