/** Simulated clouds, and their status pages, for the test in Chromium and for the manual's pictures. */

import assert from 'node:assert/strict';
import { status } from '#cli/operate/status/command.ts';
import type { StatusPage } from '#cli/operate/status/page/content.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { minimalConfig } from '#dev/docs/settings.ts';
import { hostsInRacks } from './invented-cloud.ts';

/** Returns a healthy cloud with fencing, which has four racks of ten hosts. */
export function healthyCloud(): Cloud {
	const { settings } = minimalConfig({ fencing: { mode: 'power-off' } });
	const cloud = new Cloud(1, hostsInRacks(4, 10), settings, ['ctl1', 'ctl2', 'ctl3']);
	cloud.skipsIdleCycles = true;
	cloud.nova.picksOnlyWorkingHosts = true;
	return cloud;
}

/** Gives a host these VMs instead of the one that it has. */
export function placeVms({ nova }: Cloud, host: string, names: readonly string[]): void {
	for (const _ of names.slice(1)) nova.addVm(host);
	for (const [i, vm] of nova.vmsOn(host).entries()) Object.assign(vm, { name: names[i] });
}

/** Makes the storage switch of the rack r1 fail at that second. */
export function failSwitch({ hosts, networks }: Cloud, at: number): void {
	for (const host of hosts.filter((name) => name.startsWith('r1-')))
		networks.cut(host, at, Infinity, ['storage']);
}

/** Runs the cloud until that second, and returns the data of the page that `status` writes then. */
export async function statusAt(cloud: Cloud, seconds: number): Promise<StatusPage> {
	await cloud.time.runUntil(seconds);
	const [{ ok, text }] = await Promise.all([
		new Programs(cloud).runCommand('ctl1', status, ['--html', '-']),
		cloud.time.runUntil(seconds + 5),
	]);
	assert.ok(ok && cloud.bugs.length === 0, `${text} ${cloud.bugs}`);
	return dataOf(text);
}

/** Returns the data that a status page has embedded. */
export function dataOf(html: string): StatusPage {
	const [, json = ''] = /id="report">(.*?)<\/script>/.exec(html) ?? [];
	return JSON.parse(json);
}
