/** What the history makes of the records that follow an observation gap. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DowntimeRecord } from '#checks/model/downtime.ts';
import { downPeriodsIn, isPlanned } from '#checks/report/downtime/periods.ts';
import { outagesIn } from '#checks/report/history/outages.ts';
import { worldOf } from '#test/support/memory/world.ts';

const world = worldOf({});
const at = (seconds: number) => world.now + (seconds - 1000) * 1000;

function recordOf(
	host: string,
	from: number,
	to: number,
	{ hasStopped = false } = {},
): DowntimeRecord {
	const vms = [{ id: `vm-${host}`, name: 'db', ...(hasStopped && { has_stopped: true }) }];
	return { version: 1, host, at: at(from), back_at: at(to), vms };
}

const reboot = {
	...recordOf('n1', 100, 300, { hasStopped: true }),
	is_planned: true,
	closed_at: at(802),
};

test("Consul's loss of hosts for a moment is no outage, and leaves planned downtime planned", () => {
	const records = [
		reboot,
		recordOf('n1', 800, 802, { hasStopped: true }),
		recordOf('n2', 800, 804),
	];
	assert.equal(outagesIn(world, records).length, 1);
	const periods = downPeriodsIn(records).map((one) => [
		one.host,
		isPlanned(one, at(5000)),
		one.state,
	]);
	assert.deepEqual(periods, [['n1', true, 'down']]);
});

test('it is an outage if it has stopped a further VM, or has lasted long enough for a boot', () => {
	const records = [recordOf('n2', 800, 804, { hasStopped: true }), recordOf('n3', 800, 860)];
	assert.deepEqual(
		outagesIn(world, records).map(({ host }) => host),
		['n2', 'n3'],
	);
});
