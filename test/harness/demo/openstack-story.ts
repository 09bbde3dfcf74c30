/** What happens in `npm run demo:openstack`: from a dead host to its VM elsewhere, and back into service. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { eventually } from '../eventually.ts';
import { type Bmc, startBmc, writeFencing } from '../fence/bmc.ts';
import { textAt } from '../openstack/real-keystone.ts';
import {
	computes,
	notificationsOf,
	type OpenStackCloud,
	startOpenStackCloud,
	textOfStored,
} from '../openstack/with-consul.ts';
import { type Seconds, tellSeconds, timed } from './seconds.ts';
import {
	cutNetwork,
	type Scene,
	tellAgreed,
	tellClosed,
	tellDetected,
	tellFailure,
	tellReported,
	tellReturning,
} from './stations.ts';
import type { Lane, Teller } from './terminal.ts';
import {
	configFileOf,
	hostmonitor,
	patienceMs,
	untilReady,
	untilSerf,
	untilStored,
	uptimeAt,
} from './testbed.ts';

/** A VM has to run again within this time after its host was killed, `confirm` included, seconds. */
const mostSeconds = 60;

/**
 * Plays all of it, and says whether each VM is where it must be, by exactly these notifications. Afterwards so many `more`
 * hosts die and return, one after the other.
 */
export async function playWholeWay(way: WholeWay, more: number): Promise<boolean> {
	try {
		const began = systemClock.uptime();
		const uuid = await showDeath(way, 'crashes');
		await showReturn(way);
		const other = await showLinks(way);
		const problems = await problemsOf(way, uuid, other);
		if (problems.length > 0) throw new Error(problems.join('; '));
		await succeed(way, systemClock.uptime() - began);
		if (more > 0) await playMore(way, more);
		tellSeconds(way.teller, way.deaths);
		return true;
	} catch (error) {
		const stored = await notificationsOf(way.openstack).catch(() => []);
		return await tellFailure(way, error, stored.map(textOfStored));
	}
}

/** Masakari takes no second death of a host within three minutes of the first, ms. */
const duplicateMs = 182_000;

async function playMore(way: WholeWay, more: number): Promise<void> {
	await showReturn({ ...way, killed: way.cut });
	// The one that has not died yet comes first.
	const turns = [...computes.slice(2), ...computes.slice(0, 2)];
	for (let round = 0; round < more; round++) {
		const killed = turns[round % turns.length] ?? way.killed;
		// Each host dies with one VM, so that the times compare.
		await way.nova.deleteAll();
		const { history } = await untilStored(way.cloud, 'the history', (stored) => stored);
		const told = Object.values(history).map(({ value }) =>
			value.name === killed ? (value.notified_at ?? 0) : 0,
		);
		await sleep(Math.max(0, Math.max(...told) + duplicateMs - Date.now()));
		const vm = await way.nova.boot(`vm-of-round-${round + 1}`, killed);
		await showDeath({ ...way, killed, vm }, round % 2 === 0 ? 'loses its power' : 'crashes');
		await showReturn({ ...way, killed });
	}
	const told = (await notificationsOf(way.openstack)).filter(({ event }) => event === 'STOPPED');
	if (told.length !== more + 2) throw new Error(`Masakari was told ${told.length} times`);
	const text = `Passed: ${more} more VMs ran again within ${mostSeconds} s each.`;
	way.teller.note('result', text, { passed: true, more });
}

/** What Nova and Masakari's database have is what counts, not what hostmonitor says of it. */
async function problemsOf(
	{ nova, vm, cutVm, killed, cut, openstack }: WholeWay,
	...uuids: readonly string[]
): Promise<string[]> {
	const moved = [await nova.vm(vm), await nova.vm(cutVm)];
	const misplaced = moved.filter(({ status, host }) => status !== 'ACTIVE' || host === cut);
	const stored = await notificationsOf(openstack);
	const expected = [`STOPPED ${killed}: finished`, `STOPPED ${cut}: finished`];
	const stopped = stored.filter(({ event }) => event === 'STOPPED');
	const isOurs = stopped.map(({ uuid }) => uuid).join() === uuids.join();
	const isKnown = stopped.map(textOfStored).join() === expected.join();
	return [
		...misplaced.map(({ id, status, host }) => `VM ${id} is ${status} on ${host}`),
		...(isOurs && isKnown ? [] : [`Masakari has ${stopped.map(textOfStored).join(', ')}`]),
	];
}

