/**
 * A Linux guest with a Neutron port and a Cinder volume, judged as its customer would. The simulator has
 * neither, so these stories run only in the real lab.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadOperatorCloud } from '#cli/cli/operator-credentials.ts';
import { openBindingsReader } from '#cli/cli/vm-bindings.ts';
import type { AutoEvacuation } from '#core/model/incident.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import type { Customer } from '#test/support/guests/customer.ts';
import type { Monitoring } from '#test/support/guests/lab.ts';
import { runPrintedCommands } from '#test/support/guests/printed-commands.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openLab, type RealLab } from './real-lab.ts';
import { openStory, type Story } from './story.ts';

interface Setting {
	readonly monitoring: Monitoring;
	readonly notifications: number;
	/** How often the guest boots, the first time included. */
	readonly copies: number;
}

type CustomerStory = Story & { readonly lab: RealLab; readonly customer: Customer };

/** In the end the guest must answer. Its copies must have answered and written one after the other. */
function story(
	title: string,
	setting: Setting,
	play: (story: CustomerStory) => Promise<void>,
): void {
	void test(title, {
		timeout: 1_800_000,
		skip: process.env['LAB'] === 'simulated' || slow.skip,
	}, async (t) => {
		const lab = await openLab(t, setting);
		const { customer, ...guest } = await lab.bootLinuxGuest();
		const opened = openStory(t, lab, guest);
		await play({ ...opened, lab, customer });
		const endedAt = lab.now();
		await customer.untilAnswer('a last answer', ({ askedAt }) => askedAt > endedAt);
		assert.equal(customer.listCopies().length, setting.copies);
		const { copies, sawOtherWriter, lateWrites, lostWrites } = await opened.readDisk();
		assert.deepEqual(
			{ copies, sawOtherWriter, lateWrites, lostWrites },
			{ copies: setting.copies, sawOtherWriter: 0, lateWrites: 0, lostWrites: 0 },
		);
		assert.equal(await lab.countNotifications(), setting.notifications);
	});
}

const reported = { monitoring: 'power-off', notifications: 1, copies: 2 } as const;

story(
	'after an evacuation that has failed on its destination, the commands of restart-vms make the guest answer again',
	reported,
	async ({ t, lab, host, guest, customer, untilNotified, untilFinding, repair }) => {
		const { cloud } = lab;
		const others = cloud.hosts.filter(({ name }) => name !== host.name);
		await Promise.all(others.map(({ virtlogd }) => virtlogd.kill()));
		await host.losePower();
		// The first alert comes before Masakari's retry, during which the host has to stay off.
		await untilNotified('failed').finally(() =>
			Promise.all(others.map(({ virtlogd }) => virtlogd.start())),
		);
		// Nova's records do not show that these attempts have failed before they started a guest.
		await untilFinding('evacuated-twice');
		await cloud.controllers.hostmonitor(['acknowledge', host.name]);
		await repair();

		const { exitCode, all } = await lab.tryToRestartVms();
		assert.match(all, /has left a port on compute-\d and a volume on compute-\d/);
		assert.deepEqual([exitCode, await guest.readStatus()], [1, 'ERROR']);
		await runPrintedCommands(cloud, all);
		await customer.untilAnswersAgain();
		const cloudsFile = { OS_CLIENT_CONFIG_FILE: cloud.openstack.cloudsFile, OS_CLOUD: 'admin' };
		const readBindings = openBindingsReader(loadOperatorCloud(cloudsFile), t.signal);
		const bindings = await readBindings(/reboot --hard (\S+)/.exec(all)?.[1] ?? '');
		assert.deepEqual(bindings.ok && bindings.value.map(({ hosts }) => hosts), [
			[host.name],
			[host.name],
		]);
		await lab.restartVms();
	},
);

for (const [fault, fail] of [
	['crashes', (host: Story['host']) => host.hang()],
	['loses only storage', (host: Story['host']) => host.cut('storage')],
] as const) {
	story(
		`the guest of a host that ${fault} answers again at its address, from another host`,
		reported,
		async ({ host, guest, customer, untilEvent, repair }) => {
			await fail(host);
			await customer.untilAnswersAgain();
			assert.deepEqual([host.isOff(), host.countPowerOffs()], [true, 1]);
			await untilEvent('host-recovered', 'info');
			assert.notEqual(await guest.readHost(), host.name);
			await repair();
		},
	);
}

/** Longer than a host that loses only storage takes to be evacuated. */
const managementOutageMs = 150_000;

story(
	'the guest of a host that loses only management answers every request, and is not evacuated',
	{ monitoring: 'power-off', notifications: 0, copies: 1 },
	async ({ lab, host, guest, customer, untilFinding }) => {
		await lab.cloud.nets.cut(host.name, 'management');
		const endsAt = lab.now() + managementOutageMs;
		// From here on Nova would evacuate it, if it were asked to.
		await lab.untilService('enabled', 'down');
		await untilFinding('left-alone');
		await customer.untilAnswer('an answer late in the outage', ({ askedAt }) => askedAt > endsAt);
		await host.reconnect();
		await lab.returnToService();
		assert.deepEqual(
			[customer.countUnanswered(), host.countPowerOffs(), await guest.readHost()],
			[0, 0, host.name],
		);
	},
);

