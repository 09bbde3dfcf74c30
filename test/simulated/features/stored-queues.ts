/** The outages during which `fixtures/samples/queues-of-0.11.json` was stored, after the phases `before`. */

import { masakariOf, overrideOf } from '#test/support/memory/world.ts';
import {
	dead,
	failedFor,
	inMaintenance,
	type Phase,
	paused,
	rack,
	rackDead,
	rackWithoutTenant,
	withoutTenant,
} from './event-phases.ts';

interface Outage {
	readonly before: readonly Phase[];
	readonly after: readonly Phase[];
	/** The events of both releases. */
	readonly events: readonly string[];
	/** The receiver has failed until the upgrade. */
	readonly isUndelivered?: true;
}

const held = { masakari: masakariOf([]) };
const underRepair = { kv: { maintenance: { n1: overrideOf() } } };
const repaired: Phase = [400, {}];

export const outages: Readonly<Record<string, Outage>> = {
	'a held host': {
		before: [[200, { n1: dead }, held]],
		after: [[900, { n1: dead }, held], repaired],
		events: ['critical host-waits n1', 'info host-back n1'],
	},
	'a page that is still waiting': {
		before: [[40, rackDead]],
		after: [[300, rackDead], repaired],
		events: ['critical host-waits 10', 'info host-back 10'],
	},
	'a page that was not delivered': {
		before: [[100, { n1: dead }, held]],
		after: [[300, { n1: dead }, held], repaired],
		events: ['critical host-waits n1', 'info host-back n1'],
		isUndelivered: true,
	},
	'a warning in a pause': {
		before: [[200, { n1: dead }, paused]],
		after: [[900, { n1: dead }, paused], repaired],
		events: ['warning host-waits n1', 'info host-back n1'],
	},
	'a dead rack': {
		before: [[200, rackDead]],
		after: [[900, rackDead], repaired],
		events: ['critical host-waits 10', 'info host-back 10'],
	},
	'a rack that has had its all-clear': {
		before: [[200, rackDead], repaired],
		after: [repaired, [200, rackDead]],
		events: ['critical host-waits 10', 'info host-back 10', 'critical host-waits 10'],
	},
	'a rack with stopped VMs': {
		before: [
			[100, rackDead],
			[200, {}, { stopped: rack }],
		],
		after: [[900, {}, { stopped: rack }], repaired],
		events: ['critical host-waits 10', 'critical host-back 10', 'info host-back 10'],
	},
	'a failed evacuation': {
		before: [
			[100, rackDead],
			[200, rackDead, failedFor(['w001'])],
		],
		after: [[300, rackDead, failedFor(['w001'])]],
		events: ['critical host-waits 10', 'critical recovery-failed w001'],
	},
	'a rack without its tenant network': {
		before: [[300, rackWithoutTenant]],
		after: [[300, rackWithoutTenant], [700, rackWithoutTenant, inMaintenance], repaired],
		events: ['critical host-waits 10', 'info host-back 10'],
	},
	'a warning that has lapsed in a maintenance': {
		before: [
			[300, { n1: withoutTenant }],
			[800, { n1: withoutTenant }, underRepair],
		],
		after: [[100, { n1: withoutTenant }, underRepair], repaired],
		events: ['warning host-waits n1', 'info host-back n1'],
	},
};
