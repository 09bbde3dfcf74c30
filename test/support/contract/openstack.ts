/** Adapts the real Masakari to the contract tests. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
	hostsWithoutConsul,
	openTestbed,
	unrecoverableHost,
} from '#test/system/openstack/testbed.ts';
import { cacheTokenInMasakari, createContractTokens } from '#test/system/openstack/tokens.ts';
import { eventually } from '../eventually.ts';
import type { OpenStack } from '../openstack/openstack.ts';
import { textAt } from '../openstack/real-keystone.ts';
import { masakariRelease } from '../openstack/release.ts';
import type { Service } from '../openstack/service.ts';
import type { BeginOutage, ContractServer } from './contract.ts';

const finalStatuses = ['finished', 'failed', 'ignored'];

/** Returns the real Masakari that all tests of this process share. */
export async function openRealContractServer(): Promise<ContractServer> {
	const { openstack } = await openTestbed();
	const { masakariUrl, rest, service, issueToken } = openstack;
	const release = masakariRelease();
	if (release === 22) await disablePostDelay(openstack);
	const cachedToken = await issueToken('monitor', 'service');
	return {
		url: masakariUrl,
		release,
		hasDateHeader: release === 14,
		headers: { 'x-auth-token': cachedToken },
		ordinaryHosts: hostsWithoutConsul,
		maintenanceHost: 'maint',
		disabledSegmentHost: 'off1',
		unrecoverableHost,
		untilFinal: async (uuid) => {
			const isFinal = async () => {
				const found = await rest('GET', `${masakariUrl}/notifications/${uuid}`);
				return finalStatuses.includes(textAt(found, 'notification', 'status'));
			};
			await eventually(isFinal, { what: `the end of ${uuid}` });
		},
		tokens: await createContractTokens(openstack),
		outages: {
			engine: () => pauseEngine(service('masakari-engine')),
			broker: outageOf(service('rabbitmq')),
			keystone: outageOf(service('keystone')),
			// Keystone uses the same database server. A token that Masakari has cached works without it.
			database: async () => {
				await cacheTokenInMasakari(openstack, cachedToken);
				return outageOf(service('postgres'))();
			},
		},
		close: async () => {},
	};
}

// Release 22 delays each POST by up to 5 s by default, and these tests send dozens.
async function disablePostDelay({ dir, service }: OpenStack): Promise<void> {
	const file = join(dir, 'conf/masakari/masakari.conf');
	const text = readFileSync(file, 'utf8');
	writeFileSync(file, text.replace('[DEFAULT]', '$&\nnotification_delay_max = 0'));
	await service('masakari-api').stop();
	await service('masakari-api').start();
}

// Messages for the paused engine wait in the broker.
async function pauseEngine({ pid }: Service): Promise<() => Promise<void>> {
	if (pid === undefined) throw new Error('the engine does not run');
	process.kill(pid, 'SIGSTOP');
	return async () => void process.kill(pid, 'SIGCONT');
}

function outageOf(service: Service): BeginOutage {
	return async () => {
		await service.stop();
		return () => service.start();
	};
}
