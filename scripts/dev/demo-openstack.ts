#!/usr/bin/env tsx
/**
 * `npm run demo:openstack` shows a complete recovery on real OpenStack services, with a BMC for
 * each host. A host hangs, and its VM has to be evacuated to another host. The host returns to
 * service. Then a second host, whose nova-compute keeps running, loses first one network and then
 * another.
 *
 * Exits with 0 only if Nova shows each VM on the right host, and Masakari received exactly the
 * expected notifications. Needs root on Debian 12. Cleans up after itself, also on Ctrl-C.
 */

import { parseArgs } from 'node:util';
import { runOpenStackScenario } from './demo/openstack-scenario.ts';
import { setUpOpenStackDemo } from './demo/openstack-testbed.ts';
import { openPrinter, runMainAndExit } from './demo/terminal.ts';

const usage = `usage: npm run demo:openstack -- [--json] [--kept] [--more N]

  --json    print one JSON object per line
  --kept    use Consul's default gossip timing, as on existing clusters without consul.d/fast-gossip.json
  --more N  afterwards fail N more hosts, which lose power and hang in turn; 9 gives five timings of each`;

async function main(): Promise<number> {
	const boolean = { type: 'boolean' } as const;
	const { values } = parseArgs({
		options: {
			json: boolean,
			kept: boolean,
			more: { type: 'string' },
			help: boolean,
		},
	});
	if (values.help) {
		console.log(usage);
		return 0;
	}
	const extraFailures = Number(values.more ?? 0);
	if (!Number.isInteger(extraFailures) || extraFailures < 0)
		throw new Error(`--more ${values.more}: expected a whole number, 0 or more`);
	const demo = await setUpOpenStackDemo(openPrinter({ isJson: values.json ?? false }), {
		hasDefaultGossip: values.kept ?? false,
	});
	const isPassed = await runOpenStackScenario(demo, extraFailures);
	await demo.close();
	return isPassed ? 0 : 1;
}

runMainAndExit('demo:openstack', main);
