/** Runs the stories about Masakari's other set-ups on the real Nova and Masakari, side by side. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { slow } from '#test/support/suites/slow.ts';
import { pagesOf, untilStatus, withVms } from './full-host.ts';
import { setup, testMethods, untilOutput } from './methods.ts';
import { openLab } from './real-lab.ts';

describe('with other set-ups of Masakari', { concurrency: true }, () => {
	testMethods(openLab, (title, options, story) => void test(title, options, story));

	// The simulator's Masakari has no notifications about processes.
	test('a host is held if the process monitor has put it on maintenance', slow, async () => {
		const lab = await withVms(openLab('n8', setup));
		const { rest, masakariUrl } = lab.real.openstack;
		const notification = {
			type: 'PROCESS',
			hostname: 'n8',
			generated_time: generatedTimeAt(Date.now()),
			payload: { event: 'STOPPED', process_name: 'libvirtd' },
		};
		await rest('POST', `${masakariUrl}/notifications`, { notification });
		await untilStatus(lab, 'finished');
		await untilOutput(lab, /a report of its process monitor/, 'explain', 'n8');
		await lab.crash();
		const { text } = await lab.until('the page', () => pagesOf(lab)[0]);
		assert.match(text, /Masakari has it on maintenance/);
	});
});
