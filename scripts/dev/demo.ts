#!/usr/bin/env tsx
/**
 * `npm run demo` starts real Consul clusters on loopback addresses, with the executables of `dist/` and
 * a simulated OpenStack, and tells the stories of `demo/scenario.ts`.
 *
 * Exits with 0 only if each ends as it should. Cleans up after itself, also on Ctrl-C, and leaves only
 * a status page in `.cache/`.
 */

import { parseArgs } from 'node:util';
import { runInteractively } from './demo/interactive.ts';
import { runScenario } from './demo/scenario.ts';
import { setUpDemo } from './demo/setup.ts';
import { openPrinter, runMainAndExit } from './demo/terminal.ts';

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
	printer.heading(`hostmonitor detects failed OpenStack hosts, powers them off ("fencing"), and tells Masakari to
restart their VMs elsewhere ("evacuation"). This demo shows four failures, in two minutes.`);
	const demo = await setUpDemo(printer);
	const exitCode = (await runScenario(demo)) ? 0 : 1;
	if (values.keep) await runInteractively(demo, exitCode);
	await demo.testbed.close();
	return exitCode;
}

runMainAndExit('demo', main);
