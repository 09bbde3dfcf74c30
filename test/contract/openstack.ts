/** The real Masakari as the contract's tests want it. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../harness/eventually.ts';
import type { OpenStack } from '../harness/openstack/openstack.ts';
import { textAt } from '../harness/openstack/real-keystone.ts';
import { masakariRelease } from '../harness/openstack/real-masakari.ts';
import type { Service } from '../harness/openstack/service.ts';
import { openStage, plain, stubborn } from '../openstack/testbed.ts';
import { openTokens, showToken } from '../openstack/tokens.ts';
import type { Away, ContractServer } from './contract.ts';

const ends = ['finished', 'failed', 'ignored'];

/** The Masakari that all tests of this process share. */
export async function openContractServer(): Promise<ContractServer> {
	const { openstack } = await openStage();
	const { masakariUrl, rest, service, token } = openstack;
	const release = masakariRelease();
	if (release === 22) await answerAtOnce(openstack);
	const known = await token('monitor', 'service');
	return {
		url: masakariUrl,
		release,
		hasDate: release === 14,
		headers: { 'x-auth-token': known },
		plain,
		maintenance: 'maint',
		disabled: 'off1',
		stubborn,
		settled: async (uuid) => {
			const isOver = async () => {
				const found = await rest('GET', `${masakariUrl}/notifications/${uuid}`);
				return ends.includes(textAt(found, 'notification', 'status'));
			};
			await eventually(isOver, { timeoutMs: 60_000, what: `the end of ${uuid}` });
		},
		tokens: await openTokens(openstack),
		away: {
			engine: () => pause(service('masakari-engine')),
			broker: awayBy(service('rabbitmq')),
			keystone: awayBy(service('keystone')),
			// Keystone's is the same, but a token that is known needs none.
			database: async () => {
				await showToken(openstack, known);
				return awayBy(service('postgres'))();
			},
		},
		close: async () => {},
	};
}

// By default each POST waits for up to 5 s, and here are dozens.
async function answerAtOnce({ dir, service }: OpenStack): Promise<void> {
	const file = join(dir, 'conf/masakari/masakari.conf');
	const text = readFileSync(file, 'utf8');
	writeFileSync(file, text.replace('[DEFAULT]', '$&\nnotification_delay_max = 0'));
	await service('masakari-api').stop();
	await service('masakari-api').start();
}

// What is meant for it waits in the broker.
async function pause({ pid }: Service): Promise<() => Promise<void>> {
	if (pid === undefined) throw new Error('the engine does not run');
	process.kill(pid, 'SIGSTOP');
	return async () => void process.kill(pid, 'SIGCONT');
}

function awayBy(service: Service): Away {
	return async () => {
		await service.stop();
		return () => service.start();
	};
}
