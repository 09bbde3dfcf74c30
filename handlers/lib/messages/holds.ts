/**
 * Messages about holds: why a failed host is not evacuated, what the operator can do about it, and
 * what an open gate means. A held host's message is its state, then its causes, then one remedy.
 */

import type { HeldHostFacts } from '../model/finding.ts';
import type { Cause, Causes, GateName, Hold } from '../model/hold.ts';
import { reasons } from './reasons.ts';
import {
	ambiguousName,
	clearOnMaintenanceText,
	clockOffsetText,
	evacuateByHandText,
	fixes,
	lostNetworksText,
	type Message,
	nameListText,
	networksText,
	overrideText,
	pauseText,
	refusedName,
	shellQuote,
	shorten,
	timeText,
	unreadableKeyAdvice,
} from './text.ts';

/**
 * The facts about a held host that its remedy depends on. `only`: it is partly reachable, and these
 * are the networks on which it is not up. `gone`: `forget` would accept it. `answers`: something
 * answers at its address. `dead` is false if it has not really failed.
 */
type HeldHost = Pick<HeldHostFacts, 'name' | 'only' | 'gone' | 'answers'> & { dead?: boolean };

interface CauseTemplate<Facts> {
	/** A clause that completes "Not evacuated: …", without advice. Views in KV store it. */
	readonly cause: (facts: Facts) => string;
	/** Whole sentences that say what to do. */
	readonly remedy: (hold: Facts & Pick<Hold, 'gate'>, host: HeldHost) => Message;
	/** Replaces "Not evacuated" where an evacuation may be under way. */
	readonly effect?: string;
}

const advice = (text: string): Message => ({ fix: null, text });

/** Advice that ends with a command. The last sentence of `lead` is the command's condition. */
const command = (lead: string, fix: string): Message => ({ fix, text: `${lead}, run: ${fix}` });

/** Whether the host is up on all networks, so that its hold is only a forecast. */
const isHealthy = ({ dead, only }: HeldHost): boolean =>
	dead === false || (only !== undefined && Object.keys(only).length === 0);

/**
 * Advises `recover` after `lead`, unless the host may be running: its VMs would then run twice.
 * A partly reachable host should get its networks back, or else be powered off first; `proviso` is
 * a further condition for that. `ifPartlyReachable` replaces this advice.
 */
function recoverRemedy(
	host: HeldHost,
	lead: string,
	{ fix = fixes.recover(host), ifPartlyReachable = '', proviso = '' } = {},
): Message {
	const { name, only, answers, gone } = host;
	if (isHealthy(host)) return advice('An operator would have to decide.');
	if (only) {
		const repair = `Repair ${networksText(Object.keys(only))}.`;
		// A power-off alone may not end the hold. `fix` stays null, because the host is still running.
		const lastResort = `Only if that is impossible${proviso}, power ${name} off and, once it is off, run: ${fix}`;
		return advice(ifPartlyReachable || `${repair} ${lastResort}`);
	}
	if (!answers) return command(lead, fix);
	const inUse =
		'Its address still answers: either it was renamed, or it is down and another machine has the address (see address-taken in the runbook).';
	return gone
		? command(`${inUse} Only if it was renamed or has no VMs left`, fixes.forget(host))
		: advice(`${inUse} Look for that address in consul members.`);
}

/**
 * The remedy for a BMC in doubt, which starts with `check`. It also suits a partly reachable host,
 * which is fenced first.
 */
function bmcRemedy(check: string, host: HeldHost): Message {
	if (isHealthy(host)) return advice(check);
	const lead = `${check} Only if the BMC is the right one, ${host.name} has really failed, and you accept a power-off through that BMC`;
	return host.only ? command(lead, fixes.recover(host)) : recoverRemedy(host, lead);
}

/** A BMC that is on again holds its host only after a power-off. Other doubts also arise without. */
const powerOffWarning = (doubt: string): string =>
	`hostmonitor ${doubt === reasons.bmcOnAgain ? 'had' : 'may have'} sent it a power-off. If fencing.yaml names the wrong BMC, that hit another host: check this first.`;

