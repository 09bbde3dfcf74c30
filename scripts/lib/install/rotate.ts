/**
 * `hostmonitor rotate`: replaces keys, certificates or CAs on a running cloud, one step for each
 * run. A step is taken only once all hosts have the result of the previous one.
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, copyFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ConfigError, InputError, UsageError } from '#core/base/errors.ts';
import { configPath, loadConfig } from '#core/io/config/load-config.ts';
import { type Consul, openConsul, readJson } from '#core/io/consul/consul-client.ts';
import { countText } from '#core/messages/text.ts';
import { parseKeyrings, parseMembers } from '#core/schema/answers/consul-answers.ts';
import type { Config } from '#core/schema/files/config.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../cli/command.ts';
import { type Arguments, type Options, requireOneArgument } from '../cli/options.ts';
import { fingerprintMetaKeys } from './agent-config.ts';
import {
	ensureCertificates,
	readCertificates,
	readNextCaRotationStep,
	takeCaRotationStep,
} from './authorities.ts';
import { readGossipKey } from './render.ts';
import { type Cluster, requestTimeoutMs, waitForFingerprints } from './rotation-wait.ts';
import { loadOrCreateSecrets, type Secrets, secretFileName, tokenPurposes } from './secrets.ts';
import {
	createSuccessorTokens,
	deleteOldTokens,
	saveManagementTokenAndOpenClusters,
} from './tokens.ts';

interface Rotation {
	readonly config: Config;
	readonly keysDirectory: string;
	/** True with `--yes`: go on although hosts that missed the previous step will be cut off. */
	readonly isForced: boolean;
	readonly call: Call;
}

/** The Ansible role runs the installers itself, and leaves out the line with this code. */
const manualStep = (end: string) =>
	`\nNow run the installer on all hosts, controllers first${end} [manual-step]`;
const runInstallerText = manualStep('.');
const runInstallerAndRepeatText = manualStep(', and then run this command again.');
const keyringPath = '/v1/operator/keyring';

const get = (consul: Consul, path: string) =>
	readJson(consul, path, { timeoutMs: requestTimeoutMs });

function hubOf(clusters: readonly Cluster[], { settings }: Config): Consul {
	const hub = clusters.find(({ network }) => network === settings.hub);
	if (hub === undefined) throw new Error(`no agent of the hub ${settings.hub}`);
	return hub.consul;
}

function requireCaKeys(config: Config, keysDirectory: string): void {
	for (const network of config.settings.networks) {
		const path = join(keysDirectory, network, 'ca-key.pem');
		if (!existsSync(path))
			throw new ConfigError(
				`${path} is missing, so no certificate can be signed. Check that --keys names the keys directory of this cloud`,
			);
	}
}

async function rotateCertificates({ config, keysDirectory, call }: Rotation): Promise<string> {
	requireCaKeys(config, keysDirectory);
	await ensureCertificates(config, keysDirectory, call, { renewAll: true });
	return `Step 1 of 1: new certificates were created.${runInstallerText}`;
}

const caStepTexts = {
	1: `a new CA was created. The hosts will trust both CAs.${runInstallerAndRepeatText}`,
	2: `the new CA has signed new certificates.${runInstallerAndRepeatText}`,
	3: `the old CA was removed. The hosts will trust only the new one.${runInstallerText}`,
};

