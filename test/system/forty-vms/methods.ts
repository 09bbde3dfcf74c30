/**
 * Other set-ups of Masakari than `auto`: its three methods with reserved hosts, and VMs without `HA_Enabled`.
 * The same stories run on the real Nova and Masakari, and on the simulator. Each has a segment of its own.
 */

import assert from 'node:assert/strict';
import type { SegmentSpec } from '#test/support/stand-in/masakari/state.ts';
import { slow } from '#test/support/suites/slow.ts';
import { pagesOf, untilBooted, untilGuests, untilStatus, withVms } from './full-host.ts';
import type { HostFlags, Lab, LabSetup } from './lab.ts';

/** The segment `mN` has the host `nN`, and the reserved host `rN`. */
const segmentOf = (n: number, recoveryMethod: SegmentSpec['recoveryMethod'] & string) => ({
	name: `m${n}`,
	hosts: [`n${n}`, `r${n}`],
	reserved: [`r${n}`],
	recoveryMethod,
});

const common = {
	masakariWaitSeconds: 10,
	moveTimeoutSeconds: 45,
	fencing: 'power-off',
	evacuatesVms: true,
	evacuatesOnlyMarked: true,
} as const;

/** Without the slow stories, only the first one's hosts are started. */
export const setup: LabSetup = slow.skip
	? { ...common, sources: ['n1'], spares: ['s1', 'r1'], segments: [segmentOf(1, 'reserved_host')] }
	: {
			...common,
			sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8'],
			spares: ['s1', 'r1', 'r2', 'r3', 'r4', 'r5', 'r6'],
			segments: [
				...[1, 2, 3, 4].map((n) => segmentOf(n, 'reserved_host')),
				segmentOf(5, 'rh_priority'),
				segmentOf(6, 'auto_priority'),
				{ name: 'm8', hosts: ['n8'] },
			],
		};

const inService: HostFlags = {
	isReserved: false,
	isOnMaintenance: false,
	isEnabled: true,
	isForcedDown: false,
};
const idleReserve = { ...inService, isReserved: true, isEnabled: false };

export const untilOutput = (lab: Lab, pattern: RegExp, ...argv: readonly string[]) =>
	lab.until(`${pattern}`, async () => {
		const { text } = await lab.hostmonitor(...argv);
		return pattern.test(text) && text;
	});

/** Returns the status and the destination of each of Nova's records, oldest first. */
const readAttempts = async (lab: Lab) =>
	(await lab.readEvacuations()).map(({ status, to }) => `${status} ${to ?? 'nowhere'}`);

/** After an attempt that has failed, Masakari 14 ends as `finished`, and later releases as `failed`. */
const untilEnd = (lab: Lab) =>
	lab.until('the end', async () => /finished|failed/.test(`${await lab.readStatuses()}`));

/** Waits until hostmonitor has seen the VM run on this host, and has suspected no other guest. */
async function untilRecovered(lab: Lab, host: string): Promise<void> {
	await untilGuests(lab, host);
	await lab.until('the VM listed as running', async () => (await lab.readList())?.running_at);
	assert.deepEqual(
		[
			(await lab.readList())?.overlaps,
			pagesOf(lab).filter(({ code }) => code === 'evacuated-twice'),
		],
		[undefined, []],
	);
}

