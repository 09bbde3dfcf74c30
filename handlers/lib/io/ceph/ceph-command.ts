/**
 * The work of the executable `fence-ceph`: reads and changes Ceph's OSD blocklist, and lists the
 * addresses of its clients, with the command `ceph`. No error contains the key (I7).
 */

import { isIP } from 'node:net';
import { execa } from 'execa';
import { messageOf } from '../../base/errors.ts';
import type { EpochMs } from '../../base/time.ts';
import { shorten } from '../../messages/text.ts';
import { timers } from '../../model/timers.ts';
import {
	type CephAccess,
	type CephRequest,
	parseCephStatus,
	parseMonitorAddresses,
	parseNodes,
	parseOsdAddresses,
	parseOsdDump,
	parseQuorumStatus,
	parseSessionsOf,
} from '../../schema/ceph.ts';
import { parseLenientJson } from '../../schema/lenient.ts';
import type { CephAnswer } from './ceph.ts';

const daySeconds = 86_400;
/**
 * Every blocklist entry expires, so ours last ten years. An entry with less than `minSeconds` left
 * is not ours, and proves nothing.
 */
const [blockSeconds, minSeconds] = [3650 * daySeconds, 365 * daySeconds];
const [connectSeconds, commandTimeoutMs] = [10, 15_000];
/** The users with which kolla-ansible, openstack-ansible and Ceph's guide let VMs open their disks. */
export const defaultVmUsers = ['nova', 'cinder'];

const oldCommandHint = 'If this ceph is older than the cluster, set block.command to a newer one';

/** Runs one command, and returns what it prints. */
export type RunCeph = (...args: string[]) => Promise<string>;

const withoutType = (user: string) => user.replace(/^client\./, '');

export function openCephCommand(access: CephAccess, signal: AbortSignal): RunCeph {
	const { mon_host, username, key, command = '/usr/bin/ceph' } = access;
	// Nothing in /etc/ceph is used, because it may be that of another cluster.
	const options = [
		...['--conf=/dev/null', '--keyring=/dev/null', `--id=${withoutType(username)}`],
		...[`--mon-host=${mon_host}`, `--connect-timeout=${connectSeconds}`, '--format=json'],
	];
	return async (...args) => {
		const result = await execa(command, [...options, ...args], {
			cwd: '/',
			env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', CEPH_ARGS: `--key=${key}` },
			extendEnv: false,
			stdin: 'ignore',
			timeout: commandTimeoutMs,
			cancelSignal: signal,
			killSignal: 'SIGKILL',
			reject: false,
		});
		if (!result.failed) return result.stdout;
		// Ceph quotes a key that it cannot decode.
		const lastLine = (result.stderr ?? '').replaceAll(key, 'KEY').trim().split('\n').at(-1);
		const reason = result.timedOut ? 'timed out' : lastLine || (result.code ?? 'failed');
		// That is all that Ceph 16 says about a key of the type aes256k, which Ceph 20 creates.
		const hint = /RADOS invalid argument/.test(reason) ? `. ${oldCommandHint}` : '';
		throw new Error(`${command} ${args.slice(0, 3).join(' ')}: ${shorten(reason, 120)}${hint}`);
	};
}

async function readJson(ceph: RunCeph, ...args: string[]): Promise<[unknown, string]> {
	const [text, name] = [await ceph(...args), `ceph ${args.join(' ')}`];
	try {
		return [parseLenientJson(text), name];
	} catch (error) {
		throw new Error(`${name}: ${shorten(messageOf(error), 120)}`);
	}
}

/** `10.0.0.5:0` and `[fd00::5]:0`, without the port. */
const ipOf = (endpoint: string) => endpoint.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');

/** Port 0 and nonce 0 mean every client at the address. In `10.0.0.5/32` Ceph reads 32 as a nonce. */
function entryOf(address = ''): string {
	if (isIP(address) === 0) throw new Error(`${shorten(address, 60)} is not an IP address`);
	return isIP(address) === 6 ? `[${address}]:0/0` : `${address}:0/0`;
}

/** Returns the addresses blocked beyond `minSeconds`. `osd blocklist ls` prints no valid JSON. */
async function readBlocks(ceph: RunCeph, now: EpochMs): Promise<string[]> {
	const { blocklist } = parseOsdDump(...(await readJson(ceph, 'osd', 'dump')));
	return Object.entries(blocklist).flatMap(([entry, end]) =>
		entry.endsWith(':0/0') && Date.parse(String(end)) > now + minSeconds * 1000
			? [ipOf(entry.slice(0, -2))]
			: [],
	);
}

