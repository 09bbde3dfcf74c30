/**
 * Lists the systems of a Redfish BMC. Without `systems_uri`, fence_redfish takes the last one, which
 * may be another board. The requests are made as that agent makes them, with its options.
 */

import { messageOf } from '../../errors.ts';
import { parseLenientJson } from '../../schema/answers/lenient.ts';
import {
	addressTextOf,
	type FenceAgent,
	lacksRedfishSystem,
	optionOf,
} from '../../schema/files/fence-options.ts';
import { sharedOutletText } from '../../schema/files/fencing-file.ts';
import { valueAt } from '../../schema/validate.ts';
import { HttpError, request } from '../http/http.ts';
import { agentEnvironment, type FenceLimits } from './run-fence-agent.ts';

interface RedfishSystem {
	readonly uri: string;
	/** Null if the BMC does not tell. */
	readonly serialNumber: string | null;
}

/** A path becomes a line of an agent's input, so it must not contain a line break. */
function parsePath(value: unknown): string {
	if (typeof value === 'string' && /^\/[!-~]{0,200}$/.test(value)) return value;
	throw new Error('the answer is not that of a Redfish service');
}

/** Returns an option that has an old name, too. The agent takes the last line that it reads. */
const loginOptionOf = ({ options }: FenceAgent, names: RegExp) =>
	Object.entries(options).findLast(([key]) => names.test(key))?.[1];

async function readPassword(agent: FenceAgent, signal: AbortSignal): Promise<string> {
	const script = loginOptionOf(agent, /^passw(or)?d[_-]script$/);
	if (script === undefined) return loginOptionOf(agent, /^passw(or)?d$/) ?? '';
	const { exec } = await import('node:child_process');
	const options = { cwd: '/', env: agentEnvironment, signal, killSignal: 'SIGKILL' } as const;
	// The agent ignores the script's exit code, too.
	return new Promise((resolve) => exec(script, options, (_, stdout) => resolve(stdout.trimEnd())));
}

/** Returns a client whose requests together end within the timeout. No error has an option's value (I7). */
async function openRedfish(agent: FenceAgent, { timeoutMs, signal: aborted }: FenceLimits) {
	const signal = AbortSignal.any([aborted, AbortSignal.timeout(Math.ceil(timeoutMs))]);
	const address = addressTextOf(agent) ?? '';
	const port = address.split(':').length === 2 ? '' : `:${optionOf(agent, 'ipport') ?? 443}`;
	const user = loginOptionOf(agent, /^(username|login)$/);
	const login = `${user}:${await readPassword(agent, signal)}`;
	const headers = {
		Accept: 'application/json',
		'OData-Version': '4.0',
		Authorization: `Basic ${Buffer.from(login, 'latin1').toString('base64')}`,
	};
	const isInsecure = /^(1|yes|on|true)$/i.test(optionOf(agent, 'ssl_insecure') ?? '');
	const tls = isInsecure ? ({ insecure: true } as const) : {};
	const options = { method: 'GET', headers, tls, signal, timeoutMs, connectTimeoutMs: timeoutMs };

	async function get(path: string, redirects = 3): Promise<unknown> {
		const url = `https://${address}${port}${path}`;
		const response = await request({ url, ...options }).catch((error: unknown) => {
			if (signal.aborted) throw new Error('timed out');
			throw new Error(error instanceof HttpError ? error.code || error.reason : messageOf(error));
		});
		const { status, headers: answered } = response;
		// Some BMCs redirect to the path with a slash. Only the path is followed: the password stays here.
		if (answered['location'] && status >= 300 && status < 400 && redirects > 0)
			return get(new URL(answered['location'], url).pathname, redirects - 1);
		if (status !== 200) throw new Error(`HTTP ${status}`);
		return parseLenientJson(response.text());
	}

	return {
		async readSystemUris(): Promise<string[]> {
			const root = await get(optionOf(agent, 'redfish_uri') ?? '/redfish/v1');
			const uris = new Set<string>();
			let next = valueAt(root, '/Systems/@odata.id');
			do {
				const page = await get(parsePath(next));
				for (const member of [valueAt(page, '/Members')].flat())
					uris.add(parsePath(valueAt(member, '/@odata.id')));
				next = valueAt(page, '/Members@odata.nextLink');
			} while (next);
			return [...uris];
		},
		/** Never rejects. */
		async readSystem(uri: string): Promise<RedfishSystem> {
			const serial = valueAt(await get(uri).catch(() => null), '/SerialNumber');
			const text = typeof serial === 'string' ? serial.replace(/[^ -~]/g, '').trim() : '';
			return { uri, serialNumber: text.slice(0, 40) || null };
		},
	};
}

/** More systems are not described, because the text is stored in KV. */
const maxDescribedSystems = 8;

/** The agent to run and the time that is left for it, or why it must not run. */
type Prepared =
	| { readonly ok: true; readonly agent: FenceAgent; readonly limits: FenceLimits }
	| { readonly ok: false; readonly why: { readonly error: string; readonly isInEntry?: true } };

/**
 * Gives fence_redfish the only system of its BMC, unless another host names that one. Of several
 * systems, none is chosen (I10). Any other entry is returned as it is.
 */
export async function withOnlySystem(
	entry: FenceAgent,
	limits: FenceLimits,
	otherHostOf: (agent: FenceAgent) => string | undefined,
): Promise<Prepared> {
	if (!lacksRedfishSystem(entry)) return { ok: true, agent: entry, limits };
	const endsAt = performance.now() + limits.timeoutMs;
	const refuse = (error: string): Prepared => ({ ok: false, why: { error, isInEntry: true } });
	try {
		const bmc = await openRedfish(entry, limits);
		const [only, ...others] = await bmc.readSystemUris();
		if (only === undefined) return refuse('its Redfish service lists no system');
		if (others.length > 0) {
			const lines: string[] = [];
			for (const uri of [only, ...others].slice(0, maxDescribedSystems)) {
				const { serialNumber } = await bmc.readSystem(uri);
				lines.push(`"systems_uri: ${uri}" (serial ${serialNumber ?? 'unknown'})`);
			}
			return refuse(`its BMC has ${others.length + 1} systems, so add ${lines.join(' or ')}`);
		}
		const agent = { ...entry, options: { ...entry.options, systems_uri: only } };
		const other = otherHostOf(agent);
		if (other !== undefined) return refuse(sharedOutletText(other));
		return { ok: true, agent, limits: { ...limits, timeoutMs: endsAt - performance.now() } };
	} catch (error) {
		const text = `the systems for fence_redfish cannot be listed: ${messageOf(error)}`;
		return { ok: false, why: { error: text } };
	}
}
