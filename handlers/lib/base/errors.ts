/**
 * The classes of expected errors: those caused by input, configuration or other services. Any other
 * error is a bug.
 */

/** The category of an error. `run.ts` maps each to an exit code. `PARTLY` is a failed write. */
export type ErrorCode =
	'INPUT' | 'CONFIG' | 'USAGE' | 'CONSUL' | 'MASAKARI' | 'PARTLY' | 'DEADLINE';

/** An error that an operator can act on. Its message names the file, line, key, host or address. */
export abstract class HostmonitorError extends Error {
	abstract readonly code: ErrorCode;
	override readonly name = 'HostmonitorError';
}

/** Malformed input, on stdin or in a KV value. */
export class InputError extends HostmonitorError {
	readonly code = 'INPUT';
}

/** One malformed value. `key` names where it is from, and `why` what is wrong with it. */
export class ValueError extends InputError {
	readonly key: string;
	readonly why: string;
	constructor(key: string, why: string) {
		super(`${key}: ${why}`);
		this.key = key;
		this.why = why;
	}
}

/** A KV value whose `version` is higher than this release can read. */
export class LaterReleaseError extends ValueError {
	constructor(key: string, version: number) {
		super(
			key,
			`written by a newer release (format version ${version}). Do not delete it. Upgrade hostmonitor on this controller`,
		);
	}
}

/** One problem of a configuration. Without `file`, the message itself says where it is. */
export interface ConfigDiagnostic {
	readonly file?: string;
	readonly line?: number;
	readonly col?: number;
	readonly message: string;
}

/** Returns `file:line:col: message`, without the parts that are absent. */
export function diagnosticText({ file, line, col, message }: ConfigDiagnostic): string {
	const place = [file, line, col].filter((part) => part !== undefined).join(':');
	return place ? `${place}: ${message}` : message;
}

/** An invalid configuration file. Its message has a line for each diagnostic. */
export class ConfigError extends HostmonitorError {
	readonly code = 'CONFIG';
	readonly diagnostics: readonly ConfigDiagnostic[];
	constructor(problems: string | readonly ConfigDiagnostic[], options?: ErrorOptions) {
		const diagnostics = typeof problems === 'string' ? [{ message: problems }] : problems;
		super(diagnostics.map(diagnosticText).join('\n'), options);
		this.diagnostics = diagnostics;
	}
}

export class UsageError extends HostmonitorError {
	readonly code = 'USAGE';
}

/** Consul did not answer, or its answer does not match its API. */
export class ConsulError extends HostmonitorError {
	readonly code = 'CONSUL';
}

/** Masakari or Keystone did not answer, or the answer does not match their API. */
export class MasakariError extends HostmonitorError {
	readonly code = 'MASAKARI';
}

export type LoginMethod = 'password' | 'application_credential';

/** Keystone does not accept our credentials. */
export class CredentialsError extends MasakariError {
	readonly method: LoginMethod;
	constructor(method: LoginMethod, message: string) {
		super(message);
		this.method = method;
	}
}

/** A write failed: others kept changing the key, Consul rejected the value, or a disk is full. */
export class WriteError extends HostmonitorError {
	readonly code = 'PARTLY';
}

/** The run was aborted by its deadline or by a signal. */
export class DeadlineError extends HostmonitorError {
	readonly code = 'DEADLINE';
}

/** Returns the message of any thrown value, as one line. */
export function messageOf(error: unknown): string {
	const text = error instanceof Error ? error.message : String(error);
	return text.replace(/\s*\n\s*/g, '; ');
}