/** The remedy for a host's name. Its agents can be reconfigured only while it is running. */
const renameRemedy = (rename: string, host: HeldHost): Message =>
	advice(
		isHealthy(host) || host.only
			? rename
			: `${evacuateByHandText(host.name)} Once it runs again: ${rename}`,
	);

const diskLossRemedy = (_: unknown, host: HeldHost): Message =>
	recoverRemedy(
		host,
		'Repair the host to keep the data. Only if it is powered off and you accept losing the data',
		{ proviso: ' and you accept losing the data' },
	);

/** Warns of a hold that ends by itself. It comes first in a remedy, because a long text is cut. */
const holdEndText = (when: string, { name }: HeldHost): string =>
	`This hold ends ${when}; ${name} may then be powered off or evacuated, even if running. hostmonitor maintenance prevents that.`;

/** The advice for a partly reachable host whose hold ends by itself. */
const expiringHoldText = (when: string, host: HeldHost): string =>
	`${holdEndText(when, host)} Repair ${networksText(Object.keys(host.only ?? {}))}.`;

const firstNamesText = (names: readonly string[]): string =>
	`${names.slice(0, 3).join(', ')}${names.length > 3 ? ' and others' : ''}`;

/** What a BMC's reading says about hosts that failed together. `nothing`: it did not answer. */
const stormReadingTexts = {
	unread: 'which looks like a switch failure',
	on: 'and its BMC reports power on, which looks like a switch failure',
	off: 'and its BMC reports power off, which counts as proof only after 5 min',
	nothing: 'and its BMC does not answer',
};

const stormText = ({ others, power }: Causes['fell-together']): string =>
	`at about the same time as ${firstNamesText(others)}, ${stormReadingTexts[power ?? 'unread']}`;

