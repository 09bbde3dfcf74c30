/** `hostmonitor rotate`: replaces keys, certificates or CAs in steps. No step is taken before all hosts have the last. */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, copyFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError, InputError, UsageError } from '../../../handlers/lib/errors.ts';
import { type Consul, openConsul, readJson } from '../../../handlers/lib/io/consul-client.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { firstNames } from '../../../handlers/lib/messages/text.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import {
	parseKeyrings,
	parseMembers,
	parseNodes,
} from '../../../handlers/lib/schema/answers/consul-answers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { type Call, type Command, onlyOne } from '../cli/command.ts';
import { marks } from './agent-config.ts';
import { makeCertificates, nextCaStep, readCertificates, takeCaStep } from './authorities.ts';
import { readGossipKey } from './render.ts';
import { loadSecrets, type Secrets, tokens } from './secrets.ts';
import { copyTokens, deleteTokens, openManaged } from './tokens.ts';

interface Rotation {
	readonly config: Config;
	readonly keys: string;
	/** Hosts that lack the last step may be cut off. */
	readonly isForced: boolean;
	readonly call: Call;
}

const install = 'Now run the installer on all hosts, controllers first';
const again = `${install}, and then this command again.`;
/** A keyring's call waits for every agent. */
const timeoutMs = 30_000;
const keyring = '/v1/operator/keyring';

const get = (consul: Consul, path: string) => readJson(consul, path, { timeoutMs });

/** Throws unless each node shows one of these marks. An agent takes some seconds to tell the catalog. */
async function requireMarks(
	consul: Consul,
	network: string,
	name: string,
	wanted: readonly string[],
) {
	const path = '/v1/catalog/nodes?consistent';
	for (let tries = 10; ; tries--) {
		const nodes = parseNodes(await get(consul, path), path);
		if (nodes.length === 0) throw new ConfigError(`${network}: the token may read no node`);
		const late = nodes.filter(({ Meta }) => !wanted.includes(Meta?.[name] ?? ''));
		if (late.length === 0) return;
		if (tries === 0) {
			throw new InputError(
				`${network}: the last step has not reached ${firstNames(late.map(({ Node }) => Node))}: ` +
					'run the installer there. With --yes they are cut off until you do',
			);
		}
		await sleep(1000);
	}
}

function requireCaKeys({ config, keys }: Rotation): void {
	for (const network of config.settings.networks) {
		const path = join(keys, network, 'ca-key.pem');
		if (!existsSync(path)) throw new ConfigError(`${path} is missing: nothing can be signed`);
	}
}

async function rotateCertificates(rotation: Rotation): Promise<string> {
	requireCaKeys(rotation);
	await makeCertificates(rotation.config, rotation.keys, rotation.call, { anew: true });
	return `Step 1 of 1: there are new certificates. ${install}.`;
}

const caSteps = {
	1: `a new CA is trusted, too. ${again}`,
	2: `the new CA has signed new certificates. ${again}`,
	3: `the old CA is no longer trusted. ${install}.`,
};

async function rotateCa(rotation: Rotation): Promise<string> {
	const { config, keys, isForced, call } = rotation;
	requireCaKeys(rotation);
	const all = Object.entries(config.networks).map(([network, address]) => {
		const folder = join(keys, network);
		return { network, address, folder, step: nextCaStep(folder) };
	});
	// After an interrupted run some networks are a step ahead. They wait for the others.
	const has = (step: number) => all.some((one) => one.step === step);
	const step = has(3) && !has(2) ? 3 : has(1) ? 1 : 2;
	const due = all.filter((one) => one.step === step);
	for (const { network, address, folder } of step === 1 || isForced ? [] : due) {
		const both = [
			await readCertificates(folder, 'server'),
			await readCertificates(folder, 'client'),
		];
		const wanted = both.map(({ mark }) => mark);
		await requireMarks(openConsul(address, call.signal), network, marks.certificates, wanted);
	}
	for (const { folder } of due) await takeCaStep(folder, call);
	if (step === 2) await makeCertificates(config, keys, call);
	return `Step ${step} of 3: ${caSteps[step]}`;
}

const readKeyring = async (consul: Consul) =>
	new Set(
		parseKeyrings(await get(consul, keyring), keyring).flatMap(({ Keys }) => Object.keys(Keys)),
	);

/** POST installs a gossip key on all living agents, PUT has them use it, and DELETE takes it away. */
const changeKeyring = (consul: Consul, method: 'POST' | 'PUT' | 'DELETE', Key = '') =>
	consul.call({ method, path: keyring, body: JSON.stringify({ Key }), timeoutMs });

