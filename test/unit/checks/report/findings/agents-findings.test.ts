/** Tests the security findings about Consul agents: certificates, TLS and vulnerable versions. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	type AgentFacts,
	agentSecurityFindings,
} from '#checks/report/findings/protection/agents-findings.ts';
import { now, readsOf } from '#test/support/memory/world.ts';

const network = 'storage';
const dayMs = 86_400_000;
const secure: AgentFacts = {
	tls: true,
	certificates: { storage: now + 15 * dayMs },
	authorities: { storage: now + 91 * dayMs },
	unverifiedNetworks: [],
};
const reads = readsOf({ n1: 'up/up/up' });
const readsWithVersion = (version: string) => {
	const { storage } = reads;
	return storage?.ok ? { storage: { ...storage, agent: { version } } } : {};
};

for (const [what, facts, networkReads, expected] of [
	['a certificate that expires in 15 days', secure, reads, []],
	[
		'a certificate that expires in 13 days',
		{ ...secure, certificates: { storage: now + 13.5 * dayMs } },
		reads,
		[[1, 'certificate-ends', { network, days: 13 }]],
	],
	[
		'an expired certificate',
		{ ...secure, certificates: { storage: now - dayMs } },
		reads,
		[[2, 'certificate-ends', { network, days: -1 }]],
	],
	[
		'a certificate that cannot be read',
		{ ...secure, certificates: { storage: 'ENOENT' } },
		reads,
		[[1, 'certificate-unreadable', { network, error: 'ENOENT' }]],
	],
	[
		'a CA that expires in 90 days',
		{ ...secure, authorities: { storage: now + 90 * dayMs } },
		reads,
		[[1, 'ca-ends', { network, days: 90 }]],
	],
	[
		'an expired CA',
		{ ...secure, authorities: { storage: now - 1 } },
		reads,
		[[2, 'ca-ends', { network, days: -1 }]],
	],
	['RPC without TLS', { ...secure, tls: false }, readsWithVersion('1.8.7'), [[1, 'no-tls', {}]]],
	[
		'plain HTTP over TCP',
		{ ...secure, unverifiedNetworks: ['tenant'] },
		reads,
		[[1, 'agent-port-open', { network: 'tenant' }]],
	],
	[
		'Consul 1.8.7',
		secure,
		readsWithVersion('1.8.7'),
		[[1, 'consul-vulnerable', { network, version: '1.8.7' }]],
	],
	['Consul 1.8.15', secure, readsWithVersion('1.8.15'), []],
	['Consul 1.14.11', secure, readsWithVersion('1.14.11'), []],
] as const) {
	test(`${what} ${expected.length > 0 ? 'is reported' : 'is not reported'}`, () => {
		const found = agentSecurityFindings(facts, networkReads, now);
		assert.deepEqual(
			found.map(({ level, code, why }) => [level, code, why]),
			expected,
		);
	});
}
