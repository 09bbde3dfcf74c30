/** Commands of 0.1.0 that have another name today: approve, simulate. Each says today's word in its last line. */

import { liveViews } from '../../../handlers/lib/decide/host/state.ts';
import { isPattern } from '../../../handlers/lib/decide/network/host-match.ts';
import { type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { UsageError } from '../../../handlers/lib/errors.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { healthText } from '../../../handlers/lib/messages/text.ts';
import { decideVerdict } from '../../../handlers/lib/model/matrix.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, parseReason, parseReasoned } from '../cli/command.ts';
import { findHosts, hostsIn } from '../cli/host-arguments.ts';
import { explain, parseVector } from './explain.ts';
import { recoverHosts } from './recover.ts';

/**
 * Whether an approval is good for this host. It never reached further than to hosts that fell together, while `recover`
 * also has hosts recovered that left, that Consul lost, or whose BMC is in doubt.
 */
function mayApprove(host: string, { hosts, view }: Plan): boolean {
	const held = view.hosts[host]?.held ?? {};
	return hosts.get(host)?.verdict === 'recovery' && !('leaving' in held || 'power' in held);
}

/** Hosts that any living controller holds because they fell together. */
function heldTogether({ world, hosts }: Plan): string[] {
	const views = liveViews(world);
	return [...hosts.keys()].filter((host) =>
		views.some(([, view]) => view.hosts[host]?.held['together'] !== undefined),
	);
}

async function runApprove(call: Call): Promise<CommandResult> {
	const options = { all: { type: 'boolean' }, yes: { type: 'boolean' } } as const;
	const takesHosts = !call.argv.includes('--all');
	const { values, positionals } = parseReasoned(call.argv, options, { takesHosts });
	if (takesHosts !== positionals.length > 0) throw new UsageError('expected either HOST or --all');
	if (positionals.some(isPattern)) throw new UsageError('expected names or --all, and no pattern');
	const why = parseReason(values.reason);
	const planned = plan(await observeAll(await call.open(call, values)));
	const known = hostsIn(planned.world);
	const named = values.all ? heldTogether(planned) : findHosts(positionals, known);
	const approved = named.filter((host) => mayApprove(host, planned));
	const others = named.filter((host) => !approved.includes(host));
	const lines = [
		...(named.length === 0 ? ['No host is held because it fell together with others.'] : []),
		...(approved.length > 0 ? [await recoverHosts(approved, why, call, values)] : []),
		...others.map(
			(host) => `${host}: no approval would have it recovered: hostmonitor explain ${host}`,
		),
		'approve is now called: hostmonitor recover HOST --reason "TEXT"',
	];
	return { text: lines.join('\n') };
}

/** `recover`, for dead hosts that fell together. */
export const approve: Command = {
	usage: ['HOST... --reason "TEXT" [--yes]', '--all --reason "TEXT" [--yes]'],
	summary: 'the earlier name of recover',
	help: [
		'The earlier name of `hostmonitor recover`, for hosts that the matrix calls dead. A host that left',
		'its networks, or whose BMC is in doubt, stays held.',
		'',
		'  --all          every host that is held because it fell together with others',
		'  --yes          also if a network has the host up, and no fence agent powers it off',
		'  --reason "TEXT"  why, for whoever is on call',
	].join('\n'),
	run: runApprove,
};

const isHealth = (word: string) => word.includes('=');

async function runSimulate(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {});
	const renamed = 'simulate is now called: hostmonitor explain HOST --if NETWORK=HEALTH';
	if (!positionals.every(isHealth)) {
		const words = positionals.map((word) => (isHealth(word) ? `--if=${word}` : word));
		const argv = values.config === undefined ? words : [...words, `--config=${values.config}`];
		const { text } = await explain.run({ ...call, argv });
		return { text: `${text}\n${renamed}` };
	}
	const { settings } = await loadConfig(configPath(values.config, call.env));
	const well = settings.networks.map((network) => `${network}=up`);
	const vector = parseVector([...well, ...positionals], settings);
	const verdict = decideVerdict(settings.matrix, vector);
	return { text: `vector   ${healthText(vector)}\nverdict  ${verdict}\n${renamed}` };
}

/** `explain`; without a host, what the matrix says. */
export const simulate: Command = {
	usage: ['[HOST] [NETWORK=HEALTH...]'],
	summary: 'the earlier name of explain',
	help: [
		'The earlier name of `hostmonitor explain HOST --if NETWORK=HEALTH`. Without HOST it says what the',
		'matrix makes of these networks, while all others are up.',
	].join('\n'),
	run: runSimulate,
};
