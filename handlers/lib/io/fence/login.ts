/** Reads the secrets of a fence agent as the agent itself would: from its options, or from their scripts. */

import { type FenceAgent, optionName } from '../../schema/files/fence-options.ts';
import { type FenceLimits, runInGroup } from './run-in-group.ts';

/** Some options have an old name, too. The agent takes the last line that it reads. */
export const lastOptionOf = ({ options }: FenceAgent, names: RegExp): string | undefined =>
	Object.entries(options).findLast(([key]) => names.test(optionName(key)))?.[1];

export const optionsWithout = (
	{ options }: FenceAgent,
	...names: RegExp[]
): FenceAgent['options'] =>
	Object.fromEntries(
		Object.entries(options).filter(([key]) => !names.some((name) => name.test(optionName(key)))),
	);

export const passwordOptions = /^passw(or)?d$/;

/** A script's output replaces the option. */
const scriptedSecrets = [
	{ name: 'password', options: passwordOptions, scripts: /^passw(or)?d_script$/ },
	{ name: 'snmp_priv_passwd', options: /^snmp_priv_passwd$/, scripts: /^snmp_priv_passwd_script$/ },
];

type ScriptedAgent =
	| { readonly kind: 'read'; readonly agent: FenceAgent }
	| { readonly kind: 'failed'; readonly error: string };

/** Returns the agent with the output of its scripts in their place. Like the agent, it ignores exit codes. */
export async function runSecretScripts(
	entry: FenceAgent,
	limits: FenceLimits,
): Promise<ScriptedAgent> {
	const startedAt = performance.now();
	let agent = entry;
	for (const { name, options, scripts } of scriptedSecrets) {
		const script = lastOptionOf(agent, scripts);
		if (script === undefined) continue;
		// By stdin, because the script's command line may contain a secret of its own.
		const result = await runInGroup({ file: '/bin/sh', stdin: script }, limits, startedAt);
		if (result.kind === 'failed')
			return { kind: 'failed', error: `${name}_script ${result.error}` };
		// No environment variable can hold that byte, and Node's refusal would quote the secret (I7).
		if (result.stdout.includes('\0'))
			return {
				kind: 'failed',
				error: `${name}_script printed a NUL byte. Make it print only the password`,
			};
		const others = optionsWithout(agent, options, scripts);
		agent = { ...agent, options: { ...others, [name]: result.stdout.trimEnd() } };
	}
	return { kind: 'read', agent };
}

/**
 * Returns the user and the password of an agent, for a request that we make ourselves. Returns null if a
 * script fails, because logins with a wrong password can lock the account that fencing needs.
 */
export async function readLogin(entry: FenceAgent, limits: FenceLimits) {
	const scripted = await runSecretScripts(entry, limits);
	if (scripted.kind === 'failed') return null;
	const password = lastOptionOf(scripted.agent, passwordOptions) ?? '';
	return { user: lastOptionOf(entry, /^(username|login)$/) ?? '', password };
}
