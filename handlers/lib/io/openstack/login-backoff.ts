/**
 * Spaces out the logins with a password that Keystone has refused, for all processes of a controller.
 * With `lockout_failure_attempts`, Keystone locks a user after that many failures in a row, however
 * far apart. So waiting only gives operators the time to distribute the new password.
 */

import { mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CredentialsError } from '../../base/errors.ts';
import type { EpochMs } from '../../base/time.ts';
import type { LoginNeed } from '../../model/openstack.ts';
import { parseRefusedLogin, type RefusedLogin } from '../../schema/answers/keystone-answers.ts';
import type { CloudConfig } from '../../schema/files/clouds-file.ts';
import { digest } from '../../schema/files/config.ts';
import { orNullOnError } from '../failures.ts';
import { replaceFile } from '../local-files.ts';
import { cacheDirProblem, identityDigest } from './token-file.ts';

/** Runs the login, or throws the last refusal if it is too early for another. */
export type LoginBackoff = <T>(logIn: () => Promise<T>) => Promise<T>;
export type ReadLoginNeed = () => Promise<LoginNeed>;

export const noBackoff: LoginBackoff = (logIn) => logIn();

/**
 * The pause after each refusal. The last one repeats. While no host waits, three controllers fail five
 * times in the first 15 min. A recovery is worth the risk of a lockout, since LDAP's 401 may pass.
 */
const pausesSeconds = {
	recovery: [15, 30, 60, 60, 120],
	early: [60, 300, 900],
	late: [900],
};

const noNeed: LoginNeed = { waitingHosts: [], retriesEarly: false };

/** Returns how many refusals count. Each further failed host starts the schedule again. */
const countOf = (last: RefusedLogin | null, { waitingHosts }: LoginNeed): number =>
	last && waitingHosts.every((host) => last.hosts.includes(host)) ? last.count : 0;

function isDue(last: RefusedLogin, need: LoginNeed, now: EpochMs): boolean {
	const routine = need.retriesEarly ? pausesSeconds.early : pausesSeconds.late;
	const pauses = need.waitingHosts.length > 0 ? pausesSeconds.recovery : routine;
	return Math.abs(now - last.at) >= (pauses.slice(0, countOf(last, need)).at(-1) ?? 0) * 1000;
}

/** If the file cannot be written, the record lasts only as long as this process. */
function openRecord(directory: string, cloud: CloudConfig) {
	const path = join(directory, `refused-${identityDigest(cloud)}.json`);
	let unwritten: RefusedLogin | null = null;
	return {
		read: () =>
			unwritten ??
			orNullOnError(() => parseRefusedLogin(JSON.parse(readFileSync(path, 'utf8')), path)),
		write(record: RefusedLogin) {
			unwritten = record;
			if (cacheDirProblem(directory) !== null) return;
			orNullOnError(() => {
				// The agents' user must be able to read what a command of root has written.
				replaceFile(path, JSON.stringify(record), 0o600, statSync(directory));
				unwritten = null;
			});
		},
		clear() {
			unwritten = null;
			orNullOnError(() => rmSync(path, { force: true }));
		},
	};
}

interface BackoffOptions {
	/** It is called only after a refusal. */
	readonly readNeed?: ReadLoginNeed | undefined;
	/** An operator tests the password, so only a refusal during this command counts. */
	readonly isTest?: boolean;
	readonly now?: () => EpochMs;
}

export function openLoginBackoff(
	directory: string,
	cloud: CloudConfig,
	{ readNeed, isTest = false, now = Date.now }: BackoffOptions = {},
): LoginBackoff {
	// Keystone counts no failures of an application credential.
	if (cloud.identity.method !== 'password') return noBackoff;
	const record = openRecord(directory, cloud);
	// 16 bits show that a password has changed, and are too few to find it.
	const checksum = digest(cloud.secret).slice(8, 12);
	const readLast = () => {
		const last = record.read();
		return last?.checksum === checksum ? last : null;
	};
	return async (logIn) => {
		const need = (readLast() && (await readNeed?.().catch(() => null))) ?? noNeed;
		const last = readLast();
		if (last && !(isTest ? last.at < performance.timeOrigin : isDue(last, need, now())))
			throw new CredentialsError('password', last.error);
		const hosts = [...new Set([...(last?.hosts ?? []), ...need.waitingHosts])];
		const attempt = { checksum, at: now(), count: countOf(last, need) + 1, hosts };
		// It is recorded first, so that no other process tries meanwhile.
		if (last) record.write({ ...last, ...attempt });
		try {
			const result = await logIn();
			record.clear();
			return result;
		} catch (error) {
			if (error instanceof CredentialsError) {
				if (!isTest) orNullOnError(() => mkdirSync(directory, { recursive: true, mode: 0o700 }));
				record.write({ ...attempt, error: error.message });
			} else if (last) record.write(last);
			throw error;
		}
	};
}
