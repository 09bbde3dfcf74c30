/** Runs the operator's program for one event. */

import { spawn } from 'node:child_process';
import type { EventInput } from '../messages/events.ts';
import { shorten } from '../messages/text.ts';
import { codeOf } from './connection.ts';

/** The agents' credentials are not for the program. */
const secret = /^(OS|CONSUL)_/;

interface Terms {
	readonly env: NodeJS.ProcessEnv;
	readonly signal: AbortSignal;
	readonly timeoutMs: number;
	/** What it prints goes to our stderr. Otherwise it goes nowhere, since it may hold a secret (I7). */
	readonly isShown?: boolean;
}

/** Null if it ended with 0, or else what went wrong. A program that is late is killed with all that it has started. */
export function runEventProgram(
	[program = '', ...args]: readonly string[],
	input: EventInput,
	{ env, signal, timeoutMs, isShown }: Terms,
): Promise<string | null> {
	return new Promise((resolve) => {
		signal.throwIfAborted();
		const harmless = Object.entries(env).filter(([name]) => !secret.test(name));
		const output = isShown ? process.stderr : 'ignore';
		const child = spawn(program, args, {
			cwd: '/',
			env: { ...Object.fromEntries(harmless), ...input.env },
			detached: true,
			stdio: ['pipe', output, output],
		});
		const end = (error: string | null) => {
			clearTimeout(timer);
			signal.removeEventListener('abort', onAbort);
			child.stdin.destroy();
			child.unref();
			resolve(error && `${shorten(program, 100)} ${error}`);
		};
		const kill = (why: string) => {
			try {
				if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
			} catch {
				// all of it is gone
			}
			end(why);
		};
		const onAbort = () => kill('was ended with this run');
		const timer = setTimeout(() => kill(`did not end within ${timeoutMs / 1000} s`), timeoutMs);
		signal.addEventListener('abort', onAbort, { once: true });
		child.on('error', (error) => end(`cannot be run: ${codeOf(error)}`));
		// What it leaves behind goes on: sendmail delivers after its end.
		child.on('exit', (code, killedBy) => end(code === 0 ? null : `ended with ${code ?? killedBy}`));
		// A program need not read its input.
		child.stdin.on('error', () => {});
		child.stdin.end(input.stdin);
	});
}
