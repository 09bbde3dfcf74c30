/** The client of Ceph's blocklist. Each request runs the executable `fence-ceph`. */

import { messageOf } from '../../base/errors.ts';
import type { CephSession } from '../../model/ceph-caps.ts';
import { timersMs } from '../../model/timers.ts';
import { type CephRequest, parseCephResult } from '../../schema/ceph.ts';
import { loadCephAccess } from '../config/load-config.ts';
import { executablePath } from '../executable-path.ts';

/** A list of IP addresses. Only the action `clients` has `sessions`, and the cluster's `fsid`. */
export interface CephAnswer {
	readonly addresses: readonly string[];
	readonly sessions?: readonly CephSession[];
	readonly fsid?: string;
	/** Only the action `daemons` has these. */
	readonly hostnames?: readonly string[];
	/**
	 * The monitors have only just formed their quorum, and clients may still be looking for one of
	 * them. A session that is listed exists, but a missing one proves nothing.
	 */
	readonly isIncomplete?: boolean;
}

export type CephResult =
	({ readonly ok: true } & CephAnswer) | { readonly ok: false; readonly error: string };

/**
 * `clients` returns the addresses from which VMs use Ceph, and `daemons` those of Ceph's own daemons.
 * `test-health` fails unless Ceph can write. The other actions return the addresses that are blocked afterwards. It never rejects.
 */
export type Ceph = (action: CephRequest['action'], address?: string) => Promise<CephResult>;

async function runAgent(request: CephRequest, signal: AbortSignal): Promise<string> {
	// Imported lazily, because most runs do not use Ceph.
	const { execFile } = await import('node:child_process');
	const args = [...process.execArgv, executablePath('handlers/fence-ceph')];
	// The agent has a deadline of its own, and ends its commands on SIGTERM.
	const options = { signal, timeout: timersMs.cephTimeout + 5000, maxBuffer: 16 << 20 };
	return new Promise((resolve, reject) => {
		const { stdin } = execFile(process.execPath, args, options, (error, stdout) =>
			error
				? reject(new Error(`fence-ceph ended with ${error.code ?? error.signal}`))
				: resolve(stdout),
		);
		stdin?.on('error', () => {}).end(JSON.stringify(request));
	});
}

/** Returns the client for the section `block` of this fencing file, which is read on each use. */
export const openCeph =
	(file: string, signal: AbortSignal): Ceph =>
	async (action, address) => {
		try {
			const access = loadCephAccess(file);
			if (access === undefined) return { ok: false, error: `${file} has no section block` };
			const stdout = await runAgent({ action, access, ...(address && { address }) }, signal);
			const { error, ...answer } = parseCephResult(JSON.parse(stdout), 'fence-ceph');
			return error === undefined ? { ok: true, ...answer } : { ok: false, error };
		} catch (error) {
			return { ok: false, error: messageOf(error) };
		}
	};
