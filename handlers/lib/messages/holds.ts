/**
 * Composes the message about a held host: its state, then the causes of its holds, then one remedy.
 * The texts of the causes are in `hold-causes.ts`.
 */

import type { HeldHostFacts } from '../model/finding.ts';
import type { Cause, Causes, Hold } from '../model/hold.ts';
import { causesText } from './hold-causes.ts';
import {
	advice,
	bmcRemedy,
	command,
	diskLossRemedy,
	type HeldHost,
	holdEndText,
	ifItStaysOff,
	isHealthy,
	noTimeout,
	recoverRemedy,
	releaseWarning,
	renameRemedy,
	repairText,
	repairWithPowerOffWarning,
	wrongBmcWarning,
} from './hold-remedies.ts';
import {
	agentAccessNote,
	ambiguousName,
	clearOnMaintenanceText,
	diskLossNote,
	evacuateByHandText,
	fixes,
	lostNetworksText,
	type Message,
	refusedName,
	shellQuote,
	unreadableKeyAdvice,
} from './text.ts';

type Remedy<Facts> = (hold: Facts & Pick<Hold, 'gate'>, host: HeldHost) => Message;

/** For each cause, whole sentences that say what to do. */
const remedies: { readonly [Kind in keyof Causes]: Remedy<Causes[Kind]> } = {
	// Only the gate is known. For `power` that is enough, since all its causes have one remedy.
	stored: (hold, host) =>
		hold.gate === 'power'
			? bmcRemedy(wrongBmcWarning(hold.text), noTimeout, host)
			: command('For its current state', fixes.explain(host)),
	'key-unreadable': ({ key }) =>
		advice(
			`With the default kv_prefix, its path is hostmonitor/${key}. Save its value first. ${unreadableKeyAdvice(key)}`,
		),
	'key-too-new': () =>
		advice(
			'A controller with that release can still power off or evacuate hosts. Upgrade this controller. Do not delete the key.',
		),
	paused: ({ pause }, host) =>
		command(
			`${releaseWarning('When the pause ends', host)}If that work is done`,
			fixes.resume({ pause }),
		),
	maintenance: (_, host) =>
		command(
			`${releaseWarning('If the maintenance is cleared (not if it expires)', host)}If that work is done`,
			`hostmonitor maintenance --clear ${shellQuote(host.name)}`,
		),
	'consul-maint': (_, host) =>
		command(
			isHealthy(host) || host.only
				? `${releaseWarning('When that ends', host)}If the work is done, log in to ${host.name} and, for each of these agents ${agentAccessNote}`
				: `Only its own agents can end that. ${evacuateByHandText(host.name)} Otherwise start it after the work and, for each of these agents ${agentAccessNote}`,
			'consul maint -disable',
		),
	overdue: (_, host) =>
		recoverRemedy(
			host,
			'If the work goes on, renew the maintenance. Otherwise try to start it. Only if nobody is working on it, and it is powered off and will stay off',
			{ proviso: ' and nobody is working on it' },
		),
	left: (_, host) =>
		recoverRemedy(
			host,
			`Check its console, and try to start it.${host.gone ? ' If it was retired and has no VMs, use hostmonitor forget.' : ''} Only if it is powered off and its VMs should move`,
			{
				ifPartlyReachable:
					'It does not answer there, so its VMs may hang. Unless it is shutting down, repair its links first, or it may be evacuated; then start the Consul agents that left.',
			},
		),
	'bmc-foreign': (_, host) =>
		bmcRemedy(
			'Find that host, which may have lost power. Correct fencing.yaml on every controller: any may send the power-off.',
			'This hold ends if the BMC reports on; a power-off may follow.',
			host,
		),
	'fell-together': ({ power }, host) => {
		if (power === 'off')
			return recoverRemedy(
				host,
				`Check the rack's power. To skip that wait, and only if ${host.name} will stay off`,
				{ end: 'It is then evacuated.' },
			);
		const end = holdEndText('Held while the others are down, and for 5 min more', host);
		if (power !== 'nothing')
			return recoverRemedy(
				host,
				`${repairWithPowerOffWarning('their switch')} ${ifItStaysOff(host)}`,
				{
					end,
				},
			);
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
	'fell-in-gap': (_, host) =>
		recoverRemedy(host, `${repairWithPowerOffWarning('the switch')} ${ifItStaysOff(host)}`, {
			end: holdEndText('This hold ends 5 min after the network is observed again', host),
			ifPartlyReachable: repairText(host),
		}),
	'after-total-outage': (_, host) =>
		recoverRemedy(host, 'Only if it is powered off and will stay off', {
			end: holdEndText('This hold ends 5 min after that outage', host),
		}),
	'per-hour': (_, host) =>
		recoverRemedy(host, `Look for a common cause. ${ifItStaysOff(host)}`, {
			end: holdEndText(
				'This hold ends by itself, but that can take hours (oldest failure first)',
				host,
			),
			ifPartlyReachable: repairText(host),
		}),
	'sends-heartbeats': (_, host) =>
		command(
			`${holdEndText('This hold ends once they stop and Nova has the host down', host)} Check its agents, addresses and firewall. Only if it is powered off${diskLossNote}`,
			fixes.recover(host),
		),
	'needed-for-quorum': ({ remaining, servers }, { name }) =>
		advice(
			`${noTimeout} Repair the network that ${name} has lost. If you ${remaining + 1 < servers ? 'bring the other servers back' : 'add a Consul server'} first, ${name} is powered off and evacuated. To prevent that, use hostmonitor maintenance.`,
		),
	'quorum-unknown': ({ network }) =>
		advice(
			`A controller that can query it decides. Check this controller's link to the ${network} network.`,
		),
	outvoted: (_, host) => {
		const compare = 'Compare hostmonitor status on each controller.';
		const lead = `${compare} ${host.name} may be down with its VMs. ${ifItStaysOff(host)}`;
		return recoverRemedy(host, lead, {
			end: 'They still reach it, hold it themselves, or have another configuration; the hold ends if they agree.',
			ifPartlyReachable: compare,
		});
	},
	answers: ({ controller }, { name }) =>
		advice(
			`This hold lasts while it answers. Check the network path to ${name}, then its Consul agents. Only if a proxy or firewall answers ${controller} in its place, and you accept its evacuation, turn off all probes: set agent_probe: false on every controller.`,
		),
	'clock-wrong': () =>
		command(
			"A controller whose clock agrees can take over. Find out which clock is wrong. Only if it is this controller's",
			'chronyc makestep',
		),
	'local-disks': (_, host) => diskLossRemedy(noTimeout, host),
	'disks-unknown': (_, host) =>
		diskLossRemedy('This hold ends if Nova shows that all boot from volumes.', host),
	'nova-away': (_, host) =>
		advice(
			`${releaseWarning('Once it answers', host)}Restore Nova's API. hostmonitor keeps trying.`,
		),
	'nova-has-no-host': (_, host) =>
		advice(`${releaseWarning('Once it does', host)}Check Nova's message bus and its conductors.`),
	'masakari-unreadable': (_, host) =>
		advice(
			`${releaseWarning('Once it answers', host)}Restore access to Masakari. hostmonitor keeps trying.`,
		),
	'name-refused': (_, host) => renameRemedy(refusedName.advice, host),
	'no-segment': (facts, host) =>
		command(
			`${releaseWarning('Once it is in one', host)}If Masakari should evacuate it`,
			fixes.addToSegment(facts),
		),
	'name-ambiguous': (_, host) => renameRemedy(ambiguousName.advice, host),
	'segment-disabled': (facts, host) =>
		command(
			`${releaseWarning('Once it is enabled', host)}Unless ${isHealthy(host) ? 'that is intended' : 'it was disabled on purpose'}`,
			fixes.enableSegment(facts),
		),
	'told-already': () => advice('No action is needed.'),
	// `well`: the host is up on some network.
	'told-by-others': ({ well, name }) =>
		well
			? advice(
					'This hold ends an hour after that notification, but Masakari usually keeps the host on maintenance. Once it is fit to run VMs, use hostmonitor return.',
				)
			: command(
					`This hold ends an hour after it, but on_maintenance usually stays set. Only if ${name} is powered off and its VMs are still down${diskLossNote}, ${clearOnMaintenanceText} and, after that`,
					fixes.recover({ name }),
				),
	// `alive`: the host has not really failed, so it can be returned to service.
	'out-of-service': ({ name, segment, alive }, host) =>
		alive
			? command('If it is fit to run VMs again', fixes.return({ name }))
			: command(
					`${releaseWarning('Once you clear that', host)}If nobody is working on it and its VMs should be evacuated`,
					`openstack segment host update --on_maintenance False ${shellQuote(segment)} ${shellQuote(name)}`,
				),
	'too-soon': (_, host) =>
		advice(
			isHealthy(host)
				? 'No action is needed: this ends by itself.'
				: holdEndText('This hold ends by itself', host),
		),
	observing: (_, host) =>
		advice(
			`${releaseWarning('With mode: act', host)}To allow evacuations, set mode: act on every controller.`,
		),
};

/** Returns what the operator can do to end a hold. */
export const remedyFor = <Kind extends keyof Causes>(
	host: HeldHost,
	hold: Cause<Kind> & Pick<Hold, 'gate'>,
): Message => remedies[hold.kind](hold, host);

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
	// After a notification an evacuation may be under way.
	const isReported = holds[0]?.kind === 'told-already' || holds[0]?.kind === 'told-by-others';
	const effect = isReported ? 'Not reported again' : 'Not evacuated';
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
