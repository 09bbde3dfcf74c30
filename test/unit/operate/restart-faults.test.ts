/** What `restart-vms` advises for an error of Nova. The error is that of a real Cinder 2026.2. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { downCauseText } from '#cli/operate/restart-vms/texts.ts';

test('a volume that a dead destination has left attaching gets its repair, after the condition', () => {
	const volume = '0ca2eeb6-6405-437c-afc7-1a9dda33da61';
	const fault = `Invalid input received: Invalid volume: Volume ${volume} status must be available or downloading to reserve, but the current status is attaching. (HTTP 400)`;
	assert.match(
		downCauseText({ kind: 'fault', fault }, 'vm1', 'n1'),
		new RegExp(`Only if that host is off.*openstack volume set --state in-use ${volume}`),
	);
});
