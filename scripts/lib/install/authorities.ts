/** One small CA for each network, made by `consul tls`, and the steps by which another CA takes its place. */

import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ConfigError, messageOf } from '../../../handlers/lib/errors.ts';
import { caWarnDays } from '../../../handlers/lib/report/agents-check.ts';
import { type Config, digest } from '../../../handlers/lib/schema/files/config.ts';
import type { Call } from '../cli/command.ts';
import { consulTls } from './consul-program.ts';
import { readKeyFile } from './secrets.ts';

/** How long a CA and a certificate are good, days. */
const [caDays, certificateDays] = [3650, 1095];
/** A certificate that ends sooner than this is replaced, days: before the check speaks of it. */
const renewDays = 30;
const kinds = ['server', 'client'] as const;

async function readCertificate(path: string): Promise<X509Certificate> {
	try {
		return new X509Certificate(await readFile(path));
	} catch (error) {
		throw new ConfigError(`${path} is no certificate: ${messageOf(error)}`);
	}
}

const daysLeft = ({ validTo }: X509Certificate) => (Date.parse(validTo) - Date.now()) / 86_400_000;

/** Makes NAME.pem and NAME-key.pem, which Consul calls `made`. After a crash no certificate stands beside a wrong key. */
async function makePair(
	folder: string,
	name: string,
	made: string,
	args: readonly string[],
	call: Call,
) {
	const work = await mkdtemp(join(folder, 'new-'));
	const path = join(folder, `${name}.pem`);
	try {
		await consulTls(args, work, call);
		await chmod(join(work, `${made}-key.pem`), 0o600);
		await rm(path, { force: true });
		await rename(join(work, `${made}-key.pem`), join(folder, `${name}-key.pem`));
		await rename(join(work, `${made}.pem`), path);
		return `made ${path}`;
	} finally {
		await rm(work, { recursive: true, force: true });
	}
}

const makeCa = (folder: string, name: string, call: Call) =>
	makePair(folder, name, 'consul-agent-ca', ['ca', 'create', `-days=${caDays}`], call);

/** A certificate is made if it is missing, or if it ends soon and a new one would last longer. */
async function isDue(path: string, caKey: string, days: number): Promise<boolean> {
	if (!existsSync(path)) return true;
	if (!existsSync(caKey) || days < 1) return false;
	return daysLeft(await readCertificate(path)) < Math.min(renewDays, days - 1);
}

/**
 * Makes what is missing or about to end: for each network a CA, a certificate for its servers, and one for its clients.
 * No certificate outlives its CA. All else stays as it is: operators may bring a CA of their own.
 */
export async function makeCertificates(
	{ settings }: Config,
	directory: string,
	call: Call,
	{ anew = false } = {},
): Promise<string[]> {
	const lines: string[] = [];
	for (const network of settings.networks) {
		const folder = join(directory, network);
		await mkdir(folder, { recursive: true, mode: 0o700 });
		const [ca, key] = [resolve(folder, 'ca.pem'), resolve(folder, 'ca-key.pem')];
		if (!existsSync(ca)) lines.push(await makeCa(folder, 'ca', call));
		const left = Math.floor(daysLeft(await readCertificate(ca)));
		const ending = `${ca} ${left < 0 ? 'has ended' : `ends in ${left} days`}: see hostmonitor rotate --help`;
		const days = Math.min(certificateDays, left);
		for (const kind of kinds) {
			if (!anew && !(await isDue(join(folder, `${kind}.pem`), key, days))) continue;
			if (days < 1) throw new ConfigError(ending);
			const args = ['cert', 'create', `-${kind}`, `-ca=${ca}`, `-key=${key}`, `-dc=${network}`];
			const made = `${network}-${kind}-consul-0`;
			lines.push(await makePair(folder, kind, made, [...args, `-days=${days}`], call));
		}
		if (left <= caWarnDays && nextCaStep(folder) === 1) call.tell(`warning: ${ending}`);
	}
	return lines;
}

/** What the servers or the clients of one network get. The `mark` differs whenever a certificate does. */
export async function readCertificates(folder: string, kind: (typeof kinds)[number]) {
	let ca = await readKeyFile(join(folder, 'ca.pem'));
	for (const other of ['ca-next.pem', 'ca-old.pem'].map((name) => join(folder, name))) {
		if (existsSync(other)) ca = `${ca.trimEnd()}\n${await readKeyFile(other)}`;
	}
	const cert = await readKeyFile(join(folder, `${kind}.pem`));
	return {
		ca,
		cert,
		key: await readKeyFile(join(folder, `${kind}-key.pem`)),
		mark: digest([ca, cert]),
	};
}

/** 1: a second CA is trusted. 2: it signs. 3: the first CA is no longer trusted. Hosts one step apart trust each other. */
export function nextCaStep(folder: string): 1 | 2 | 3 {
	if (existsSync(join(folder, 'ca-next.pem'))) return 2;
	return existsSync(join(folder, 'ca-old.pem')) ? 3 : 1;
}

/** Takes that step; an interrupted one can be taken again. `makeCertificates` has to follow. */
export async function takeCaStep(folder: string, call: Call): Promise<void> {
	const at = (name: string) => join(folder, `${name}.pem`);
	const step = nextCaStep(folder);
	if (step === 1) await makeCa(folder, 'ca-next', call);
	if (step === 3) await rm(at('ca-old'));
	if (step !== 2) return;
	await readKeyFile(at('ca-next-key'));
	await copyFile(at('ca'), at('ca-old'));
	await copyFile(at('ca-next-key'), at('ca-key'));
	for (const kind of kinds) await rm(at(kind), { force: true });
	await rename(at('ca-next'), at('ca'));
	await rm(at('ca-next-key'));
}