const causeTemplates: { readonly [Kind in keyof Causes]: CauseTemplate<Causes[Kind]> } = {
	stored: {
		cause: ({ text }) => text,
		// Only the gate is known. For `power` that is enough, since all its causes have one remedy.
		remedy: (hold, host) =>
			hold.gate === 'power'
				? bmcRemedy(powerOffWarning(hold.text), host)
				: command('For its current state', fixes.explain(host)),
	},
	'key-unreadable': {
		cause: ({ key, error }) => `the KV key ${key} cannot be parsed (${error})`,
		remedy: ({ key }) =>
			advice(
				`With the default kv_prefix, its path is hostmonitor/${key}. ${unreadableKeyAdvice(key)}`,
			),
	},
	'key-too-new': {
		cause: ({ key, error }) => `a newer release wrote the KV key ${key} (${error})`,
		remedy: () => advice('Upgrade this controller. Do not delete the key.'),
	},
	paused: {
		cause: (facts) => `recoveries are paused (${pauseText(facts)})`,
		remedy: ({ pause }) => command('If that work is done', fixes.resume({ pause })),
	},
	maintenance: {
		cause: ({ said }) => `it is in maintenance (by ${overrideText(said)})`,
		remedy: (_, { name }) =>
			command('If that work is done', `hostmonitor maintenance --clear ${shellQuote(name)}`),
	},
	'consul-maint': {
		cause: ({ networks }) => `it is in Consul's maintenance mode on ${networksText(networks)}`,
		remedy: (_, host) =>
			command(
				isHealthy(host) || host.only
					? `If the work is done, log in to ${host.name} and, for each of these agents`
					: `Only its own agents can end that. ${evacuateByHandText(host.name)} Otherwise, when the work is done, start it and, for each of these agents`,
				'consul maint -disable',
			),
	},
	overdue: {
		cause: ({ said }) =>
			`it was still down when its maintenance expired (by ${overrideText(said)})`,
		remedy: (_, host) =>
			recoverRemedy(
				host,
				'If the work goes on, renew the maintenance. Only if nobody is working on it and it is powered off',
				{ proviso: ' and nobody is working on it' },
			),
	},
	left: {
		cause: ({ networks }) =>
			`it left Consul gracefully (${networks.join(', ')}), as in a shutdown, and has not returned`,
		remedy: (_, host) =>
			recoverRemedy(
				host,
				`Check its console.${host.gone ? ' If it was retired and has no VMs, use hostmonitor forget.' : ''} Only if it is powered off and its VMs should move`,
				{ ifPartlyReachable: 'Unless it is shutting down, start the Consul agents that left.' },
			),
	},
	'bmc-foreign': {
		cause: () => reasons.bmcForeign,
		remedy: (_, host) => bmcRemedy(`Check that fencing.yaml names the BMC of ${host.name}.`, host),
	},
	'fell-together': {
		cause: (storm) => `it failed ${stormText(storm)}`,
		remedy: ({ power }, host) => {
			if (power === 'off')
				return recoverRemedy(
					host,
					`Check the rack's power. To skip that wait, and only if ${host.name} will stay off`,
				);
			const end = holdEndText('5 min after the others are back', host);
			const ifPartlyReachable = `${end} Repair the network. Only if you cannot, power it off and, once off, run: ${fixes.recover(host)}`;
			if (power !== 'nothing')
				return recoverRemedy(
					host,
					`${end} Check their switch. Only if ${host.name} is powered off`,
					{ ifPartlyReachable },
				);
			// Fencing is impossible without the BMC, so the operator's statement has to be the proof.
			return recoverRemedy(
				host,
				`${end} Check their switch and power. Only if you have seen that ${host.name} has no power`,
				{ fix: fixes.recoverConfirmedOff(host), ifPartlyReachable },
			);
		},
	},
	'fell-in-gap': {
		cause: ({ network }) =>
			`the whole ${network} network could not be observed around that time, which looks like a switch failure`,
		remedy: (_, host) =>
			recoverRemedy(host, `Check the switch. Only if ${host.name} is powered off`, {
				ifPartlyReachable: expiringHoldText('5 min after the network is observed again', host),
			}),
	},
	'after-total-outage': {
		cause: () =>
			'no host could be observed around that time, as after a power cut or switch restart, so it may still be booting, or its port may be late',
		remedy: (_, host) =>
			recoverRemedy(
				host,
				`${holdEndText('5 min after that outage', host)} Only if it is powered off and will stay off`,
			),
	},
	'per-hour': {
		cause: ({ others }) =>
			`the hourly limit of recoveries (storm.per_hour) is used up by ${firstNamesText(others)}`,
		remedy: (_, host) =>
			recoverRemedy(
				host,
				`${holdEndText('within an hour', host)} Look for a common cause. To skip the wait, and only if ${host.name} is powered off`,
				{ ifPartlyReachable: expiringHoldText('within an hour', host) },
			),
	},
	'sends-heartbeats': {
		cause: () => 'Nova still receives its heartbeats, so it is running and Consul is wrong',
		remedy: (_, host) =>
			command(
				`This hold ends if they stop, or Nova cannot be queried, and ${host.name} is then evacuated. hostmonitor maintenance prevents that. Check its Consul agents, addresses and firewall. Only if it is powered off`,
				fixes.recover(host),
			),
	},
	'needed-for-quorum': {
		cause: ({ network, remaining, servers }) =>
			`powering it off would leave ${remaining} of ${servers} Consul servers on the ${network} network, and without a quorum no host can be evacuated`,
		remedy: ({ remaining, servers }, { name }) =>
			advice(
				remaining + 1 < servers
					? `Bring the other servers back, or repair the network that ${name} has lost.`
					: `Repair the network that ${name} has lost, or add a Consul server.`,
			),
	},
	outvoted: {
		cause: ({ controllers }) =>
			`no majority of the controllers votes for it (against: ${nameListText(controllers)})`,
		remedy: (_, host) => {
			const compare =
				'They still reach it, hold it themselves, or have another configuration. Compare hostmonitor status on each controller.';
			const lead = `${compare} ${host.name} may be down with its VMs. Only if it is powered off`;
			return recoverRemedy(host, lead, {
				ifPartlyReachable: compare,
			});
		},
	},
	answers: {
		cause: ({ controller }) =>
			`it still answers the TCP probes of controller ${controller}, so it seems to be running`,
		remedy: ({ controller }, { name }) =>
			advice(
				`Check the network path to ${name}, then its Consul agents. Only if a proxy or firewall answers ${controller} in its place, set agent_probe: false on every controller. That turns off the probes of all hosts.`,
			),
	},
	'clock-wrong': {
		cause: ({ seconds }) => `this controller's clock is ${clockOffsetText(seconds)}`,
		remedy: () =>
			command(
				"A controller whose clock agrees can take over. Find out which clock is wrong. Only if it is this controller's",
				'chronyc makestep',
			),
	},
	'local-disks': {
		cause: ({ vms }) => `an evacuation may erase the local disks of ${vms} of its VMs`,
		remedy: diskLossRemedy,
	},
	'disks-unknown': {
		cause: ({ error }) =>
			`an evacuation may erase local disks, and Nova has not listed its VMs ${error === null ? 'yet' : `(${error})`}`,
		remedy: diskLossRemedy,
	},
	'masakari-unreadable': {
		cause: ({ error }) => `Masakari cannot be queried (${error})`,
		remedy: () => advice('Restore access to Masakari. hostmonitor keeps trying.'),
	},
	'name-refused': {
		cause: () => refusedName.cause,
		remedy: (_, host) => renameRemedy(refusedName.advice, host),
	},
	'no-segment': {
		cause: () => 'it is in no failover segment of Masakari',
		remedy: (host) => command('If Masakari should evacuate it', fixes.addToSegment(host)),
	},
	'name-ambiguous': {
		cause: ambiguousName.cause,
		remedy: (_, host) => renameRemedy(ambiguousName.advice, host),
	},
	'segment-disabled': {
		cause: ({ segment }) => `its failover segment ${segment} is disabled in Masakari`,
		remedy: (facts) => command('Unless that is intended', fixes.enableSegment(facts)),
	},
	'told-already': {
		effect: 'Not reported again',
		cause: () => 'Masakari already has the notification, and hostmonitor is still recording that',
		remedy: () => advice('No action is needed.'),
	},
	'told-by-others': {
		effect: 'Not reported again',
		cause: ({ generated_time, uuid }) =>
			`Masakari already has a notification (${uuid}, ${generated_time}) that hostmonitor has no record of`,
		// `well`: the host is up on some network.
		remedy: ({ well, name }) =>
			well
				? advice(
						'This hold ends an hour after that notification, but Masakari usually keeps the host on maintenance. Once it is fit to run VMs, use hostmonitor return.',
					)
				: command(
						`Only if ${name} is powered off and its VMs are still down, ${clearOnMaintenanceText} and, after that`,
						fixes.recover({ name }),
					),
	},
	'out-of-service': {
		cause: () => 'Masakari has it on maintenance, after an earlier evacuation or set by hand',
		// `alive`: the host has not really failed, so it can be returned to service.
		remedy: ({ name, segment, alive }) =>
			alive
				? command('If it is fit to run VMs again', fixes.return({ name }))
				: command(
						'If nobody is working on it and its VMs should be evacuated',
						`openstack segment host update --on_maintenance False ${shellQuote(segment)} ${shellQuote(name)}`,
					),
	},
	'too-soon': {
		cause: ({ until }) =>
			`until ${timeText(until)} Masakari would refuse the notification as a duplicate of the last one`,
		remedy: () => advice('No action is needed: this ends by itself.'),
	},
	observing: {
		cause: () => 'this controller only observes (mode: observe)',
		remedy: () => advice('To allow evacuations, set mode: act on every controller.'),
	},
};

