/** Certificates on disk: which authorities we trust, and when the agents' own certificates end. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../errors.ts';
import type { AgentFacts } from '../report/agents-check.ts';
import type { Config } from '../schema/files/config.ts';

/** Where Debian, Red Hat and SUSE keep the authorities that the system trusts. */
const systemBundles = [
	'/etc/ssl/certs/ca-certificates.crt',
	'/etc/pki/tls/certs/ca-bundle.crt',
	'/etc/ssl/ca-bundle.pem',
];

const pemBlocks = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The text of a PEM file, or of a folder of certificates under OpenSSL's hashed names. */
export function readPem(path: string): string {
	if (!statSync(path).isDirectory()) return readFileSync(path, 'utf8');
	const names = readdirSync(path).filter((name) => /^[\da-f]{8}\.\d+$/.test(name));
	return names.map((name) => readFileSync(join(path, name), 'utf8')).join('\n');
}

/** Node's authorities, the system's, and those that variables name. Each is there once, since parsing them takes time. */
export function readAuthorities(ofNode: readonly string[], env: NodeJS.ProcessEnv): string[] {
	const named = [env['REQUESTS_CA_BUNDLE'], env['SSL_CERT_FILE'], env['NODE_EXTRA_CA_CERTS']];
	const found = [...systemBundles, ...named].flatMap((path) => {
		try {
			return (path && readPem(path).match(pemBlocks)) || [];
		} catch {
			return []; // each system has only one of the bundles
		}
	});
	return [...new Map([...ofNode, ...found].map((pem) => [pem.replace(/\s/g, ''), pem])).values()];
}

/** When the certificate in this file ends (wall ms), or why nobody knows. */
export async function readEnd(path: string): Promise<number | string> {
	try {
		const { X509Certificate } = await import('node:crypto');
		const end = Date.parse(new X509Certificate(readFileSync(path)).validTo);
		return Number.isNaN(end) ? 'its end is no date' : end;
	} catch (error) {
		return messageOf(error);
	}
}

/** When the CA ends that has signed this agent's certificate (wall ms). Null if its folder does not tell. */
async function readCaEnd(folder: string): Promise<number | null> {
	try {
		const { X509Certificate } = await import('node:crypto');
		const read = (name: string) =>
			(readPem(join(folder, name)).match(pemBlocks) ?? []).map((pem) => new X509Certificate(pem));
		const chain = read('agent.pem');
		const signers = read('ca.pem').filter((ca) => chain.some((one) => one.verify(ca.publicKey)));
		const end = Math.max(...signers.map(({ validTo }) => Date.parse(validTo)));
		return Number.isFinite(end) ? end : null;
	} catch {
		return null; // the agent's own files may name a CA elsewhere
	}
}

/** What this controller's agents rest on; null if the configuration says nothing of them. */
export async function readAgentFacts({ agents, networks }: Config): Promise<AgentFacts | null> {
	if (agents === null) return null;
	const { tls, directory } = agents;
	const names = Object.keys(networks);
	const certificates: Record<string, number | string> = {};
	const authorities: Record<string, number> = {};
	for (const name of tls ? names : []) {
		certificates[name] = await readEnd(join(directory, name, 'agent.pem'));
		const end = await readCaEnd(join(directory, name));
		if (end !== null) authorities[name] = end;
	}
	const isOpen = (name: string) => networks[name]?.httpAddr.startsWith('http:') ?? false;
	return { tls, certificates, authorities, open: names.filter(isOpen) };
}
