/** What a command stores with a pause, a maintenance or another override: who, why and how long. */

import { hostname, userInfo } from 'node:os';
import { UsageError } from '#core/base/errors.ts';
import { maxNameLength, maxTextLength } from '#core/base/limits.ts';
import { escapeBidiControls } from '#core/messages/text.ts';
import type { Override } from '#core/model/kv.ts';
import { hostIdOf } from '#core/model/names.ts';
import type { Run } from '#core/process/run.ts';
import { isWithinBounds, parseDuration } from '#core/schema/primitives.ts';
import { type DurationBounds, expectedDurationText } from '#core/settings/setting.ts';
import type { Call } from './command.ts';
import type { OperatorContext } from './operator.ts';

/** Returns the name of the user who called sudo, or else of the current user. */
export function operatorUserName(env: Run['env']): string {
	if (env['SUDO_USER']) return env['SUDO_USER'];
	try {
		return userInfo().username;
	} catch {
		return `uid ${process.getuid?.()}`; // the user has no passwd entry
	}
}

/** Validates the value of an optional `--reason`. Returns '' if there is none. */
export function parseOptionalReason(reason = ''): string {
	const text = reason.trim();
	if (/\p{Cc}/u.test(text)) {
		throw new UsageError('--reason must be one line of text, without control characters');
	}
	const [bidiControl] = /\p{Bidi_Control}/u.exec(text) ?? [];
	if (bidiControl) {
		throw new UsageError(
			`--reason contains the invisible character ${escapeBidiControls(bidiControl)}, which changes the direction of text. Type the reason instead of pasting it`,
		);
	}
	if (text.length <= maxTextLength) return text;
	throw new UsageError(`--reason is longer than ${maxTextLength} characters`);
}

/**
 * Prints the resolved hosts before the command acts on them, unless each was typed exactly so. A
 * host that follows a one-word reason is printed too, because it may be the rest of an unquoted
 * reason.
 */
export function printResolvedHosts(
	hosts: readonly string[],
	reason: string,
	{ argv, printToStderr }: Call,
): void {
	const reasonIndex = reason.includes(' ')
		? -1
		: argv.findIndex((arg) => arg.startsWith('--reason'));
	const typedHosts = (reasonIndex < 0 ? argv : argv.slice(0, reasonIndex)).map(hostIdOf);
	if (hosts.every((host) => typedHosts.includes(host))) return;
	printToStderr(`Hosts: ${hosts.join(', ')}.${reason && ` Reason: "${reason}".`}`);
}

/**
 * Validates the value of a required `--reason`, which is shown to whoever is on call. Throws a
 * UsageError if it is missing or empty.
 */
export function parseRequiredReason(reason: string | undefined): string {
	const text = parseOptionalReason(reason);
	if (text === '')
		throw new UsageError('--reason "TEXT" is missing. Give a reason: other operators will see it');
	return text;
}

const durationBounds: DurationBounds = ['1s', '8760h'];

/**
 * Parses the value of `--for` into milliseconds. Undefined means that the override lasts until it
 * is cleared.
 */
export function parseDurationOption(duration: string | undefined): number | undefined {
	if (duration === undefined) return undefined;
	const ms = parseDuration(duration);
	if (ms !== undefined && isWithinBounds(ms, durationBounds)) return ms;
	const [, number] = /^([\d.]+) ?M?$/.exec(duration) ?? [];
	if (number)
		throw new UsageError(
			`--for ${duration}: the unit is missing. Write, for example, ${number}m or ${number}h`,
		);
	throw new UsageError(`--for ${duration}: expected ${expectedDurationText(durationBounds)}`);
}

/** Returns the `who` of this operator's overrides. */
export const operatorName = (env: Run['env']): string =>
	`${operatorUserName(env)}@${hostname()}`.slice(0, maxNameLength);

/** Returns an override that starts now: who set it, why, and until when. */
export function createOverride(
	{ clock }: Pick<OperatorContext, 'clock'>,
	env: Run['env'],
	why: string,
	durationMs?: number,
): Override {
	const at = clock.now();
	const who = operatorName(env);
	return { who, why, at, ...(durationMs !== undefined && { until: at + durationMs }) };
}
