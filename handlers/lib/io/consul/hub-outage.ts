/**
 * Records the period in which this controller could not read the hub, the Consul cluster that holds
 * our KV. That observation cannot go to KV when it is made, so it waits in a file for the next
 * cycle. It then stays, because the outage may yet cost this controller its session and its view. It
 * can only delay a recovery, and errors are ignored: `validate` checks the directory.
 */

import { escapeForKey } from '../../model/names.ts';
import type { HubOutage } from '../../model/world.ts';
import { orNullOnError } from '../failures.ts';
import { openStateFile } from '../local-files.ts';

export interface HubOutageRecord {
	/** Returns null if nothing was recorded since the boot. */
	read(): HubOutage | null;
	write(outage: HubOutage): void;
}

/** The file has one line: the boot id, the period in seconds since that boot, and perhaps `stored` and `kept`. */
export function openHubOutageRecord(
	directory: string,
	self: string,
	bootId: string,
	env: NodeJS.ProcessEnv = {},
): HubOutageRecord {
	const file = openStateFile(directory, `hub-outage-${escapeForKey(self)}`, env);
	return {
		read() {
			const text = file.read() ?? '';
			const [, boot, began, ended, stored, kept] =
				/^(\S+) (\d+) (\d+)( stored)?( kept)?\n$/.exec(text) ?? [];
			if (boot !== bootId) return null;
			return {
				began: Number(began),
				ended: Number(ended),
				...(stored && { isStored: true }),
				...(kept && { hasKeptView: true }),
			};
		},
		write({ began, ended, isStored, hasKeptView }) {
			const flags = `${isStored ? ' stored' : ''}${hasKeptView ? ' kept' : ''}`;
			const line = `${bootId} ${Math.floor(began)} ${Math.floor(ended)}${flags}\n`;
			orNullOnError(() => file.write(line));
		},
	};
}
