/**
 * Reads the systems of a Redfish BMC. Without `systems_uri`, fence_redfish takes the last one, which
 * may be another board. The requests are made as that agent makes them, with its options.
 */

import { messageOf } from '../../base/errors.ts';
import { hasSameSerial, hasSameUuid, type ReportedIdentity } from '../../model/identity.ts';
import {
	addressTextOf,
	type FenceAgent,
	lacksRedfishSystem,
	optionOf,
} from '../../schema/files/fence-options.ts';
import { sharedOutletText } from '../../schema/files/fencing-file.ts';
import { parseLenientJson } from '../../schema/lenient.ts';
import { valueAt } from '../../schema/validate.ts';
import { certificateFaultOf } from '../http/connection.ts';
import { HttpError, request } from '../http/http.ts';
import { fenceCauses } from './failure-causes.ts';
import { readLogin } from './login.ts';
import type { FenceLimits } from './run-in-group.ts';

interface RedfishSystem extends ReportedIdentity {
	readonly uri: string;
	readonly isOn?: boolean;
}

/** A path becomes a line of an agent's input, so it must not contain a line break. */
function parsePath(value: unknown): string {
	if (typeof value === 'string' && /^\/[!-~]{0,200}$/.test(value)) return value;
	throw new Error('the answer is not that of a Redfish service');
}

/** By a certificate's fault, the code of a connection's error, or the HTTP status. */
const causes: Readonly<Record<string, string>> = {
	'unknown-ca': fenceCauses.untrusted,
	'wrong-name': fenceCauses.wrongName,
	'out-of-date': fenceCauses.expired,
	EPROTO: fenceCauses.handshake,
	ERR_SSL_WRONG_VERSION_NUMBER: fenceCauses.handshake,
	ERR_SSL_UNSUPPORTED_PROTOCOL: fenceCauses.handshake,
	ENOTFOUND: fenceCauses.unknownName,
	EAI_AGAIN: fenceCauses.unknownName,
	ECONNREFUSED: fenceCauses.connectionRefused,
	EHOSTUNREACH: fenceCauses.unreachable,
	ENETUNREACH: fenceCauses.unreachable,
	401: fenceCauses.login,
	403: fenceCauses.privileges,
};

/** Returns a client whose requests together end within the timeout. No error has an option's value (I7). */
async function openRedfish(agent: FenceAgent, { timeoutMs, signal: aborted }: FenceLimits) {
	const signal = AbortSignal.any([aborted, AbortSignal.timeout(Math.ceil(timeoutMs))]);
	const address = addressTextOf(agent) ?? '';
	const port = address.split(':').length === 2 ? '' : `:${optionOf(agent, 'ipport') ?? 443}`;
	const login = await readLogin(agent, { timeoutMs, signal });
	if (login === null) throw new Error(signal.aborted ? 'timed out' : 'password_script has failed');
	const { user, password } = login;
	const headers = {
		Accept: 'application/json',
		'OData-Version': '4.0',
		Authorization: `Basic ${Buffer.from(`${user}:${password}`, 'latin1').toString('base64')}`,
	};
	const isInsecure = /^(1|yes|on|true)$/i.test(optionOf(agent, 'ssl_insecure') ?? '');
	const tls = isInsecure ? ({ insecure: true } as const) : {};
	const options = { method: 'GET', headers, tls, signal, timeoutMs, connectTimeoutMs: timeoutMs };

	async function get(path: string, redirects = 3): Promise<unknown> {
		const url = `https://${address}${port}${path}`;
		const response = await request({ url, ...options }).catch((error: unknown) => {
			if (signal.aborted) throw new Error('timed out');
			if (!(error instanceof HttpError)) throw new Error(messageOf(error));
			throw new Error(
				causes[certificateFaultOf(error) ?? error.code] ?? (error.code || error.reason),
			);
		});
		const { status, headers: answered } = response;
		// Some BMCs redirect to the path with a slash. Only the path is followed: the password stays here.
		if (answered['location'] && status >= 300 && status < 400 && redirects > 0)
			return get(new URL(answered['location'], url).pathname, redirects - 1);
		if (status !== 200)
			throw new Error(`HTTP ${status}${causes[status] ? `: ${causes[status]}` : ''}`);
		return parseLenientJson(response.text());
	}

	return {
		async readSystemUris(): Promise<string[]> {
			const root = await get(optionOf(agent, 'redfish_uri') ?? '/redfish/v1');
			const uris = new Set<string>();
			let pagePath = valueAt(root, '/Systems/@odata.id');
			do {
				const page = await get(parsePath(pagePath));
				for (const member of [valueAt(page, '/Members')].flat())
					uris.add(parsePath(valueAt(member, '/@odata.id')));
				pagePath = valueAt(page, '/Members@odata.nextLink');
			} while (pagePath);
			return [...uris];
		},
		async readSystem(uri: string): Promise<RedfishSystem> {
			const system = await get(parsePath(uri));
			const textAt = (path: string) => {
				const value = valueAt(system, path);
				return typeof value === 'string'
					? value
							.replace(/[^ -~]/g, '')
							.trim()
							.slice(0, 64)
					: '';
			};
			const isOn = textAt('/PowerState') === 'On';
			// Dell's service tag, which its firmware shows as the serial number, is the SKU.
			return { uri, isOn, uuid: textAt('/UUID'), serials: ['/SerialNumber', '/SKU'].map(textAt) };
		},
	};
}

