/** What `validate --online` finds out: every network, the KV and Masakari, asked once as a controller does. */

import type { Reading, Reads } from '../../../handlers/lib/decide/health.ts';
import { decideMasakariFindings } from '../../../handlers/lib/decide/masakari-check.ts';
import { hostNameOf, hostOf } from '../../../handlers/lib/decide/names.ts';
import { checkAgents, sharedDatacenters } from '../../../handlers/lib/decide/network.ts';
import { emptySnapshot } from '../../../handlers/lib/decide/snapshot.ts';
import type { Finding } from '../../../handlers/lib/decide/text.ts';
import type { Stored } from '../../../handlers/lib/decide/world.ts';
import { ConsulError, messageOf } from '../../../handlers/lib/errors.ts';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import {
	type Consul,
	jsonOf,
	openConsul,
	readNetwork,
	readSelf,
} from '../../../handlers/lib/io/consul.ts';
import { authorizeBy, requesterOf } from '../../../handlers/lib/io/keystone.ts';
import { openKv } from '../../../handlers/lib/io/kv.ts';
import { openMasakari } from '../../../handlers/lib/io/masakari.ts';
import { type Nova, openNova } from '../../../handlers/lib/io/nova.ts';
import { askRight } from '../../../handlers/lib/right.ts';
import type { Run } from '../../../handlers/lib/run.ts';
import type { Config } from '../../../handlers/lib/schema/config.ts';
import { parseStored } from '../../../handlers/lib/schema/stored.ts';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';
import { readStored } from '../../../handlers/lib/store.ts';

/** What a look at everything outside came to. */
interface Inspection {
	readonly well: readonly string[];
	readonly warnings: readonly string[];
	readonly failures: readonly string[];
}

const nothing: Inspection = { well: [], warnings: [], failures: [] };

/** One network's agent: its name, what it shows, and whether it would make dead servers leave, or why nobody knows. */
interface Inspected {
	readonly network: string;
	readonly self: string;
	readonly reading: Reading;
	readonly cleansServers: boolean | string;
}

async function readCleanup(consul: Consul): Promise<boolean> {
	const path = '/v1/operator/autopilot/configuration';
	const answer = jsonOf(await consul.call({ method: 'GET', path }), path);
	const value = valueAt(answer, '/CleanupDeadServers');
	if (typeof value !== 'boolean') throw new ConsulError(`consul: ${path}: not as agreed`);
	return value;
}

async function inspectNetwork(
	network: string,
	{ networks, settings }: Config,
	signal: AbortSignal,
): Promise<Inspected> {
	const address = networks[network];
	if (address === undefined) throw new Error(`no agent of network ${network}`);
	const consul = openConsul(address, signal);
	const node = await readSelf(consul);
	const self = hostNameOf(node, settings.nodeNames[network]);
	const reading = await readNetwork(consul, hostOf(self), network, settings, emptySnapshot);
	const cleansServers = settings.hosts.servers && (await readCleanup(consul).catch(messageOf));
	return { network, self, reading, cleansServers };
}

function judgeNetwork({ network, self, reading, cleansServers }: Inspected): Inspection {
	if (!reading.ok) return { ...nothing, failures: [`${network}: ${reading.error}`] };
	const of = (health: string) => [...reading.nodes.values()].filter((n) => n.health === health);
	const counts = (['up', 'down', 'left', 'unknown'] as const)
		.map((health) => `${of(health).length} ${health}`)
		.join(', ');
	const warnings = cleansServers === false ? [] : [`${network}: ${cleanupText(cleansServers)}`];
	if (reading.isRaftRefused) {
		const why = 'so a compute host could pass for a server, and not be monitored';
		warnings.push(
			`${network}: the token may not ask Raft, ${why}: add operator = "read" to its policy`,
		);
	}
	return { well: [`${network}: agent ${self}, hosts ${counts}`], warnings, failures: [] };
}

/** What is wrong with an autopilot that makes dead servers leave, or says nothing. */
function cleanupText(answer: true | string): string {
	return answer === true
		? 'autopilot makes dead servers look like a leave: ' +
				'consul operator autopilot set-config -cleanup-dead-servers=false'
		: `whether autopilot makes dead servers look like a leave is not known: ${answer}`;
}

/** One controller is one name everywhere: networks are matched by it. */
function judgeNames(seen: readonly Inspected[]): Inspection {
	if (new Set(seen.map(({ self }) => hostOf(self))).size <= 1) return nothing;
	const names = seen.map(({ network, self }) => `${self} on ${network}`).join(', ');
	return { ...nothing, failures: [`the agents of this host have different names: ${names}`] };
}

/** As the controllers read them: an agent that stands for another network makes its own unreadable. */
function judgeAgents(reads: Reads, networks: readonly string[]): Inspection {
	const checked = checkAgents(reads, networks);
	const failures = networks.flatMap((network) => {
		const now = checked[network];
		return reads[network]?.ok && now?.ok === false ? [`${network}: ${now.error}`] : [];
	});
	const warnings = [...sharedDatacenters(checked)].map(
		([dc, same]) =>
			`${same.join(', ')} are all called datacenter ${dc}: swapped ports would not be noticed`,
	);
	return { ...nothing, warnings, failures };
}

