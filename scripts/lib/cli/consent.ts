/** The one place where a command asks the operator before it does something that cannot be undone. */

import { InputError } from '#core/base/errors.ts';
import type { Call } from './command.ts';

export interface Consent {
	/** A question for yes or no. */
	readonly question: string;
	/** The operator has agreed in advance, with `--yes`. */
	readonly isGiven?: boolean | undefined;
	/**
	 * What happens in a script, where nobody can answer. `go-on` is only for a command whose arguments
	 * already name all that it does. It refuses if it has found a danger that they do not show.
	 */
	readonly withoutTerminal: 'go-on' | 'refuse';
}

export const canAsk = ({ screen }: Call): boolean => screen?.confirm !== undefined;

export async function hasConsent(
	{ screen }: Call,
	{ question, isGiven, withoutTerminal }: Consent,
): Promise<boolean> {
	if (isGiven) return true;
	return screen?.confirm ? screen.confirm(`${question} [y/N] `) : withoutTerminal === 'go-on';
}

/** Throws unless the operator agrees. Without a terminal it throws `refusal`, or goes on if there is none. */
export async function requireConsent(
	call: Call,
	{ refusal, ...consent }: Omit<Consent, 'withoutTerminal'> & { readonly refusal: string | null },
): Promise<void> {
	const withoutTerminal = refusal === null ? 'go-on' : 'refuse';
	if (await hasConsent(call, { ...consent, withoutTerminal })) return;
	throw new InputError((!canAsk(call) && refusal) || 'Nothing was changed.');
}
