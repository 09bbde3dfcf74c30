/**
 * Defines a scenario: what happens to a cloud, and which hosts must be reported to Masakari as a
 * result. Each scenario runs many times with different seeds. Times are seconds since its start.
 */

import type { Cloud } from '#cli/simulator/cloud.ts';
import type { Settings } from '#core/model/settings.ts';
import { powerOffFencing } from '#test/support/memory/world.ts';

/**
 * A host that must be reported, when it failed, and the minimum delay. No other host may be
 * reported.
 */
export type Expected = readonly [host: string, failedAt: number, minDelay?: number];

/** Schedules what happens to a healthy cloud. */
export type Script = (cloud: Cloud) => void;

export interface Scenario {
	readonly name: string;
	/** When the scenario ends. Everything that is expected must have happened by then. */
	readonly until: number;
	readonly expected: readonly Expected[];
	/** The hosts that must be powered off, and forced down in Nova. By default none may be. */
	readonly poweredOff?: readonly string[];
	readonly forcedDown?: readonly string[];
	/** The hosts that must be blocked in Ceph at the end. By default none may be. */
	readonly blocked?: readonly string[];
	readonly script: Script;
	/** Deviations from the default of three controllers, twelve hosts and the default settings. */
	readonly options?: {
		/** The number of controllers, or their names if they are compute hosts too. */
		controllers?: number | readonly string[];
		hosts?: number;
		settings?: Partial<Settings>;
	};
}

/** Returns `n01`, `n02` and so on. */
export const hostNames = (count: number): string[] =>
	Array.from({ length: count }, (_, i) => `n${String(i + 1).padStart(2, '0')}`);

/** Gives all BMCs a response time of 0.5 s, for a deadline that assumes such BMCs. */
export const withQuickBmcs =
	(script: Script): Script =>
	(cloud) => {
		cloud.power.bmcSeconds = 0.5;
		script(cloud);
	};

/** The first host dies at 100 s. */
export const crash: Script = (cloud) => cloud.networks.cut('n01', 100);
export const n01Reported: readonly Expected[] = [['n01', 100]];

/** The first host loses only this network at 100 s. */
export const loseOnly =
	(network: string): Script =>
	(cloud) =>
		cloud.networks.cut('n01', 100, Infinity, [network]);

export const enableWatches: Script = (cloud) => {
	for (const controller of cloud.controllers) controller.hasWatches = true;
};

/** The default settings of a cloud with fencing. */
export const fencingOptions = {
	settings: { fencing: { ...powerOffFencing, forceDown: true } },
} as const;

/** The hosts behind one switch. */
export const rack = hostNames(4);

/**
 * Clears a host's maintenance in Masakari, which accepts no second notification for it until then.
 */
export const returnToService = ({ time, masakari }: Cloud, host: string, at: number): void =>
	time.at(at, () => masakari.setMaintenance(host, { isOn: false }));
