#!/usr/bin/env tsx
/**
 * `npm run demo:openstack`: the whole way on real OpenStack services, with a BMC for each host. A VM runs on a host, the
 * host dies, and its VM has to run elsewhere within a minute. The host returns to service. Then another one, whose
 * nova-compute lives, loses a network, and another.
 * Exits 0 only if Nova shows each VM where it must be, and Masakari was told exactly what it should.
 * Needs root on Debian 12. Leaves nothing behind, also on Ctrl-C.
 */
import { parseArgs } from 'node:util';
import { playFireDrill } from '../test/harness/demo/fire-drill.ts';
import { playWholeWay, setUpWholeWay } from '../test/harness/demo/openstack-story.ts';
import { openTeller, runDemo } from '../test/harness/demo/terminal.ts';

const usage = `usage: npm run demo:openstack -- [--json] [--kept] [--more N] | --drill

  --json    one JSON object a line
  --kept    as with agents that you keep: the controllers' lack consul.d/fast-gossip.json
  --more N  afterwards N more hosts lose their power or crash, in turn, and return
  --drill   only the fire drill of consul.d/ROOM.md`;

async function main(): Promise<number> {
	const boolean = { type: 'boolean' } as const;
	const { values } = parseArgs({
		options: {
			json: boolean,
			drill: boolean,
			kept: boolean,
			more: { type: 'string' },
			help: boolean,
		},
	});
	if (values.help) {
		console.log(usage);
		return 0;
	}
	const more = Number(values.more ?? 0);
	if (!Number.isInteger(more) || more < 0)
		throw new Error(`--more ${values.more}: expected a number`);
	const way = await setUpWholeWay(openTeller(values.json ?? false), {
		isKept: values.kept ?? false,
	});
	const isPassed = await (values.drill ? playFireDrill(way) : playWholeWay(way, more));
	await way.close();
	return isPassed ? 0 : 1;
}

runDemo('demo:openstack', main);
