/** The VMs of a story's host, and what the stories ask about them. */

import assert from 'node:assert/strict';
import type { Lab, LabEvent, Project, Request, VmOptions } from './lab.ts';

/** By name, the VMs that are not simply running, with the request and the `vm_state` that make them so. */
const specialVms: Readonly<Record<string, readonly [Request, string]>> = {
	'is-stopped': ['stop', 'stopped'],
	'is-paused': ['pause', 'paused'],
	'is-suspended': ['suspend', 'suspended'],
	'is-rescued': ['rescue', 'rescued'],
	'is-in-error': ['resetState', 'error'],
	'is-resized': ['resize', 'resized'],
	'is-locked': ['lock', 'active'],
};
const plainVms: Readonly<Record<string, Project>> = { web: 'shop', db: 'bank', wiki: 'school' };

/** A failure stops these, and only their owners can tell what should become of them. */
export const pausedVms = ['is-paused', 'is-rescued'];
export const idleVms = ['is-stopped', 'is-suspended', ...pausedVms];

export const untilBooted = (lab: Lab, count: number) =>
	lab.until(
		`${count} VMs`,
		async () => (await lab.readVms()).filter(({ state }) => state === 'active').length === count,
	);

/** Boots `count` VMs called `db` on the host, and returns its lab. */
export async function withVms<L extends Lab>(
	opening: Promise<L>,
	count = 1,
	options?: VmOptions,
): Promise<L> {
	const lab = await opening;
	await lab.createVms('db', 'bank', count, options);
	await untilBooted(lab, count);
	return lab;
}

export const untilState = (lab: Lab, name: string, state: string) =>
	lab.until(`${name} ${state}`, async () =>
		(await lab.readVms()).find((vm) => vm.name === name && vm.state === state && !vm.task),
	);

/** Masakari 14 moves the newest VMs first, and 22 the oldest. So the special ones are neither. */
export async function fillHost(lab: Lab): Promise<void> {
	for (const [name, project] of Object.entries(plainVms)) {
		const count = (await lab.readVms()).length;
		const specials = name === 'db' ? Object.keys(specialVms) : [];
		// The fake driver cannot rescue a VM that boots from a volume.
		for (const special of specials)
			await lab.createVms(special, 'school', 1, { bootsFromImage: special === 'is-rescued' });
		await lab.createVms(name, project, 11);
		await untilBooted(lab, count + specials.length + 11);
	}
	for (const [name, [request]] of Object.entries(specialVms)) await lab.request(name, request);
	for (const [name, [, state]] of Object.entries(specialVms)) await untilState(lab, name, state);
}

export const readStoppedNames = async (lab: Lab): Promise<string[]> =>
	(await lab.readVms()).flatMap(({ name, runsOn }) => (runsOn.length === 0 ? name : [])).sort();

export const assertAllRunExcept = async (lab: Lab, names: readonly string[]): Promise<void> =>
	assert.deepEqual(await readStoppedNames(lab), names.toSorted());

/** By Nova's own records, no evacuation of a VM has begun before the previous one had ended. */
export async function assertOneMoverAtATime(lab: Lab): Promise<void> {
	const records = await lab.readEvacuations();
	const overlapping = records.filter(({ vm, beganAt }, i) =>
		records.slice(0, i).some((earlier) => earlier.vm === vm && earlier.endedAt > beganAt),
	);
	assert.deepEqual(overlapping, []);
}

export const pagesOf = (lab: Lab): LabEvent[] =>
	lab.readEvents().filter(({ level }) => level === 'critical');

/** Waits until hostmonitor has listed the VMs of an outage that goes on. */
export const untilListed = (lab: Lab) =>
	lab.until('the list of VMs', async () => {
		const list = await lab.readList();
		return list?.vms && !list.is_partial && list.back_at === undefined;
	});

export function assertNames(text: string, names: readonly string[]): void {
	for (const name of names) assert.match(text, new RegExp(`\\b${name}\\b`));
}

/** For each VM, the hosts on which it runs. */
export const readGuests = async (lab: Lab) =>
	(await lab.readVms()).map(({ runsOn }) => runsOn.join());

export const untilStatus = (lab: Lab, status: string) =>
	lab.until(`the status ${status}`, async () => (await lab.readStatuses()).at(-1) === status);

export const untilRecord = (lab: Lab, index: number, status: string) =>
	lab.until(
		`attempt ${index + 1} ${status}`,
		async () => (await lab.readEvacuations())[index]?.status === status,
	);

/** The status `error` would not do, because a retry can replace it between two looks. */
export const untilFirstAttemptFailed = (lab: Lab) =>
	lab.until('a failed attempt for each VM', async () => {
		const [vms, records] = [await lab.readVms(), await lab.readEvacuations()];
		return records.filter(({ status }) => status === 'error').length >= vms.length;
	});

export const untilPage = (lab: Lab, code: string) =>
	lab.until(code, () => pagesOf(lab).find((page) => page.code === code));

export const allClearsOf = (lab: Lab) =>
	lab.readEvents().filter(({ kind }) => kind === 'host-recovered');

export const untilAllClear = (lab: Lab) => lab.until('the all-clear', () => allClearsOf(lab)[0]);

/** Fails a host whose VMs find no room, and waits until Masakari has given up. */
export async function failWithoutRoom(lab: Lab): Promise<void> {
	await lab.crash();
	await untilStatus(lab, 'failed');
	await untilPage(lab, 'recovery-failed');
}

export async function failUntilMasakariGivesUp(lab: Lab): Promise<void> {
	await lab.crash();
	await untilStatus(lab, 'failed');
}

export const untilPageSays = (lab: Lab, pattern: RegExp) =>
	lab.until(`${pattern}`, () => pagesOf(lab).find(({ text }) => pattern.test(text)));

export const untilRecords = (lab: Lab, count: number, status: string) =>
	lab.until(
		`${count} records ${status}`,
		async () =>
			(await lab.readEvacuations()).filter((one) => one.status === status).length >= count,
	);

export const untilGuests = (lab: Lab, ...hosts: readonly string[]) =>
	lab.until(`guests on ${hosts}`, async () => `${(await readGuests(lab)).sort()}` === `${hosts}`);
