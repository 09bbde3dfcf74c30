import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AgentFacts, findAgents } from '../../../handlers/lib/report/agents-check.ts';
import { now, readsOf } from '../../fixtures/memory/world.ts';

const network = 'storage';
const day = 86_400_000;
const well: AgentFacts = {
	tls: true,
	certificates: { storage: now + 15 * day },
	authorities: { storage: now + 91 * day },
	open: [],
};
const reads = readsOf({ n1: 'up/up/up' });
const of = (version: string) => {
	const { storage } = reads;
	return storage?.ok ? { storage: { ...storage, agent: { version } } } : {};
};

for (const [what, facts, seen, expected] of [
	['a certificate for 15 days', well, reads, []],
	[
		'a certificate for 13 days',
		{ ...well, certificates: { storage: now + 13.5 * day } },
		reads,
		[[1, 'certificate-ends', { network, days: 13 }]],
	],
	[
		'a certificate that has ended',
		{ ...well, certificates: { storage: now - day } },
		reads,
		[[2, 'certificate-ends', { network, days: -1 }]],
	],
	[
		'a certificate that cannot be read',
		{ ...well, certificates: { storage: 'ENOENT' } },
		reads,
		[[1, 'certificate-unreadable', { network, error: 'ENOENT' }]],
	],
	[
		'a CA for 90 days',
		{ ...well, authorities: { storage: now + 90 * day } },
		reads,
		[[1, 'ca-ends', { network, days: 90 }]],
	],
	[
		'a CA that has ended',
		{ ...well, authorities: { storage: now - 1 } },
		reads,
		[[2, 'ca-ends', { network, days: -1 }]],
	],
	['no TLS', { ...well, tls: false }, of('1.8.7'), [[1, 'no-tls', {}]]],
	[
		'HTTP over TCP',
		{ ...well, open: ['tenant'] },
		reads,
		[[1, 'agent-port-open', { network: 'tenant' }]],
	],
	['Consul 1.8.7', well, of('1.8.7'), [[1, 'consul-vulnerable', { network, version: '1.8.7' }]]],
	['Consul 1.8.15', well, of('1.8.15'), []],
	['Consul 1.14.11', well, of('1.14.11'), []],
] as const) {
	test(`${what}: ${expected.length > 0 ? 'is said' : 'nothing to say'}`, () => {
		const found = findAgents(facts, seen, now);
		assert.deepEqual(
			found.map(({ level, code, why }) => [level, code, why]),
			expected,
		);
	});
}
