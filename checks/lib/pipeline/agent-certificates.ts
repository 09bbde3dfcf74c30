/** Reads when the certificates of this controller's Consul agents expire. */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#core/base/errors.ts';
import { pemBlocks, readPem } from '#core/io/http/certificates.ts';
import type { Config } from '#core/schema/files/config.ts';
import type { AgentFacts } from '../report/findings/protection/agents-findings.ts';

/** Returns when the certificate in this file expires (ms since the epoch), or an error message. */
export async function readCertificateExpiry(path: string): Promise<number | string> {
	try {
		const { X509Certificate } = await import('node:crypto');
		const expiresAt = Date.parse(new X509Certificate(readFileSync(path)).validTo);
		return Number.isNaN(expiresAt) ? 'its expiry date is invalid' : expiresAt;
	} catch (error) {
		return messageOf(error);
	}
}

/**
 * Returns when the CA that signed this agent's certificate expires (ms since the epoch), or null if
 * the agent's folder does not contain that CA.
 */
async function readCaExpiry(folder: string): Promise<number | null> {
	try {
		const { X509Certificate } = await import('node:crypto');
		const readCertificates = (name: string) =>
			(readPem(join(folder, name)).match(pemBlocks) ?? []).map((pem) => new X509Certificate(pem));
		const chain = readCertificates('agent.pem');
		const signers = readCertificates('ca.pem').filter((ca) =>
			chain.some((certificate) => certificate.verify(ca.publicKey)),
		);
		const expiresAt = Math.max(...signers.map(({ validTo }) => Date.parse(validTo)));
		return Number.isFinite(expiresAt) ? expiresAt : null;
	} catch {
		return null; // the agent's configuration may use a CA file elsewhere
	}
}

/**
 * Reads the TLS state of the agents that hostmonitor has installed on this controller, and returns null
 * if there are none. Those have an interface in the configuration, or a certificate where `render`
 * puts it. Others are the operator's, whose `agents` section only says where to send reach checks.
 */
export async function readAgentTlsState({ agents, networks }: Config): Promise<AgentFacts | null> {
	if (agents === null) return null;
	const { tls, directory } = agents;
	const certificateOf = (name: string) => join(directory, name, 'agent.pem');
	const networkNames = Object.keys(networks);
	const isOwn = (name: string) =>
		agents.networks[name]?.interface !== undefined || existsSync(certificateOf(name));
	if (!networkNames.some(isOwn)) return null;
	const certificates: Record<string, number | string> = {};
	const authorities: Record<string, number> = {};
	for (const name of tls ? networkNames : []) {
		certificates[name] = await readCertificateExpiry(certificateOf(name));
		const expiresAt = await readCaExpiry(join(directory, name));
		if (expiresAt !== null) authorities[name] = expiresAt;
	}
	const usesPlainHttp = (name: string) => networks[name]?.httpAddr.startsWith('http:') ?? false;
	return { tls, certificates, authorities, unverifiedNetworks: networkNames.filter(usesPlainHttp) };
}
