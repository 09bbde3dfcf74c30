/** Holds every alert to what can be read on a phone: findings, groups, events and Prometheus' rules. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { eventMessages } from '#checks/messages/events.ts';
import { groupEndMessage, overflowMessage } from '#checks/messages/groups.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { findingAlerts, groupAlerts, recoveryAlerts } from '#test/fixtures/samples/every-alert.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { readText } from '#test/support/repository.ts';

interface Rule {
	readonly annotations?: { readonly summary: string; readonly description: string };
}

/** Replaces Prometheus' templates with the longest value that they usually have. */
const filled = (template: string): string =>
	template
		.replace(/{{ (with|range) .*{{ end }}/, 'compute-17 ')
		.replace(/{{ (if|end) .*?}}/g, '')
		.replace(/{{.*?}}/g, 'compute-17');

const rules: readonly Rule[] = parse(readText('consul.d/monitoring/alerts.yaml')).groups[0].rules;
const ruleAlerts = rules.flatMap(({ annotations }) => {
	if (!annotations) return [];
	const [outlook = '', next = '', ...further] = filled(annotations.description).split(' Next: ');
	return { summary: filled(annotations.summary), outlook, next: further.length > 0 ? '' : next };
});

/** The hosts of a group's command count as one word, because nobody reads them. */
const wordCount = (text: string): number =>
	text.replace(' compute-18 compute-19', '').split(/ +/).length;

for (const [kind, alerts] of [
	['a finding', findingAlerts],
	['a group of hosts', groupAlerts],
	['the event of a recovery', recoveryAlerts],
	['a rule for Prometheus', ruleAlerts],
] as const) {
	const offenders = (isWrong: (parts: (typeof ruleAlerts)[number]) => boolean) => {
		assert.ok(alerts.length > 0);
		return [
			...new Set(alerts.filter(isWrong).map((a) => `${a.summary} | ${a.outlook} | ${a.next}`)),
		];
	};
	test(`${kind} has a summary of at most 80 characters, an outlook and one next step`, () => {
		const wrong = offenders((a) => !a.summary || a.summary.length > 80 || !a.outlook || !a.next);
		assert.deepEqual(wrong, []);
	});
	test(`${kind} has at most 70 words in these parts`, () => {
		const wrong = offenders((a) => wordCount(`${a.summary} ${a.outlook} ${a.next}`) > 70);
		assert.deepEqual(wrong, []);
	});
	test(`${kind} states a condition before a step that silences it, forces an evacuation or deletes anything`, () => {
		const unsafe = /acknowledge|hostmonitor recover|kv delete|host delete|blocklist rm/;
		assert.deepEqual(
			offenders(({ next }) => unsafe.test(next.split(/\bonly\b/i)[0] ?? '')),
			[],
		);
	});
}

test('an event that has no parts has at most 70 words', () => {
	for (const { text } of [
		eventMessages.hostBack('n1', { needsReturn: true, returnsHosts: true, vms: undefined }),
		groupEndMessage({ back: ['n1'], evacuated: ['n2'], excluded: ['n3'] }),
		overflowMessage('host-waits', ['n1', 'n2']),
	])
		assert.ok(wordCount(text) <= 70, text);
});

test('no message has brackets inside brackets', () => {
	const texts = [...findingAlerts, ...groupAlerts, ...recoveryAlerts].map(({ text }) => text);
	assert.deepEqual(
		texts.filter((text) => /\([^)]*\(/.test(text)),
		[],
	);
});

test('each message with a reset says how to answer the question of the client', () => {
	const texts = everyFinding.flatMap(({ text, details = '' }) => [text, details]);
	const resets = texts.filter((text) => text.includes('server set --state'));
	assert.ok(resets.length > 0);
	assert.deepEqual(
		resets.filter((text) => !text.includes('answering y')),
		[],
	);
});

test('with shared disks, no finding warns of the loss of local disks', () => {
	const warning = everyFinding
		.map(({ code, level, why }) => finding(code, level, why, { hasSharedDisks: true }))
		.filter(({ code, text, details }) => code !== 'held-by-disks' && /erases/.test(text + details));
	assert.deepEqual(warning, []);
});

test("a host's domain moves from a long summary to the evidence", () => {
	const name = 'compute-17.prod.fra1.cloud.example.org';
	for (const { code, level, why } of everyFinding.filter(({ host }) => host === 'n1')) {
		const { summary, text } = finding(code, level, { ...why, name }, { vms: 14 });
		assert.ok(summary.length <= 80, summary);
		assert.ok(text.includes(name), text);
	}
});