const templateOf = <K extends keyof Causes>({ kind }: Cause<K>): CauseTemplate<Causes[K]> =>
	causeTemplates[kind];

/** Describes why a gate holds a host. The text is short enough to be stored in a view in KV. */
export const causeText = (cause: Cause): string => shorten(templateOf(cause).cause(cause), 200);

/** Like `causeText`, for a what-if evaluation of a host that has not really failed. */
export const whatIfCauseText = (cause: Cause): string =>
	cause.kind === 'fell-together' ? `it would fail ${stormText(cause)}` : causeText(cause);

/** Returns what the operator can do to end a hold. */
export const remedyFor = (host: HeldHost, hold: Hold): Message =>
	templateOf(hold).remedy(hold, host);

/** The facts that the descriptions of open gates need. */
interface OpenGateFacts {
	/** The controllers that would recover the host. */
	readonly voters: readonly string[];
	readonly offsetMs: number | null;
	readonly segment: string | undefined;
}

const openGateTexts: Readonly<Record<GateName, (facts: OpenGateFacts) => string>> = {
	unreadable: () => 'the KV keys that concern it can be parsed',
	paused: () => 'recoveries are not paused',
	maintenance: () => 'it is not in maintenance',
	overdue: () => 'no maintenance expired while it was down',
	leaving: () => 'none of its Consul agents left gracefully',
	power: () => 'nothing contradicts the readings of its BMC',
	together: () => 'no limit on simultaneous or hourly failures applies',
	heartbeat: () => 'no heartbeat in Nova contradicts Consul',
	quorum: () => 'no power-off would cost Consul its quorum',
	outvoted: ({ voters }) => `a majority of the controllers votes for it: ${voters.join(', ')}`,
	alive: () => "it answers no other controller's TCP probe",
	clock: ({ offsetMs }) =>
		offsetMs === null
			? "Masakari's time is unknown, so the clock is not checked"
			: `this controller's clock is ${(offsetMs / 1000).toFixed(1)} s from Masakari's`,
	disks: () => 'it is not held for the local disks of its VMs (vm_disks)',
	masakari: ({ segment }) =>
		`Masakari would accept a notification${segment ? ` (segment ${segment})` : ''}`,
	mode: () => 'this controller may act (mode: act)',
};

