/**
 * Messages about gates: why a gate holds a failed host (blocks its recovery), what the operator can
 * do about it, and what an open gate means.
 */

import type { HeldHostFacts } from '../model/finding.ts';
import type { Cause, Causes, GateName, Hold } from '../model/hold.ts';
import { reasons } from './reasons.ts';
import {
	ambiguousNameText,
	fixes,
	healthText,
	hostNameRuleText,
	type Message,
	type MessageTemplate,
	type MessageTemplates,
	overrideText,
	renderMessage,
	shellQuote,
	shortenMessage,
	timeText,
} from './text.ts';

function failedTogetherText({ others, power }: Causes['fell-together']): string {
	const more = others.length > 3 ? ' …' : '';
	return `together with ${others.slice(0, 3).join(', ')}${more}${power ? `, and its BMC says ${power}` : ''}`;
}

const causeTemplates: MessageTemplates<Causes> = {
	stored: { text: ({ text }) => text },
	'key-unreadable': { text: ({ key, error }) => `KV ${key}: ${error}` },
	'key-too-new': { text: ({ key, error }) => `KV ${key}: ${error}` },
	paused: { text: ({ pause, said: override }) => `${pause}, by ${overrideText(override)}` },
	maintenance: { text: ({ said: override }) => overrideText(override) },
	'consul-maint': { text: ({ networks }) => `consul maint on ${networks.join(', ')}` },
	overdue: {
		text: ({ said: override }) => `still down after the maintenance of ${overrideText(override)}`,
	},
	left: { text: ({ networks }) => `left ${networks.join(', ')}` },
	'bmc-foreign': { text: () => reasons.bmcForeign },
	'fell-together': { text: (cause) => `fell ${failedTogetherText(cause)}` },
	'fell-in-gap': { text: ({ network }) => `all of ${network} may have failed with it` },
	'per-hour': {
		text: ({ others }) => `${others.slice(0, 3).join(', ')} were reported within the hour`,
	},
	outvoted: { text: ({ controllers }) => `${controllers.join(', ')} would not recover it` },
	answers: { text: ({ controller }) => `its agent answers ${controller}` },
	'clock-wrong': { text: ({ seconds }) => `this controller's is ${seconds} s from Masakari's` },
	'local-disks': { text: ({ vms }) => `a recovery would erase the disks of ${vms} of its VMs` },
	'disks-unknown': {
		text: ({ error }) =>
			`a recovery may erase disks of its VMs: ${error ?? 'Nova is not asked yet'}`,
	},
	'masakari-unreadable': { text: ({ error }) => `it does not answer: ${error}` },
	'name-refused': { text: () => `it takes no host of this name, only ${hostNameRuleText}` },
	'no-segment': { fix: fixes.addToSegment, text: (_, fix) => `in no failover segment: ${fix}` },
	'name-ambiguous': { text: ambiguousNameText },
	'segment-disabled': {
		fix: fixes.enableSegment,
		text: (_, fix) => `its segment is disabled: ${fix}`,
	},
	'told-already': { text: () => 'it has been told already, and its answer is being read' },
	'told-by-others': {
		// `well` is true if the host is up on some network. Then `recover` is not advised.
		fix: (cause) => (cause.well ? null : fixes.recover(cause)),
		text: ({ generated_time, uuid }, fix) => {
			const help = fix ? `if its VMs are still down, ${fix}` : 'that ends an hour later';
			return `told at ${generated_time} (${uuid}), and we have no record of it: ${help}`;
		},
	},
	'out-of-service': {
		// `alive`: the host has not really failed, so it can be returned to service.
		fix: ({ name, segment, alive }) =>
			alive
				? fixes.return({ name })
				: `openstack segment host update --on_maintenance False ${shellQuote(segment)} ${shellQuote(name)}`,
		text: (_, fix) => `on maintenance there since an earlier recovery, or by hand: ${fix}`,
	},
	'too-soon': { text: ({ until }) => `it takes the next one after ${timeText(until)}` },
	observing: { text: () => 'only observing' },
};

const causeMessage = <K extends keyof Causes>(cause: Cause<K>): Message =>
	renderMessage<Causes[K]>(causeTemplates[cause.kind], cause);

/** Describes why a gate holds a host. The text is short enough to be stored in a view in KV. */
export const causeText = (cause: Cause): string => shortenMessage(causeMessage(cause), 200);