/** A client has a session with only one monitor, so every monitor in the quorum must answer. */
async function readClients(ceph: RunCeph, access: CephAccess): Promise<CephAnswer> {
	const { vm_users = defaultVmUsers, other_addresses = [] } = access;
	const entities = vm_users.map((user) => `client.${withoutType(user)}`);
	const {
		quorum_names,
		quorum_age = 0,
		monmap,
	} = parseQuorumStatus(...(await readJson(ceph, 'quorum_status')));
	const byMonitor = await Promise.all(
		quorum_names.map(async (name) =>
			parseSessionsOf(entities, ...(await readJson(ceph, 'tell', `mon.${name}`, 'sessions'))),
		),
	);
	const all = byMonitor
		.flat()
		.flatMap(({ entity_name: user, addrs, socket_addr, caps }) =>
			[...addrs.addrvec, socket_addr].map(({ addr }) => {
				return { address: ipOf(addr), user, caps: caps?.text ?? '' };
			}),
		)
		.filter(({ address }) => isIP(address) !== 0 && !other_addresses.includes(address));
	// Each disk of each VM has a session, and those of one host are mostly alike.
	const sessions = [...new Map(all.map((each) => [JSON.stringify(each), each])).values()];
	return {
		addresses: [...new Set(sessions.map(({ address }) => address))],
		sessions,
		fsid: monmap.fsid,
		...(quorum_age < timers.cephQuorumSettled && { isIncomplete: true }),
	};
}

/** A daemon in a container may have another name than its host, or another address than its host's agent. */
async function readDaemons(ceph: RunCeph): Promise<CephAnswer> {
	const [osdDump, monDump, nodes] = await Promise.all([
		readJson(ceph, 'osd', 'dump'),
		readJson(ceph, 'mon', 'dump'),
		readJson(ceph, 'node', 'ls'),
	]);
	const daemons = [
		...parseOsdAddresses(...osdDump).osds,
		...parseMonitorAddresses(...monDump).mons,
	];
	const endpoints = daemons.flatMap(({ public_addrs }) => public_addrs.addrvec);
	return {
		addresses: [...new Set(endpoints.map(({ addr }) => ipOf(addr)))],
		hostnames: [...new Set(Object.values(parseNodes(...nodes)).flatMap(Object.keys))],
	};
}

/** Throws unless Ceph can write to all its placement groups. */
async function testHealth(ceph: RunCeph): Promise<CephAnswer> {
	const { health, mgrmap, pgmap } = parseCephStatus(...(await readJson(ceph, 'status')));
	if (!mgrmap.available) throw new Error('it has no manager');
	for (const { state_name, count } of pgmap.pgs_by_state) {
		const states = state_name.split('+');
		if (!states.includes('active') || states.includes('stale'))
			throw new Error(`${count} placement groups are ${state_name}`);
	}
	for (const [name, { summary }] of Object.entries(health.checks)) {
		const isPaused = name === 'OSDMAP_FLAGS' && summary.message.includes('pause');
		if (isPaused || name === 'OSD_FULL' || name === 'POOL_FULL') throw new Error(summary.message);
	}
	return { addresses: [] };
}

export async function answerCephRequest(
	request: CephRequest,
	ceph: RunCeph,
	now: EpochMs,
): Promise<CephAnswer> {
	if (request.action === 'clients') return readClients(ceph, request.access);
	if (request.action === 'daemons') return readDaemons(ceph);
	if (request.action === 'test-health') return testHealth(ceph);
	return { addresses: await applyToBlocklist(request, ceph, now) };
}

/** Returns the addresses that are blocked afterwards. A change is read back, and can be repeated. */
async function applyToBlocklist(
	{ action, address }: CephRequest,
	ceph: RunCeph,
	now: EpochMs,
): Promise<string[]> {
	if (action === 'blocks') return readBlocks(ceph, now);
	const entry = entryOf(address);
	if (action === 'unblock' || action === 'test-rights') {
		// `test-rights` removes an entry with port 1, which no client has. That needs the same
		// capability as a real change, and changes nothing.
		const removed = action === 'unblock' ? entry : entry.replace(/:0\/0$/, ':1/1');
		await ceph('osd', 'blocklist', 'rm', removed);
		return readBlocks(ceph, now);
	}
	const add = async () => {
		await ceph('osd', 'blocklist', 'add', entry, String(blockSeconds));
		return readBlocks(ceph, now);
	};
	const blocked = await add();
	if (blocked.includes(address ?? '')) return blocked;
	// An entry with an earlier expiry may exist. `add` does not extend it, so it is replaced.
	await ceph('osd', 'blocklist', 'rm', entry);
	return add();
}
