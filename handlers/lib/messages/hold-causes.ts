import type { Cause, Causes, Hold } from '../model/hold.ts';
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
import { reasons } from './reasons.ts';
import {
	agentAccessNote,
	ambiguousName,
	clearOnMaintenanceText,
	clockOffsetText,
	diskLossNote,
	evacuateByHandText,
	fixes,
	type Message,
	nameListText,
	networksText,
	overrideText,
	pauseText,
	refusedName,
	shellQuote,
	timeText,
	unreadableKeyAdvice,
} from './text.ts';

interface CauseTemplate<Facts> {
	/** A clause that completes "Not evacuated: …", without advice. Views in KV store it. */
	readonly cause: (facts: Facts) => string;
	/** Whole sentences that say what to do. */
	readonly remedy: (hold: Facts & Pick<Hold, 'gate'>, host: HeldHost) => Message;
	/** Replaces "Not evacuated" where an evacuation may be under way. */
	readonly effect?: string;
}

const firstNamesText = (names: readonly string[]): string =>
	`${names.slice(0, 3).join(', ')}${names.length > 3 ? ' and others' : ''}`;

/** What a BMC's reading says about hosts that failed together. `nothing`: it did not answer. */
const stormReadingTexts = {
	unread: 'which looks like a switch failure',
	on: 'and its BMC reports power on, which looks like a switch failure',
	off: 'and its BMC reports power off, which counts as proof only after 5 min',
	nothing: 'and its BMC does not answer',
};

export const stormText = ({ others, power }: Causes['fell-together']): string =>
	`at about the same time as ${firstNamesText(others)}, ${stormReadingTexts[power ?? 'unread']}`;

const causeTemplates: { readonly [Kind in keyof Causes]: CauseTemplate<Causes[Kind]> } = {
	stored: {
		cause: ({ text }) => text,
		// Only the gate is known. For `power` that is enough, since all its causes have one remedy.
		remedy: (hold, host) =>
			hold.gate === 'power'
				? bmcRemedy(wrongBmcWarning(hold.text), noTimeout, host)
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
	},
	'fell-in-gap': {
		cause: ({ network }) =>
			`the whole ${network} network could not be observed around that time, which looks like a switch failure`,
		remedy: (_, host) =>
			recoverRemedy(host, `${repairWithPowerOffWarning('the switch')} ${ifItStaysOff(host)}`, {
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

export const templateOf = <K extends keyof Causes>({ kind }: Cause<K>): CauseTemplate<Causes[K]> =>
	causeTemplates[kind];
