/** One small CA for each network, made by `consul tls`. */

import { X509Certificate } from 'node:crypto';
import { chmod, mkdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { ConfigError, messageOf } from '../../../handlers/lib/errors.ts';
import type { Run } from '../../../handlers/lib/run.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';

/** How long a CA and a certificate are good, days: the check warns two weeks before one ends. */
const [caDays, certificateDays] = [3650, 1095];
/** A certificate that ends sooner than this is replaced, days: before the check speaks of it. */
const renewDays = 30;

async function isThere(path: string): Promise<boolean> {
	return stat(path).then(
		() => true,
		() => false,
	);
}

/** Whether this certificate is there, and good for some time; where we have no CA's key, nobody could replace it. */
async function isGood(path: string, caKey: string): Promise<boolean> {
	if (!(await isThere(path))) return false;
	if (!(await isThere(caKey))) return true;
	try {
		const { validTo } = new X509Certificate(await readFile(path));
		return Date.parse(validTo) - Date.now() > renewDays * 86_400_000;
	} catch (error) {
		throw new ConfigError(`${path} is no certificate: ${messageOf(error)}`);
	}
}

/** Runs `consul tls` in this folder: it names its files itself. */
async function consulTls(args: readonly string[], cwd: string, { signal, env }: Run) {
	const result = await execa(env['CONSUL_BIN'] || 'consul', ['tls', ...args], {
		cwd,
		cancelSignal: signal,
		timeout: 10_000,
		reject: false,
	});
	if (!result.failed) return;
	const why = result.code === 'ENOENT' ? 'there is no consul on this host' : result.stderr;
	throw new ConfigError(`certificates cannot be made: consul tls ${args.join(' ')}: ${why}`);
}

/**
 * Makes what is missing or about to end: for each network a CA, a certificate for its servers, and one for its clients.
 * All else stays as it is: an operator may bring a CA of his own.
 */
export async function makeCertificates(
	{ settings }: Config,
	directory: string,
	run: Run,
): Promise<string[]> {
	const lines: string[] = [];
	for (const network of settings.networks) {
		const folder = join(directory, network);
		await mkdir(folder, { recursive: true, mode: 0o700 });
		const [ca, key] = [join(folder, 'ca.pem'), join(folder, 'ca-key.pem')];
		if (!(await isThere(ca))) {
			await consulTls(['ca', 'create', `-days=${caDays}`], folder, run);
			await rename(join(folder, 'consul-agent-ca.pem'), ca);
			await rename(join(folder, 'consul-agent-ca-key.pem'), key);
			lines.push(`made ${ca}`);
		}
		for (const kind of ['server', 'client']) {
			const certificate = join(folder, `${kind}.pem`);
			if (await isGood(certificate, key)) continue;
			const signed = [
				'-ca=ca.pem',
				'-key=ca-key.pem',
				`-dc=${network}`,
				`-days=${certificateDays}`,
			];
			await consulTls(['cert', 'create', `-${kind}`, ...signed], folder, run);
			const made = join(folder, `${network}-${kind}-consul-0`);
			await rename(`${made}.pem`, certificate);
			await rename(`${made}-key.pem`, join(folder, `${kind}-key.pem`));
			lines.push(`made ${certificate}`);
		}
		for (const name of ['ca-key.pem', 'server-key.pem', 'client-key.pem']) {
			const path = join(folder, name);
			if (await isThere(path)) await chmod(path, 0o600);
		}
		await rm(join(folder, '.rnd'), { force: true });
	}
	return lines;
}