/** More systems are not read. Fewer are described, because that text is stored in KV. */
const [maxReadSystems, maxDescribedSystems] = [64, 8];

/** Returns the URI of the system that an entry without `systems_uri` means, or why there is none (I10). */
async function selectSystem(
	{ identity, sharedWith }: FenceAgent,
	bmc: Awaited<ReturnType<typeof openRedfish>>,
): Promise<string | { readonly error: string }> {
	const uris = await bmc.readSystemUris();
	if (uris[0] === undefined) return { error: 'its Redfish service lists no system' };
	if (uris.length === 1 && sharedWith === undefined) return uris[0];
	const systems: RedfishSystem[] = [];
	for (const uri of uris.slice(0, identity ? maxReadSystems : maxDescribedSystems)) {
		const system = await bmc.readSystem(uri).catch(() => ({ uri, serials: [] }));
		if (identity && hasSameUuid(system, identity)) return uri;
		systems.push(system);
	}
	const [match, secondMatch] = systems.filter(
		(system) => identity && hasSameSerial(system, identity),
	);
	if (match && !secondMatch) return match.uri;
	if (uris.length === 1) return { error: sharedOutletText(sharedWith ?? '') };
	const lines = systems
		.slice(0, maxDescribedSystems)
		.map(({ uri, serials }) => `"systems_uri: ${uri}" (serial ${serials[0] || 'unknown'})`);
	return { error: `its BMC has ${uris.length} systems, so add ${lines.join(' or ')}` };
}

/** The agent to run and the time that is left for it, or why it must not run. */
type Prepared =
	| { readonly ok: true; readonly agent: FenceAgent; readonly limits: FenceLimits }
	| { readonly ok: false; readonly why: { readonly error: string; readonly isInEntry?: true } };

/**
 * Gives fence_redfish the only system of its BMC, or the one with the host's identity, unless another
 * host names that one. Any other entry is returned as it is.
 */
export async function withSystemOfHost(
	entry: FenceAgent,
	limits: FenceLimits,
	otherHostOf: (agent: FenceAgent) => string | undefined,
): Promise<Prepared> {
	if (!lacksRedfishSystem(entry)) return { ok: true, agent: entry, limits };
	const endsAtPerformanceMs = performance.now() + limits.timeoutMs;
	const refuse = (error: string): Prepared => ({ ok: false, why: { error, isInEntry: true } });
	try {
		const uri = await selectSystem(entry, await openRedfish(entry, limits));
		if (typeof uri !== 'string') return refuse(uri.error);
		const agent = { ...entry, options: { ...entry.options, systems_uri: uri } };
		const other = otherHostOf(agent);
		if (other !== undefined) return refuse(sharedOutletText(other));
		return {
			ok: true,
			agent,
			limits: { ...limits, timeoutMs: endsAtPerformanceMs - performance.now() },
		};
	} catch (error) {
		const text = `the systems for fence_redfish cannot be listed: ${messageOf(error)}`;
		return { ok: false, why: { error: text } };
	}
}

/** Reads the identity and the power of the system that an entry means. Returns null without an answer. */
export async function readRedfishIdentity(
	entry: FenceAgent,
	limits: FenceLimits,
): Promise<Omit<RedfishSystem, 'uri'> | null> {
	try {
		const bmc = await openRedfish(entry, limits);
		const uri = optionOf(entry, 'systems_uri') || (await selectSystem(entry, bmc));
		return typeof uri === 'string' ? await bmc.readSystem(uri) : { serials: [] };
	} catch {
		return null;
	}
}
