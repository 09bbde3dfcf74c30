/** `hostmonitor metrics`: what the checks leave in `metrics_dir`, for whoever collects it another way. */

import { plan } from '../../../handlers/lib/decide/plan.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { capacityMetrics } from '../../../handlers/lib/report/capacity-check.ts';
import { notifierFaults } from '../../../handlers/lib/report/masakari-check.ts';
import { decideMetrics, masakariMetrics } from '../../../handlers/lib/report/metrics.ts';
import { metricsText } from '../../../handlers/lib/report/prometheus.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import manifest from '../../../package.json' with { type: 'json' };
import { type Call, type Command, none } from '../cli/command.ts';
import { findMasakari } from '../cli/operator.ts';

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {});
	none(positionals);
	const operator = await call.open(call, values);
	const seen = await observeAll(operator);
	const world = (await operator.survey?.withoutStopped(seen)) ?? seen;
	const planned = plan(world);
	const protection = decideProtection(planned, notifierFaults(findMasakari(world, operator)));
	const room = operator.survey?.readRoomReport();
	const numbers = [
		...decideMetrics(planned, manifest.version),
		...masakariMetrics(world.masakari, protection),
		...(room ? capacityMetrics(room) : []),
	];
	return { text: metricsText(numbers) };
}

export const metrics: Command = {
	usage: [''],
	summary: 'hosts, networks and recoveries in numbers, for Prometheus',
	help:
		"Prints what this controller sees now in Prometheus' text format. If `metrics_dir` of\n" +
		'hostmonitor.yaml is set, each check writes its numbers there, for node_exporter, and also how\n' +
		'it ran: hostmonitor_check_*.',
	run,
};
