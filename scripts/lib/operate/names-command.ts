/** `hostmonitor names`: lists the hosts or pauses in KV. Shell completion runs it. */

import { UsageError } from '#core/errors.ts';
import { shellQuote } from '#core/messages/text.ts';
import { parseOptions } from '#core/run.ts';
import { readStored } from '#core/store.ts';
import { type Command, requireOneArgument } from '../cli/command.ts';
import { hostsInKv } from '../cli/host-arguments.ts';

/** Prints one name a line. The help does not list this command. */
export const names: Command = {
	usage: ['hosts|pauses'],
	summary: 'list names for shell completion',
	help: 'Lists the hosts or the pauses in KV, for shell completion.',
	run: async (call) => {
		const { values, positionals } = parseOptions(call.argv, {});
		const kind = requireOneArgument(positionals, 'hosts|pauses');
		if (kind !== 'hosts' && kind !== 'pauses')
			throw new UsageError(`${kind}: expected hosts or pauses`);
		const stored = await readStored(await call.open(call, values));
		const all =
			kind === 'hosts' ? hostsInKv(stored) : Object.keys(stored.paused?.value.pauses ?? {});
		// A node chooses its own name, and completion inserts it into a command line without quotes.
		const plain = [...all].filter((name) => shellQuote(name) === name);
		return { text: plain.sort().join('\n') };
	},
};
