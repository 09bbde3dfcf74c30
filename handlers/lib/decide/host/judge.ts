import { reasons } from '../../words/reasons.ts';
import type { Health, Reads } from '../networks/health.ts';
import { doorIn } from '../networks/snapshot.ts';
import { isPoweredOff } from '../recovery/incident.ts';
import {
	type HostFacts,
	type HostOverride,
	isInForce,
	type Knock,
	type Opinion,
	type Stored,
	type View,
	type World,
	wallSlackMs,
} from '../world.ts';
import { decideVerdict } from './matrix.ts';

/** A living host whose agent left one network for this long is taken for a host without an agent there, seconds. */
const livesOnSeconds = 300;

/** How long an operator's `recover` holds, ms. It is short, so that the operator is still there when it ends. */
export const recoverMs = 900_000;

/** An opinion that says nothing. */
export const blank: Opinion = {
	fell: null,
	began: null,
	first: null,
	fell_at: null,
	seen_at: null,
	back: null,
	unsure: null,
	planned: false,
	answered: false,
	lives_on: {},
	power: null,
	outage: {},
	held: {},
};

/** Whether the matrix wants the host recovered, as far as this controller could last tell. */
export const isDue = ({ fell, back }: Opinion): boolean =>
	fell !== null && (back === null || back < fell);

/** Whether a controller has seen the host alive since it last fell. */
export const isBack = (opinion: Opinion): boolean => opinion.back !== null && !isDue(opinion);

/**
 * The views of all controllers that live, this one included. Only Raft's peers of the hub are controllers. Until the hub
 * has been read for the first time nobody knows them, and every live view counts.
 */
export function livingViews({ settings, stored, snapshots }: World): readonly [string, View][] {
	const peers = snapshots[settings.hub]?.servers ?? [];
	return Object.entries(stored.views).flatMap(([name, { value, session }]) =>
		session !== undefined && (peers.length === 0 || peers.includes(name)) ? [[name, value]] : [],
	);
}

/**
 * What this controller thought of a host when it last looked. After a reboot it still knows whether the host was dead,
 * and where, but not since when: the time is 0.
 */
export function lastOpinion(world: World, host: string): Opinion | undefined {
	const { self, bootId, uptime, stored } = world;
	const view = stored.views[self]?.value;
	const last = view?.hosts[host];
	if (last === undefined) return undefined;
	// A container that was restarted has its host's boot id, and an uptime that begins anew.
	const isSameBoot = view?.boot_id === bootId && Math.max(last.fell ?? 0, last.back ?? 0) <= uptime;
	if (isSameBoot) return last;
	const { outage, planned, fell_at, seen_at } = last;
	const [fell, back] = isDue(last) ? [0, null] : [null, isBack(last) ? 0 : null];
	return { ...blank, fell, fell_at, seen_at, back, outage, planned, unsure: 0 };
}

/** Whether the host left this network and lived on for five minutes: its agent there never came back. */
export function hasLivedOn(last: Opinion | undefined, network: string, uptime: number): boolean {
	return uptime - (last?.lives_on[network] ?? uptime) >= livesOnSeconds;
}

/** Whether Masakari still has to be told of a host: its incident says so, or without one any living controller. */
export function isUnreported(world: World, host: string): boolean {
	const incident = world.stored.incidents[host]?.value;
	if (incident) return incident.state !== 'notified' && !incident.forgotten;
	return livingViews(world).some(([, { hosts }]) => hosts[host] && isDue(hosts[host]));
}

/**
 * Whether a host that Consul has forgotten was dead on this network, and Masakari has yet to take it. It was not if any
 * controller has seen it alive since. Without an incident this controller goes by what it saw itself.
 */
function wasDown(world: World, host: string, network: string): boolean {
	const own = lastOpinion(world, host);
	const others = livingViews(world).flatMap(([, { hosts }]) => hosts[host] ?? []);
	if (others.some(isBack) || (own && isBack(own))) return false;
	const incident = world.stored.incidents[host]?.value;
	if (incident) return isUnreported(world, host) && incident.vector[network] === 'down';
	return own !== undefined && isDue(own) && own.outage[network] !== undefined;
}

/** Whether an operator's `recover` ends within 15 minutes, as the command writes it: no other may open gates. */
export function isBounded({ at, until }: HostOverride, now: number): boolean {
	return until !== undefined && until - at <= recoverMs && at <= now + wallSlackMs;
}

