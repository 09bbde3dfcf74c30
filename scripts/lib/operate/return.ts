/** `hostmonitor return`: a host that is back gets VMs again. */

import { returnToService } from '../../../handlers/lib/act/return-host.ts';
import { evaluateHost } from '../../../handlers/lib/decide/host/evaluate.ts';
import { InputError, PartlyError } from '../../../handlers/lib/errors.ts';
import { healthText } from '../../../handlers/lib/messages/text.ts';
import type { World } from '../../../handlers/lib/model/world.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, onlyOne } from '../cli/command.ts';
import { findHost, hostsIn } from '../cli/host-arguments.ts';
import type { Operator } from '../cli/operator.ts';

/** How often it is tried again, ms, and for how long. */
const [everyMs, longestMs] = [5000, 600_000];

const tell = (text: string) => void process.stdout.write(`${text}\n`);

/** Goes as far as it can; null if the host is in service, or what it waits for. An InputError is a refusal. */
async function tryOnce(host: string, world: World, operator: Operator): Promise<string | null> {
	const { name, vector, verdict, agentless } = evaluateHost(host, world);
	if (verdict !== 'none') {
		throw new InputError(`${name} is not back: ${healthText(vector, agentless)}. Start it first`);
	}
	const { masakari, stored } = world;
	if (!masakari?.ok) return `Masakari has to answer: ${masakari?.error}`;
	const known = masakari.hosts.get(host);
	if (known === undefined) throw new InputError(`${name} is in no failover segment of Masakari`);
	if (stored.incidents[host]) return 'the controllers have to see it well for a while';
	const tellOfHost = (text: string) => tell(`${name}: ${text}`);
	const next = await returnToService(known, stored, operator, tellOfHost, 'person');
	if (next.kind === 'refuse')
		throw new InputError(`${name} is not returned to service: ${next.why}`);
	return next.kind === 'wait' ? next.why : null;
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {});
	const name = onlyOne(positionals, 'HOST');
	const operator = await call.open(call, values);
	const { clock } = operator;
	const end = clock.uptime() + longestMs / 1000;
	let host: string | null = null;
	let said: string | null = null;
	for (;;) {
		const world = await observeAll(operator);
		host ??= findHost(name, hostsIn(world));
		const waits = await tryOnce(host, world, operator);
		if (waits === null) return { text: `${host} is in service: it gets VMs, and is recovered.` };
		if (clock.uptime() >= end) throw new PartlyError(`${host} is not in service yet: ${waits}`);
		if (waits !== said) tell(`${host}: waiting, ${waits}`);
		said = waits;
		await clock.sleep(everyMs);
	}
}

/** Undoes what a recovery has done to its host. */
export const returnHost: Command = {
	usage: ['HOST'],
	summary: 'give a host VMs again that was recovered and is back',
	help: [
		'Masakari disables a dead host in Nova and leaves it on maintenance. So it gets no VMs, and its next',
		'death is ignored. This undoes both, and forced_down, once nova-compute has removed the old copies of',
		'VMs that were moved. It waits for that for 10 minutes at most. A host that somebody disabled for',
		'another reason is refused. Said again, it does no harm.',
	].join('\n'),
	run,
};
