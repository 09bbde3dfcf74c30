/** The means by which links are measured: `fping`, TCP connections, and `ip` and `ss` of iproute2. */

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { orNullOnError } from '#core/io/failures.ts';
import { shorten } from '#core/messages/text.ts';
import type { Pings } from '../report/links/pings.ts';
import {
	parseFpingSummary,
	parseInterfaceMtu,
	parseRouteInterface,
	parseSegmentBytes,
} from './answers.ts';
import type { Link } from './schedule.ts';
import { deliversSegments, timeHandshakes, withConnection } from './tcp.ts';

export interface PingRequest {
	/** The size of each ping, as an IP packet. It is never fragmented. */
	readonly bytes: (link: Link) => number;
	/** How many each link gets. */
	readonly count: number;
	/** They are sent this many times as fast as usual. fping allows a user up to 4. */
	readonly speedup?: number;
}

/** Tests supply their own. */
export interface LinkTools {
	/** Throws a `PingError` if fping cannot run. A link without a valid address is left out. */
	ping(links: readonly Link[], request: PingRequest): Promise<Map<Link, Pings>>;
	/** Returns how many entries the kernel's neighbour table for such an address can have. */
	readMaxArpEntries(link: Link | undefined): number;
	/** Returns the MTU of this controller's interface towards a link, or null if that is unknown. */
	readLocalMtu(link: Link): Promise<number | null>;
	/**
	 * Returns the size of the largest IP packets that TCP sends to the host. That respects the host's
	 * MTU, a clamped MSS, and what routers have reported. Null if it is unknown.
	 */
	readTcpMtu(link: Link): Promise<number | null>;
	/** Whether TCP gets full-size segments to the host's agent. Null without a connection. */
	deliversFullSegments(link: Link): Promise<boolean | null>;
	/** Returns the duration of each TCP handshake in ms, or null if it lost a packet. */
	timeHandshakes(link: Link, count: number): Promise<Pings>;
}

/** fping is missing, or may not send pings. */
export class PingError extends Error {}

/** A link gets a ping this often, and all links together at most one in each ms. */
const pingPeriodMs = 40;
/** A later reply counts as lost. fping takes its time of arrival from the kernel. */
const replyTimeoutMs = 500;
/** How much longer than its pings a program may take on a busy controller. */
const programTimeoutMs = 20_000;

const ipHeaderBytes = ({ address }: Link): number => (isIP(address) === 6 ? 40 : 20);
const icmpHeaderBytes = 8;
/** Linux's default. */
const defaultMaxArpEntries = 1024;

interface Environment {
	readonly env: NodeJS.ProcessEnv;
	readonly signal: AbortSignal;
}

/** Runs a program without the agent's credentials. `code` is an exit code, or an error such as ENOENT. */
function runProgram(
	[program = '', ...args]: readonly string[],
	{ env, signal }: Environment,
	{ input = '', durationMs = 0 } = {},
) {
	const options = {
		// Some distributions have these programs in sbin, which a user's PATH lacks.
		env: { PATH: `${env['PATH'] ?? '/usr/bin:/bin'}:/usr/sbin:/sbin`, LC_ALL: 'C' },
		timeout: durationMs + programTimeoutMs,
		killSignal: 'SIGKILL',
		signal,
	} as const;
	return new Promise<{ code: number | string; stdout: string; stderr: string }>((resolve) => {
		const { stdin } = execFile(program, args, options, (error, stdout, stderr) =>
			resolve({ code: error ? (error.code ?? error.signal ?? 'unknown') : 0, stdout, stderr }),
		);
		// A program that fails at once does not read its input.
		stdin?.on('error', () => {}).end(input);
		// Node throws at once for some errors of exec, such as a capability that the unit forbids.
	}).catch(({ code = 'unknown' }: NodeJS.ErrnoException) => ({ code, stdout: '', stderr: '' }));
}

async function runFping(
	addresses: readonly string[],
	payloadBytes: number,
	{ count, speedup = 1 }: PingRequest,
	environment: Environment,
): Promise<Map<string, Pings>> {
	const values = { C: count, b: payloadBytes, i: 1, p: pingPeriodMs / speedup, t: replyTimeoutMs };
	const options = Object.entries(values).flatMap(([name, value]) => [`-${name}`, `${value}`]);
	// These mean any source. Without them, fping 5.1 drops all replies if it has to use ping sockets.
	const source = ['-S', '0.0.0.0', '-S', '::'];
	const { code, stderr } = await runProgram(
		['fping', '-q', '-M', ...source, ...options],
		environment,
		{
			input: `${addresses.join('\n')}\n`,
			durationMs: count * Math.max(pingPeriodMs, 2 * addresses.length),
		},
	);
	environment.signal.throwIfAborted();
	if (code === 'ENOENT') throw new PingError('fping is not installed');
	const summary = parseFpingSummary(stderr);
	// The exit code 1 means that an address did not answer, but also that an option is unknown.
	if (addresses.every((address) => summary.get(address)?.length === count)) return summary;
	throw new PingError(`fping has failed: ${shorten(stderr, 200) || code}`);
}

export function openLinkTools(environment: Environment): LinkTools {
	const { signal } = environment;
	const outputOf = async (...command: string[]) => (await runProgram(command, environment)).stdout;
	return {
		ping: async (links, request) => {
			const groups = new Map<string, { payloadBytes: number; alike: Link[] }>();
			// fping would look up anything else as a name.
			for (const link of links.filter(({ address }) => isIP(address))) {
				const payloadBytes = request.bytes(link) - ipHeaderBytes(link) - icmpHeaderBytes;
				// Pings that wait for a dead host's ARP reply fill the socket's buffer, and others get lost.
				const key = `${payloadBytes} ${link.isDown === true}`;
				const group = groups.get(key) ?? { payloadBytes, alike: [] };
				group.alike.push(link);
				groups.set(key, group);
			}
			const results = new Map<Link, Pings>();
			// One at a time. Each raw socket also gets the replies to the others, and on a busy
			// controller those would overflow its buffer, which looks like loss.
			for (const { payloadBytes, alike } of groups.values()) {
				const addresses = [...new Set(alike.map(({ address }) => address))];
				const summary = await runFping(addresses, payloadBytes, request, environment);
				for (const link of alike) results.set(link, summary.get(link.address) ?? []);
			}
			return results;
		},
		readMaxArpEntries: (link) => {
			const family = isIP(link?.address ?? '') === 6 ? 'ipv6' : 'ipv4';
			// Only the first network namespace has this file.
			const file = `/proc/sys/net/${family}/neigh/default/gc_thresh3`;
			return Number(orNullOnError(() => readFileSync(file, 'latin1'))) || defaultMaxArpEntries;
		},
		readLocalMtu: async ({ address }) => {
			if (!isIP(address)) return null;
			const name = parseRouteInterface(await outputOf('ip', 'route', 'get', address));
			return name ? parseInterfaceMtu(await outputOf('ip', 'link', 'show', 'dev', name)) : null;
		},
		readTcpMtu: (link) =>
			withConnection(link, signal, async ({ localPort }) => {
				const filter = `sport = :${localPort} and dst [${link.address}]:${link.port}`;
				const segmentBytes = parseSegmentBytes(await outputOf('ss', '-tino', filter));
				return segmentBytes && segmentBytes + ipHeaderBytes(link);
			}),
		deliversFullSegments: (link) => withConnection(link, signal, deliversSegments),
		timeHandshakes: (link, count) => timeHandshakes(link, count, signal),
	};
}
