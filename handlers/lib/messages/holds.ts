/**
 * Messages about holds: why a failed host is not evacuated, what the operator can do about it, and
 * what an open gate means. A held host's message is its state, then its causes, then one remedy.
 */

import type { HeldHostFacts } from '../model/finding.ts';
import type { Cause, Causes, GateName, Hold } from '../model/hold.ts';
import { reasons } from './reasons.ts';
import {
	agentAccessNote,
	ambiguousName,
	clearOnMaintenanceText,
	clockOffsetText,
	diskLossNote,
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
type HeldHost = Pick<HeldHostFacts, 'name' | 'only' | 'gone' | 'answers' | 'blockable'> & {
	dead?: boolean;
};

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

const noTimeout = 'This hold has no timeout.';

/** Warns of a hold that ends by itself. `end` is a clause that says when. */
const holdEndText = (end: string, { name }: HeldHost): string =>
	`${end}. If ${name} still counts as failed then, it may be powered off or evacuated, even if running. To prevent that, use hostmonitor maintenance.`;

/** Starts the remedy of a hold after whose end, which `when` names, the recovery begins. */
const releaseWarning = (when: string, host: HeldHost): string =>
	isHealthy(host)
		? ''
		: `${when}, ${host.name} may be powered off or evacuated at once, even if running. `;

/** The old VMs of an evacuated host would write to their disks as soon as its network is back. */
const repairAfterCheck = (what: string): string =>
	`Repair ${what}, but if another host there was evacuated and still runs, power that one off first.`;

const repairText = ({ only = {} }: HeldHost): string =>
	repairAfterCheck(networksText(Object.keys(only)));

/** The usual condition of `recover`. Starting the host instead keeps its local disks. */
const ifItStaysOff = ({ name }: HeldHost): string =>
	`If ${name} is off, try to start it. Only if it is powered off and will stay off`;

/**
 * Advises `recover` after `lead`, unless the host may be running: its VMs would then run twice.
 * A partly reachable host should get its networks back, or else be powered off first; `proviso` is
 * a further condition for that. `ifPartlyReachable` replaces this advice. `end` says whether the
 * hold ends by itself, and comes first because a long text is cut. `note` follows the condition.
 */
function recoverRemedy(
	host: HeldHost,
	lead: string,
	{
		end = noTimeout,
		fix = fixes.recover(host),
		ifPartlyReachable = '',
		note = diskLossNote,
		proviso = '',
	} = {},
): Message {
	const { name, only, answers, gone } = host;
	if (isHealthy(host)) return advice('An operator would have to decide.');
	if (only) {
		// A power-off alone may not end the hold. `fix` stays null, because the host is still running.
		const lastResort = `Only if the network cannot be repaired${proviso}, power ${name} off and, once it is off${note}, run: ${fixes.recover(host)}`;
		return advice(`${end} ${ifPartlyReachable || `${repairText(host)} ${lastResort}`}`);
	}
	if (!answers) return command(`${end} ${lead}${note}`, fix);
	const inUse = `${end} Its address still answers: either it was renamed, or it is down and another machine has the address (see address-taken in the runbook).`;
	return gone
		? command(`${inUse} Only if it was renamed or has no VMs left`, fixes.forget(host))
		: advice(`${inUse} Look for that address in consul members.`);
}

/**
 * The remedy for a BMC in doubt, which starts with `check`. It also suits a partly reachable host,
 * which is fenced first.
 */
function bmcRemedy(check: string, end: string, host: HeldHost): Message {
	if (isHealthy(host)) return advice(check);
	const lead = `${host.name} may be running: check its console. Only if it has really failed, all controllers have the right BMC, and you accept a power-off`;
	return host.only
		? command(`${check} ${end} ${lead}${diskLossNote}`, fixes.recover(host))
		: recoverRemedy(host, lead, { end: `${check} ${end}` });
}

const wrongBmcText =
	'fencing.yaml names the wrong BMC and another host lost its power: check that, and correct the file on every controller.';

/** A BMC that is on again holds its host only after a power-off. Other doubts also arise without. */
const powerOffWarning = (doubt: string): string =>
	doubt === reasons.bmcOnAgain
		? `hostmonitor had sent it a power-off. Either somebody has started it since, or ${wrongBmcText}`
		: `hostmonitor may have sent it a power-off. Perhaps ${wrongBmcText}`;

/** The remedy for a host's name. Its agents can be reconfigured only while it is running. */
const renameRemedy = (rename: string, host: HeldHost): Message =>
	advice(
		isHealthy(host) || host.only
			? rename
			: `${evacuateByHandText(host.name)} Once it runs again: ${rename}`,
	);

const diskLossRemedy = (end: string, host: HeldHost): Message =>
	recoverRemedy(
		host,
		'Repair the host to keep the data. Only if it is powered off and you accept losing the data',
		{ end, note: '', proviso: ' and you accept losing the data' },
	);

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
				? bmcRemedy(powerOffWarning(hold.text), noTimeout, host)
				: command('For its current state', fixes.explain(host)),
	},
	'key-unreadable': {
		cause: ({ key, error }) => `the KV key ${key} cannot be parsed (${error})`,
		remedy: ({ key }) =>
			advice(
				`With the default kv_prefix, its path is hostmonitor/${key}. Save its value first. ${unreadableKeyAdvice(key)}`,
			),
	},
	'key-too-new': {
		cause: ({ key, error }) => `a newer release wrote the KV key ${key} (${error})`,
		remedy: () =>
			advice(
				'A controller with that release can still power off or evacuate hosts. Upgrade this controller. Do not delete the key.',
			),
	},
	paused: {
		cause: (facts) => `recoveries are paused (${pauseText(facts)})`,
		remedy: ({ pause }, host) =>
			command(
				`${releaseWarning('When the pause ends', host)}If that work is done`,
				fixes.resume({ pause }),
			),
	},
	maintenance: {
		cause: ({ said }) => `it is in maintenance (by ${overrideText(said)})`,
		remedy: (_, host) =>
			command(
				`${releaseWarning('If the maintenance is cleared (not if it expires)', host)}If that work is done`,
				`hostmonitor maintenance --clear ${shellQuote(host.name)}`,
			),
	},
	'consul-maint': {
		cause: ({ networks }) => `it is in Consul's maintenance mode on ${networksText(networks)}`,
		remedy: (_, host) =>
			command(
				isHealthy(host) || host.only
					? `${releaseWarning('When that ends', host)}If the work is done, log in to ${host.name} and, for each of these agents ${agentAccessNote}`
					: `Only its own agents can end that. ${evacuateByHandText(host.name)} Otherwise start it after the work and, for each of these agents ${agentAccessNote}`,
				'consul maint -disable',
			),
	},
	overdue: {
		cause: ({ said }) =>
			`it was still down when its maintenance expired (by ${overrideText(said)})`,
		remedy: (_, host) =>
			recoverRemedy(
				host,
				'If the work goes on, renew the maintenance. Otherwise try to start it. Only if nobody is working on it, and it is powered off and will stay off',
				{ proviso: ' and nobody is working on it' },
			),
	},
	left: {
		cause: ({ networks }) =>
			`it left Consul gracefully (${networks.join(', ')}), as in a shutdown, and has not returned`,
		remedy: (_, host) =>
			recoverRemedy(
				host,
				`Check its console, and try to start it.${host.gone ? ' If it was retired and has no VMs, use hostmonitor forget.' : ''} Only if it is powered off and its VMs should move`,
				{
					ifPartlyReachable:
						'It does not answer there, so its VMs may hang. Unless it is shutting down, repair its links first, or it may be evacuated; then start the Consul agents that left.',
				},
			),
	},
	'bmc-foreign': {
		cause: () => reasons.bmcForeign,
		remedy: (_, host) =>
			bmcRemedy(
				'Find that host, which may have lost power. Correct fencing.yaml on every controller: any may send the power-off.',
				'This hold ends if the BMC reports on; a power-off may follow.',
				host,
			),
	},
	'fell-together': {
		cause: (storm) => `it failed ${stormText(storm)}`,
		remedy: ({ power }, host) => {
			if (power === 'off')
				return recoverRemedy(
					host,
					`Check the rack's power. To skip that wait, and only if ${host.name} will stay off`,
					{ end: 'It is then evacuated.' },
				);
			const end = holdEndText('Held while the others are down, and for 5 min more', host);
			if (power !== 'nothing')
				return recoverRemedy(host, `${repairAfterCheck('their switch')} ${ifItStaysOff(host)}`, {
					end,
				});
			if (host.blockable)
				return recoverRemedy(
					host,
					`Check their power and their switch. Only if ${host.name} will not be back soon, and is to be blocked in Ceph`,
					{ end },
				);
			// Fencing is impossible without the BMC, so the operator's statement has to be the proof.
			return recoverRemedy(
				host,
				`Check their power. Only if you have seen that ${host.name} has no power`,
				{ end, fix: fixes.recoverConfirmedOff(host) },
			);
		},
	},
	'fell-in-gap': {
		cause: ({ network }) =>
			`the whole ${network} network could not be observed around that time, which looks like a switch failure`,
		remedy: (_, host) =>
			recoverRemedy(host, `${repairAfterCheck('the switch')} ${ifItStaysOff(host)}`, {
				end: holdEndText('This hold ends 5 min after the network is observed again', host),
				ifPartlyReachable: repairText(host),
			}),
	},
	'after-total-outage': {
		cause: () =>
			'no host could be observed around that time, as after a power cut or switch restart, so it may still be booting, or its port may be late',
		remedy: (_, host) =>
			recoverRemedy(host, 'Only if it is powered off and will stay off', {
				end: holdEndText('This hold ends 5 min after that outage', host),
			}),
	},
	'per-hour': {
		cause: ({ others }) =>
			`the hourly limit of recoveries (storm.per_hour) is used up by ${firstNamesText(others)}`,
		remedy: (_, host) =>
			recoverRemedy(host, `Look for a common cause. ${ifItStaysOff(host)}`, {
				end: holdEndText(
					'This hold ends by itself, but that can take hours (oldest failure first)',
					host,
				),
				ifPartlyReachable: repairText(host),
			}),
	},
	'sends-heartbeats': {
		cause: () => 'Nova still receives its heartbeats, so it is running and Consul is wrong',
		remedy: (_, host) =>
			command(
				`${holdEndText('This hold ends if they stop or Nova cannot be queried', host)} Check its agents, addresses and firewall. Only if it is powered off${diskLossNote}`,
				fixes.recover(host),
			),
	},
	'needed-for-quorum': {
		cause: ({ network, remaining, servers }) =>
			`powering it off would leave ${remaining} of ${servers} Consul servers on the ${network} network, and without a quorum no host can be evacuated`,
		remedy: ({ remaining, servers }, { name }) =>
			advice(
				`${noTimeout} Repair the network that ${name} has lost. If you ${remaining + 1 < servers ? 'bring the other servers back' : 'add a Consul server'} first, ${name} is powered off and evacuated. To prevent that, use hostmonitor maintenance.`,
			),
	},
	outvoted: {
		cause: ({ controllers }) =>
			`no majority of the controllers votes for it (against: ${nameListText(controllers)})`,
		remedy: (_, host) => {
			const compare = 'Compare hostmonitor status on each controller.';
			const lead = `${compare} ${host.name} may be down with its VMs. ${ifItStaysOff(host)}`;
			return recoverRemedy(host, lead, {
				end: 'They still reach it, hold it themselves, or have another configuration; the hold ends if they agree.',
				ifPartlyReachable: compare,
			});
		},
	},
	answers: {
		cause: ({ controller }) =>
			`it still answers the TCP probes of controller ${controller}, so it seems to be running`,
		remedy: ({ controller }, { name }) =>
			advice(
				`This hold lasts while it answers. Check the network path to ${name}, then its Consul agents. Only if a proxy or firewall answers ${controller} in its place, and you accept its evacuation, turn off all probes: set agent_probe: false on every controller.`,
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
		remedy: (_, host) => diskLossRemedy(noTimeout, host),
	},
	'disks-unknown': {
		cause: ({ error }) =>
			`an evacuation may erase local disks, and Nova has not listed its VMs ${error === null ? 'yet' : `(${error})`}`,
		remedy: (_, host) =>
			diskLossRemedy('This hold ends if Nova shows that all boot from volumes.', host),
	},
	'masakari-unreadable': {
		cause: ({ error }) => `Masakari cannot be queried (${error})`,
		remedy: (_, host) =>
			advice(
				`${releaseWarning('Once it answers', host)}Restore access to Masakari. hostmonitor keeps trying.`,
			),
	},
	'name-refused': {
		cause: () => refusedName.cause,
		remedy: (_, host) => renameRemedy(refusedName.advice, host),
	},
	'no-segment': {
		cause: () => 'it is in no failover segment of Masakari',
		remedy: (facts, host) =>
			command(
				`${releaseWarning('Once it is in one', host)}If Masakari should evacuate it`,
				fixes.addToSegment(facts),
			),
	},
	'name-ambiguous': {
		cause: ambiguousName.cause,
		remedy: (_, host) => renameRemedy(ambiguousName.advice, host),
	},
	'segment-disabled': {
		cause: ({ segment }) => `its failover segment ${segment} is disabled in Masakari`,
		remedy: (facts, host) =>
			command(
				`${releaseWarning('Once it is enabled', host)}Unless ${isHealthy(host) ? 'that is intended' : 'it was disabled on purpose'}`,
				fixes.enableSegment(facts),
			),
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
						`This hold ends an hour after it, but on_maintenance usually stays set. Only if ${name} is powered off and its VMs are still down${diskLossNote}, ${clearOnMaintenanceText} and, after that`,
						fixes.recover({ name }),
					),
	},
	'out-of-service': {
		cause: () => 'Masakari has it on maintenance, after an earlier evacuation or set by hand',
		// `alive`: the host has not really failed, so it can be returned to service.
		remedy: ({ name, segment, alive }, host) =>
			alive
				? command('If it is fit to run VMs again', fixes.return({ name }))
				: command(
						`${releaseWarning('Once you clear that', host)}If nobody is working on it and its VMs should be evacuated`,
						`openstack segment host update --on_maintenance False ${shellQuote(segment)} ${shellQuote(name)}`,
					),
	},
	'too-soon': {
		cause: ({ until }) =>
			`until ${timeText(until)} Masakari would refuse the notification as a duplicate of the last one`,
		remedy: (_, host) =>
			advice(
				isHealthy(host)
					? 'No action is needed: this ends by itself.'
					: holdEndText('This hold ends by itself', host),
			),
	},
	observing: {
		cause: () => 'this controller only observes (mode: observe)',
		remedy: (_, host) =>
			advice(
				`${releaseWarning('With mode: act', host)}To allow evacuations, set mode: act on every controller.`,
			),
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