story(
	'the guest of a host that loses only its tenant link answers again after drain, without a reboot',
	{ monitoring: 'power-off', notifications: 0, copies: 1 },
	async ({ lab, host, guest, customer, untilEvent }) => {
		await lab.cloud.nets.cut(host.name, 'tenant');
		const { text } = await untilEvent('host-waits', 'critical');
		assert.match(text, new RegExp(`hostmonitor drain ${host.name} --reason`));
		const drainedAt = lab.now();
		assert.equal((await lab.runAsAdmin('drain', host.name, '--reason', 'link')).exitCode, 0);
		await customer.untilAnswer('an answer after the drain', ({ askedAt }) => askedAt > drainedAt);
		assert.ok(customer.countUnanswered() > 0);
		assert.notEqual(await guest.readHost(), host.name);

		await host.reconnect();
		await lab.until('the VM back on its host', async () => {
			const args = ['maintenance', '--clear', host.name, '--move-back'];
			return (await lab.runAsAdmin(...args)).exitCode === 0;
		});
		assert.deepEqual([await guest.readHost(), host.countPowerOffs()], [host.name, 0]);
		await lab.returnToService();
	},
);

story(
	'with start_vms: auto, the guest of a host that reboots quickly answers again from that host',
	{ monitoring: 'restarts', notifications: 0, copies: 2 },
	async ({ lab, host, guest, customer, untilEvent }) => {
		// A BMC that shows the power loss would have the host reported within seconds.
		host.setBmcSilent(true);
		await host.losePower();
		await lab.untilStored('the VM listed', (stored) => downVmsOn(host.name, stored).length === 1);
		await host.boot();
		host.setBmcSilent(false);
		await customer.untilAnswersAgain();
		await untilEvent('host-back', 'info');
		assert.equal(await guest.readHost(), host.name);
		await lab.returnToService();
	},
);

const evacuating = { ...reported, monitoring: 'evacuates' } as const;

/** Cuts the host's power while no other host takes VMs, until Masakari gives up. Returns a function that makes room. */
async function failWithoutRoom({ t, lab, host, untilNotified }: CustomerStory) {
	const { openstack, nova, hosts } = lab.cloud;
	const others = hosts.filter(({ name }) => name !== host.name);
	const makeRoom = async () => {
		for (const { name } of others) await nova.enableService(name);
	};
	t.after(makeRoom);
	for (const { name } of others) {
		const service = { host: name, binary: 'nova-compute' };
		await openstack.rest('PUT', `${openstack.novaUrl}/os-services/disable`, service);
	}
	await host.losePower();
	await untilNotified('failed');
	return makeRoom;
}

const untilAutoEvacuation = (
	{ lab, host }: CustomerStory,
	what: string,
	condition: (record: AutoEvacuation) => boolean,
) =>
	lab.untilStored(what, (stored) => {
		const record = stored.incidents[host.name]?.value.auto_evacuation;
		return record && condition(record) && record;
	});

story(
	'with evacuate_vms: auto, a guest for which there was no room answers again without a command',
	evacuating,
	async (story) => {
		const { host, guest, customer, untilEvent, repair } = story;
		const makeRoom = await failWithoutRoom(story);
		await untilAutoEvacuation(story, 'a round without room', (one) => one.failed_rounds > 0);
		await makeRoom();
		await customer.untilAnswersAgain();
		await untilEvent('host-recovered', 'info');
		assert.notEqual(await guest.readHost(), host.name);
		await repair();
	},
);

story(
	'a guest that has found no room is hard-rebooted once its host is back in service, and keeps its volume',
	evacuating,
	async (story) => {
		const { host, guest, customer, repair } = story;
		await failWithoutRoom(story);
		assert.equal(await guest.readStatus(), 'ERROR');
		await repair();
		await customer.untilAnswersAgain();
		assert.equal(await guest.readHost(), host.name);
	},
);

story(
	"while Cinder has kolla-ansible's service_type, evacuate_vms sends no evacuation, and a finding gives the remedy",
	evacuating,
	async (story) => {
		const { t, lab, customer, repair } = story;
		const { controllers, openstack, openCinder } = lab.cloud;
		const cinder = await openCinder();
		t.after(() => cinder.setServiceType());
		await cinder.setServiceType('volume');
		assert.match((await controllers.hostmonitor(['validate', '--online'])).all, /service_type/);
		await lab.until('the warning of the check masakari', async () =>
			/Cinder refuses.*service_type/.test(JSON.stringify((await lab.readStatus()).findings)),
		);

		const makeRoom = await failWithoutRoom(story);
		await makeRoom();
		const { error = '' } = await untilAutoEvacuation(story, 'a refusal', (one) => !!one.error);
		assert.match(error, /^not sent to Nova: Cinder answers 401/);
		const statuses =
			"select distinct status from migrations where migration_type = 'evacuation' and deleted = 0";
		assert.deepEqual(await openstack.sql('nova', statuses), [['error']]);

		await cinder.setServiceType();
		await customer.untilAnswersAgain();
		await repair();
	},
);
