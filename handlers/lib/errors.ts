/** What can go wrong outside our own logic; `run.ts` maps each code to an exit code. */
export type ErrorCode =
	| 'INPUT'
	| 'CONFIG'
	| 'USAGE'
	| 'CONSUL'
	| 'MASAKARI'
	| 'PARTLY'
	| 'DEADLINE';

/** An error an operator can act on: the message names the file, line, key, host or address. */
export abstract class HostmonitorError extends Error {
	abstract readonly code: ErrorCode;
	override readonly name = 'HostmonitorError';
}

/** Input that is not as agreed: stdin, or a value in KV. */
export class InputError extends HostmonitorError {
	readonly code = 'INPUT';
}

/** One value that is not as agreed: `key` says where it is from. */
export class ValueError extends InputError {
	readonly key: string;
	readonly why: string;
	constructor(key: string, why: string) {
		super(`${key}: ${why}`);
		this.key = key;
		this.why = why;
	}
}

/** A value in KV whose `version` is higher than this release reads. */
export class LaterReleaseError extends ValueError {
	constructor(key: string, version: number) {
		super(
			key,
			`a later release wrote it (version ${version}): keep it, and upgrade hostmonitor here`,
		);
	}
}

/** A configuration file that cannot be used; one message may name several places. */
export class ConfigError extends HostmonitorError {
	readonly code = 'CONFIG';
}

/** A command line that cannot be understood. */
export class UsageError extends HostmonitorError {
	readonly code = 'USAGE';
}

/** Consul did not answer, or not as its API says. */
export class ConsulError extends HostmonitorError {
	readonly code = 'CONSUL';
}

/** Masakari or Keystone did not answer, or not as their API says. */
export class MasakariError extends HostmonitorError {
	readonly code = 'MASAKARI';
}

/** Something was not written: a key that others change all the time, a value that Consul does not take, a full disk. */
export class PartlyError extends HostmonitorError {
	readonly code = 'PARTLY';
}

/** The run was ended before it was done. */
export class DeadlineError extends HostmonitorError {
	readonly code = 'DEADLINE';
}

/** What an error says to a person, in one line. */
export function messageOf(error: unknown): string {
	const text = error instanceof Error ? error.message : String(error);
	return text.replace(/\s*\n\s*/g, '; ');
}
