import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import type { View } from '../../../../handlers/lib/model/kv.ts';
import {
	beside,
	but,
	type Given,
	gatesOf,
	notified,
	planAfter,
	quiet,
	viewOf,
	worldOf,
} from '../../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const yes = viewOf(dead);
const no = viewOf({ hosts: quiet });
/** What a live controller says that knows of c1's outage. */
const asked = (given: Given) => plan(beside(worldOf({ self: 'c9', ...given }), { c1: yes })).view;

const other = { ...yes, configuration: 'other' };
const restarted = asked(but({ n1: 'suspect/suspect/suspect' }));
const blind = asked({ ...dead, unreadable: ['storage'] });
/** It has looked at the host since c1 had it due, and cannot read its storage now. */
const unreadable = worldOf({ hosts: quiet, self: 'c9', unreadable: ['storage'], at: 10 });
const sawAlive = plan(beside(unreadable, { c1: yes, c9: asked({ hosts: quiet }) })).view;
const otherBlind = { ...blind, configuration: 'other' };
const gossips = asked(but({ n1: 'alive/alive/alive' }));
const storm = viewOf(but({ n1: 'down/down/down', n2: 'down/down/down' }));
const left = viewOf(but({ n1: 'left/left/left' }));
for (const [what, others, isReported] of [
	['nobody else lives', {}, true],
	['both others see it', { c2: yes, c3: yes }, true],
	['one of two does not', { c2: yes, c3: no }, true],
	['the only other one does not', { c2: no }, false],
	['both others do not (I1)', { c2: no, c3: no }, false],
	['both others were restarted and do not know it', { c2: restarted, c3: restarted }, true],
	['both others cannot read storage', { c2: blind, c3: blind }, true],
	[
		'both cannot tell now, and saw it alive before that (I1)',
		{ c2: sawAlive, c3: sawAlive },
		false,
	],
	['one is blind and one does not see it', { c2: blind, c3: no }, false],
	['one has another configuration', { c2: yes, c3: other }, true],
	['both have another configuration', { c2: other, c3: other }, false],
	['both have another one, and cannot tell', { c2: otherBlind, c3: otherBlind }, false],
	['both others saw it fall with another (I6)', { c2: storm, c3: storm }, false],
	['both others saw it leave (I4)', { c2: left, c3: left }, false],
	['the gossip of both others knows it alive (I5)', { c2: gossips, c3: gossips }, false],
] as const) {
	test(`the vote: ${what}: ${isReported ? 'reported' : 'held'}`, () => {
		const planned = planAfter(30, dead, others);
		const expected = isReported ? [['n1'], []] : [[], ['outvoted']];
		assert.deepEqual([notified(planned), gatesOf(planned)], expected);
	});
}
test('a view that does not parse is a no while its controller lives, and nothing otherwise', () => {
	const broken = { key: 'controllers/c2', error: 'no JSON' };
	const live = { unreadable: [{ ...broken, session: 's' }] };
	assert.deepEqual(gatesOf(planAfter(30, { ...dead, kept: live })), ['outvoted']);
	assert.deepEqual(notified(planAfter(30, { ...dead, kept: { unreadable: [broken] } })), ['n1']);
});
test('a controller that waits for the votes looks again within a second', () => {
	const planned = planAfter(30, dead, { c2: no, c3: no });
	assert.equal(planned.next, planned.world.uptime + 1);
});

const onTenant = but({ n1: 'down/up/down' });
const withoutTenant = (given: Given): Given => ({ ...given, unreadable: ['tenant'] });

test('a host that only the others see up is given the time of a living host (I1)', () => {
	const others = { c2: viewOf(onTenant) };
	assert.deepEqual(notified(planAfter(50, withoutTenant(onTenant), others)), []);
	assert.deepEqual(notified(planAfter(60, withoutTenant(onTenant), others)), ['n1']);
});

test('its silence counts from when the others lose it, too', () => {
	const silent = but({ n1: 'down/down/down' });
	const look = (at: number, c1: View) =>
		plan(beside(worldOf({ ...withoutTenant(silent), at }), { c1, c2: viewOf(silent) }));
	const first = look(0, planAfter(30, withoutTenant(onTenant), { c2: viewOf(onTenant) }).view);
	assert.deepEqual([notified(first), notified(look(15, first.view))], [[], ['n1']]);
});

test('a snapshot that no controller renews does not make a host living', () => {
	const others = { c2: viewOf(withoutTenant(onTenant)) };
	assert.deepEqual(notified(planAfter(20, withoutTenant(onTenant), others)), ['n1']);
});
