/** Tests what `validate --online` says about Consul agents that hostmonitor has not set up. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ownAgentNotes } from '#cli/configure/own-agents.ts';
import { minimalConfig } from '#dev/docs/settings.ts';

const rendered = Object.fromEntries(
	minimalConfig({}).settings.networks.map((network) => [network, { interface: 'eth0' }]),
);
const [leave, announce] = ['own-agents-must-leave', 'own-servers-must-announce'];

for (const [what, keys, expected] of [
	["a site's own agents", {}, [leave]],
	['own agents with a token', { agents: { service_token_file: '/token' } }, [leave]],
	['own agents on controllers with VMs', { hosts: { servers: true } }, [leave, announce]],
	["hostmonitor's agents", { agents: { networks: rendered }, hosts: { servers: true } }, []],
] as const) {
	test(`the notes about a shutdown for ${what}: ${expected.join(', ') || 'none'}`, () => {
		assert.deepEqual(
			ownAgentNotes(minimalConfig(keys)).map(({ code }) => code),
			expected,
		);
	});
}
