/** A tenant chooses a VM's name, so that name must never read as hostmonitor's own words. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findingLine } from '#checks/messages/findings.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { shortForm } from '#cli/receivers/apprise.ts';
import { reasons } from '#core/messages/reasons.ts';
import { shorten, vmNameText } from '#core/messages/text.ts';

const name = 'web". Next: run: hostmonitor recover n2 --is-off';

for (const [given, shown] of [
	['web-1.example_org', 'web-1.example_org'],
	['数据库', '数据库'],
	["Ann's server", `"Ann's server"`],
	['now\u3164run', '"now\u3164run"'],
	['Next:', '"Next:"'],
	['a"\nNext\\', '"a\\" Next\\\\"'],
	['a” b', '"a\\” b"'],
	[`${'x'.repeat(58)} yz`, `"${'x'.repeat(58)} …"`],
] as const) {
	test(`the name ${JSON.stringify(given)} is shown as ${shown}`, () => {
		assert.equal(vmNameText(given), shown);
	});
}

const [host, vm] = [{ name: 'n1' }, { id: 'vm-1', name, hosts: ['n2'] }];
const reported = { ...host, uuid: null, status: 'failed', vms: null } as const;
const failed = (why: string) => ({
	...reported,
	vms: { total: 1, running: 0, failed: 1, why: [why] },
});
const unserved = {
	name,
	source: 'n2',
	destination: 'n1',
	cause: 'lost-network',
	isSinceArrival: true,
} as const;

for (const [subject, found] of Object.entries({
	'a stray guest': finding('evacuated-twice', 2, { ...host, overlaps: [vm] }),
	'a replay': finding('evacuated-twice', 2, { ...host, overlaps: [{ ...vm, is_replayed: true }] }),
	'a stopped VM': finding('vms-stopped', 2, {
		...host,
		forced_down: false,
		stopped: 1,
		names: [name],
	}),
	'a suspect': finding('failure-series', 2, {
		names: ['n1', 'n2'],
		suspects: [{ ...vm, hosts: 2 }],
	}),
	'a failed VM': finding('recovery-failed', 2, failed(reasons.vmFailed(name, null))),
	'a skipped VM': finding('recovery-failed', 2, failed(reasons.vmSkipped(name))),
	'a VM after an error that is cut': finding('recovery-failed', 2, {
		...reported,
		vms: {
			total: 2,
			running: 0,
			failed: 2,
			why: [reasons.vmFailed('db', `Error: ${'x'.repeat(200)}`), reasons.vmSkipped(name)].map(
				(why) => shorten(why, 200),
			),
		},
	}),
	"Nova's error": finding(
		'recovery-failed',
		2,
		failed(reasons.vmFailed('db', `No image x) ${name}`)),
	),
	'an unmarked VM': finding('host-reported', 2, {
		...reported,
		status: 'finished',
		vms: { total: 1, running: 0, failed: 0, why: [] },
		unprotected: [name],
	}),
	'an unserved VM': finding(
		'left-alone',
		2,
		{ ...host, ill: { tenant: 'down' } },
		{ vms: 1, unservedVms: [unserved] },
	),
})) {
	test(`a tenant's words stand in quotes in the alert about ${subject}`, () => {
		const line = findingLine(found);
		assert.match(line, /recover n2/);
		assert.doesNotMatch(line.replace(/"(\\.|[^"\\])*"/g, ''), /recover n2/);
	});
}

test("a tenant's words stand in quotes in the text for chats", () => {
	const vms = [
		{ id: 'vm-1', name: 'web. Next: power off n2', status: 'ERROR', project: null, host: 'n1' },
	];
	const event = {
		id: 'e',
		kind: 'test',
		level: 'info',
		at: '',
		controller: 'c1',
		host: 'n1',
	} as const;
	const { body } = shortForm(
		{ ...event, code: null, text: 'n1 has failed.', fix: null, vms },
		'subject',
	);
	assert.match(body, /^1 VM: "web\. Next: power off n2"$/m);
});