async function succeed(
	{ teller, openstack, vm, cutVm, nova }: WholeWay,
	seconds: number,
): Promise<void> {
	const notifications = (await notificationsOf(openstack)).map(textOfStored);
	const [{ host }, other] = await Promise.all([nova.vm(vm), nova.vm(cutVm)]);
	teller.heading("All that Masakari's database has:");
	const lines = [
		...notifications.map((text) => `  ${text}`),
		`vm-1 runs on ${host}, vm-2 on ${other.host}.`,
		`Passed in ${seconds.toFixed(0)} s.`,
	];
	const fields = { passed: true, notifications, host, seconds: Math.round(seconds) };
	teller.note('result', lines.join('\n'), fields);
}

/** Kills the host, and tells every station from there to its VM on another one; gives the notification. */
async function showDeath(way: WholeWay, how: 'crashes' | 'loses its power'): Promise<string> {
	const { teller, killed } = way;
	teller.heading(`${killed} ${how}. Its VM must run elsewhere, and nobody touches anything`);
	const act = 'its three agents and its nova-compute fall silent; + is the time since then';
	const stations: Seconds = new Map();
	way.deaths.set(how, [...(way.deaths.get(how) ?? []), stations]);
	const lane = timed(teller.lane(killed, 'kill', act, { how }), stations);
	await way.kill(killed);
	way.bmcs.get(killed)?.feed([]);
	if (how === 'loses its power') way.bmcs.get(killed)?.setPower('off');
	const [uuid, seconds] = await Promise.all([
		tellReported(way, lane),
		tellMoved(way, lane, way.vm),
		tellDetected(way, lane),
		tellAgreed(way, lane),
		tellForcedDown(way, lane),
	]);
	if (seconds > mostSeconds) throw new Error(`the VM ran again after ${seconds.toFixed(0)} s`);
	await tellEnd(way, lane, uuid);
	return uuid;
}

/** Its power is off, and Nova knows: both are in KV before Masakari is told. */
async function tellForcedDown({ cloud, bmcs }: WholeWay, lane: Lane): Promise<void> {
	const { host } = lane;
	const told = await untilStored(cloud, `${host} forced down`, ({ incidents }) => {
		const { fencing, nova } = incidents[host]?.value ?? {};
		const [proven, down] = [fencing?.proven_at, nova?.down_at];
		return proven === undefined || down === undefined ? undefined : { proven, down };
	});
	if (bmcs.get(host)?.power() !== 'off') throw new Error(`${host} was not powered off`);
	lane.tell('proven_off', 'its BMC has said three times that it is off', {}, uptimeAt(told.proven));
	lane.tell('forced_down', 'Nova is told that it is down (forced_down)', {}, uptimeAt(told.down));
}

/** Masakari's recovery is finished, and hostmonitor knows. */
async function tellEnd(way: WholeWay, lane: Lane, uuid: string): Promise<void> {
	const { rest, masakariUrl } = way.openstack;
	const last = await eventually(
		async () => {
			const answer = await rest('GET', `${masakariUrl}/notifications/${uuid}`);
			const status = textAt(answer, 'notification', 'status');
			return !['new', 'running', 'error'].includes(status) && status;
		},
		{ timeoutMs: patienceMs, everyMs: 300, what: `the end of ${uuid}` },
	);
	if (last !== 'finished') throw new Error(`Masakari's recovery ended ${last}`);
	lane.tell('ended', 'Masakari: finished, and the host is left on maintenance', { status: last });
	const { total } = await untilStored(way.cloud, 'all VMs in the incident', ({ incidents }) => {
		const { masakari_status, vms } = incidents[lane.host]?.value ?? {};
		return masakari_status === last && vms?.running === vms?.total ? vms : undefined;
	});
	lane.tell('followed', `hostmonitor: ${total} of ${total} VMs run again`, { uuid });
}

