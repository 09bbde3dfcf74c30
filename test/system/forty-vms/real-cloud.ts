/** Starts what the stories share: OpenStack with three projects, and Consul with one or three controllers. */

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { after } from 'node:test';
import { openBmcs } from '#dev/testbed/bmcs.ts';
import { observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { startCloud } from '#test/support/consul/cloud.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import { passwordOf } from '#test/support/openstack/backends.ts';
import { type OpenStack, startOpenStack } from '#test/support/openstack/openstack.ts';
import { createCredential } from '#test/support/openstack/protect.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { addRabbitmqLogin } from '#test/support/openstack/real-rabbitmq.ts';
import { openNova } from '#test/support/openstack/with-consul.ts';
import { type LabSetup, projects, settingsOf } from './lab.ts';

/** Nova's power states. */
export const [running, shutDown] = ['1', '4'];

/** Makes the user `owner` a member of each project. Returns its tokens, by the projects' names and ids. */
async function addProjects({ rest, authUrl, issueToken }: OpenStack): Promise<Map<string, string>> {
	const create = async (kind: string, fields: object) => {
		const body = { [kind]: { domain_id: 'default', ...fields } };
		return textAt(await rest('POST', `${authUrl}/${kind}s`, body), kind, 'id');
	};
	const role = textAt(listAt(await rest('GET', `${authUrl}/roles?name=member`), 'roles')[0], 'id');
	const user = await create('user', { name: 'owner', password: passwordOf('owner') });
	const tokens = new Map<string, string>();
	for (const name of projects) {
		const id = await create('project', { name });
		await rest('PUT', `${authUrl}/projects/${id}/users/${user}/roles/${role}`);
		const token = await issueToken('owner', name);
		tokens.set(name, token).set(id, token);
	}
	return tokens;
}

export async function disableInNova({ rest, novaUrl }: OpenStack, host: string): Promise<void> {
	const headers = { 'openstack-api-version': 'compute 2.11' };
	await rest('PUT', `${novaUrl}/os-services/disable`, { host, binary: 'nova-compute' }, headers);
}

const closers: (() => Promise<void>)[] = [];
after(async () => {
	for (const close of closers.reverse()) await close();
});

/** With `ENGINES=3`, Masakari has three engines, of which one retries, as the manual recommends. */
const furtherEngines = Array.from({ length: Number(process.env['ENGINES'] ?? 1) - 1 }, () => ({
	process_unfinished_notifications_interval: -1,
}));

async function start(setup: LabSetup) {
	const { sources, spares, masakariWaitSeconds, moveTimeoutSeconds, controllers = 1 } = setup;
	const { segments = [] } = setup;
	const computes = [...sources, ...spares];
	const openstack = await startOpenStack({
		computes,
		masakariWaitSeconds,
		furtherEngines,
		segments,
		hostFailureOptions: { evacuate_all_instances: `${!setup.evacuatesOnlyMarked}` },
		hasDefaultNovaTimeouts: true,
		novaOptions: setup.migratesVms
			? { compute_driver: 'migrating_driver.MigratingDriver', max_concurrent_live_migrations: 10 }
			: { compute_driver: 'file_driver.FileDriver', allow_resize_to_same_host: 'true' },
		// Nova's API has one worker, which Masakari would otherwise ask about each VM every second.
		masakariOptions: { wait_period_after_evacuation: moveTimeoutSeconds, verify_interval: 4 },
	});
	closers.push(openstack.close);
	for (const host of segments.flatMap(({ reserved = [] }) => reserved))
		await disableInNova(openstack, host);
	const [{ imageId }, tokens] = [await openNova(openstack), await addProjects(openstack)];
	const settings = { ...settingsOf(setup), fencing: { mode: setup.fencing } };
	const cloudsFile = setup.evacuatesVms
		? await createCredential(openstack, { settings, hosts: sources })
		: openstack.cloudsFile;
	const env = { OS_CLIENT_CONFIG_FILE: cloudsFile };
	const cloud = await startCloud({ controllers, computes, gossip: 'default', env });
	closers.push(cloud.close);
	const [controller = assert.fail()] = cloud.controllers;
	const eventsFile = openstack.site.write('log/events.jsonl', '');
	const events = { run: ['/bin/sh', '-c', 'printf "%s\\n" "$(cat)" >>"$0"', eventsFile] };
	const rabbitmq = setup.deletesQueues && { rabbitmq: await addRabbitmqLogin(openstack.site) };
	/** The hosts whose nova-compute is frozen. Killing it would close its connections, which no power cut does. */
	const frozen = new Set<string>();
	const cutPower = async (host: string) => {
		const compute = openstack.service(`nova-compute-${host}`);
		await Promise.all([cloud.host(host).kill(), frozen.has(host) || compute.kill()]);
		bmcs.set(host, 'off');
		for (const id of readdirSync(openstack.site.path('state', host, 'guests')))
			openstack.site.write(`state/${host}/guests/${id}`, shutDown);
	};
	const bmcs = openBmcs(controller.dir, computes, (host, isOn) => {
		if (!isOn) void cutPower(host);
	});
	closers.push(async () => bmcs.close());
	const fencing = setup.fencing !== 'none' && { fencing: { mode: setup.fencing, file: bmcs.file } };
	for (const one of cloud.controllers)
		await cloud.install(one, {
			settings: { ...settings, ...fencing, ...rabbitmq, events, cache_dir: 'cache' },
		});
	const observer = observeCloud(cloud);
	await observer.untilCheckMatches(controller, healthyPipelinePattern(computes.length));
	return {
		openstack,
		cloud,
		controller,
		observer,
		imageId,
		tokens,
		eventsFile,
		bmcs,
		frozen,
		cutPower,
	};
}

export type RealCloud = Awaited<ReturnType<typeof start>>;

let started: Promise<RealCloud> | undefined;

/** Starts the cloud on the first call. */
export function openRealCloud(setup: LabSetup): Promise<RealCloud> {
	started ??= start(setup);
	return started;
}
