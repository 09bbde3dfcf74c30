/**
 * Runs a fence agent or a password's script, and leaves none of its processes behind.
 *
 * This uses node:child_process rather than execa. A program counts as finished when it exits, even
 * if one of its children keeps a pipe open, and its whole process group is killed. execa would wait
 * for the pipes, and kill only the program.
 */

export interface Program {
	readonly file: string;
	readonly args?: readonly string[];
	readonly stdin?: string;
	/** What it gets besides `agentEnvironment`. */
	readonly env?: Readonly<Record<string, string>>;
	readonly cwd?: string;
}

/** How a program ended. Its output may contain a password, so it must never be logged or stored. */
export type ProgramResult =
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
	/** The result of `prepareIpmitoolHome`. */
	readonly ipmitoolHome?: string | undefined;
}

export const agentEnvironment = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };

const maxStdoutLength = 64 * 1024;
/** Only the end of stderr is kept, because an agent names its failure last. */
const maxStderrLength = 4096;
/** How long to wait for the rest of a program's output after it has exited. */
const drainMs = 500;

/**
 * Runs a program until it exits or times out, and then kills all processes that it started. The
 * timeout counts from `startedAt`, a value of `performance.now()`, so that programs can share it.
 */
export async function runInGroup(
	{ file, args = [], stdin = '', env, cwd = '/' }: Program,
	{ timeoutMs, signal }: FenceLimits,
	startedAt = performance.now(),
): Promise<ProgramResult> {
	// Imported lazily, because most runs fence no host.
	const { spawn } = await import('node:child_process');
	return await new Promise((resolve) => {
		if (signal.aborted)
			return resolve({
				kind: 'failed',
				error: "was cancelled because hostmonitor's run was aborted",
			});
		const child = spawn(file, args, {
			cwd,
			env: { ...agentEnvironment, ...env },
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
		const finish = (result: ProgramResult) => {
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
		const leftMs = startedAt + timeoutMs - performance.now();
		const timer = setTimeout(
			() => finish({ kind: 'failed', error: timeoutMessage }),
			Math.max(0, leftMs),
		);
		signal.addEventListener('abort', onAbort, { once: true });
		child.on('error', (error: NodeJS.ErrnoException) => {
			finish({ kind: 'failed', error: `cannot be run: ${error.code ?? error.name}` });
		});
		child.on('exit', (code, killedBy) => {
			const result: ProgramResult =
				code === null
					? { kind: 'failed', error: `was killed by ${killedBy}` }
					: { kind: 'exited', code, stdout: '', stderr: '' };
			const onDrained = () =>
				finish(result.kind === 'exited' ? { ...result, stdout, stderr } : result);
			child.on('close', onDrained);
			// If a child of the program keeps a pipe open, use the output that has arrived by then.
			setTimeout(onDrained, drainMs).unref();
		});
		child.stdout.setEncoding('utf8');
		child.stdout.on('data', (chunk: string) => {
			if (stdout.length < maxStdoutLength) stdout += chunk;
		});
		child.stderr.setEncoding('utf8');
		child.stderr.on('data', (chunk: string) => {
			stderr = (stderr + chunk).slice(-maxStderrLength);
		});
		// Write errors are ignored: an agent that does not read its options fails by itself.
		child.stdin.on('error', () => {});
		child.stdin.end(stdin);
	});
}
