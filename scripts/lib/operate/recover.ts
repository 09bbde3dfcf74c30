/**
 * `hostmonitor recover`: stores an override in KV by which an operator declares hosts dead. For 15
 * minutes it opens the gates that a person may open.
 */

import { disksHold } from '../../../handlers/lib/decide/gates/disks.ts';
import { answeringOldAddress } from '../../../handlers/lib/decide/host/address.ts';
import { gracePeriodMs } from '../../../handlers/lib/decide/host/outage.ts';
import { isDeclaredOff } from '../../../handlers/lib/decide/host/recover-override.ts';
import { liveViews } from '../../../handlers/lib/decide/host/state.ts';
import { majorityDigest, otherViews } from '../../../handlers/lib/decide/host/vote.ts';
import { isPattern } from '../../../handlers/lib/decide/network/host-match.ts';
import { holdsOn, type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { annotationKey } from '../../../handlers/lib/decide/recovery/annotations.ts';
import { InputError } from '../../../handlers/lib/errors.ts';
import { causeText, heldByTemplate } from '../../../handlers/lib/messages/holds.ts';
import { healthText } from '../../../handlers/lib/messages/text.ts';
import { verdictIfUp } from '../../../handlers/lib/model/matrix.ts';
import { escapeForKey } from '../../../handlers/lib/model/names.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { timersMs } from '../../../handlers/lib/model/timers.ts';
import type { HostFacts, World } from '../../../handlers/lib/model/world.ts';
import { observe, observeWithMasakari } from '../../../handlers/lib/observe.ts';
import { addressChangeFinding, remedyFactsOf } from '../../../handlers/lib/report/host-findings.ts';
import type { CommandResult } from '../../../handlers/lib/run.ts';
import { parseHostOverride } from '../../../handlers/lib/schema/kv/stored.ts';
import { parseDeclaredOff } from '../../../handlers/lib/schema/kv/stored-annotations.ts';
import {
	type Call,
	type Command,
	createOverride,
	parseOptionsWithReason,
	parseRequiredReason,
	printResolvedHosts,
	requireHosts,
} from '../cli/command.ts';
import { knownHosts, resolveHosts } from '../cli/host-arguments.ts';
import { type OperatorContext, updateKvValue, withDryRunKv } from '../cli/operator.ts';
import { diskLossLines } from './capacity.ts';

/**
 * Returns the networks on which the host is `unknown` to this controller, but up in the snapshot of
 * a network that another controller can read.
 */
function networksUpElsewhere({ host, vector }: HostFacts, world: World): string[] {
	// A view's `networks` holds each network's read error, or null if it was read.
	const otherNetworkErrors = otherViews(world).map(([, { networks }]) => networks);
	return Object.keys(vector).filter((network) => {
		const isReadByOthers = otherNetworkErrors.some((errors) => errors[network] === null);
		return (
			vector[network] === 'unknown' &&
			isReadByOthers &&
			world.snapshots[network]?.up[host] !== undefined
		);
	});
}

/**
 * Returns why a host must not be recovered despite the operator's request, or null if it may be.
 */
function reasonToRefuse(
	facts: HostFacts,
	{ view, world }: Plan,
	{ hasIsOffOption = false } = {},
): string | null {
	const { host, name, vector, verdict, upDespiteConsul, incident } = facts;
	if (incident?.state === 'notified') {
		const { masakari_status = 'new', uuid } = incident;
		return `${name}: Masakari has been told already, and its recovery is ${masakari_status} (${uuid})`;
	}
	const advice = 'If its VMs are down all the same, power it off first';
	const { alive: aliveReason } = view.hosts[host]?.held ?? {};
	if (aliveReason) return `${name} lives: ${aliveReason}. ${advice}`;
	if (verdict === 'none') {
		return `${name} lives: ${healthText(vector, upDespiteConsul)}, and the matrix leaves it alone. ${advice}`;
	}
	const addressChange = hasIsOffOption ? undefined : answeringOldAddress(facts, world);
	if (addressChange) {
		const { text } = addressChangeFinding(facts, addressChange, world);
		return `${text}. If you have seen that ${name} has no power, add --is-off`;
	}
	const up = networksUpElsewhere(facts, world);
	if (verdictIfUp(world.settings.matrix, vector, up) !== 'none') return null;
	return `${name} lives: other controllers see it up on ${up.join(', ')}. ${advice}`;
}

/** How long the command waits for a BMC. */
const bmcTimeoutMs = 5000;

/**
 * Returns evidence against `--is-off`: the host is up on a network, or its BMC reports power on.
 */
async function readSignsOfPower(
	{ host, name, vector }: HostFacts,
	{ fence, settings }: OperatorContext,
): Promise<string[]> {
	const up = Object.keys(vector).filter((network) => vector[network] === 'up');
	if (up.length > 0) return [`${name} is not off: it is up on ${up.join(', ')}`];
	const isOn =
		settings.fencing.mode !== 'none' && (await fence.readPower(host, bmcTimeoutMs)).kind === 'on';
	return isOn
		? [`${name} is not off: its fence agent says on. If it is off, correct fencing.yaml`]
		: [];
}

/**
 * Warns if the host is still up on a network and fencing is `none`. Nothing would then stop its VMs
 * before they are started elsewhere.
 */
function duplicateVmWarning({ name, vector }: HostFacts, { fencing }: Settings): string | null {
	const up = Object.keys(vector).filter((network) => vector[network] === 'up');
	if (fencing.mode !== 'none' || up.length === 0) return null;
	return `${name} is up on ${up.join(', ')}: if its VMs run, they would run twice. Power it off first`;
}

/**
 * With `vm_disks: ask`, warns of the local disks that a recovery would lose. The operator may have
 * run `recover` because of another gate, and be unaware of them.
 */
function diskLossWarning({ host, name }: HostFacts, world: World): string | null {
	if (!world.settings.holdsForDisks) return null;
	const notQueried = { kind: 'disks-unknown', error: null } as const;
	const cause = world.vms?.has(host) ? disksHold(host, world) : notQueried;
	return cause && `${name}: ${causeText(cause)}`;
}

/**
 * Describes the next steps, and estimates when Masakari is notified: after the grace period, plus
 * 15 s for the next check to finish. Fencing and Nova's heartbeat timeout can add to that.
 */
function nextStepsText(
	{ vector }: HostFacts,
	settings: Settings,
	{ skipsFencing }: { readonly skipsFencing: boolean },
): string {
	const stepsByFencingMode = {
		none: 'Masakari is told',
		verify: 'its BMC is read, and then Masakari is told,',
		off: 'it is powered off, and then Masakari is told,',
	};
	return `${stepsByFencingMode[skipsFencing ? 'none' : settings.fencing.mode]} within ${Math.ceil(gracePeriodMs(vector, settings) / 1000) + 15} s`;
}

/** Describes what happens next to a host that has the override. */
function whatHappensNextText(facts: HostFacts, currentPlan: Plan): string {
	const { host, name } = facts;
	const { world } = currentPlan;
	// Ignore the vote: the other controllers have not seen the override yet.
	const holds = holdsOn(host, currentPlan).filter(({ gate }) => gate !== 'outvoted');
	if (holds.length > 0)
		return `Not yet: ${heldByTemplate.text({ ...remedyFactsOf(facts, world), holds, dead: true })}`;
	if (liveViews(world).length === 0) return `${name}: nobody acts: no controller's check runs`;
	if (majorityDigest(world) !== world.digest) {
		return `${name}: most controllers have another configuration than this one, and decide by theirs: compare what hostmonitor validate prints`;
	}
	return `${name}: ${nextStepsText(facts, world.settings, { skipsFencing: isDeclaredOff(facts, world) })}`;
}

/**
 * Stores the override for all of these hosts, or for none if any is refused. Returns what happens
 * next to each.
 */
export async function requestRecovery(
	hostArguments: readonly string[],
	why: string,
	call: Call,
	values: Parameters<Call['open']>[1] & {
		readonly yes?: boolean;
		readonly 'is-off'?: boolean;
		readonly 'dry-run'?: boolean;
	},
): Promise<string> {
	const operator = await call.open(call, values);
	const observed = await observeWithMasakari(operator);
	const hosts = resolveHosts(hostArguments, knownHosts(observed));
	const override = createOverride(operator, call.env, why, timersMs.recoverLifetime);
	const storeOverrides = async (target: OperatorContext) => {
		for (const host of hosts) {
			if (values['is-off']) {
				const annotation = { version: 1, who: override.who, why, at: override.at } as const;
				await updateKvValue(
					target,
					annotationKey('said-off', host),
					parseDeclaredOff,
					() => annotation,
				);
			}
			await updateKvValue(target, `recover/${escapeForKey(host)}`, parseHostOverride, () => ({
				version: 1,
				...override,
			}));
		}
	};
	// Evaluate a dry run first. With the override in its KV, the observation also probes these hosts.
	const dryRun = withDryRunKv(operator);
	await storeOverrides(dryRun);
	const currentPlan = plan(await observe(dryRun, observed));
	const facts = hosts.flatMap((host) => currentPlan.hosts.get(host) ?? []);
	const refusals = facts.flatMap(
		(hostFacts) =>
			reasonToRefuse(hostFacts, currentPlan, { hasIsOffOption: values['is-off'] ?? false }) ?? [],
	);
	if (values['is-off'] && refusals.length === 0) {
		const signs = await Promise.all(
			facts.map((hostFacts) => readSignsOfPower(hostFacts, operator)),
		);
		refusals.push(...signs.flat());
	}
	if (refusals.length > 0) {
		throw new InputError([...refusals, 'Nothing was changed.'].join('\n'));
	}
	const duplicateVmWarnings = facts.flatMap(
		(hostFacts) => duplicateVmWarning(hostFacts, operator.settings) ?? [],
	);
	const diskLossWarnings = facts.flatMap(
		(hostFacts) => diskLossWarning(hostFacts, currentPlan.world) ?? [],
	);
	const conditions = [
		...(duplicateVmWarnings.length > 0 ? ['you know that no VM runs there'] : []),
		...(diskLossWarnings.length > 0 ? ['those VMs may begin anew from their images'] : []),
	];
	const isConfirmed = values.yes || values['dry-run'];
	if (conditions.length > 0 && !isConfirmed) {
		const advice = `Nothing was changed. If ${conditions.join(', and ')}, add --yes`;
		throw new InputError([...duplicateVmWarnings, ...diskLossWarnings, advice].join('\n'));
	}
	if (hostArguments.some(isPattern) && !isConfirmed) {
		throw new InputError(
			`That is ${hosts.join(', ')}.\nNothing was changed. If all of them are meant, add --yes`,
		);
	}
	printResolvedHosts(hosts, why, call);
	await storeOverrides(operator);
	const disks = operator.config.vmDisks === 'local' ? diskLossLines('local') : diskLossWarnings;
	return [...disks, ...facts.map((hostFacts) => whatHappensNextText(hostFacts, currentPlan))].join(
		'\n',
	);
}

async function runRecover(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptionsWithReason(call.argv, {
		'dry-run': { type: 'boolean' },
		'is-off': { type: 'boolean' },
		yes: { type: 'boolean' },
	});
	const names = requireHosts(positionals);
	return { text: await requestRecovery(names, parseRequiredReason(values.reason), call, values) };
}

/** Overrides the gates that have `isOpenedByRecover`. */
export const recover: Command = {
	usage: ['HOST... --reason "TEXT" [--is-off] [--yes] [--dry-run]'],
	summary: 'say that hosts are dead, and have them recovered',
	help: [
		'For dead hosts that are not recovered because they fell together, left their networks, are seen',
		'otherwise by other controllers, or are lost to Consul. Be sure: a host that lives gets a second copy',
		'of its VMs. It is refused while the matrix leaves the host alone, or its address answers: power the',
		'host off first. The word holds for 15 minutes, or until Masakari has been told. Pauses, maintenance',
		'and what Masakari refuses still hold the host, and are named.',
		'',
		'  --is-off       you have seen that it has no power: the proof, where its BMC does not answer',
		'  --yes          also for a pattern such as "rack1-*", or if a network has the host up, and no fence agent powers it off,',
		'                 or if VMs would lose their disks (vm_disks: ask)',
		'  --reason "TEXT"  why, for whoever is on call',
		'  --dry-run      only say what would happen',
	].join('\n'),
	run: runRecover,
};
