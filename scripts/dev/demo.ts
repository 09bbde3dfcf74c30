#!/usr/bin/env tsx
/**
 * `npm run demo` starts real Consul clusters on loopback addresses, with the plugin set of `dist/`
 * and an embedded Masakari API. One host crashes, one loses a network, and two crash at the same
 * time.
 *
 * Exits with 0 only if Masakari received exactly the expected notifications. Cleans up after
 * itself, also on Ctrl-C, and leaves only a status page in `.cache/`.
 */

import { parseArgs } from 'node:util';
import { interactiveSettings, runInteractively } from './demo/interactive.ts';
import { runScenario } from './demo/scenario.ts';
import { openPrinter, runMainAndExit } from './demo/terminal.ts';
import { setUpDemo } from './demo/testbed.ts';

const usage = `usage: npm run demo -- [--json] [--keep]

  --json  print one JSON object per line
  --keep  leave the cloud running afterwards, to inspect it and cause failures yourself`;

async function main(): Promise<number> {
	const boolean = { type: 'boolean' } as const;
	const { values } = parseArgs({ options: { json: boolean, keep: boolean, help: boolean } });
	if (values.help) {
		console.log(usage);
		return 0;
	}
	const printer = openPrinter({ isJson: values.json ?? false });
	printer.heading(`hostmonitor detects failed compute hosts and notifies Masakari, which evacuates their VMs.
This demo starts a small cloud on this machine, which takes about half a minute.`);
	const demo = await setUpDemo(printer, values.keep ? interactiveSettings : {});
	const exitCode = (await runScenario(demo)) ? 0 : 1;
	if (values.keep) await runInteractively(demo, exitCode);
	await demo.close();
	return exitCode;
}

runMainAndExit('demo', main);
