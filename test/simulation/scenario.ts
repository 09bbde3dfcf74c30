/** A scene is what happens to a cloud, and which hosts have to be reported; it is played many times with other dice. */

import type { Settings } from '../../handlers/lib/model/settings.ts';
import type { Cloud } from '../../scripts/lib/simulator/cloud.ts';

/** A host that has to be reported, since when, and after how long at the soonest. No other host may be. */
export type Expected = readonly [host: string, since: number, soonest?: number];

/** What happens to a cloud that is well. */
export type Script = (cloud: Cloud) => void;

export interface Scenario {
	readonly name: string;
	/** Seconds. */
	readonly until: number;
	readonly expected: readonly Expected[];
	/** The hosts whose power is cut, and those that Nova is told are down: none, unless they are named. */
	readonly poweredOff?: readonly string[];
	readonly forcedDown?: readonly string[];
	readonly play: Script;
	/** What differs from three controllers, twelve hosts and the default settings. */
	readonly options?: { controllers?: number; hosts?: number; settings?: Partial<Settings> };
}

/** `n01`, `n02` … */
export const hostNames = (count: number): string[] =>
	Array.from({ length: count }, (_, i) => `n${String(i + 1).padStart(2, '0')}`);

/** The first host dies at 100 s. */
export const crash: Script = (cloud) => cloud.networks.cut('n01', 100);
export const n01: readonly Expected[] = [['n01', 100]];

/** Only this network of it dies. */
export const only =
	(network: string): Script =>
	(cloud) =>
		cloud.networks.cut('n01', 100, Infinity, [network]);

/** Hosts behind one switch. */
export const rack = hostNames(4);

/** Until an operator does this, Masakari takes no second notification of a host. */
export const returnToService = ({ time, masakari }: Cloud, host: string, at: number): void =>
	time.at(at, () => masakari.maintain(host, false));
