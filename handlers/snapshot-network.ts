#!/usr/bin/env tsx
/**
 * Watch handler, `type=checks state=critical` of one network: reads that network live and brings
 * `networks/<network>` in the hub's KV up to it. Safe to run late, twice, or beside another run.
 */
import { openContext } from './lib/context.ts';
import { refreshSnapshot } from './lib/cycle.ts';
import { UsageError } from './lib/errors.ts';
import { drainStdin, parseOptions, runHandler } from './lib/run.ts';
import { parseChecks } from './lib/schema/answers/consul-answers.ts';

const limits = { lastPostSeconds: 0, fenceSeconds: 0, masakariMs: 0 };

void runHandler('snapshot-network', 20, async (run) => {
	// Validated, but only a hint: the network is read below.
	parseChecks(await drainStdin(process.stdin), 'stdin');
	const { values } = parseOptions(run.argv, { network: { type: 'string' } });
	const { network } = values;
	if (!network) throw new UsageError('--network NAME is missing');
	const context = await openContext(run, limits, values);
	const { settings } = context;
	if (!settings.networks.includes(network)) {
		const known = settings.networks.join(', ');
		throw new UsageError(`--network ${network}: the configuration has ${known}`);
	}
	await refreshSnapshot(context, network);
	return `${network}: its snapshot is up to date`;
});
