/** The cloud of `npm run demo`: its racks, its VMs and its settings. */

import { existsSync } from 'node:fs';
import { type GracePeriods, gracePeriodsOf } from '#cli/rehearse/grace-periods.ts';
import { fromRoot } from '#cli/repository.ts';
import { loadConfig } from '#core/io/config/load-config.ts';
import type { Matrix } from '#core/model/matrix.ts';
import type { MasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { openTestbed, type Testbed } from '../testbed/testbed.ts';
import { type ExpectedNotifications, trackNotifications } from './expected-notifications.ts';
import type { DemoContext } from './milestones.ts';
import { firstControllerConfigFile, observerOf, untilControllersReady } from './observer.ts';

/** By host. The first has the space for the evacuated VMs. */
export const vmsByHost: Readonly<Record<string, readonly string[]>> = {
	'rack1-n1': ['dns'],
	'rack1-n2': ['shop-web', 'shop-db'],
	'rack1-n3': ['wiki', 'ldap'],
	'rack1-n4': ['mail', 'billing'],
	'rack2-n1': ['git', 'ci'],
	'rack2-n2': ['chat'],
	'rack2-n3': ['grafana'],
};

const settings = {
	vm_disks: 'shared',
	masakari: { cloud: 'monitor', wait: '0s', retrying_engines: 1 },
	// Four times this must exceed the seconds between the detections of the rack's hosts.
	confirm: '3s',
	// The stories follow each other so fast that the defaults would take them for one failed switch.
	storm: { at_once: 2, per_hour: 100 },
};

export interface Demo extends DemoContext {
	readonly testbed: Testbed;
	readonly masakari: MasakariApi;
	readonly expectations: ExpectedNotifications;
	readonly matrix: Matrix;
	readonly gracePeriods: GracePeriods;
}

/** Starts the cloud, which ends with this process. */
export async function setUpDemo(printer: Demo['printer']): Promise<Demo> {
	if (!existsSync(fromRoot('dist/checks/pipeline.js')))
		throw new Error('dist/ is missing. Run: npm run build');
	const [hosts, vms] = [Object.keys(vmsByHost), Object.values(vmsByHost).flat()];
	printer.log(
		'starting',
		`Starting 3 controllers, and ${hosts.length} hosts in two racks with ${vms.length} VMs on shared storage.`,
	);
	const testbed = await openTestbed({
		vmsByHost,
		rack: hosts.filter((host) => host.startsWith('rack2-')),
		gossip: 'fast-controllers',
		hasFencing: true,
		hasAlerts: true,
		settings,
	});
	const { cloud } = testbed;
	const { networks } = cloud;
	const { masakari } = testbed.openstack;
	printer.log(
		'clusters_ready',
		`Each machine runs a real Consul agent on each network: ${networks.join(', ')}.`,
		{ networks, directory: cloud.dir },
	);
	printer.log('masakari_ready', 'The simulated OpenStack is up.', { url: masakari.url });
	printer.log(
		'plugins_installed',
		"The controllers' agents run hostmonitor, with fencing and alerts.",
	);
	const configFile = firstControllerConfigFile(cloud);
	const { settings: inUse } = await loadConfig(configFile);
	const { settings: defaults } = await loadConfig(configFile, (value) =>
		Object.fromEntries(Object.entries(value ?? {}).filter(([key]) => key !== 'confirm')),
	);
	const [gracePeriods, usual] = [gracePeriodsOf(inUse), gracePeriodsOf(defaults)];
	const range = (one: GracePeriods) => `${one.unreachableSeconds}-${one.partlyReachableSeconds} s`;
	printer.log(
		'settings',
		[
			`Simulated: OpenStack, VMs, BMCs, cables. Shortened: grace periods, ${range(usual)} to ${range(gracePeriods)}.`,
			'To fit this machine, TCP tests of hosts are off, and more hosts may fail in a row.',
		].join('\n'),
		{
			grace_seconds: gracePeriods.unreachableSeconds,
			default_grace_seconds: usual.unreachableSeconds,
		},
	);
	const expectations = trackNotifications(masakari);
	await untilControllersReady({ cloud, printer });
	const consul = observerOf(cloud);
	return {
		testbed,
		cloud,
		consul,
		masakari,
		expectations,
		printer,
		matrix: inUse.matrix,
		gracePeriods,
	};
}
