/**
 * Compat 0.1.0: the commands `approve` and `simulate`, which are now called `recover` and
 * `explain`. Each prints the new name in its last line.
 */

import { UsageError } from '#core/base/errors.ts';
import { isHeldBy, isHeldByStormGates, liveViews } from '#core/decide/host/state.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { configPath, loadConfig } from '#core/io/config/load-config.ts';
import { healthText } from '#core/messages/text.ts';
import { isPattern } from '#core/model/host-match.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import { observeWithMasakari } from '#core/observe/observe.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import { knownHosts, resolveHosts } from '../cli/host-arguments.ts';
import { type Arguments, type Options, reasonOption } from '../cli/options.ts';
import { table } from '../cli/output.ts';
import { parseRequiredReason } from '../cli/override-arguments.ts';
import { parseHealthVector, runExplain } from './explain.ts';
import { requestRecovery } from './recover.ts';

/**
 * Whether `approve` may release this host. It only ever applied to hosts held by the storm gate.
 * `recover` goes further: it also releases hosts that left, that Consul lost, or whose power state
 * is in doubt.
 */
function mayApprove(host: string, { hosts, view }: Plan): boolean {
	const needsRecover = isHeldBy(view.hosts.get(host), 'drained', 'leaving', 'overdue', 'power');
	return hosts.get(host)?.verdict === 'recovery' && !needsRecover;
}

/** Returns the hosts that the storm gate (`together`) holds on any live controller. */
function heldByStormGate({ world, hosts }: Plan): string[] {
	const views = liveViews(world);
	return [...hosts.keys()].filter((host) =>
		views.some(([, view]) => isHeldByStormGates(view.hosts.get(host))),
	);
}

const approveOptions = {
	all: {
		replacesOperands: true,
		help: 'all hosts that are held by the limits on simultaneous and hourly failures',
	},
	yes: { help: 'proceed even if a host is up on some network and fencing is disabled' },
	reason: reasonOption,
} as const satisfies Options;

async function runApprove(
	call: Call,
	{ values, operands }: Arguments<typeof approveOptions>,
): Promise<Result> {
	if (values.all ? operands.length > 0 : operands.length === 0)
		throw new UsageError('expected either HOST or --all');
	if (operands.some(isPattern)) throw new UsageError('expected names or --all, and no pattern');
	const why = parseRequiredReason(values.reason);
	const currentPlan = plan(await observeWithMasakari(await call.open(call, values)));
	const known = knownHosts(currentPlan.world);
	const requested = values.all ? heldByStormGate(currentPlan) : resolveHosts(operands, known);
	const approved = requested.filter((host) => mayApprove(host, currentPlan));
	const notApproved = requested.filter((host) => !approved.includes(host));
	const lines = [
		...(requested.length === 0
			? ['No host is held because it failed at the same time as others.']
			: []),
		...(approved.length > 0 ? [await requestRecovery(approved, why, call, values)] : []),
		...notApproved.map(
			(host) =>
				`${host} is not approved, because that would not have it evacuated. To see why, run: hostmonitor explain ${host}`,
		),
		'approve is now called: hostmonitor recover HOST --reason "TEXT"',
	];
	return { output: lines };
}

/** Like `recover`, but only for failed hosts that the storm gate holds. */
export const approve = defineCommand({
	summary: 'the earlier name of recover',
	options: approveOptions,
	operands: { usage: 'HOST...', offers: 'hosts' },
	usage: ({ reason, yes, all }, operands) => [
		[operands, reason, `[${yes}]`],
		[all, reason, `[${yes}]`],
	],
	isAudited: true,
	help: [
		[
			'The earlier name of `hostmonitor recover`, for hosts that count as failed under the',
			'matrix. Use it only for hosts that are powered off. A host that left Consul gracefully,',
			'or whose BMC is in doubt, stays held.',
		],
	],
	run: runApprove,
});

const isHealthArgument = (arg: string) => arg.includes('=');

async function runSimulate(call: Call, { values, operands }: Arguments): Promise<Result> {
	const renameNotice = 'simulate is now called: hostmonitor explain HOST --if NETWORK=HEALTH';
	const hosts = operands.filter((arg) => !isHealthArgument(arg));
	if (hosts.length > 0) {
		const assumed = operands.filter(isHealthArgument);
		const { output } = await runExplain(call, {
			values: { ...values, ...(assumed.length > 0 && { if: assumed }) },
			operands: hosts,
		});
		return { output: [output, renameNotice] };
	}
	const { settings } = await loadConfig(configPath(values.config, call.env));
	const allUp = settings.networks.map((network) => `${network}=up`);
	const vector = parseHealthVector([...allUp, ...operands], settings);
	const verdict = decideVerdict(settings.matrix, vector);
	const rows = Object.entries({ vector: healthText(vector), verdict });
	return { output: [table(rows, ''), renameNotice] };
}

/** Like `explain`. Without a host, it prints the matrix's verdict for a vector. */
export const simulate = defineCommand({
	summary: 'the earlier name of explain',
	operands: { usage: '[HOST] [NETWORK=HEALTH...]', offers: 'hosts' },
	help: [
		[
			'The earlier name of `hostmonitor explain HOST --if NETWORK=HEALTH`. Without HOST it',
			"prints the matrix's verdict for these states, assuming that all other networks are up.",
		],
	],
	run: runSimulate,
});