function judgeKv({ kvPrefix, digest }: Config, { unreadable, views }: Stored): Inspection {
	const live = Object.keys(views);
	const well = [`KV: answers, live controllers: ${live.join(', ') || 'none'}`];
	const failures = unreadable.map(({ key, error }) => `${kvPrefix}/${key}: ${error}`);
	const differ = live.filter((n) => views[n]?.value.configuration !== digest);
	const warnings = differ.map((name) => `the configuration of ${name} differs from this one`);
	return { well, warnings, failures };
}

/** What checks/masakari says, and in mode observe also whether notifications would be taken. */
async function judgeMasakari(
	config: Config,
	{ reads, stored }: { reads: Reads; stored: Stored },
	{ env, signal }: Run,
): Promise<Inspection> {
	const { settings } = config;
	const clock = systemClock;
	// A token that is kept would not show that one can be had.
	const auth = authorizeBy(config, env, { signal }, { kept: false });
	const masakari = openMasakari(config.masakari, { signal, auth });
	const facts = await masakari.readFacts(clock.now);
	const right = facts.ok
		? await askRight({ masakari, clock }, requesterOf(config, env, signal))
		: null;
	const seen = { settings, reads, stored, now: clock.now() };
	const found = decideMasakariFindings(seen, facts, right);
	const textsOf = (wanted: Finding['level']) =>
		found.flatMap(({ level, text }) => (level === wanted ? [text] : []));
	const well = facts.ok ? [`Masakari: answers, ${facts.hosts.size} hosts`] : [];
	return { well, warnings: textsOf(1), failures: textsOf(2) };
}

/** Nova knows no such service: whoever may change one is answered 404. */
const nobody = {
	id: '00000000-0000-4000-8000-000000000000',
	host: 'no-host-of-this-name',
	isUp: false,
	isForcedDown: false,
	isEnabled: false,
	disabledReason: null,
	updatedAt: null,
};

/**
 * Whether Nova lets us say that a host is down. Without a right recoveries are slow, and none is lost: each is a warning,
 * in which Nova names the right.
 */
export async function judgeForceDown(
	nova: Pick<Nova, 'readService' | 'forceDown'>,
): Promise<Inspection> {
	const [read, change] = [await nova.readService(nobody.host), await nova.forceDown(nobody)];
	const refusals = [
		...(read.ok ? [] : [`GET /os-services: ${read.error}`]),
		...(change.ok || change.status === 404 ? [] : [`PUT /os-services/ID: ${change.error}`]),
	];
	if (refusals.length === 0) return { ...nothing, well: ['Nova: would take forced_down from us'] };
	const help = 'VMs of a dead host wait for minutes: see Fencing in consul.d/README.md';
	return { ...nothing, warnings: refusals.map((text) => `${text}: ${help}`) };
}

async function judgeNova(config: Config, { env, signal }: Run): Promise<Inspection> {
	const { fencing } = config.settings;
	const auth = authorizeBy(config, env, { signal }, { kept: false });
	if (fencing.mode === 'none' || !fencing.forceDown || !auth) return nothing;
	const limits = { signal, timeoutMs: 10_000, connectTimeoutMs: 3000, now: Date.now };
	return await judgeForceDown(openNova(auth, limits));
}

/** What was not found out is a failure. */
async function attempt(what: string, judge: () => Promise<Inspection>): Promise<Inspection> {
	try {
		return await judge();
	} catch (error) {
		return { ...nothing, failures: [`${what}: ${messageOf(error)}`] };
	}
}

/** Reads every network, the KV and Masakari once, as a controller does. */
export async function inspect(config: Config, run: Run): Promise<Inspection> {
	const { signal } = run;
	const hub = config.networks[config.settings.hub];
	if (hub === undefined) throw new Error(`no agent of the hub ${config.settings.hub}`);
	const found = new Map<string, Inspected>();
	const networks = await Promise.all(
		config.settings.networks.map((network) =>
			attempt(network, async () => {
				const inspected = await inspectNetwork(network, config, signal);
				found.set(network, inspected);
				return judgeNetwork(inspected);
			}),
		),
	);
	const seen = config.settings.networks.flatMap((network) => found.get(network) ?? []);
	const reads = Object.fromEntries(seen.map(({ network, reading }) => [network, reading]));
	const stored = readStored({ kv: openKv(openConsul(hub, signal), config.kvPrefix) });
	// Without the KV, what the networks show now is compared.
	const known = stored.catch(() => parseStored([], 0));
	const rest = await Promise.all([
		attempt('KV', async () => judgeKv(config, await stored)),
		attempt('Masakari', async () => judgeMasakari(config, { reads, stored: await known }, run)),
		attempt('Nova', () => judgeNova(config, run)),
	]);
	const agents = judgeAgents(reads, config.settings.networks);
	const all = [...networks, judgeNames(seen), agents, ...rest];
	return {
		well: all.flatMap(({ well }) => well),
		warnings: all.flatMap(({ warnings }) => warnings),
		failures: all.flatMap(({ failures }) => failures),
	};
}