/** An operator's `recover` for this host. An attempt that Masakari did not take has not used it up. */
function recoverOf(host: string, { recover, incidents }: Stored): HostOverride | undefined {
	const { state, recover: used } = incidents[host]?.value ?? {};
	const isUnused = used !== undefined && state !== 'notified';
	const last = isUnused ? { version: 1 as const, ...used, until: used.at + recoverMs } : undefined;
	return recover[host]?.value ?? last;
}

/** Whether an operator's `recover` is in force for this host: it ends with the host's return. */
export function isToRecover(world: World, host: string): boolean {
	const { stored, now, uptime } = world;
	const word = recoverOf(host, stored);
	if (word?.until === undefined || !isBounded(word, now)) return false;
	if (now + wallSlackMs >= word.until) return false;
	const back = lastOpinion(world, host)?.back;
	return back == null || now - (uptime - back) * 1000 <= word.at + wallSlackMs;
}

/** Whether an operator's `recover --is-off` is the proof that a host is off. It never is while a network has the host up. */
export function isSaidOff({ host, vector }: HostFacts, world: World): boolean {
	const note = world.stored.notes['said-off'][host]?.value;
	if (note === undefined || note.at !== recoverOf(host, world.stored)?.at) return false;
	return isToRecover(world, host) && !Object.values(vector).includes('up');
}

/** Consul's word on a host, without knocks that were answered. */
function healthOn(network: string, host: string, world: World): Health {
	const { reads, snapshots, knocks, uptime } = world;
	const reading = reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	// Where gossip has it alive, the catalog is late, or lies.
	if (node?.health === 'up' || node?.alive) return 'up';
	if (snapshots[network]?.left[host] !== undefined) {
		return hasLivedOn(lastOpinion(world, host), network, uptime) ? 'unknown' : 'left';
	}
	if (knocks[network]?.get(host) === 'none') return 'unknown';
	if (node?.health === 'down') return 'down';
	// Restarted servers forget who is dead: who was due stays so until somebody sees it alive.
	const isForgotten = reading?.ok && !reading.registered.has(host) && (!node || node.suspect);
	return isForgotten && wasDown(world, host, network) ? 'down' : 'unknown';
}

/** A living host's agent or kernel answers a knock. */
const isAlive = (knock: Knock | undefined) => knock === 'answered' || knock === 'refused';

/** The host's name as the hub spells it, or the first that knows it: a network, its incident, Masakari. */
function nameOf(host: string, { settings, reads, stored, masakari }: World): string {
	for (const network of [settings.hub, ...settings.networks]) {
		const reading = reads[network];
		const name = reading?.ok && reading.nodes.get(host)?.name;
		if (name) return name;
	}
	const known = masakari?.ok ? masakari.hosts.get(host)?.name : undefined;
	const name = stored.incidents[host]?.value.name ?? known;
	return name?.toLowerCase() === host ? name : host;
}

/** One host as this controller sees it. */
export function judgeOne(host: string, world: World): HostFacts {
	const { settings, snapshots, stored, knocks, now } = world;
	const { networks, matrix } = settings;
	const vector: Record<string, Health> = {};
	const knocked: string[] = [];
	const left: string[] = [];
	for (const network of networks) {
		vector[network] = healthOn(network, host, world);
		// Its kernel may answer for as long as a shutdown hangs.
		if (vector[network] === 'left') left.push(network);
		if (vector[network] !== 'up' && isAlive(knocks[network]?.get(host))) {
			vector[network] = 'up';
			knocked.push(network);
		}
	}
	const seen = decideVerdict(matrix, vector);
	const isSaid = seen === 'undecided' && isToRecover(world, host);
	// We powered it off: it is dead, whatever the matrix makes of a host that is up nowhere.
	const isOff =
		isPoweredOff(stored.incidents[host]?.value) && !Object.values(vector).includes('up');
	const word = stored.maintenance[host]?.value;
	const consulMaint = networks.filter((n) => snapshots[n]?.maintenance.includes(host));
	const said =
		consulMaint.length > 0 ? ({ kind: 'consul-maint', networks: consulMaint } as const) : null;
	return {
		host,
		name: nameOf(host, world),
		vector,
		verdict: isSaid || isOff ? 'recovery' : seen,
		knocked,
		left,
		maintenance: word && isInForce(word, now) ? { kind: 'maintenance', said: word } : said,
	};
}

