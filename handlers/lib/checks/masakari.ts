/** The work of `checks/masakari`, whose header lists its steps. */

import { refreshPermissionIfDue } from '../act/permission.ts';
import { autoReturnHosts, checkPartlyReturnedHosts } from '../act/return-host.ts';
import type { Context } from '../context.ts';
import { plan } from '../decide/plan.ts';
import type { MasakariIdentity } from '../io/openstack/keystone-client.ts';
import { textForPeers } from '../messages/findings.ts';
import type { Stored } from '../model/world.ts';
import { observeWithMasakari } from '../observe.ts';
import { checkOutput, passingTexts } from '../report/check-output.ts';
import {
	decideMasakariFindings,
	hostsInService,
	incidentsToLookUp,
	type NotificationLookUp,
	notifierFaults,
	unknownNotificationFindings,
} from '../report/masakari-check.ts';
import { masakariMetrics } from '../report/metrics.ts';
import { decideProtection } from '../report/protection.ts';
import type { CheckResult } from '../run.ts';
import type { Config } from '../schema/files/config.ts';
import { putNotifierFaults } from '../store.ts';

/** Reads from Masakari the status of each notification that KV records as accepted, by host. */
async function readNotificationStatuses(
	stored: Stored,
	{ masakari }: Context,
): Promise<Map<string, NotificationLookUp>> {
	const requests = incidentsToLookUp(stored).map(
		async ([host, { uuid }]): Promise<[string, NotificationLookUp]> => {
			return [host, uuid ? await masakari.readNotificationStatus(uuid) : { ok: false, gone: true }];
		},
	);
	return new Map(await Promise.all(requests));
}

/** `loadIdentity` reads this controller's credentials. It is called only if they are to be tested. */
export async function checkMasakari(
	context: Context,
	config: Pick<Config, 'kvPrefix' | 'autoReturnToService'>,
	loadIdentity: () => MasakariIdentity | null,
): Promise<CheckResult> {
	const { settings } = context;
	const world = await observeWithMasakari(context);
	const { stored, masakari: masakariFacts } = world;
	const isActing = settings.mode === 'act'; // mode `observe` allows no POST, not even a probe
	const requester = isActing && masakariFacts.ok ? loadIdentity() : null;
	const permission = requester && (await refreshPermissionIfDue(context, stored, requester));
	const configFindings = decideMasakariFindings(world, masakariFacts, permission);
	const notifyFaults = notifierFaults(configFindings);
	await putNotifierFaults(context, notifyFaults.map(textForPeers));
	const statuses = masakariFacts.ok
		? await readNotificationStatuses(stored, context)
		: new Map<string, NotificationLookUp>();
	const fitHosts = masakariFacts.ok ? hostsInService(world, masakariFacts) : [];
	const mayReturn = config.autoReturnToService && isActing;
	const blocked = mayReturn ? await autoReturnHosts(fitHosts, stored, context) : [];
	const others = fitHosts.filter(
		({ name }) => !blocked.some(({ host }) => host === name.toLowerCase()),
	);
	const returnFindings = [...blocked, ...(await checkPartlyReturnedHosts(others, stored, context))];
	const hosts = masakariFacts.ok ? [...masakariFacts.hosts.values()] : [];
	const segments = new Set(hosts.map(({ segment }) => segment));
	const healthyText = passingTexts.masakari(hosts.length, segments.size, isActing);
	const findings = [
		...unknownNotificationFindings(statuses, masakariFacts, stored, config.kvPrefix),
		...configFindings,
		...returnFindings,
	];
	return {
		findings,
		...checkOutput(findings, healthyText, 'hostmonitor validate --online'),
		metrics: () => masakariMetrics(masakariFacts, decideProtection(plan(world), notifyFaults)),
	};
}
