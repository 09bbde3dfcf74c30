/** `--keep`: the demo's cloud to play with. */

import { createInterface } from 'node:readline';
import { messageOf } from '../../../handlers/lib/errors.ts';
import { tableText } from '../../../scripts/lib/cli/tables.ts';
import { type Agent, consulBinary } from '../consul/agent.ts';
import { textOf } from './ledger.ts';
import { agentOf, commandOf, type Demo, hostmonitor } from './testbed.ts';

/** Many hosts may be reported within an hour: whoever plays would wait for the next hour otherwise. */
export const playSettings = { storm: { per_hour: 1000 } };

/** What may be typed; whatever comes of it is told. */
const orders = {
	'kill HOST [NETWORK]': 'its agents die, or the one on this network',
	'leave HOST [NETWORK]': 'they leave, as in a planned shutdown',
	'start HOST [NETWORK]': 'it is repaired, and those that do not run are started',
	'hostmonitor status': "the operator's command; without arguments it lists all that it can do",
};

const acts: Readonly<Record<string, (agent: Agent) => Promise<void>>> = {
	kill: (agent) => agent.kill(),
	leave: (agent) => agent.leave(),
	start: async (agent) => {
		if (agent.pid === undefined) await agent.start();
	},
};

/** Says how to look at the cloud and how to break it, and obeys until a signal ends this process. */
export async function keep(demo: Demo, exitCode: number): Promise<never> {
	const { cloud, masakari, teller } = demo;
	// Before the other listeners, to whom Ctrl-C is a failure.
	process.prependListener('SIGINT', () => process.exit(exitCode));
	const http = agentOf(cloud, cloud.hub);
	const places = {
		ui: `${http}/ui`,
		kv: `${consulBinary()} kv get -http-addr=${http} -recurse hostmonitor/`,
		masakari: `curl -s ${masakari.url}/notifications`,
		hostmonitor: commandOf(cloud).join(' '),
	};
	teller.heading('The cloud lives on until Ctrl-C. To look at it, from another terminal:');
	teller.note('kept', tableText(Object.entries(places)), places);
	teller.heading('To break it, type here:');
	teller.note('orders', tableText(Object.entries(orders)), orders);
	masakari.on('notification', (row) => {
		const fields = { notification: textOf(row), status: row.status };
		teller.tell('notification', `Masakari: ${textOf(row)}: ${row.status}`, fields);
	});
	for await (const line of createInterface({ input: process.stdin })) {
		const words = (line.match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''));
		if (words.length === 0) continue;
		teller.tell('obeyed', await obey(demo, words).catch(messageOf), { line });
	}
	return new Promise(() => {});
}

/** Does what was typed, and gives what there is to say of it. */
async function obey({ cloud, masakari }: Demo, words: readonly string[]): Promise<string> {
	const [order = '', name = '', network] = words;
	if (order === 'hostmonitor') return await hostmonitor(cloud, ...words.slice(1));
	const act = Object.hasOwn(acts, order) ? acts[order] : undefined;
	if (act === undefined) throw new Error(`there is no order "${order}"`);
	const host = cloud.host(name);
	// Masakari leaves a recovered host on maintenance until an operator clears that.
	if (order === 'start') masakari.clearMaintenance(name);
	await Promise.all((network ? [host.agent(network)] : host.agents).map(act));
	return `done: ${words.join(' ')}`;
}
