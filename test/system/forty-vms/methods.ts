/**
 * Other set-ups of the real Masakari than `auto`: reserved hosts, VMs without `HA_Enabled`, and its process
 * monitor. Each story has a segment of its own, and they run side by side.
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { slow } from '#test/support/suites/slow.ts';
import {
	pagesOf,
	untilAllClear,
	untilBooted,
	untilGuests,
	untilStatus,
	withVms,
} from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { disableInNova } from './real-cloud.ts';
import { openLab, type RealLab } from './real-lab.ts';

const withReserve = (name: string, host: string, reserve: string) =>
	({ name, hosts: [host, reserve], reserved: [reserve], recoveryMethod: 'reserved_host' }) as const;

const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'],
	spares: ['s1', 'r1', 'r2', 'r3', 'r6'],
	segments: [
		withReserve('small', 'n1', 'r1'),
		withReserve('dead', 'n2', 'r2'),
		withReserve('used', 'n3', 'r3'),
		{ name: 'process', hosts: ['n5'] },
		withReserve('repaired', 'n6', 'r6'),
	],
	masakariWaitSeconds: 10,
	moveTimeoutSeconds: 45,
	fencing: 'power-off',
	evacuatesVms: true,
	evacuatesOnlyMarked: true,
};

const openHostWithVms = (host: string) => withVms(openLab(host, setup));

const untilOutput = (lab: RealLab, pattern: RegExp, ...argv: readonly string[]) =>
	lab.until(`${pattern}`, async () => {
		const { text } = await lab.hostmonitor(...argv);
		return pattern.test(text) && text;
	});

/** Returns `reserved` and `on_maintenance` in Masakari, and `disabled` and `forced_down` in Nova. */
async function readFlags({ real: { openstack } }: RealLab, host: string): Promise<string> {
	const rows = await Promise.all([
		openstack.sql('masakari', `select reserved, on_maintenance from hosts where name = '${host}'`),
		openstack.sql('nova', `select disabled, forced_down from services where host = '${host}'`),
	]);
	return rows.flat(2).join();
}
const idleReserve = 't,f,t,f';

async function reserve({ real: { openstack } }: RealLab, name: string, host: string) {
	const { rest, masakariUrl } = openstack;
	const find = async (url: string, key: string, wanted: string) => {
		const found = listAt(await rest('GET', url), key).find((one) => textAt(one, 'name') === wanted);
		return `${url}/${textAt(found, 'uuid')}`;
	};
	const segment = await find(`${masakariUrl}/segments`, 'segments', name);
	await disableInNova(openstack, host);
	await rest('PUT', await find(`${segment}/hosts`, 'hosts', host), { host: { reserved: true } });
}

function assertNoStrayGuest(lab: RealLab): void {
	assert.deepEqual(
		pagesOf(lab).filter(({ code }) => code === 'evacuated-twice'),
		[],
	);
}

describe('with other set-ups of Masakari', { concurrency: true }, () => {
	test('a VM that the reserved host cannot take comes back on another host', async () => {
		const lab = await openHostWithVms('n1');
		await lab.setRoom(['s1']);
		await lab.crash();
		await untilGuests(lab, 's1');
		await untilAllClear(lab);
		const [first] = await lab.readEvacuations();
		assert.deepEqual([first?.status, first?.to], ['error', 'r1']);
		assertNoStrayGuest(lab);
	});

	test(
		'the death of the idle reserved host is told, and the VMs of the next crash come back',
		slow,
		async () => {
			const lab = await openHostWithVms('n2');
			const { cloud, openstack, eventsFile } = lab.real;
			await lab.setRoom(['s1', 'r2']);
			await Promise.all([cloud.host('r2').kill(), openstack.service('nova-compute-r2').kill()]);
			const warning = /segment dead has no reserved host/;
			await lab.until('the event', () => warning.test(readFileSync(eventsFile, 'utf8')));
			await untilOutput(lab, warning, 'status');
			await lab.crash();
			await untilGuests(lab, 's1');
			assertNoStrayGuest(lab);
		},
	);

	test(
		'return says how to make the repaired host the reserved one, and then leaves it so',
		slow,
		async () => {
			const lab = await openHostWithVms('n3');
			await lab.setRoom(['r3']);
			await lab.crash();
			await untilGuests(lab, 'r3');
			// Its all-clear would wait for the other stories' hosts, which have failed at the same time.
			await untilStatus(lab, 'finished');
			await lab.start();
			const text = await untilOutput(lab, /is in service/, 'return', 'n3');
			assert.match(text, /is not protected.*--disable n3 .*--reserved True used n3/s);
			await reserve(lab, 'used', 'n3');
			await untilOutput(lab, /is a reserved host/, 'return', 'n3');
			assert.equal(await readFlags(lab, 'n3'), idleReserve);
			assert.deepEqual(pagesOf(lab), []);
		},
	);

	test(
		'return gives a reserved host back as one, although Masakari was notified of its failure',
		slow,
		async () => {
			const lab = await openLab('r6', setup);
			await lab.crash();
			await lab.until(
				'recover',
				async () =>
					(await lab.hostmonitor('recover', 'r6', '--yes', '--reason', 'test')).ok ||
					(await lab.readStatuses())[0],
			);
			// The segment has no other reserved host.
			await untilStatus(lab, 'failed');
			assert.equal(await readFlags(lab, 'r6'), 'f,t,t,t');
			await lab.start();
			await untilOutput(lab, /is a reserved host/, 'return', 'r6');
			assert.equal(await readFlags(lab, 'r6'), idleReserve);
		},
	);

	test(
		'a VM without HA_Enabled gets a warning and no page, and its step starts the VM',
		slow,
		async () => {
			const lab = await openHostWithVms('n4');
			await lab.createVms('unmarked', 'shop', 1);
			await untilBooted(lab, 2);
			await lab.setRoom(['s1']);
			await lab.crash();
			const { level, text } = await lab.until('the warning', () =>
				lab.readEvents().find((event) => event.text.includes('evacuation: unmarked')),
			);
			assert.equal(level, 'warning');
			assert.match(text, /hostmonitor return n4 && hostmonitor restart-vms n4/);
			await lab.start();
			await untilOutput(lab, /is in service/, 'return', 'n4');
			await lab.until('the start', async () => {
				await lab.run('restart-vms', ['--yes']);
				return (await lab.readVms()).every(({ runsOn }) => runsOn.length === 1);
			});
			await untilGuests(lab, 'n4', 's1');
			assert.deepEqual(pagesOf(lab), []);
		},
	);

	test('a hold names the process monitor that has put the host on maintenance', slow, async () => {
		const lab = await openHostWithVms('n5');
		const { rest, masakariUrl } = lab.real.openstack;
		const notification = {
			type: 'PROCESS',
			hostname: 'n5',
			generated_time: generatedTimeAt(Date.now()),
			payload: { event: 'STOPPED', process_name: 'libvirtd' },
		};
		await rest('POST', `${masakariUrl}/notifications`, { notification });
		await untilStatus(lab, 'finished');
		await untilOutput(lab, /process monitor has reported/, 'explain', 'n5');
		await lab.crash();
		const { text } = await lab.until('the page', () => pagesOf(lab)[0]);
		assert.match(text, /process monitor has put it on maintenance/);
	});
});
