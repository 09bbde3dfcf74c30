import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf } from '../../../handlers/lib/report/changes.ts';
import { fallen, viewOf } from '../../fixtures/memory/world.ts';

const well = viewOf({});
const dead = { ...well, hosts: { n1: fallen(20) } };
const held = { ...well, hosts: { n1: fallen(20, { held: { together: 'with n2' } }) } };
const later = { ...well, hosts: { n1: fallen(20, { held: { together: 'with n2, n3' } }) } };
const back = { ...well, hosts: { n1: { ...fallen(20), back: 5000 } } };
const blind = { ...well, networks: { ...well.networks, storage: 'no leader' } };

const cases = [
	['all stays well', well, well, []],
	['a controller that has just begun sees all well', undefined, well, []],
	['a host dies', well, dead, ['dead']],
	['a host dies, and is held', well, held, ['dead', 'held']],
	['a gate closes', dead, held, ['held']],
	['a gate has another reason', held, later, []],
	['a gate opens', held, dead, ['released']],
	['a host is back', held, back, ['alive']],
	['a host is forgotten', dead, well, ['alive']],
	['a network is lost', well, blind, ['unreadable']],
	['a network is found again', blind, well, ['readable']],
] as const;
for (const [what, before, after, expected] of cases) {
	test(`a change of mind: ${what}`, () =>
		assert.deepEqual(
			changesOf(before, after).map(({ kind }) => kind),
			expected,
		));
}
