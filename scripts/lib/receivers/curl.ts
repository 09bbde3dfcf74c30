/**
 * Runs curl with the operator's file of options. That file has the URL and the secrets, so they are
 * never in a program's arguments (I7).
 */

import { DeliveryError, runTool, type ToolResult } from './receiver.ts';

/** Seconds, for each URL of the file. The file may override them. */
export interface Timeouts {
	readonly connect: number;
	readonly total: number;
}

interface CurlCall {
	readonly args: readonly string[];
	readonly input?: string;
	readonly timeouts?: Timeouts | undefined;
	/** The time for all URLs together. */
	readonly maxMs?: number;
}

/** `args` follow the file, so it cannot override them. */
export function runCurl(
	file: string,
	{ args, input, timeouts, maxMs }: CurlCall,
): Promise<ToolResult> {
	const { connect = 15, total = 15 } = timeouts ?? {};
	const limits = ['--connect-timeout', `${connect}`, '--max-time', `${total}`];
	const options = ['-q', '--silent', '--show-error', ...limits, '--config', file];
	return runTool('curl', [...options, ...args], input, process.env, maxMs);
}

/** The failures that mail and HTTP have in common, by curl's exit code. */
const causesByExitCode: Readonly<Record<number, string>> = {
	5: "the proxy's name was not found in DNS. Check the line proxy",
	6: "the server's name was not found in DNS. Check the url",
	7: 'the server cannot be reached. Check the firewall, and the port and any proxy',
	28: 'the server did not answer in time. Check the firewall, and the port and any proxy',
	35: 'the TLS handshake failed. Check that the scheme fits the port',
	60: "the server's certificate is from an unknown CA, has expired, or is for another name. For a private CA, add a line cacert",
	67: 'the server refused the login. Check the line user',
	77: 'the CA file cannot be read. Check the line cacert',
};

/** Returns the cause of a failure of curl, with what to do, or undefined if it is not a common one. */
export const curlCauseText = (exitCode: number, file: string): string | undefined =>
	causesByExitCode[exitCode] && `${causesByExitCode[exitCode]} in ${file}`;

/** The outcome of a request to each URL of the file. `status` is 0 if there was no answer. */
export interface HttpResult {
	readonly exitCode: number;
	readonly answers: readonly { readonly status: number; readonly body: string }[];
	/** A last body, whose status is not known. */
	readonly unended?: string;
}

export async function requestEachUrl(file: string, call: CurlCall): Promise<HttpResult> {
	const args = [...call.args, '--write-out', '\\nhostmonitor-status %{http_code} %{urlnum}\\n'];
	const { exitCode, stdout } = await runCurl(file, { ...call, args });
	const answers = [...stdout.matchAll(/(.*?)\nhostmonitor-status (\d+) (\d*)\n/gs)];
	// Parallel requests end in any order.
	answers.sort((a, b) => Number(a[3]) - Number(b[3]));
	// curl prints a body at once, but buffers its status until the next body. That is lost if curl is killed.
	const unended = stdout.split(/\nhostmonitor-status \d+ \d*\n/).at(-1);
	return {
		exitCode,
		answers: answers.map(([, body = '', status]) => ({ status: Number(status), body })),
		...(unended && { unended }),
	};
}

/**
 * Posts to all URLs at once, because URLs that hang would otherwise use up the time of those after
 * them. curl then mixes the bodies of their answers, so only the statuses are of use.
 */
export const postJson = (file: string, input: string, timeouts?: Timeouts): Promise<HttpResult> =>
	requestEachUrl(file, {
		args: [
			'--parallel',
			'--parallel-immediate',
			'--header',
			'Content-Type: application/json',
			'--data-binary',
			'@-',
		],
		input,
		timeouts,
	});

export const isSuccess = (status: number): boolean => status >= 200 && status < 300;

/** curl's exit codes for a failed connection, and for an HTTP error. */
const [cannotConnect, httpError] = [7, 22];

/** Throws unless each URL answered with 2xx. For curl itself, even a redirect is a success. */
export function requireSuccess({ exitCode, answers }: HttpResult, file: string): void {
	const refusal = answers.find(({ status }) => status > 0 && !isSuccess(status));
	// A URL may be a secret, so it is named by its position.
	const failed = answers.flatMap(({ status }, index) => (isSuccess(status) ? [] : [index + 1]));
	const which = answers.length > 1 ? ` (url ${failed.join(', ')} of ${answers.length})` : '';
	if (refusal) {
		const message = `the server returned HTTP ${refusal.status}. Check the url in ${file}${which}`;
		throw new DeliveryError(message, httpError);
	}
	// curl's exit code may be only that of the last URL.
	if (exitCode === 0 && answers.every(({ status }) => status !== 0)) return;
	const message = curlCauseText(exitCode, file) ?? `a request failed. Check ${file}`;
	throw new DeliveryError(`${message}${which}`, exitCode || cannotConnect);
}