/** Describes the condition that holds while this gate is open. */
export const openGateText = (gate: GateName, facts: OpenGateFacts): string =>
	openGateTexts[gate](facts);

/**
 * Lists the causes of a host's holds. The vote is left out if the other controllers vote no because
 * of a gate that is listed anyway.
 */
export function causesText(holds: readonly Hold[]): string {
	const isVoteExplained = holds.some(({ gate }) =>
		['together', 'leaving', 'overdue', 'heartbeat'].includes(gate),
	);
	const shownHolds = holds.filter(({ gate }) => gate !== 'outvoted' || !isVoteExplained);
	return shownHolds.map(causeText).join('; also, ');
}

/**
 * Returns the remedy of the first hold. The gate `alive` comes before all others, because `recover`
 * is refused while the host answers any controller.
 */
export function primaryRemedy(host: HeldHost & Pick<HeldHostFacts, 'holds'>): Message {
	const hold = host.holds.find(({ gate }) => gate === 'alive') ?? host.holds[0];
	return hold ? remedyFor(host, hold) : advice('');
}

/** Describes a held host's state and the effect of its holds, up to the colon before the causes. */
function heldStateText(host: HeldHostFacts): string {
	const { name, only, holds } = host;
	if (isHealthy(host)) return `${name} is up, but would not be evacuated if it failed now`;
	const effect = (holds[0] && templateOf(holds[0]).effect) ?? 'Not evacuated';
	if (only) return `${name} is still running, but is ${lostNetworksText(only)}. ${effect}`;
	const isDisputed = holds.every(({ gate }) => gate === 'outvoted' || gate === 'alive');
	if (holds.some(({ gate }) => gate === 'heartbeat'))
		return `${name} is down in Consul on all networks. ${effect}`;
	return `${name} is unreachable${isDisputed ? ' from this controller' : ''}. ${effect}`;
}

/** The template of the `held-by-*` findings. */
export const heldByTemplate = {
	fix: (host: HeldHostFacts) => primaryRemedy(host).fix,
	text: (host: HeldHostFacts) =>
		`${heldStateText(host)}: ${causesText(host.holds)}. ${primaryRemedy(host).text}`,
};
