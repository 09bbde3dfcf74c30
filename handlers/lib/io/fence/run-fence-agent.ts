/** Runs one ClusterLabs fence agent, to read or switch one BMC or outlet. */

import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import type { FenceAgent } from '../../schema/files/fence-options.ts';
import { causeInAgentOutput } from './failure-causes.ts';
import { hasWrapper, withHiddenSecrets } from './hidden-secrets.ts';
import { runSecretScripts } from './login.ts';
import { type FenceLimits, type ProgramResult, runInGroup } from './run-in-group.ts';

/** The scripts of the passwords share the agent's timeout, as they do if the agent runs them. */
async function runAgent(
	agent: FenceAgent,
	action: 'status' | 'off' | 'on',
	limits: FenceLimits,
): Promise<ProgramResult> {
	const startedAt = performance.now();
	const scripted = hasWrapper(agent)
		? await runSecretScripts(agent, limits)
		: ({ kind: 'read', agent } as const);
	if (scripted.kind === 'failed') return scripted;
	const { options, ...place } = withHiddenSecrets(scripted.agent);
	const lines = Object.entries({ ...options, action }).map(([key, value]) => `${key}=${value}\n`);
	return await runInGroup(
		{ file: agent.agent, stdin: lines.join(''), ...place },
		limits,
		startedAt,
	);
}

/** The agent's file name, for error messages. */
const nameOf = ({ agent }: FenceAgent) => agent.slice(agent.lastIndexOf('/') + 1);

function exitText({ code, stderr }: Extract<ProgramResult, { kind: 'exited' }>): string {
	const cause = causeInAgentOutput(stderr);
	return `exited with ${code}${cause ? `: ${cause}` : ''}`;
}

export async function readStatus(agent: FenceAgent, limits: FenceLimits): Promise<PowerReading> {
	const result = await runAgent(agent, 'status', limits);
	const errorReading = (error: string) =>
		({ kind: 'error', error: `${nameOf(agent)} ${error}` }) as const;
	if (result.kind === 'failed') return errorReading(result.error);
	if (result.code === 0) return { kind: 'on' };
	if (result.code !== 2) return errorReading(exitText(result));
	// Exit code 2 means `off`, but Python, sh and argparse also exit with 2 if they cannot start.
	const isOff = /^\s*status:\s*off\s*$/im.test(result.stdout);
	return isOff ? { kind: 'off' } : errorReading('exited with 2, but did not print Status: OFF');
}

export async function switchPower(
	agent: FenceAgent,
	action: 'off' | 'on',
	limits: FenceLimits,
): Promise<PowerOffResult> {
	const result = await runAgent(agent, action, limits);
	if (result.kind === 'exited' && result.code === 0) return { ok: true };
	const error = result.kind === 'failed' ? result.error : exitText(result);
	return { ok: false, error: `${nameOf(agent)} ${error}` };
}