/** Like `causeText`, for a what-if evaluation of a host that has not really failed. */
export const whatIfCauseText = (cause: Cause): string =>
	cause.kind === 'fell-together' ? `would fall ${failedTogetherText(cause)}` : causeText(cause);

/** The facts that the descriptions of open gates need. */
interface OpenGateFacts {
	/** The controllers that would recover the host. */
	readonly voters: readonly string[];
	readonly offsetMs: number | null;
	readonly segment: string | undefined;
}

/**
 * The facts about a held host that its remedy depends on. `only`: it is partly reachable, and these
 * are the networks on which it is not up. `gone`: `forget` would accept it. `answers`: something
 * answers at its address.
 */
type HeldHost = Pick<HeldHostFacts, 'name' | 'only' | 'gone' | 'answers'>;

interface GateTexts {
	/** Describes the condition that holds while the gate is open. */
	readonly open: (facts: OpenGateFacts) => string;
	/**
	 * How the operator can open the gate. Absent if the message of the cause already includes that.
	 */
	readonly remedy?: MessageTemplate<HeldHost>;
}

const gateTexts: Readonly<Record<GateName, GateTexts>> = {
	unreadable: {
		open: () => 'KV is readable',
		remedy: {
			text: () => 'see it with consul kv get; say a pause or maintenance anew, delete any other',
		},
	},
	paused: {
		open: () => 'nobody has paused recoveries',
		remedy: { fix: () => 'hostmonitor resume', text: (_, fix) => fix },
	},
	maintenance: {
		open: () => 'it is not in maintenance',
		remedy: {
			fix: ({ name }) => `hostmonitor maintenance --clear ${shellQuote(name)}`,
			text: (_, fix) => fix,
		},
	},
	overdue: {
		open: () => 'no maintenance ended while it was down',
		remedy: {
			fix: fixes.recover,
			text: (_, fix) => `if nobody works on it, ${fix}; else renew its maintenance`,
		},
	},
	leaving: {
		open: () => 'it left no network',
		remedy: {
			fix: fixes.recover,
			text: ({ name, gone }, fix) => (gone ? `${fix}, or forget ${name}` : fix),
		},
	},
	power: {
		open: () => 'its BMC does not contradict itself',
		remedy: {
			fix: fixes.recover,
			text: ({ name }, fix) => `see whether that BMC is ${name}'s, then ${fix}`,
		},
	},
	together: {
		open: () => 'it fell alone',
		remedy: {
			fix: fixes.recover,
			text: (_, fix) => `see its switch; if the host itself is dead, ${fix}`,
		},
	},
	outvoted: {
		open: ({ voters }) => `most controllers would recover it: ${voters.join(', ')}`,
		remedy: { fix: fixes.recover, text: (_, fix) => `see why those controllers differ, or ${fix}` },
	},
	alive: {
		open: () => 'its agent answers no other controller',
		remedy: {
			text: ({ name }) =>
				`restart ${name}'s agent, or set agent_probe: false if something else answers for it`,
		},
	},
	clock: {
		open: ({ offsetMs }) =>
			offsetMs === null
				? "nothing tells Masakari's time"
				: `this controller's clock is ${(offsetMs / 1000).toFixed(1)} s from Masakari's`,
		remedy: {
			fix: () => 'chronyc makestep',
			text: (_, fix) => `set this controller's clock: ${fix}`,
		},
	},
	disks: {
		open: () => "it does not wait because of its VMs' disks",
		remedy: {
			fix: fixes.recover,
			text: (_, fix) => `repair the host; to rebuild them from their images, ${fix}`,
		},
	},
	masakari: {
		open: ({ segment }) =>
			`Masakari takes a notification of it${segment ? `, in segment ${segment}` : ''}`,
	},
	mode: { open: () => 'this controller acts', remedy: { text: () => 'set mode: act' } },
};

/** Describes the condition that holds while this gate is open. */
export const openGateText = (gate: GateName, facts: OpenGateFacts): string =>
	gateTexts[gate].open(facts);

/**
 * The remedy if the BMC does not answer: fencing is impossible, so the operator must confirm
 * power-off.
 */