async function rotateCa({ config, keysDirectory, isForced, call }: Rotation): Promise<string> {
	requireCaKeys(config, keysDirectory);
	const networkSteps = Object.entries(config.networks).map(([network, address]) => {
		const folder = join(keysDirectory, network);
		const consul = openConsul(address, call.signal);
		return { network, consul, folder, step: readNextCaRotationStep(folder) };
	});
	// After an interrupted run some networks are one step ahead. They wait until the others have
	// caught up.
	const isAnyAtStep = (step: number) => networkSteps.some((entry) => entry.step === step);
	const step = isAnyAtStep(3) && !isAnyAtStep(2) ? 3 : isAnyAtStep(1) ? 1 : 2;
	const pending = networkSteps.filter((entry) => entry.step === step);
	for (const { network, consul, folder } of step === 1 || isForced ? [] : pending) {
		const certificates = [
			await readCertificates(folder, 'server'),
			await readCertificates(folder, 'client'),
		];
		const expected = certificates.map(({ fingerprint }) => fingerprint);
		const wanted = { metaKey: fingerprintMetaKeys.certificates, expected };
		await waitForFingerprints({ network, consul }, wanted, hubOf(networkSteps, config), config);
	}
	for (const { folder } of pending) await takeCaRotationStep(folder, call);
	if (step === 2) await ensureCertificates(config, keysDirectory, call);
	return `Step ${step} of 3: ${caStepTexts[step]}`;
}

async function readKeyring(consul: Consul): Promise<Set<string>> {
	const keyrings = parseKeyrings(await get(consul, keyringPath), keyringPath);
	return new Set(keyrings.flatMap(({ Keys }) => Object.keys(Keys)));
}

/** POST installs a gossip key on all live agents, PUT makes them use it, and DELETE removes it. */
const changeKeyring = (consul: Consul, method: 'POST' | 'PUT' | 'DELETE', Key = '') =>
	consul.call({
		method,
		path: keyringPath,
		body: JSON.stringify({ Key }),
		timeoutMs: requestTimeoutMs,
	});

/**
 * Throws unless all servers are alive. A missing server would return with the old key, and the
 * others cannot be restarted safely without it.
 */
async function requireAllServersAlive(consul: Consul, network: string, { agents }: Config) {
	const members = parseMembers(await get(consul, '/v1/agent/members'), 'members');
	const alive = members.filter(({ Status, Tags }) => Status === 1 && Tags?.role === 'consul');
	const expected = agents?.controllers ?? 3;
	if (alive.length >= expected) return;
	throw new InputError(
		`${network}: only ${alive.length} of ${countText(expected, 'Consul server')} ${alive.length === 1 ? 'is' : 'are'} alive, so no key was replaced. Bring all controllers back, and run this command again`,
	);
}

/**
 * Step 1 of a key rotation: installs the new secret's keys and tokens in the clusters before any
 * host's files contain them. An interrupted run resumes with `secret-next`.
 */
async function addNewKeys(
	{ config, keysDirectory, isForced, call }: Rotation,
	old: Secrets,
): Promise<string> {
	const clusters = await saveManagementTokenAndOpenClusters(config, keysDirectory, old, call);
	const isResumed = existsSync(join(keysDirectory, 'secret-next'));
	for (const { network, consul } of clusters) {
		const installedKeys = await readKeyring(consul);
		if (!isForced) await requireAllServersAlive(consul, network, config);
		const configuredKey = await readGossipKey(config, network);
		if (configuredKey && installedKeys.has(configuredKey) && !isResumed) {
			throw new InputError(
				`${network}: its gossip_key_file holds a key that the cluster already has, so no key was replaced. Write a new key from \`consul keygen\` into that file, and run this command again`,
			);
		}
		// The Ansible playbook uses these hashes to recognize a host that still has an earlier key.
		const hashes = [...installedKeys].map((key) =>
			createHash('sha256').update(`${key}\n`).digest('hex'),
		);
		await appendFile(
			join(keysDirectory, 'earlier-gossip'),
			hashes.map((hash) => `${hash.slice(0, 16)}\n`).join(''),
		);
	}
	const next = await loadOrCreateSecrets(keysDirectory, { fileName: 'secret-next' });
	for (const { consul } of clusters) await createSuccessorTokens(consul, old, next);
	for (const method of ['POST', 'PUT'] as const) {
		for (const { network, consul } of clusters) {
			await changeKeyring(consul, method, await readGossipKey(config, network, next));
		}
	}
	await copyFile(join(keysDirectory, secretFileName), join(keysDirectory, 'secret-old'));
	await rename(join(keysDirectory, 'secret-next'), join(keysDirectory, secretFileName));
	return `Step 1 of 2: the clusters have new gossip keys and tokens, and still accept the old ones.${runInstallerAndRepeatText}`;
}

