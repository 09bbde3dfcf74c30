/** `hostmonitor recover`: an operator's word in KV that hosts are dead. For 15 minutes it opens some gates. */

import { disksAtStake } from '../../../handlers/lib/decide/gates/disks.ts';
import { answeringAddress } from '../../../handlers/lib/decide/host/address.ts';
import { gracePeriodMs } from '../../../handlers/lib/decide/host/outage.ts';
import { isDeclaredOff } from '../../../handlers/lib/decide/host/recover-override.ts';
import { liveViews } from '../../../handlers/lib/decide/host/state.ts';
import { commonDigest, otherViews } from '../../../handlers/lib/decide/host/vote.ts';
import { isPattern } from '../../../handlers/lib/decide/network/host-match.ts';
import { holdsOn, type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { annotationKey } from '../../../handlers/lib/decide/recovery/annotations.ts';
import { InputError } from '../../../handlers/lib/errors.ts';
import { heldText, holdText } from '../../../handlers/lib/messages/holds.ts';
import { healthText } from '../../../handlers/lib/messages/text.ts';
import { verdictIfUp } from '../../../handlers/lib/model/matrix.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { timersMs } from '../../../handlers/lib/model/timers.ts';
import type { HostFacts, World } from '../../../handlers/lib/model/world.ts';
import { observe, observeAll } from '../../../handlers/lib/observe.ts';
import { findAddressChange } from '../../../handlers/lib/report/host-findings.ts';
import type { CommandResult } from '../../../handlers/lib/run.ts';
import { parseHostOverride } from '../../../handlers/lib/schema/kv/stored.ts';
import { parseDeclaredOff } from '../../../handlers/lib/schema/kv/stored-annotations.ts';
import {
	atLeastOne,
	type Call,
	type Command,
	nameHosts,
	parseReason,
	parseReasoned,
	say,
} from '../cli/command.ts';
import { findHosts, hostsIn } from '../cli/host-arguments.ts';
import { change, type Operator, onTrial } from '../cli/operator.ts';
import { diskLines } from './capacity.ts';

/** Networks on which this controller cannot see the host, and another one that can read them has it up. */
function upElsewhere({ host, vector }: HostFacts, world: World): string[] {
	const others = otherViews(world).map(([, { networks }]) => networks);
	return Object.keys(vector).filter((network) => {
		const isRead = others.some((networks) => networks[network] === null);
		return (
			vector[network] === 'unknown' && isRead && world.snapshots[network]?.up[host] !== undefined
		);
	});
}

/** Why a host is not to be recovered, although an operator says so; null if it may be. */
function refusalOf(facts: HostFacts, { view, world }: Plan, isOff = false): string | null {
	const { host, name, vector, verdict, agentless, incident } = facts;
	if (incident?.state === 'notified') {
		const { masakari_status = 'new', uuid } = incident;
		return `${name}: Masakari has been told already, and its recovery is ${masakari_status} (${uuid})`;
	}
	const instead = 'If its VMs are down all the same, power it off first';
	const { alive } = view.hosts[host]?.held ?? {};
	if (alive) return `${name} lives: ${alive}. ${instead}`;
	if (verdict === 'none') {
		return `${name} lives: ${healthText(vector, agentless)}, and the matrix leaves it alone. ${instead}`;
	}
	const parted = isOff ? undefined : answeringAddress(facts, world);
	if (parted) {
		const { text } = findAddressChange(facts, parted, world);
		return `${text}. If you have seen that ${name} has no power, add --is-off`;
	}
	const up = upElsewhere(facts, world);
	if (verdictIfUp(world.settings.matrix, vector, up) !== 'none') return null;
	return `${name} lives: other controllers see it up on ${up.join(', ')}. ${instead}`;
}

/** How long the command waits for a BMC, ms. */
const bmcMs = 5000;

/** What contradicts an operator who says that a host is off. */
async function readSignsOfPower(
	{ host, name, vector }: HostFacts,
	{ fence, settings }: Operator,
): Promise<string[]> {
	const up = Object.keys(vector).filter((network) => vector[network] === 'up');
	if (up.length > 0) return [`${name} is not off: it is up on ${up.join(', ')}`];
	const isOn = settings.fencing.mode !== 'none' && (await fence.status(host, bmcMs)).kind === 'on';
	return isOn
		? [`${name} is not off: its fence agent says on. If it is off, correct fencing.yaml`]
		: [];
}

/** Where a host still answers that is to be recovered: without fencing, nobody ends its VMs before they run elsewhere. */
function riskOf({ name, vector }: HostFacts, { fencing }: Settings): string | null {
	const up = Object.keys(vector).filter((network) => vector[network] === 'up');
	if (fencing.mode !== 'none' || up.length === 0) return null;
	return `${name} is up on ${up.join(', ')}: if its VMs run, they would run twice. Power it off first`;
}

/** With `vm_disks: ask`, the disks that a recovery gives up. The operator may have typed it because of another gate. */
function lossOf({ host, name }: HostFacts, world: World): string | null {
	if (!world.settings.holdsForDisks) return null;
	const unasked = { kind: 'disks-unknown', error: null } as const;
	const cause = world.vms?.has(host) ? disksAtStake(host, world) : unasked;
	return cause && `${name}: ${holdText(cause)}`;
}

/** From the word to Masakari: `confirm`, and the time until the next check has ended. */
function soonText({ vector }: HostFacts, settings: Settings, isOff: boolean): string {
	const steps = {
		none: 'Masakari is told',
		verify: 'its BMC is read, and then Masakari is told,',
		off: 'it is powered off, and then Masakari is told,',
	};
	return `${steps[isOff ? 'none' : settings.fencing.mode]} within ${Math.ceil(gracePeriodMs(vector, settings) / 1000) + 15} s`;
}

/** What comes next for a host that an operator wants recovered. */
function nextText(facts: HostFacts, planned: Plan): string {
	const { host, name } = facts;
	const { world } = planned;
	// The others have yet to hear of it.
	const holds = holdsOn(host, planned).filter(({ gate }) => gate !== 'outvoted');
	if (holds.length > 0) return `Not yet: ${heldText(name, holds)}`;
	if (liveViews(world).length === 0) return `${name}: nobody acts: no controller's check runs`;
	if (commonDigest(world) !== world.digest) {
		return `${name}: most controllers have another configuration than this one, and decide by theirs: compare what hostmonitor validate prints`;
	}
	return `${name}: ${soonText(facts, world.settings, isDeclaredOff(facts, world))}`;
}

/** Says `recover` of all these hosts or of none, and returns what comes next for each. */
export async function recoverHosts(
	words: readonly string[],
	why: string,
	call: Call,
	values: Parameters<Call['open']>[1] & {
		readonly yes?: boolean;
		readonly 'is-off'?: boolean;
		readonly 'dry-run'?: boolean;
	},
): Promise<string> {
	const operator = await call.open(call, values);
	const before = await observeAll(operator);
	const hosts = findHosts(words, hostsIn(before));
	const said = say(operator, call.env, why, timersMs.recoverLifetime);
	const sayIt = async (one: Operator) => {
		for (const host of hosts) {
			if (values['is-off']) {
				const note = { version: 1, who: said.who, why, at: said.at } as const;
				await change(one, annotationKey('said-off', host), parseDeclaredOff, () => note);
			}
			await change(one, `recover/${keyOf(host)}`, parseHostOverride, () => ({
				version: 1,
				...said,
			}));
		}
	};
	// With the word in KV the hosts are knocked at, too.
	const trial = onTrial(operator);
	await sayIt(trial);
	const planned = plan(await observe(trial, before));
	const facts = hosts.flatMap((host) => planned.hosts.get(host) ?? []);
	const refusals = facts.flatMap((one) => refusalOf(one, planned, values['is-off']) ?? []);
	if (values['is-off'] && refusals.length === 0) {
		const signs = await Promise.all(facts.map((one) => readSignsOfPower(one, operator)));
		refusals.push(...signs.flat());
	}
	if (refusals.length > 0) {
		throw new InputError([...refusals, 'Nothing was changed.'].join('\n'));
	}
	const risks = facts.flatMap((one) => riskOf(one, operator.settings) ?? []);
	const losses = facts.flatMap((one) => lossOf(one, planned.world) ?? []);
	const conditions = [
		...(risks.length > 0 ? ['you know that no VM runs there'] : []),
		...(losses.length > 0 ? ['those VMs may begin anew from their images'] : []),
	];
	const isSure = values.yes || values['dry-run'];
	if (conditions.length > 0 && !isSure) {
		const instead = `Nothing was changed. If ${conditions.join(', and ')}, add --yes`;
		throw new InputError([...risks, ...losses, instead].join('\n'));
	}
	if (words.some(isPattern) && !isSure) {
		throw new InputError(
			`That is ${hosts.join(', ')}.\nNothing was changed. If all of them are meant, add --yes`,
		);
	}
	nameHosts(hosts, why, call);
	await sayIt(operator);
	const disks = operator.config.vmDisks === 'local' ? diskLines('local') : losses;
	return [...disks, ...facts.map((one) => nextText(one, planned))].join('\n');
}

async function runRecover(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseReasoned(call.argv, {
		'dry-run': { type: 'boolean' },
		'is-off': { type: 'boolean' },
		yes: { type: 'boolean' },
	});
	const names = atLeastOne(positionals);
	return { text: await recoverHosts(names, parseReason(values.reason), call, values) };
}

/** The way out of every gate that only a person can open. */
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
