/** Which follow-up steps an open or closed incident needs. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { closedIncident } from '#core/decide/closing.ts';
import { plan } from '#core/decide/plan.ts';
import { stepsOf } from '#core/decide/steps.ts';
import type { Incident } from '#core/model/incident.ts';
import {
	healthyExcept,
	healthyHosts,
	incidentOf,
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	type WorldSpec,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const clockAhead = { ...masakariOf(['n1']), offsetMs: 11_000 };
const ambiguous = { attempt: { outcome: 'ambiguous' } } as const;

for (const { name, incident, spec = dead, kinds } of [
	{ name: 'Masakari is processing it', incident: notifiedIncidentOf('n1', -60), kinds: ['follow'] },
	{
		name: 'Masakari has finished it',
		incident: notifiedIncidentOf('n1', -60, { masakari_status: 'finished' }),
		kinds: [],
	},
	{
		name: 'the result of its POST has been unknown for 29 s',
		incident: incidentOf('n1', -29, ambiguous),
		kinds: [],
	},
	{
		name: 'the result of its POST has been unknown for 30 s',
		incident: incidentOf('n1', -30, ambiguous),
		kinds: ['look-up'],
	},
	{
		name: 'a look-up is due and this controller’s clock is wrong',
		incident: incidentOf('n1', -30, ambiguous),
		spec: { ...dead, masakari: clockAhead },
		kinds: [],
	},
	{
		name: 'Masakari has the row of its POST',
		incident: incidentOf('n1', -5),
		spec: { ...dead, masakari: masakariOf(['n1'], [notificationRowOf('n1', -5)]) },
		kinds: ['adopt'],
	},
	{
		name: 'the host is back, and Masakari has a row that is in no record yet',
		incident: incidentOf('n1', -5, { forgotten: overrideOf() }),
		spec: { hosts: healthyHosts, masakari: masakariOf(['n1'], [notificationRowOf('n1', -5)]) },
		kinds: ['adopt'],
	},
	{
		name: 'the host is back',
		incident: notifiedIncidentOf('n1', -60),
		spec: { hosts: healthyHosts },
		kinds: ['close'],
	},
] satisfies readonly {
	readonly name: string;
	readonly incident: Incident;
	readonly spec?: WorldSpec;
	readonly kinds: readonly string[];
}[]) {
	test(`an open incident needs ${kinds.join() || 'nothing'} if ${name}`, () => {
		const { steps } = planAfter(20, { ...spec, kv: { incidents: { n1: incident } } });
		assert.deepEqual(
			steps.map(({ kind }) => kind),
			kinds,
		);
	});
}

const history = {
	x: closedIncident(
		notifiedIncidentOf('n1', -600, { masakari_status: 'finished' }),
		'returned',
		now,
	),
};
for (const { name, spec, isSent } of [
	{ name: 'nothing prevents it', spec: {}, isSent: true },
	{ name: 'this controller’s clock is wrong', spec: { masakari: clockAhead }, isSent: false },
	{ name: 'Masakari was not read', spec: { masakari: null }, isSent: false },
	{
		name: 'this controller only observes',
		spec: { settings: { mode: 'observe' } },
		isSent: false,
	},
] as const) {
	test(`STARTED is ${isSent ? '' : 'not '}sent for a host that is back if ${name}`, () => {
		const { steps } = plan(worldOf({ ...spec, kv: { history } }));
		assert.deepEqual(steps, isSent ? [{ kind: 'notify-up', key: 'x', tries: 0 }] : []);
	});
}
test('steps can be selected by kind', () => {
	const steps = [
		{ kind: 'look-up', host: 'n1' },
		{ kind: 'follow', host: 'n2', uuid: 'u' },
		{ kind: 'close', host: 'n3', reason: 'returned' },
	] as const;
	assert.deepEqual(stepsOf(steps, 'close', 'look-up'), [steps[0], steps[2]]);
});