/** Gives the seconds until the VM runs elsewhere. */
async function tellMoved({ nova }: WholeWay, lane: Lane, vm: string): Promise<number> {
	const { to, beganAt, endedAt } = await nova.untilEvacuated(vm);
	lane.tell('evacuating', 'Nova evacuates the VM', {}, uptimeAt(beganAt));
	const { status, host } = await nova.vm(vm);
	if (status !== 'ACTIVE' || host !== to) throw new Error(`VM ${vm} is ${status} on ${host}`);
	lane.tell('vm_active', `Nova: the VM is ACTIVE on ${to}`, { vm, to }, uptimeAt(endedAt));
	return uptimeAt(endedAt) - lane.began;
}

/** Rounds of the check after `confirm` in which a host that was taken for a dead one would have been told. */
const roundsSeconds = 20;

/** A host whose nova-compute lives loses one network after the other; gives the notification of the second. */
async function showLinks(way: WholeWay): Promise<string> {
	await showManagement(way);
	return await showStorage(way);
}

async function showManagement(way: WholeWay): Promise<void> {
	const { cloud, teller, cut, confirmSeconds, openstack } = way;
	teller.heading(`${cut} loses its ${cloud.hub} network. Nothing may happen`);
	const lane = await cutNetwork(way, cut);
	// Nothing happens: there is no event to wait for.
	await sleep((confirmSeconds + roundsSeconds) * 1000);
	const told = (await notificationsOf(openstack)).filter(({ host }) => host === cut);
	if (told.length > 0) throw new Error(`Masakari was told ${told.map(textOfStored).join(', ')}`);
	lane.tell('not_told', 'Masakari was told nothing of it');
	await tellThere(way, lane);
	await cloud.host(cut).agent(cloud.hub).start();
	way.bmcs.get(cut)?.feed(way.pids(cut));
	await untilSerf(cloud, cloud.hub, cut, 'passing');
	lane.tell('serf_passing', 'its agent is started again');
}

async function showStorage(way: WholeWay): Promise<string> {
	const { cloud, teller, cut, cutVm } = way;
	const network = cloud.networks.at(-1) ?? cloud.hub;
	teller.heading(
		`${cut} loses its ${network} network; its nova-compute lives, until its power is cut`,
	);
	const lane = teller.lane(cut, 'cut', `its agent on ${network} falls silent`, { network });
	cloud.host(cut).agent(network).pause();
	const [uuid] = await Promise.all([
		tellReported(way, lane),
		tellMoved(way, lane, cutVm),
		tellDetected(way, lane, [network]),
		tellForcedDown(way, lane),
	]);
	await tellEnd(way, lane, uuid);
	return uuid;
}

async function tellThere({ nova, cutVm, cut }: WholeWay, { tell }: Lane): Promise<void> {
	const { status, host } = await nova.vm(cutVm);
	if (status !== 'ACTIVE' || host !== cut) throw new Error(`vm-2 is ${status} on ${host}`);
	tell('vm_stays', `Nova: vm-2 is ACTIVE on ${host}, where it was`);
}

/** Starts the host again, and returns it to service as an operator does. */
async function showReturn(way: WholeWay): Promise<void> {
	const { cloud, teller, killed, nova, bmcs } = way;
	teller.heading(`${killed} is repaired, and comes back`);
	const act = 'its power is on, its agents and its nova-compute run; + is the time since then';
	const lane = teller.lane(killed, 'start', act);
	bmcs.get(killed)?.setPower('on');
	await way.start(killed);
	bmcs.get(killed)?.feed(way.pids(killed));
	await tellReturning(way, lane);
	await tellClosed(way, lane);
	const said = await hostmonitor(cloud, 'return', killed);
	lane.tell('returned', `hostmonitor return ${killed}\n${said}`, { said: said.split('\n') });
	await nova.untilService(killed, 'enabled', 'up');
	const vm = await nova.boot(`new-on-${killed}`, killed);
	lane.tell('new_vm', 'Nova: a new VM is ACTIVE on it', { vm });
}