/**
 * Every host that matters: a snapshot does not list it as up, or catalog or gossip call it dead, or an operator, an
 * incident or a view names it. Planned work comes last.
 */
export function judge(world: World): ReadonlyMap<string, HostFacts> {
	const { reads, snapshots, stored } = world;
	// A host that an operator forgot is in no snapshot, even while gossip still calls it left.
	const isKnown = (host: string) =>
		Object.values(snapshots).some((snapshot) => doorIn(snapshot, host) !== undefined);
	const hosts = new Set([...Object.keys(stored.recover), ...Object.keys(stored.incidents)]);
	for (const { down, left, vanished, unknown } of Object.values(snapshots)) {
		for (const listed of [down, left, vanished, unknown]) {
			for (const host of Object.keys(listed)) hosts.add(host);
		}
	}
	for (const { value } of Object.values(stored.views)) {
		for (const host of Object.keys(value.hosts)) if (isKnown(host)) hosts.add(host);
	}
	for (const reading of Object.values(reads)) {
		for (const [host, { suspect, alive }] of reading.ok ? reading.nodes : []) {
			if (suspect && !alive) hosts.add(host);
		}
	}
	const facts = [...hosts].map((host) => judgeOne(host, world));
	// There is a limit to how many are knocked at, and remembered.
	const isPlanned = ({ maintenance, left }: HostFacts) => maintenance !== null || left.length > 0;
	const sorted = facts.sort((a, b) => Number(isPlanned(a)) - Number(isPlanned(b)));
	return new Map(sorted.map((one) => [one.host, one]));
}

/**
 * Where to knock, by network: at dead hosts that still have to be reported, and at two hosts that are up. If nobody
 * answers, this controller itself may be cut off there.
 */
export function hostsToKnock(
	world: World,
	hosts: ReadonlyMap<string, HostFacts>,
): Readonly<Record<string, readonly string[]>> {
	const { settings, self, stored, reads, uptime } = world;
	if (!settings.agentProbe) return {};
	const wanted = [...hosts.values()].filter(({ host, verdict, vector }) => {
		// A reported host is asked for once it is up somewhere: its agent here may never come back.
		const isOver = stored.incidents[host] && !Object.values(vector).includes('up');
		return isUnreported(world, host) || (verdict === 'recovery' && !isOver);
	});
	const entries = Object.entries(reads).map(([network, reading]) => {
		const nodes = reading.ok ? [...reading.nodes] : [];
		const up = nodes.flatMap(([host, { health }]) =>
			health === 'up' && host !== self ? [host] : [],
		);
		const first = Math.floor(uptime / 10) % Math.max(1, up.length);
		const witnesses = [...up.slice(first), ...up].slice(0, 2);
		const silent = wanted.flatMap(({ host, vector }) => (vector[network] === 'up' ? [] : [host]));
		return [network, [...silent, ...witnesses]] as const;
	});
	return Object.fromEntries(entries);
}

/** Where the host's door is. Null if it is dead and has moved, or another living member has its address. */
export function doorOf(host: string, network: string, { reads, snapshots }: World): string | null {
	const reading = reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	if (node?.alive) return node.door ?? null;
	const door = doorIn(snapshots[network], host) || node?.door;
	if (!door) return null;
	const isTaken = reading?.ok && reading.livingAt.has(door);
	const hasMoved = node?.door !== undefined && node.door !== door;
	return isTaken || hasMoved ? null : door;
}

/**
 * The networks, except those where several hosts are silent and none answers a knock: there this controller itself is cut
 * off. One that is silent may be the only one that is watched, and dead.
 */
export function heardNetworks({ reads, knocks, self }: World): Reads {
	return Object.fromEntries(
		Object.entries(reads).map(([network, reading]) => {
			const others = [...(knocks[network] ?? [])].filter(([host]) => host !== self);
			const isHeard = others.some(([, knock]) => isAlive(knock));
			const silent = others.filter(([, knock]) => knock === 'silent');
			const isDeaf = reading.ok && !isHeard && silent.length > 1;
			return [network, isDeaf ? { ok: false, error: reasons.noKnockAnswered } : reading];
		}),
	);
}