/** A server that is away would come back with the old key, while the others may not be restarted without it. */
async function requireServers(consul: Consul, network: string, { agents }: Config) {
	const members = parseMembers(await get(consul, '/v1/agent/members'), 'members');
	const alive = members.filter(({ Status, Tags }) => Status === 1 && Tags?.role === 'consul');
	const wanted = agents?.controllers ?? 3;
	if (alive.length >= wanted) return;
	throw new InputError(
		`${network}: ${alive.length} of ${wanted} controllers are there: bring all back first`,
	);
}

/** The clusters learn the new secret's keys before any file has them. An interrupted run goes on with `secret-next`. */
async function addKeys({ config, keys, isForced, call }: Rotation, old: Secrets): Promise<string> {
	const clusters = await openManaged(config, keys, old, call);
	const isResumed = existsSync(join(keys, 'secret-next'));
	for (const { network, consul } of clusters) {
		const known = await readKeyring(consul);
		if (!isForced) await requireServers(consul, network, config);
		const own = await readGossipKey(config, network);
		if (own && known.has(own) && !isResumed) {
			throw new InputError(
				`${network}: first put a new key into its gossip_key_file: consul keygen`,
			);
		}
		// By these hashes the play knows a host that still has an earlier key.
		const hashes = [...known].map((key) => createHash('sha256').update(`${key}\n`).digest('hex'));
		await appendFile(
			join(keys, 'earlier-gossip'),
			hashes.map((hash) => `${hash.slice(0, 16)}\n`).join(''),
		);
	}
	const next = await loadSecrets(keys, false, 'secret-next');
	for (const { consul } of clusters) await copyTokens(consul, old, next);
	for (const method of ['POST', 'PUT'] as const) {
		for (const { network, consul } of clusters) {
			await changeKeyring(consul, method, await readGossipKey(config, network, next));
		}
	}
	await copyFile(join(keys, 'secret'), join(keys, 'secret-old'));
	await rename(join(keys, 'secret-next'), join(keys, 'secret'));
	return `Step 1 of 2: the clusters have new gossip keys and tokens, and still take the old ones. ${again}`;
}

async function dropKeys({ config, keys, isForced, call }: Rotation, now: Secrets): Promise<string> {
	const clusters = await openManaged(config, keys, now, call);
	for (const { network, consul } of isForced ? [] : clusters) {
		await requireMarks(consul, network, marks.keys, [now.token(tokens.mark)]);
	}
	const old = await loadSecrets(keys, false, 'secret-old');
	const lines = ['Step 2 of 2: the old gossip keys and tokens no longer work.'];
	for (const { network, consul } of clusters) {
		const used = await readGossipKey(config, network, now);
		for (const key of await readKeyring(consul)) {
			if (key !== used) await changeKeyring(consul, 'DELETE', key);
		}
		const others = await deleteTokens(consul, old, now);
		if (others > 0)
			lines.push(`${network}: ${others} tokens are not ours, and stay: see consul acl token list`);
	}
	await rm(join(keys, 'secret-old'));
	return lines.join('\n');
}

async function rotateKeys(rotation: Rotation): Promise<string> {
	const has = (name: string) => existsSync(join(rotation.keys, name));
	if (!has('secret'))
		throw new ConfigError(
			`${join(rotation.keys, 'secret')} is missing: name the keys of this cloud`,
		);
	const step = has('secret-old') && !has('secret-next') ? dropKeys : addKeys;
	return step(rotation, await loadSecrets(rotation.keys));
}

const rotations = new Map([
	['keys', rotateKeys],
	['certificates', rotateCertificates],
	['ca', rotateCa],
]);

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		keys: { type: 'string' },
		yes: { type: 'boolean' },
	});
	const what = onlyOne(positionals, 'WHAT');
	const takeStep = rotations.get(what.toLowerCase());
	if (!takeStep) throw new UsageError(`${what}: expected keys, certificates or ca`);
	if (!values.keys) throw new UsageError('--keys DIR is missing');
	const config = await loadConfig(configPath(values.config, call.env));
	return {
		text: await takeStep({ config, keys: values.keys, isForced: values.yes ?? false, call }),
	};
}

/** Replaces what agents trust each other by, while they run. */
export const rotate: Command = {
	usage: ['WHAT --keys DIR [--yes]'],
	summary: 'replace keys, certificates or CAs on a living cloud',
	help: [
		'Each run takes one step, and says what comes next. Between the steps `hostmonitor installer` has to',
		'run on all hosts: the next step names those that you left out. Run it on a controller. WHAT is one of:',
		'',
		'  keys          gossip keys and ACL tokens: two steps',
		'  certificates  by the same CA: one step. The old ones stay valid',
		'  ca            the CAs and their certificates: three steps',
		'',
		'After a theft replace `ca`, and then `keys`.',
		'',
		'  --keys DIR  the folder of `hostmonitor installer`',
		'  --yes       go on without hosts that are off. They are cut off until their installer has run',
	].join('\n'),
	run,
};