async function removeOldKeys(
	{ config, keysDirectory, isForced, call }: Rotation,
	current: Secrets,
): Promise<string> {
	const clusters = await saveManagementTokenAndOpenClusters(config, keysDirectory, current, call);
	const expected = [current.token(tokenPurposes.fingerprint)];
	const wanted = { metaKey: fingerprintMetaKeys.keys, expected };
	for (const cluster of isForced ? [] : clusters)
		await waitForFingerprints(cluster, wanted, hubOf(clusters, config), config);
	const old = await loadOrCreateSecrets(keysDirectory, { fileName: 'secret-old' });
	const lines = ['Step 2 of 2: the old gossip keys and tokens no longer work.'];
	for (const { network, consul } of clusters) {
		const currentKey = await readGossipKey(config, network, current);
		for (const key of await readKeyring(consul)) {
			if (key !== currentKey) await changeKeyring(consul, 'DELETE', key);
		}
		const { foreignTokenCount } = await deleteOldTokens(consul, old, current);
		if (foreignTokenCount > 0)
			lines.push(
				`${network}: kept ${countText(foreignTokenCount, 'token')} that hostmonitor did not create. To review the tokens, run: consul acl token list`,
			);
	}
	await rm(join(keysDirectory, 'secret-old'));
	return lines.join('\n');
}

async function rotateKeys(rotation: Rotation): Promise<string> {
	const fileExists = (name: string) => existsSync(join(rotation.keysDirectory, name));
	if (!fileExists(secretFileName))
		throw new ConfigError(
			`${join(rotation.keysDirectory, secretFileName)} is missing. Check that --keys names the keys directory of this cloud`,
		);
	const step = fileExists('secret-old') && !fileExists('secret-next') ? removeOldKeys : addNewKeys;
	return step(rotation, await loadOrCreateSecrets(rotation.keysDirectory));
}

const rotations = new Map([
	['keys', rotateKeys],
	['certificates', rotateCertificates],
	['ca', rotateCa],
]);

const options = {
	keys: {
		value: 'DIR',
		offers: 'directories',
		isRequired: true,
		help: 'the keys directory of `hostmonitor installer`',
	},
	yes: {
		help: [
			'continue although some hosts have missed the last step, or a controller is down. Use',
			'this only if those hosts are powered off, because they are cut off from the clusters',
			'until you have run their installer script',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	const subject = requireOneArgument(operands, 'WHAT');
	const takeStep = rotations.get(subject.toLowerCase());
	if (!takeStep) throw new UsageError(`${subject}: expected keys, certificates or ca`);
	const { keys: keysDirectory, yes: isForced = false } = values;
	if (!keysDirectory) throw new UsageError('--keys DIR is missing');
	const config = await loadConfig(configPath(values.config, call.env));
	return { output: await takeStep({ config, keysDirectory, isForced, call }) };
}

/** Replaces the credentials that agents use among themselves, without stopping the cloud. */
export const rotate = defineCommand({
	summary: 'replace keys, certificates or CAs on a running cloud',
	options,
	operands: { usage: 'WHAT', offers: [...rotations.keys()] },
	deadlineSeconds: slowDeadlineSeconds,
	help: [
		[
			'Replaces the credentials of the Consul clusters in steps. Run it on a controller. Each',
			'run takes one step, and prints what to do next. After each step, run the script of',
			'`hostmonitor installer` on all hosts. If a host was left out or is shut down, the next',
			'step names it and stops. WHAT is one of:',
		],
		{
			terms: {
				keys: 'gossip keys and ACL tokens (two steps)',
				certificates: 'certificates, signed by the same CA (one step). The old ones stay valid',
				ca: 'the CAs and their certificates (three steps)',
			},
		},
		[
			'If credentials were stolen, rotate `ca` first, and then `keys`. See',
			'docs/key-rotation.md.',
		],
	],
	run,
});
