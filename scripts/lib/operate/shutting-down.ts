/** `hostmonitor shutting-down`: what the agents' unit says while a controller shuts down. */

import { withShutdown } from '../../../handlers/lib/decide/host/shutdown.ts';
import { ConsulError } from '../../../handlers/lib/errors.ts';
import { isPoweredOff } from '../../../handlers/lib/model/incident.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { parseHostOverride } from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored } from '../../../handlers/lib/store.ts';
import { type Call, type Command, none } from '../cli/command.ts';
import { change } from '../cli/operator.ts';

/** The controller before this one may just have rebooted. A hub has a new leader within this time, seconds. */
const leaderSeconds = 12;

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {});
	none(positionals);
	const operator = await call.open(call, values);
	const { self, settings, clock } = operator;
	if (!settings.hosts.servers) return { text: `${self} is not monitored: nothing to do.` };
	const until = clock.uptime() + leaderSeconds;
	for (;;) {
		try {
			// A BMC may shut a host down in good order when it is told to cut its power.
			const { incidents } = await readStored(operator);
			if (isPoweredOff(incidents[self]?.value)) return { text: `${self} is being recovered.` };
			await change(operator, `maintenance/${keyOf(self)}`, parseHostOverride, (before) =>
				withShutdown(before, clock.now()),
			);
			return { text: `${self} is in maintenance until it is back.` };
		} catch (error) {
			if (!(error instanceof ConsulError) || clock.uptime() > until) throw error;
			await clock.sleep(500);
		}
	}
}

/** Keeps a controller that is a compute host from being recovered during its reboot. */
export const shuttingDown: Command = {
	usage: ['[--config FILE]'],
	summary: 'say that this controller is shut down in good order',
	help: [
		'The unit consul@.service runs this. If you start agents another way, run it before they stop for a',
		'shutdown. With `hosts: { servers: true }` this controller is then in maintenance, until its own check',
		'runs again. If it is not back after two hours, the check is critical.',
	].join('\n'),
	run,
};
