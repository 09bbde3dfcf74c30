/** What a host goes through in both demos, told when it is seen. */

import { isFailed } from '../../../handlers/lib/decide/host/state.ts';
import { messageOf } from '../../../handlers/lib/errors.ts';
import { linePattern } from '../../../handlers/lib/messages/findings.ts';
import type { Stored } from '../../../handlers/lib/model/world.ts';
import type { Cloud } from '../consul/cloud.ts';
import type { Fields, Lane, Teller } from './terminal.ts';
import {
	checkOf,
	hostmonitor,
	untilCheckSays,
	untilSerf,
	untilStored,
	uptimeAt,
} from './testbed.ts';

/** What the stations on a host's way are read from. */
export interface Scene {
	readonly cloud: Cloud;
	readonly teller: Teller;
	readonly confirmSeconds: number;
}

/** Takes a host's first network away; resolves when a controller says why it leaves that host alone. */
export async function cutNetwork({ cloud, teller }: Scene, host: string): Promise<Lane> {
	const { hub: network } = cloud;
	const text = `loses its ${network} network: its agent there is killed`;
	const lane = teller.lane(host, 'cut', text, { network });
	await cloud.host(host).agent(network).kill();
	await tellDetected({ cloud }, lane, [network]);
	const { controller, line } = await untilCheckSays(cloud, linePattern('left-alone', 1, host));
	lane.tell('left_alone', `${controller}: ${line}`, { controller, line });
	return lane;
}

/** Consul has called it critical on each of these networks. */
export async function tellDetected(
	{ cloud }: Pick<Scene, 'cloud'>,
	lane: Lane,
	networks = cloud.networks,
): Promise<void> {
	await Promise.all(networks.map((one) => untilSerf(cloud, one, lane.host, 'critical')));
	lane.tell('detected', `Consul has noticed: down on ${networks.join(', ')}`, { networks });
}

/** Every controller would recover it, by what it sees itself. */
export async function tellAgreed({ cloud }: Scene, lane: Lane): Promise<void> {
	const names = cloud.controllers.map(({ name }) => name);
	await untilStored(cloud, `${lane.host} due for every controller`, ({ views }) => {
		const opinions = names.map((name) => views[name]?.value.hosts[lane.host]);
		return opinions.every((opinion) => opinion && isFailed(opinion)) || undefined;
	});
	lane.tell('agreed', `all controllers agree: it is dead`, { controllers: names });
}

/**
 * Committed, then accepted by Masakari; gives the notification's id. The times are the controllers' own records: all
 * hosts share one clock here.
 */
export async function tellReported({ cloud }: Scene, lane: Lane): Promise<string> {
	const { host } = lane;
	const { controller, committed_at } = await untilStored(
		cloud,
		`an incident of ${host}`,
		({ incidents }) => {
			const attempt = incidents[host]?.value.attempt;
			// Until then it is being fenced.
			return attempt && attempt.number > 0 ? attempt : undefined;
		},
	);
	const committed = `it has stayed dead: ${controller} notes in KV that it tells Masakari`;
	lane.tell('committed', committed, { controller }, uptimeAt(committed_at));
	const { uuid, notified_at } = await untilStored(
		cloud,
		`a notification in the incident of ${host}`,
		({ incidents }) => {
			const { uuid, notified_at } = incidents[host]?.value ?? {};
			return uuid === undefined || notified_at === undefined ? undefined : { uuid, notified_at };
		},
	);
	const accepted = `Masakari has it: notification ${uuid}`;
	lane.tell('accepted', accepted, { uuid }, uptimeAt(notified_at));
	return uuid;
}

/** Every network has it back, and a controller has begun to wait for that to stand. */
export async function tellReturning(scene: Scene, lane: Lane): Promise<void> {
	const { cloud, confirmSeconds } = scene;
	const { host } = lane;
	await Promise.all(cloud.networks.map((one) => untilSerf(cloud, one, host, 'passing')));
	lane.tell('serf_passing', 'Consul has noticed: up on all networks');
	const controller = await untilStored(cloud, `${host} back in a view`, ({ views }) =>
		Object.keys(views).find((name) => {
			const opinion = views[name]?.value.hosts[host];
			return opinion && opinion.back !== null && !isFailed(opinion);
		}),
	);
	const text = `${controller} sees it back; that has to last for ${confirmSeconds} s, too`;
	lane.tell('returning', text, { controller });
}

const recordOf = ({ history }: Stored, host: string) =>
	Object.entries(history)
		.filter(([, { value }]) => value.name === host)
		.sort(([, a], [, b]) => b.value.closed_at - a.value.closed_at)[0];

/** Its incident is closed. */
export async function tellClosed({ cloud }: Scene, lane: Lane): Promise<void> {
	const { host } = lane;
	const { key, at } = await untilStored(cloud, `a closed incident of ${host}`, (stored) => {
		const [key, closed] = recordOf(stored, host) ?? [];
		if (!closed || stored.incidents[host]) return undefined;
		return { key, at: uptimeAt(closed.value.closed_at) };
	});
	lane.tell('closed', `its incident is closed, and in the history`, { key }, at);
}

/** Masakari has taken its STARTED, which it does only of a host that is off maintenance. */
export async function tellStarted({ cloud }: Scene, lane: Lane): Promise<void> {
	await untilStored(cloud, 'STARTED accepted in the history', (stored) => {
		const [, closed] = recordOf(stored, lane.host) ?? [];
		return closed?.value.started?.state === 'accepted' || undefined;
	});
	lane.tell('started', 'Masakari knows that it is back');
}

/** Tells what went wrong, what the controllers say of it, and all that Masakari was told. */
export async function tellFailure(
	{ cloud, teller }: Pick<Scene, 'cloud' | 'teller'>,
	error: unknown,
	notifications: readonly string[],
): Promise<false> {
	const causes = error instanceof Error && error.cause ? [messageOf(error.cause)] : [];
	const problems = [messageOf(error), ...causes];
	const facts = await diagnose(cloud);
	teller.heading('What the controllers say');
	teller.note('diagnostics', JSON.stringify(facts, null, 2), facts);
	teller.heading('FAILED');
	const told = `Masakari was told: ${notifications.join(', ') || 'nothing'}`;
	const text = [...problems, told].map((line) => `  ${line}`).join('\n');
	teller.note('result', text, { passed: false, problems, notifications });
	return false;
}

async function diagnose(cloud: Cloud): Promise<Fields> {
	const names = cloud.controllers.map(({ name }) => name);
	const checks = names.map(async (name) => {
		const said = checkOf(cloud, name).then(
			({ Status, Output }) => `${Status}: ${Output}`,
			messageOf,
		);
		return [name, await said] as const;
	});
	const status = await hostmonitor(cloud, 'status').catch(messageOf);
	return {
		checks: Object.fromEntries(await Promise.all(checks)),
		status: status.split('\n'),
		agents: Object.fromEntries(names.map((name) => [name, errorsOf(cloud, name)])),
	};
}

/** An agent logs a handler's bad end as an error; the last ones are enough. */
function errorsOf(cloud: Cloud, controller: string): string[] {
	const lines = cloud.host(controller).agent(cloud.hub).logs().split('\n');
	return lines.filter((line) => line.includes('[ERROR]')).slice(-5);
}