const unreachableBmcRemedy: MessageTemplate<HeldHost> = {
	fix: fixes.recoverConfirmedOff,
	text: (_, fix) => `see its switch; if you have seen that it has no power, ${fix}`,
};

/** The remedy if something answers at the host's address. `recover` is refused in that case. */
const addressInUseRemedy: MessageTemplate<HeldHost> = {
	fix: (host) => (host.gone ? fixes.forget(host) : null),
	text: (_, fix) =>
		`somebody answers at its address: ${fix ? `if it was renamed or replaced, ${fix}` : 'see consul members'}`,
};

/** The remedy for a pause includes its name, because `resume` needs one if there are several. */
const pauseRemedy: MessageTemplate<Causes['paused']> = {
	fix: ({ pause }) => `hostmonitor resume ${shellQuote(pause)}`,
	text: (_, fix) => fix,
};

/** A `consul maint` can only be ended through the agent on which it was started. */
const consulMaintRemedy: MessageTemplate<HeldHost> = {
	fix: () => 'consul maint -disable',
	text: (_, fix) => `on that host, by each of these agents, ${fix}`,
};

/**
 * Returns the hold whose remedy is shown. The gate `alive` comes first, because `recover` is
 * refused while the host answers any controller.
 */
const primaryHold = (holds: readonly Hold[]) =>
	holds.find(({ gate }) => gate === 'alive') ?? holds[0];

/** Returns what the operator can do to end a hold. The text is empty if the cause includes it. */
export function remedyFor(host: HeldHost, hold: Hold): Message {
	// Never advise deleting a key that a later release wrote.
	const remedy = hold.kind !== 'key-too-new' && gateTexts[hold.gate].remedy;
	if (!remedy) return { fix: causeMessage(hold).fix, text: '' };
	// Never advise `recover` for a host that is partly reachable. The exception is the gate `power`:
	// there, fencing would power the host off first.
	if (host.only && remedy.fix === fixes.recover && hold.gate !== 'power') {
		return {
			fix: null,
			text: `it lives: repair ${Object.keys(host.only).join(', ')}; only if that fails, power it off`,
		};
	}
	if (host.answers && remedy.fix === fixes.recover) return renderMessage(addressInUseRemedy, host);
	if (hold.kind === 'paused') return renderMessage(pauseRemedy, hold);
	if (hold.kind === 'consul-maint') return renderMessage(consulMaintRemedy, host);
	// The power state `nothing` means that the BMC did not answer.
	const isBmcUnreachable = hold.kind === 'fell-together' && hold.power === 'nothing';
	return renderMessage(isBmcUnreachable ? unreachableBmcRemedy : remedy, host);
}

/**
 * Lists the gates that hold a host, with their causes. `outvoted` is left out if the other
 * controllers vote no because of a gate that is listed anyway.
 */
export function closedGatesText({
	name,
	only: affectedNetworks,
	holds,
	dead,
}: HeldHostFacts): string {
	const isVoteExplained = holds.some(({ gate }) =>
		['together', 'leaving', 'overdue'].includes(gate),
	);
	const shownHolds = holds.filter(({ gate }) => gate !== 'outvoted' || !isVoteExplained);
	const gates = shownHolds.map((hold) => {
		// The cause is most likely a switch, so the message names the affected networks.
		const networksText =
			affectedNetworks && hold.gate === 'together' ? `; only ${healthText(affectedNetworks)}` : '';
		return `${hold.gate} (${causeText(hold)}${networksText})`;
	});
	return `${name} ${dead ? 'is' : 'would be'} held by ${gates.join(', ')}`;
}

/**
 * The template of the `held-by-*` findings: the closed gates, and the remedy for the primary hold.
 */
export const heldByTemplate = {
	fix: ({ holds, ...host }: Omit<HeldHostFacts, 'dead'>) => {
		const primary = primaryHold(holds);
		return primary ? remedyFor(host, primary).fix : null;
	},
	text: (held: HeldHostFacts) => {
		const primary = primaryHold(held.holds);
		const remedy = primary && remedyFor(held, primary).text;
		return `${closedGatesText(held)}${remedy ? `: ${remedy}` : ''}`;
	},
};

/** Returns the `held-by-*` message of a failed host. */
export const heldHostMessageText = (name: string, holds: readonly Hold[]): string =>
	heldByTemplate.text({ name, holds, dead: true });