/** Where the whole way is shown, and whose. */
export interface WholeWay extends OpenStackCloud, Scene {
	/** The host that dies. */
	readonly killed: string;
	/** The VM that runs on it. */
	readonly vm: string;
	/** The host that loses networks, and its VM. */
	readonly cut: string;
	readonly cutVm: string;
	/** By host: a real IPMI BMC, on whose power the host's processes live. */
	readonly bmcs: ReadonlyMap<string, Bmc>;
	/** By how they died, the times of the hosts that have died so far. */
	readonly deaths: Map<string, readonly Seconds[]>;
}

const [killed, cut] = computes;

/** Starts all there is, and two VMs; what it starts also ends with this process. */
export async function setUpWholeWay(teller: Teller, { isKept = false } = {}): Promise<WholeWay> {
	const { tell } = teller;
	teller.heading('Set-up. OpenStack takes about a minute');
	const gossip = isKept ? 'default' : 'fast-controllers';
	const stage = await startOpenStackCloud({ gossip, waitSeconds: 0, novaDefaults: true });
	const { openstack, cloud, nova } = stage;
	const { address, dir } = openstack;
	const services = 'Keystone, Masakari, Nova, Placement, Glance, Neutron, RabbitMQ, PostgreSQL';
	const text = `real OpenStack at ${address}: ${services}\nlogs: ${dir}/log`;
	tell('openstack_ready', text, { address, directory: dir });
	tell('clusters_ready', `three Consul clusters: 3 controllers, and ${computes.join(', ')}`, {
		networks: cloud.networks,
		directory: cloud.dir,
	});
	const file = join(dir, 'fencing.yaml');
	const bmcs = new Map<string, Bmc>();
	for (const host of computes) {
		const bmc = await startBmc(undefined, 'STOP');
		bmc.feed(stage.pids(host));
		bmcs.set(host, bmc);
	}
	writeFencing(file, Object.fromEntries([...bmcs].map(([host, { options }]) => [host, options])));
	tell('bmcs_ready', 'a BMC for each host, which fence_ipmilan powers off');
	// The operator's command finds its cloud there, as the agents do.
	process.env['OS_CLIENT_CONFIG_FILE'] = openstack.cloudsFile;
	// On a fast machine the second host falls within two minutes of the first, which is another story.
	const storm = { at_once: 10, per_hour: 100 };
	await stage.configure({ storm, agent_probe: true, fencing: { mode: 'off', file } });
	tell('plugins_installed', 'the plugin set on the controllers; they know Masakari by clouds.yaml');
	const boots = [nova.boot('vm-1', killed), nova.boot('vm-2', cut)] as const;
	const [vm, cutVm] = await Promise.all([...boots, untilReady({ cloud, teller })]);
	const where = `vm-1 is ACTIVE on ${killed}, vm-2 on ${cut}`;
	tell('vms_active', `Nova: ${where}`, { vms: { [killed]: vm, [cut]: cutVm } });
	const config = await loadConfig(configFileOf(cloud));
	const confirmSeconds = config.settings.confirmMs / 1000;
	const close = async () => {
		await stage.close();
		for (const bmc of bmcs.values()) await bmc.close();
	};
	// All hosts share one kernel, which would answer for a process that was killed. One that is stopped is silent.
	const kill = async (host: string) => {
		for (const pid of stage.pids(host)) process.kill(pid, 'SIGSTOP');
	};
	const start = (host: string) => stage.kill(host).then(() => stage.start(host));
	return {
		...stage,
		kill,
		start,
		close,
		deaths: new Map(),
		teller,
		killed,
		vm,
		cut,
		cutVm,
		bmcs,
		confirmSeconds,
	};
}
