/** What happens in `npm run demo`, act by act. */

import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { linePattern } from '../../../handlers/lib/messages/findings.ts';
import { fixes } from '../../../handlers/lib/messages/text.ts';
import { textOf } from './ledger.ts';
import {
	cutNetwork,
	tellAgreed,
	tellClosed,
	tellDetected,
	tellFailure,
	tellReported,
	tellReturning,
	tellStarted,
} from './stations.ts';
import type { Lane } from './terminal.ts';
import {
	type Demo,
	hostmonitor,
	patienceMs,
	untilCheckSays,
	untilReady,
	untilSerf,
	untilStored,
} from './testbed.ts';

/** Plays all of it, and says whether Masakari was told exactly what it should be told. */
export async function playStory(demo: Demo): Promise<boolean> {
	const { ledger, masakari } = demo;
	const play = async () => {
		await untilReady(demo);
		const began = systemClock.uptime();
		await showOneDeath(demo);
		await showTwoDeaths(demo);
		await showReturn(demo);
		return systemClock.uptime() - began;
	};
	try {
		const seconds = await Promise.race([play(), ledger.broken]);
		const problems = ledger.problems();
		if (problems.length > 0) throw new Error(problems.join('; '));
		succeed(demo, seconds);
		return true;
	} catch (error) {
		return await tellFailure(demo, error, masakari.notifications.map(textOf));
	}
}

function succeed({ teller, masakari, cut }: Demo, seconds: number): void {
	const notifications = masakari.notifications.map(textOf);
	teller.heading('All that Masakari was told:');
	const lines = [
		...notifications.map((text) => `  ${text}`),
		`Nothing about ${cut}, which lost a network and was shut down as planned.`,
		`Passed in ${seconds.toFixed(0)} s. To break such a cloud yourself: npm run demo -- --keep`,
	];
	const fields = { passed: true, notifications, seconds: Math.round(seconds) };
	teller.note('result', lines.join('\n'), fields);
}

/** One host loses a network that its VMs do not need; another one dies. */
async function showOneDeath(demo: Demo): Promise<void> {
	const { teller, cut, killed } = demo;
	teller.heading(
		`1. Two hosts are in trouble. Only ${killed} is dead, and only it may be recovered`,
	);
	await Promise.all([cutNetwork(demo, cut), showDeath(demo)]);
}

async function showDeath(demo: Demo): Promise<void> {
	const { cloud, teller, ledger, killed } = demo;
	ledger.expect(`STOPPED ${killed}`);
	const lane = teller.lane(killed, 'kill', 'dies: its three agents are killed');
	await cloud.host(killed).kill();
	await Promise.all([tellDetected(demo, lane), tellAgreed(demo, lane), tellReported(demo, lane)]);
	await tellRecovered(demo, lane);
}

async function tellRecovered({ masakari }: Demo, lane: Lane): Promise<void> {
	const isOver = () =>
		masakari.notifications.some(({ host, status }) => {
			return host.name === lane.host && status === 'finished';
		});
	await masakari.waitFor(isOver, patienceMs);
	lane.tell('recovered', 'Masakari: finished. In a real cloud its VMs run elsewhere now');
}

/** Within this time after `confirm` a host is reported that nothing holds, seconds. */
const surelySeconds = 5;

/** Two hosts fall together. That may be their switch, so they are held until an operator has looked. */
async function showTwoDeaths(demo: Demo): Promise<void> {
	const { cloud, teller, ledger, pair, confirmSeconds } = demo;
	const names = pair.join(' and ');
	teller.heading(`2. ${names} fall, too. Are they dead, or is it a switch, and their VMs run on?`);
	const lanes = pair.map((host) => teller.lane(host, 'kill', 'its three agents are killed'));
	await Promise.all(pair.map((host) => cloud.host(host).kill()));
	const fell = await Promise.all(lanes.map((lane) => tellHeld(demo, lane)));
	const end = Math.max(...fell) + confirmSeconds + surelySeconds;
	// Nothing happens: there is no event to wait for.
	await sleep(Math.max(0, end - systemClock.uptime()) * 1000);
	const seconds = Math.floor(systemClock.uptime() - Math.min(...fell));
	teller.heading(
		`${seconds} s later nobody has told Masakari. An operator looks, and says: they are dead`,
	);
	ledger.expect(...pair.map((host) => `STOPPED ${host}`));
	const why = 'no power in their rack';
	const said = await hostmonitor(cloud, 'recover', ...pair, '--reason', why);
	const text = `$ hostmonitor recover ${pair.join(' ')} --reason "${why}"\n${said}`;
	teller.note('recover', text, { hosts: pair, said });
	await Promise.all(
		lanes.map(async (lane) => {
			await tellReported(demo, lane);
			await tellRecovered(demo, lane);
		}),
	);
}

/** Consul has noticed, and a controller's check says what holds it; gives the uptime at which it fell. */
async function tellHeld(demo: Demo, lane: Lane): Promise<number> {
	const { cloud } = demo;
	const { host } = lane;
	await tellDetected(demo, lane);
	const fell = await untilStored(cloud, `${host} held in a view`, ({ views }) => {
		const opinions = Object.values(views).map(({ value }) => value.hosts[host]);
		return opinions.find((opinion) => opinion && 'together' in opinion.held)?.fell ?? undefined;
	});
	// The lines of its neighbours name it, too. Only its own line has this command.
	const held = linePattern('held-by-together', undefined, fixes.recover({ name: host }));
	const { controller, line } = await untilCheckSays(cloud, held);
	lane.tell('held', `${controller}: ${line}`, { controller, line });
	return fell;
}

/** The dead host comes back while another one is shut down as planned. */
async function showReturn(demo: Demo): Promise<void> {
	const { teller, killed, cut } = demo;
	teller.heading(`3. ${killed} is repaired. ${cut} is shut down, and nothing may come of that`);
	await Promise.all([leave(demo), comeBack(demo)]);
}

async function leave({ cloud, teller, cut, confirmSeconds }: Demo): Promise<void> {
	await cloud.host(cut).agent(cloud.hub).start();
	await untilSerf(cloud, cloud.hub, cut, 'passing');
	const lane = teller.lane(cut, 'leave', 'is shut down: `consul leave` on its three agents');
	await cloud.host(cut).leave();
	await untilStored(cloud, `${cut} left in every snapshot`, ({ snapshots }) => {
		const has = (network: string) => snapshots[network]?.value.left[cut] !== undefined;
		return cloud.networks.every(has) || undefined;
	});
	lane.tell('left', 'every network knows that it left, and did not die');
	const seconds = lane.began + confirmSeconds + 2 * surelySeconds - systemClock.uptime();
	await sleep(Math.max(0, seconds) * 1000);
}

async function comeBack(demo: Demo): Promise<void> {
	const { cloud, masakari, teller, ledger, killed } = demo;
	ledger.expect(`STARTED ${killed}`);
	masakari.clearMaintenance(killed);
	const update = `openstack segment host update SEGMENT ${killed} --on_maintenance False`;
	const text = `comes back: its agents are started. An operator has run\n${update}`;
	const lane = teller.lane(killed, 'start', text);
	await cloud.host(killed).start();
	await tellReturning(demo, lane);
	await tellClosed(demo, lane);
	await tellStarted(demo, lane);
}
