/**
 * Manages one certificate authority (CA) for each network with `consul tls`: creates and renews
 * certificates, and replaces a CA in three steps.
 */

import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtempDisposable, readFile, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { caWarnDays } from '#checks/report/findings/protection/agents-findings.ts';
import { ConfigError, messageOf } from '#core/base/errors.ts';
import { countText } from '#core/messages/text.ts';
import { type Config, digest } from '#core/schema/files/config.ts';
import type { Call } from '../cli/command.ts';
import { withLevel } from '../cli/output.ts';
import { runConsulTls } from './consul-program.ts';
import { readKeyFile } from './secrets.ts';

const [caValidityDays, certificateValidityDays] = [3650, 1095];
/**
 * A certificate that expires within this time is renewed, before the pipeline check would warn of
 * its expiry.
 */
const renewWithinDays = 30;
const agentKinds = ['server', 'client'] as const;

async function readCertificate(path: string): Promise<X509Certificate> {
	try {
		return new X509Certificate(await readFile(path));
	} catch (error) {
		throw new ConfigError(`${path} cannot be read as a certificate: ${messageOf(error)}`);
	}
}

const daysLeft = ({ validTo }: X509Certificate) => (Date.parse(validTo) - Date.now()) / 86_400_000;

/**
 * Creates NAME.pem and NAME-key.pem from the files that Consul writes as `generatedName`. The old
 * certificate is deleted first, so a crash cannot leave a certificate with the wrong key.
 */
async function makeKeyPair(
	folder: string,
	name: string,
	generatedName: string,
	args: readonly string[],
	call: Call,
) {
	await using work = await mkdtempDisposable(join(folder, 'new-'));
	const workDirectory = work.path;
	const path = join(folder, `${name}.pem`);
	await runConsulTls(args, workDirectory, call);
	await chmod(join(workDirectory, `${generatedName}-key.pem`), 0o600);
	await rm(path, { force: true });
	await rename(join(workDirectory, `${generatedName}-key.pem`), join(folder, `${name}-key.pem`));
	await rename(join(workDirectory, `${generatedName}.pem`), path);
	return `created ${path}`;
}

const makeCa = (folder: string, name: string, call: Call) =>
	makeKeyPair(folder, name, 'consul-agent-ca', ['ca', 'create', `-days=${caValidityDays}`], call);

/**
 * Whether a certificate must be created: it is missing, or it expires soon and a new one would be
 * valid for longer.
 */
async function needsNewCertificate(
	path: string,
	caKeyPath: string,
	validityDays: number,
): Promise<boolean> {
	if (!existsSync(path)) return true;
	if (!existsSync(caKeyPath) || validityDays < 1) return false;
	return daysLeft(await readCertificate(path)) < Math.min(renewWithinDays, validityDays - 1);
}

/**
 * Creates what is missing or about to expire: for each network a CA, a server certificate and a
 * client certificate. No certificate outlives its CA. Other files are left unchanged, so operators
 * may supply their own CA.
 */
export async function ensureCertificates(
	{ settings }: Config,
	directory: string,
	call: Call,
	{ renewAll = false } = {},
): Promise<string[]> {
	const lines: string[] = [];
	for (const network of settings.networks) {
		const folder = join(directory, network);
		await mkdir(folder, { recursive: true, mode: 0o700 });
		const [ca, key] = [resolve(folder, 'ca.pem'), resolve(folder, 'ca-key.pem')];
		if (!existsSync(ca)) lines.push(await makeCa(folder, 'ca', call));
		const caDaysLeft = Math.floor(daysLeft(await readCertificate(ca)));
		const expiryMessage = `the CA ${ca} ${caDaysLeft < 0 ? 'has expired' : `expires in ${countText(caDaysLeft, 'day')}`}. Agents cannot connect to their servers with an expired CA. To replace it, see docs/key-rotation.md`;
		const validityDays = Math.min(certificateValidityDays, caDaysLeft);
		for (const kind of agentKinds) {
			if (!renewAll && !(await needsNewCertificate(join(folder, `${kind}.pem`), key, validityDays)))
				continue;
			if (validityDays < 1) throw new ConfigError(expiryMessage);
			const args = ['cert', 'create', `-${kind}`, `-ca=${ca}`, `-key=${key}`, `-dc=${network}`];
			const generatedName = `${network}-${kind}-consul-0`;
			lines.push(
				await makeKeyPair(folder, kind, generatedName, [...args, `-days=${validityDays}`], call),
			);
		}
		if (caDaysLeft <= caWarnDays && readNextCaRotationStep(folder) === 1)
			call.printToStderr(withLevel('warning', expiryMessage));
	}
	return lines;
}

/**
 * Reads the TLS files for the servers or the clients of one network. During a rotation, `ca` holds
 * both CAs. The fingerprint changes whenever a certificate does.
 */
export async function readCertificates(folder: string, kind: (typeof agentKinds)[number]) {
	let ca = await readKeyFile(join(folder, 'ca.pem'));
	for (const other of ['ca-next.pem', 'ca-old.pem'].map((name) => join(folder, name))) {
		if (existsSync(other)) ca = `${ca.trimEnd()}\n${await readKeyFile(other)}`;
	}
	const cert = await readKeyFile(join(folder, `${kind}.pem`));
	return {
		ca,
		cert,
		key: await readKeyFile(join(folder, `${kind}-key.pem`)),
		fingerprint: digest([ca, cert]),
	};
}

/**
 * Returns the next step of a CA rotation. 1: trust a second CA. 2: sign with it. 3: stop trusting
 * the first CA. Hosts that are one step apart still trust each other.
 */
export function readNextCaRotationStep(folder: string): 1 | 2 | 3 {
	if (existsSync(join(folder, 'ca-next.pem'))) return 2;
	return existsSync(join(folder, 'ca-old.pem')) ? 3 : 1;
}

/**
 * Takes the next step of a CA rotation. An interrupted step can be repeated. After step 2 the
 * caller must run `ensureCertificates`.
 */
export async function takeCaRotationStep(folder: string, call: Call): Promise<void> {
	const pemPath = (name: string) => join(folder, `${name}.pem`);
	const step = readNextCaRotationStep(folder);
	if (step === 1) await makeCa(folder, 'ca-next', call);
	if (step === 3) await rm(pemPath('ca-old'));
	if (step !== 2) return;
	await readKeyFile(pemPath('ca-next-key'));
	await copyFile(pemPath('ca'), pemPath('ca-old'));
	await copyFile(pemPath('ca-next-key'), pemPath('ca-key'));
	for (const kind of agentKinds) await rm(pemPath(kind), { force: true });
	await rename(pemPath('ca-next'), pemPath('ca'));
	await rm(pemPath('ca-next-key'));
}
