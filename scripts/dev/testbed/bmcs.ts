/** Simulated BMCs. Each is a file that exists while its host has power, and a fence agent switches it. */

import { existsSync, mkdirSync, rmSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fromRoot } from '#cli/repository.ts';

export interface Bmcs {
	/** The `fencing.yaml` that names them. */
	readonly file: string;
	isOn(host: string): boolean;
	set(host: string, power: 'on' | 'off'): void;
	close(): void;
}

/** All hosts begin with power. `onSwitched` is called when the fence agent has changed that. */
export function openBmcs(
	dir: string,
	hosts: readonly string[],
	onSwitched: (host: string, isOn: boolean) => void,
): Bmcs {
	const [powerDir, file] = [join(dir, 'power'), join(dir, 'fencing.yaml')];
	const pathOf = (host: string) => join(powerDir, host);
	const known = new Map<string, boolean>();
	const set: Bmcs['set'] = (host, power) => {
		const isOn = power === 'on';
		known.set(host, isOn);
		if (isOn) writeFileSync(pathOf(host), '');
		else rmSync(pathOf(host), { force: true });
	};
	mkdirSync(powerDir);
	for (const host of hosts) set(host, 'on');
	const agent = fromRoot('test/fixtures/fence/by-file');
	const entries = hosts.map((host) => [host, { agent, options: { file: pathOf(host) } }]);
	writeFileSync(file, JSON.stringify({ hosts: Object.fromEntries(entries) }), { mode: 0o600 });

	const isOn = (host: string) => existsSync(pathOf(host));
	const watcher = watch(powerDir, () => {
		for (const [host, wasOn] of known) {
			if (isOn(host) === wasOn) continue;
			known.set(host, !wasOn);
			onSwitched(host, !wasOn);
		}
	});
	return { file, isOn, set, close: () => watcher.close() };
}