/** `test` comes from the calling file, so that the runner has that file as the place of each story. */
export function testMethods(
	openLab: (host: string, setup: LabSetup) => Promise<Lab>,
	test: (title: string, options: Partial<typeof slow>, story: () => Promise<void>) => void,
): void {
	/** Its one VM finds room only on these hosts. */
	async function openHostWithVm(host: string, room: readonly string[]) {
		const lab = await withVms(openLab(host, setup));
		await lab.setRoom(room);
		return lab;
	}

	test('a VM that the reserved host cannot take comes back on another host', {}, async () => {
		const lab = await openHostWithVm('n1', ['s1']);
		await lab.crash();
		await untilRecovered(lab, 's1');
		// The first attempt has used up the reserved host, so Masakari's retry has none.
		assert.deepEqual(
			[await readAttempts(lab), await lab.readStatuses(), await lab.readFlags('r1')],
			[['error r1', 'done s1'], ['failed'], inService],
		);
	});

	test('the death of the reserved host is told, and the next crash ends well', slow, async () => {
		const lab = await openHostWithVm('n2', ['s1', 'r2']);
		await lab.hang('r2');
		const warning = new RegExp(`segment ${lab.segment} has no reserved host`);
		await lab.until('the event', () => lab.readAllEvents().some(({ text }) => warning.test(text)));
		await untilOutput(lab, warning, 'status');
		await lab.crash();
		await untilRecovered(lab, 's1');
		assert.deepEqual(await readAttempts(lab), ['error r2', 'done s1']);
	});

	test('return says how to make the repaired host the reserved one', slow, async () => {
		const lab = await openHostWithVm('n3', ['s1', 'r3']);
		await lab.crash();
		await untilRecovered(lab, 'r3');
		await untilStatus(lab, 'finished');
		assert.deepEqual(
			[await readAttempts(lab), await lab.readFlags('r3')],
			[['done r3'], inService],
		);
		await lab.start();
		assert.match(
			await untilOutput(lab, /is in service/, 'return', 'n3'),
			new RegExp(`is not protected.*--disable n3 .*--reserved True ${lab.segment} n3`, 's'),
		);
		await lab.reserve();
		await untilOutput(lab, /is a reserved host/, 'return', 'n3');
		assert.deepEqual([await lab.readFlags('n3'), pagesOf(lab)], [idleReserve, []]);
	});

	test('return gives a reserved host back as one, although it was reported', slow, async () => {
		const lab = await openLab('r4', setup);
		await lab.crash();
		// Its BMC may prove the failure before Nova has shown that it is drained. Otherwise it is held.
		await lab.until('the notification', async () => {
			await lab.hostmonitor('recover', 'r4', '--yes', '--reason', 'test');
			return (await lab.readStatuses())[0];
		});
		// The segment has no other reserved host.
		await untilStatus(lab, 'failed');
		assert.deepEqual(await lab.readFlags('r4'), {
			isReserved: false,
			isOnMaintenance: true,
			isEnabled: false,
			isForcedDown: true,
		});
		await lab.start();
		await untilOutput(lab, /is a reserved host/, 'return', 'r4');
		assert.deepEqual(await lab.readFlags('r4'), idleReserve);
	});

	test(
		'with rh_priority, Masakari goes on to another host, where we start the VM',
		slow,
		async () => {
			const lab = await openHostWithVm('n5', ['s1']);
			await lab.crash();
			await untilEnd(lab);
			await untilRecovered(lab, 's1');
			assert.deepEqual(
				[await readAttempts(lab), await lab.readFlags('r5')],
				[['error r5', 'done s1'], inService],
			);
		},
	);

	test(
		'with auto_priority, Masakari goes on to the reserved host, where we start the VM',
		slow,
		async () => {
			const lab = await openHostWithVm('n6', ['r6']);
			await lab.crash();
			await untilEnd(lab);
			await untilRecovered(lab, 'r6');
			assert.deepEqual(
				[await readAttempts(lab), await lab.readFlags('r6')],
				[['error nowhere', 'done r6'], inService],
			);
		},
	);

	test('a VM without HA_Enabled gets a warning whose step works, and no page', slow, async () => {
		const lab = await openHostWithVm('n7', []);
		await lab.createVms('unmarked', 'shop', 1);
		await untilBooted(lab, 2);
		await lab.setRoom(['s1']);
		await lab.crash();
		const { level, text } = await lab.until('the warning', () =>
			lab.readEvents().find((event) => event.text.includes('evacuation: unmarked')),
		);
		await untilStatus(lab, 'finished');
		assert.deepEqual([level, await readAttempts(lab)], ['warning', ['done s1']]);
		assert.match(text, /hostmonitor return n7 && hostmonitor restart-vms n7/);
		await lab.start();
		await untilOutput(lab, /is in service/, 'return', 'n7');
		// Nova shows only after some minutes that the VM has no guest.
		await lab.until('the second warning', () =>
			lab.readEvents().some((event) => event.text.includes('is back: 1 VM stopped')),
		);
		const restart = await lab.run('restart-vms', ['--yes']);
		assert.ok(restart.ok, restart.text);
		await untilGuests(lab, 'n7', 's1');
		assert.deepEqual(pagesOf(lab), []);
	});
}
