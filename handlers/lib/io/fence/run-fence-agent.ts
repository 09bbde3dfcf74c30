/**
 * Runs one ClusterLabs fence agent, to read or switch one BMC or outlet.
 *
 * This uses node:child_process rather than execa. An agent counts as finished when it exits, even
 * if one of its children keeps a pipe open, and its whole process group is killed. execa would wait
 * for the pipes, and kill only the agent.
 */

import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import type { FenceAgent } from '../../schema/files/fence-options.ts';
import { causeInAgentOutput } from './failure-causes.ts';

/**
 * How an agent's process ended. Its output may contain a password, so it must never be logged or
 * stored.
 */
type AgentResult =
	| {
			readonly kind: 'exited';
			readonly code: number;
			readonly stdout: string;
			readonly stderr: string;
	  }
	| { readonly kind: 'failed'; readonly error: string };

export interface FenceLimits {
	readonly timeoutMs: number;
	readonly signal: AbortSignal;
}

export const agentEnvironment = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };

const maxStdoutBytes = 64 * 1024;
/** Only the end of stderr is kept, because an agent names its failure last. */
const maxStderrBytes = 4096;
/** How long to wait for the rest of an agent's output after it has exited. */
const drainMs = 500;

/** Runs one agent until it exits or times out, and then kills all processes that it started. */
async function runAgent(
	{ agent, options }: FenceAgent,
	action: 'status' | 'off' | 'on',
	{ timeoutMs, signal }: FenceLimits,
): Promise<AgentResult> {
	// Imported lazily, because most runs fence no host.
	const { spawn } = await import('node:child_process');
	return await new Promise((resolve) => {
		if (signal.aborted)
			return resolve({
				kind: 'failed',
				error: "was cancelled because hostmonitor's run was aborted",
			});
		const child = spawn(agent, [], {
			cwd: '/',
			env: agentEnvironment,
			// Its own process group, so that its children can be killed with it.
			detached: true,
			stdio: 'pipe',
		});
		let [stdout, stderr] = ['', ''];
		const killProcessGroup = () => {
			try {
				if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
			} catch {
				// The process group has already exited.
			}
		};
		const finish = (result: AgentResult) => {
			clearTimeout(timer);
			signal.removeEventListener('abort', onAbort);
			killProcessGroup();
			child.stdin.destroy();
			child.stdout.destroy();
			child.stderr.destroy();
			child.unref();
			resolve(result);
		};
		const onAbort = () =>
			finish({ kind: 'failed', error: "was cancelled because hostmonitor's run was aborted" });
		const timeoutMessage = `timed out after ${Math.round(timeoutMs / 100) / 10} s`;
		const timer = setTimeout(() => finish({ kind: 'failed', error: timeoutMessage }), timeoutMs);
		signal.addEventListener('abort', onAbort, { once: true });
		child.on('error', (error: NodeJS.ErrnoException) => {
			finish({ kind: 'failed', error: `cannot be run: ${error.code ?? error.name}` });
		});
		child.on('exit', (code, killedBy) => {
			const result: AgentResult =
				code === null
					? { kind: 'failed', error: `was killed by ${killedBy}` }
					: { kind: 'exited', code, stdout: '', stderr: '' };
			const onDrained = () =>
				finish(result.kind === 'exited' ? { ...result, stdout, stderr } : result);
			child.on('close', onDrained);
			// If a child of the agent keeps a pipe open, use the output that has arrived by then.
			setTimeout(onDrained, drainMs).unref();
		});
		child.stdout.setEncoding('latin1');
		child.stdout.on('data', (chunk: string) => {
			if (stdout.length < maxStdoutBytes) stdout += chunk;
		});
		child.stderr.setEncoding('latin1');
		child.stderr.on('data', (chunk: string) => {
			stderr = (stderr + chunk).slice(-maxStderrBytes);
		});
		// Write errors are ignored: an agent that does not read its options fails by itself.
		child.stdin.on('error', () => {});
		const lines = Object.entries({ ...options, action }).map(([key, value]) => `${key}=${value}\n`);
		child.stdin.end(lines.join(''));
	});
}

/** The agent's file name, for error messages. */
const nameOf = ({ agent }: FenceAgent) => agent.slice(agent.lastIndexOf('/') + 1);

function exitText({ code, stderr }: Extract<AgentResult, { kind: 'exited' }>): string {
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

/** Returns the user and the password of an agent, for a request that we make ourselves. */
export async function readLogin({ options }: FenceAgent, signal: AbortSignal) {
	// These options have an old name, too. The agent takes the last line that it reads.
	const lastOf = (names: RegExp) =>
		Object.entries(options).findLast(([key]) => names.test(key))?.[1];
	const [user = '', script] = [lastOf(/^(username|login)$/), lastOf(/^passw(or)?d[_-]script$/)];
	if (script === undefined) return { user, password: lastOf(/^passw(or)?d$/) ?? '' };
	const { exec } = await import('node:child_process');
	const limits = { cwd: '/', env: agentEnvironment, signal, killSignal: 'SIGKILL' } as const;
	// The agent ignores the script's exit code, too.
	const output = await new Promise<string>((resolve) =>
		exec(script, limits, (_, out) => resolve(out)),
	);
	return { user, password: output.trimEnd() };
}
