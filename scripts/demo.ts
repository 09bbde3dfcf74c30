#!/usr/bin/env tsx
/**
 * `npm run demo`: real Consul clusters on loopback with the plugin set of `dist/`, and a Masakari API. Hosts lose a
 * network, die, fall together, come back and are shut down. Exits 0 only if Masakari was told exactly what it should be
 * told. Leaves nothing behind, also on Ctrl-C.
 */
import { parseArgs } from 'node:util';
import { keep, playSettings } from '../test/harness/demo/keep.ts';
import { playStory } from '../test/harness/demo/story.ts';
import { openTeller, runDemo } from '../test/harness/demo/terminal.ts';
import { setUp } from '../test/harness/demo/testbed.ts';

const usage = `usage: npm run demo -- [--json] [--keep]

  --json  one JSON object a line
  --keep  leaves the cloud running, and says how to look at it and how to break it`;

async function main(): Promise<number> {
	const boolean = { type: 'boolean' } as const;
	const { values } = parseArgs({ options: { json: boolean, keep: boolean, help: boolean } });
	if (values.help) {
		console.log(usage);
		return 0;
	}
	const teller = openTeller(values.json ?? false);
	teller.heading(`hostmonitor tells OpenStack that a compute host is dead: quickly, and never by mistake.
A small cloud starts on this machine, which takes half a minute:`);
	const demo = await setUp(teller, values.keep ? playSettings : {});
	const code = (await playStory(demo)) ? 0 : 1;
	if (values.keep) await keep(demo, code);
	await demo.close();
	return code;
}

runDemo('demo', main);
