/** What only a recovery needs, tried by `validate --online` beforehand. Nothing is changed by it. */

import { BlockList, isIPv4 } from 'node:net';
import { askBmcs } from '../../../handlers/lib/act/fence.ts';
import type { Context } from '../../../handlers/lib/context.ts';
import { hostsOfConsul } from '../../../handlers/lib/decide/network/host-match.ts';
import { parseAddress } from '../../../handlers/lib/decide/network/reading.ts';
import { currentSnapshots, vectorsOf } from '../../../handlers/lib/decide/network/snapshot.ts';
import { messageOf } from '../../../handlers/lib/errors.ts';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { openFence } from '../../../handlers/lib/io/fence-agents.ts';
import type { Kv } from '../../../handlers/lib/io/kv.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { ReachChecks, Readable } from '../../../handlers/lib/model/health.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import type { World } from '../../../handlers/lib/model/world.ts';
import {
	countAsked,
	findBmcFault,
	findFaults,
} from '../../../handlers/lib/report/fencing-check.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { checkWritable } from '../../../handlers/lib/store.ts';
import { renderReaches } from '../install/reach-checks-file.ts';

/** What a look at something outside came to. */
export interface Inspection {
	readonly well: readonly string[];
	readonly findings: readonly Finding[];
}

/** Makes a session like the lock's, and asks for the right to write each kind of key. The lock itself stays free. */
export async function tryWrites(
	kv: Kv,
	self: string,
	networks: readonly string[],
): Promise<Inspection> {
	const findings: Finding[] = [];
	try {
		const session = await kv.createSession({
			name: `hostmonitor trial of ${self}`,
			ttlSeconds: 10,
			behavior: 'delete',
		});
		await kv.renewSession(session).finally(() => kv.destroySession(session));
	} catch (error) {
		findings.push(finding('session-refused', 2, { error: messageOf(error) }));
	}
	const folders = ['controllers', 'handlers', 'notifiers', 'hosts', 'history', 'recover', 'before'];
	const keys = [
		'lock',
		...networks.map((network) => `networks/${network}`),
		...folders.map((folder) => `${folder}/${keyOf(self)}`),
	];
	const answers = await Promise.all(
		keys.map((key) => checkWritable(kv, key).then(() => null, messageOf)),
	);
	const error = answers.find((answer) => answer !== null);
	if (error)
		findings.push(finding('write-refused', 2, { keys: keys.filter((_, i) => answers[i]), error }));
	return {
		well: findings.length > 0 ? [] : ['KV: gives a session, and takes our writes'],
		findings,
	};
}

/** This controller's addresses by interface, as `os.networkInterfaces` has them. */
type Interfaces = NodeJS.Dict<
	readonly { readonly address: string; readonly cidr: string | null }[]
>;

const familyOf = (address: string) => (isIPv4(address) ? 'ipv4' : 'ipv6');

function isWithin(address: string, cidr: string | null): boolean {
	const [base, bits] = cidr?.split('/') ?? [];
	if (!base) return false;
	const subnet = new BlockList();
	subnet.addSubnet(base, Number(bits), familyOf(base));
	return subnet.check(address, familyOf(address));
}

const livingDoors = ({ nodes }: Readable) =>
	[...nodes.values()].flatMap(({ name, health, door }) =>
		health === 'up' && door ? [{ name, door }] : [],
	);

/**
 * Agents that are bound to another network than their own. Of other hosts only the address is known: it is wrong if it lies
 * in a subnet of another interface here. Any other subnet may be routed.
 */
export function findStrayAddresses(
	network: string,
	reading: Readable,
	own: { readonly name: string; readonly address: string; readonly interface: string | undefined },
	interfaces: Interfaces,
): Finding[] {
	const all = Object.entries(interfaces).flatMap(([on, list = []]) =>
		list.map((one) => ({ ...one, on })),
	);
	const bound = all.find(({ address }) => address === own.address)?.on;
	const expected = own.interface ?? bound;
	if (expected === undefined) return [];
	const stray = (name: string, address: string, found: string) =>
		finding('address-stray', 1, { name, network, address, expected, found });
	if (!interfaces[expected]) return [finding('interface-missing', 1, { network, expected })];
	const others = livingDoors(reading).flatMap(({ name, door }) => {
		const { address } = parseAddress(door);
		const near = all.filter(({ cidr }) => isWithin(address, cidr)).map(({ on }) => on);
		return near[0] && !near.includes(expected) && address !== own.address
			? [stray(name, address, near[0])]
			: [];
	});
	return bound && bound !== expected ? [stray(own.name, own.address, bound), ...others] : others;
}

const knocksAtOnce = 200;

/** Knocks at every living host, twice if need be. Where a living host is silent, no knock could save it from a recovery. */
export async function tryDoors(
	network: string,
	reading: Readable,
	probe: Context['probe'],
): Promise<Finding[]> {
	const doors = livingDoors(reading);
	const names: string[] = [];
	while (doors.length > 0) {
		const probes = doors.splice(0, knocksAtOnce).map(async ({ name, door }) => {
			if ((await probe(door)) === 'silent' && (await probe(door)) === 'silent') names.push(name);
		});
		await Promise.all(probes);
	}
	return names.length > 0 ? [finding('doors-silent', 1, { network, names: names.sort() })] : [];
}

/** Living hosts whose agent lacks the checks that `render` would give it on this network. */
export async function tryReaches(
	network: string,
	{ nodes }: Readable,
	config: Parameters<typeof renderReaches>[0],
	read: (hosts: readonly string[]) => Promise<ReachChecks | null>,
): Promise<Finding[]> {
	const living = [...nodes].filter(([, { health }]) => health === 'up');
	if (living.length === 0 || renderReaches(config, network, 'compute').length === 0) return [];
	const reaches = await read(living.map(([host]) => host));
	if (reaches === null) return [];
	const names = living.flatMap(([host, { name }]) => (reaches.has(host) ? [] : [name]));
	return names.length > 0 ? [finding('reaches-missing', 1, { network, names: names.sort() })] : [];
}

/** After this long no further BMC is asked, seconds. */
const askingSeconds = 45;

/** Reads the BMC of every monitored host. Single faults warn, as all that concerns one host does. */
export async function tryBmcs(
	{ settings, fencingFile }: Config,
	seen: Pick<World, 'reads' | 'stored'>,
	signal: AbortSignal,
): Promise<Inspection> {
	const vectors = vectorsOf(settings, currentSnapshots(settings, seen.reads, seen.stored));
	if (settings.fencing.mode === 'none' || vectors.size === 0) return { well: [], findings: [] };
	const { timeoutMs } = settings.fencing;
	const known = hostsOfConsul(seen);
	const fence = openFence(fencingFile, { timeoutMs, signal }, () => known, { readsBoth: true });
	const fenceUntil = systemClock.uptime() + askingSeconds + timeoutMs / 1000;
	const asked = await askBmcs({ clock: systemClock, fence, fenceUntil }, timeoutMs, vectors.keys());
	const faults = Object.entries(findFaults(asked, vectors)).sort();
	const { total, left } = countAsked(asked);
	const good = total - left - faults.length;
	return {
		well: [
			`BMCs: ${good} of ${total} answer as they should${left > 0 ? `, no time to ask ${left}` : ''}`,
		],
		findings: faults.map(([name, fault]) => findBmcFault(name, fault, good > 0 ? 1 : 2)),
	};
}
