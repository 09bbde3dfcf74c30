/** Runs the `hostmonitor` command against a sandbox. */

import type { OperatorContext } from '#cli/cli/operator.ts';
import { dispatch } from '#cli/main.ts';
import type { Sandbox } from './sandbox.ts';

/** Returns the context of a command on the controller c1. */
export const operatorOf = (sandbox: Sandbox): OperatorContext => ({
	...sandbox.open(),
	config: { kvPrefix: 'hostmonitor' },
	requester: null,
});

/** Runs `hostmonitor ARGV` on the controller c1 as the user ann, and returns its output. */
export async function runOperatorCommand(sandbox: Sandbox, ...argv: string[]): Promise<string> {
	const { signal } = new AbortController();
	const call = { argv, env: { SUDO_USER: 'ann' }, signal, log: () => {} };
	const { text, error } = await dispatch(
		call,
		async () => operatorOf(sandbox),
		() => {},
	);
	if (error) throw error;
	return text;
}
