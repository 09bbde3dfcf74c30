/**
 * Starts the executable `fence-host`, which outlives the run that starts it. A power-off can take
 * minutes. Consul would kill a check by then, and runs no other handler of a watch meanwhile.
 */

import { WriteError } from '../../base/errors.ts';
import { type FencingInput, fencingInputText } from '../../schema/fencing-job.ts';
import { executablePath } from '../executable-path.ts';

/** Resolves when the process has ended, or after `waitMs`. Rejects if it has failed by then. */
export async function startFencingProcess(
	configFile: string,
	input: FencingInput,
	waitMs: number,
): Promise<void> {
	// Imported lazily, because most runs fence no host.
	const { spawn } = await import('node:child_process');
	const program = executablePath('handlers/fence-host');
	const child = spawn(process.execPath, [...process.execArgv, program, '--config', configFile], {
		// Consul kills our process group, and waits until our stdout and stderr are closed. So the
		// child gets a group of its own, and inherits neither pipe.
		detached: true,
		stdio: ['pipe', 'ignore', 'ignore'],
	});
	child.stdin.on('error', () => {});
	child.stdin.end(fencingInputText(input));
	let timer: NodeJS.Timeout | undefined;
	const failure = await new Promise<string | null>((resolve) => {
		timer = setTimeout(resolve, waitMs, null);
		child.on('error', ({ message }) => resolve(message));
		child.on('exit', (code, signal) => resolve(code === 0 ? null : `ended with ${code ?? signal}`));
	});
	clearTimeout(timer);
	child.unref();
	if (failure !== null)
		throw new WriteError(
			`${input.job.host}: the fencing round did not finish: ${program} ${failure}`,
		);
}
