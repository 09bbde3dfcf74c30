/** What is said of gates: why one holds a host, what ends that, and what is true while it is open. */

import type { Held } from '../model/finding.ts';
import type { Cause, Causes, GateName, Hold } from '../model/hold.ts';
import { reasons } from './reasons.ts';
import {
	ambiguousText,
	fixes,
	healthText,
	type Message,
	notifiable,
	overrideText,
	shellWord,
	shortenMessage,
	timeText,
	type Wording,
	type Wordings,
	word,
} from './text.ts';

function togetherText({ others, power }: Causes['fell-together']): string {
	const more = others.length > 3 ? ' …' : '';
	return `together with ${others.slice(0, 3).join(', ')}${more}${power ? `, and its BMC says ${power}` : ''}`;
}

const causeWords: Wordings<Causes> = {
	stored: { text: ({ text }) => text },
	'key-unreadable': { text: ({ key, error }) => `KV ${key}: ${error}` },
	'key-too-new': { text: ({ key, error }) => `KV ${key}: ${error}` },
	paused: { text: ({ pause, said }) => `${pause}, by ${overrideText(said)}` },
	maintenance: { text: ({ said }) => overrideText(said) },
	'consul-maint': { text: ({ networks }) => `consul maint on ${networks.join(', ')}` },
	overdue: { text: ({ said }) => `still down after the maintenance of ${overrideText(said)}` },
	left: { text: ({ networks }) => `left ${networks.join(', ')}` },
	'bmc-foreign': { text: () => reasons.bmcForeign },
	'fell-together': { text: (cause) => `fell ${togetherText(cause)}` },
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
	'name-refused': { text: () => `it takes no host of this name, only ${notifiable}` },
	'no-segment': { fix: fixes.addToSegment, text: (_, fix) => `in no failover segment: ${fix}` },
	'name-ambiguous': { text: ambiguousText },
	'segment-disabled': {
		fix: fixes.enableSegment,
		text: (_, fix) => `its segment is disabled: ${fix}`,
	},
	'told-already': { text: () => 'it has been told already, and its answer is being read' },
	'told-by-others': {
		fix: (cause) => (cause.well ? null : fixes.recover(cause)),
		text: ({ generated_time, uuid }, fix) => {
			const help = fix ? `if its VMs are still down, ${fix}` : 'that ends an hour later';
			return `told at ${generated_time} (${uuid}), and we have no record of it: ${help}`;
		},
	},
	'out-of-service': {
		fix: ({ name, segment, alive }) =>
			alive
				? fixes.return({ name })
				: `openstack segment host update --on_maintenance False ${shellWord(segment)} ${shellWord(name)}`,
		text: (_, fix) => `on maintenance there since an earlier recovery, or by hand: ${fix}`,
	},
	'too-soon': { text: ({ until }) => `it takes the next one after ${timeText(until)}` },
	observing: { text: () => 'only observing' },
};

const wordsOfCause = <K extends keyof Causes>(cause: Cause<K>): Message =>
	word<Causes[K]>(causeWords[cause.kind], cause);

/** Why a gate holds a host, short enough for a view in KV. */
export const holdText = (cause: Cause): string => shortenMessage(wordsOfCause(cause), 200);

/** The same of a host that is only supposed to be dead. */
export const whatIfText = (cause: Cause): string =>
	cause.kind === 'fell-together' ? `would fall ${togetherText(cause)}` : holdText(cause);

/** The facts behind open gates. */
interface Open {
	/** Controllers that would recover the host. */
	readonly voters: readonly string[];
	readonly offsetMs: number | null;
	readonly segment: string | undefined;
}

/** The host that a way out is for. */
type Whose = Pick<Held, 'name' | 'only' | 'gone' | 'answers'>;

interface GateWords {
	/** What is true while it is open. */
	readonly open: (facts: Open) => string;
	/** What ends it; absent if the cause says that. */
	readonly wayOut?: Wording<Whose>;
}

const gateWords: Readonly<Record<GateName, GateWords>> = {
	unreadable: {
		open: () => 'KV is readable',
		wayOut: {
			text: () => 'see it with consul kv get; say a pause or maintenance anew, delete any other',
		},
	},
	paused: {
		open: () => 'nobody has paused recoveries',
		wayOut: { fix: () => 'hostmonitor resume', text: (_, fix) => fix },
	},
	maintenance: {
		open: () => 'it is not in maintenance',
		wayOut: {
			fix: ({ name }) => `hostmonitor maintenance --clear ${shellWord(name)}`,
			text: (_, fix) => fix,
		},
	},
	overdue: {
		open: () => 'no maintenance ended while it was down',
		wayOut: {
			fix: fixes.recover,
			text: (_, fix) => `if nobody works on it, ${fix}; else renew its maintenance`,
		},
	},
	leaving: {
		open: () => 'it left no network',
		wayOut: {
			fix: fixes.recover,
			text: ({ name, gone }, fix) => (gone ? `${fix}, or forget ${name}` : fix),
		},
	},
	power: {
		open: () => 'its BMC does not contradict itself',
		wayOut: {
			fix: fixes.recover,
			text: ({ name }, fix) => `see whether that BMC is ${name}'s, then ${fix}`,
		},
	},
	together: {
		open: () => 'it fell alone',
		wayOut: {
			fix: fixes.recover,
			text: (_, fix) => `see its switch; if the host itself is dead, ${fix}`,
		},
	},
	outvoted: {
		open: ({ voters }) => `most controllers would recover it: ${voters.join(', ')}`,
		wayOut: { fix: fixes.recover, text: (_, fix) => `see why those controllers differ, or ${fix}` },
	},
	alive: {
		open: () => 'its agent answers no other controller',
		wayOut: {
			text: ({ name }) =>
				`restart ${name}'s agent, or set agent_probe: false if something else answers for it`,
		},
	},
	clock: {
		open: ({ offsetMs }) =>
			offsetMs === null
				? "nothing tells Masakari's time"
				: `this controller's clock is ${(offsetMs / 1000).toFixed(1)} s from Masakari's`,
		wayOut: {
			fix: () => 'chronyc makestep',
			text: (_, fix) => `set this controller's clock: ${fix}`,
		},
	},
	disks: {
		open: () => "it does not wait because of its VMs' disks",
		wayOut: {
			fix: fixes.recover,
			text: (_, fix) => `repair the host; to rebuild them from their images, ${fix}`,
		},
	},
	masakari: {
		open: ({ segment }) =>
			`Masakari takes a notification of it${segment ? `, in segment ${segment}` : ''}`,
	},
	mode: { open: () => 'this controller acts', wayOut: { text: () => 'set mode: act' } },
};

/** What is true while this gate is open. */
export const openText = (gate: GateName, facts: Open): string => gateWords[gate].open(facts);

/** Nobody can power a host off whose BMC is silent. */
const seenOff: Wording<Whose> = {
	fix: fixes.recoverOff,
	text: (_, fix) => `see its switch; if you have seen that it has no power, ${fix}`,
};

/** `recover` is refused while somebody answers at a host's address. */
const renamed: Wording<Whose> = {
	fix: (host) => (host.gone ? fixes.forget(host) : null),
	text: (_, fix) =>
		`somebody answers at its address: ${fix ? `if it was renamed or replaced, ${fix}` : 'see consul members'}`,
};

/** Without a name, `resume` refuses while there are several pauses. */
const byItsName: Wording<Causes['paused']> = {
	fix: ({ pause }) => `hostmonitor resume ${shellWord(pause)}`,
	text: (_, fix) => fix,
};

/** Only the agent that began a `consul maint` ends it. */
const byItsAgent: Wording<Whose> = {
	fix: () => 'consul maint -disable',
	text: (_, fix) => `on that host, by each of these agents, ${fix}`,
};

/** The hold whose way out is told. `recover` is refused while a host answers anybody. */
const leading = (holds: readonly Hold[]) => holds.find(({ gate }) => gate === 'alive') ?? holds[0];

/** What ends a hold. The text is empty if the cause has said it. */
export function wayOutOf(host: Whose, hold: Hold): Message {
	// Nobody is told to delete what a later release wrote.
	const wayOut = hold.kind !== 'key-too-new' && gateWords[hold.gate].wayOut;
	if (!wayOut) return { fix: wordsOfCause(hold).fix, text: '' };
	// Nobody is told to recover a host that answers. Behind the gate `power`, fencing would switch it off first.
	if (host.only && wayOut.fix === fixes.recover && hold.gate !== 'power') {
		return {
			fix: null,
			text: `it lives: repair ${Object.keys(host.only).join(', ')}; only if that fails, power it off`,
		};
	}
	if (host.answers && wayOut.fix === fixes.recover) return word(renamed, host);
	if (hold.kind === 'paused') return word(byItsName, hold);
	if (hold.kind === 'consul-maint') return word(byItsAgent, host);
	const isBmcDead = hold.kind === 'fell-together' && hold.power === 'nothing';
	return word(isBmcDead ? seenOff : wayOut, host);
}

/** Every gate that holds a host. `outvoted` is left out if the others vote no for the same reason. */
export function gatesText({ name, only, holds, dead }: Held): string {
	const isClear = holds.some(({ gate }) => ['together', 'leaving', 'overdue'].includes(gate));
	const told = holds.filter(({ gate }) => gate !== 'outvoted' || !isClear);
	const gates = told.map((hold) => {
		// Most likely a switch: this names its network.
		const part = only && hold.gate === 'together' ? `; only ${healthText(only)}` : '';
		return `${hold.gate} (${holdText(hold)}${part})`;
	});
	return `${name} ${dead ? 'is' : 'would be'} held by ${gates.join(', ')}`;
}

/** The same, and what ends the first of them. */
export const heldWording = {
	fix: ({ holds, ...host }: Omit<Held, 'dead'>) => {
		const first = leading(holds);
		return first ? wayOutOf(host, first).fix : null;
	},
	text: (held: Held) => {
		const first = leading(held.holds);
		const wayOut = first && wayOutOf(held, first).text;
		return `${gatesText(held)}${wayOut ? `: ${wayOut}` : ''}`;
	},
};

/** That sentence of a dead host. */
export const heldText = (name: string, holds: readonly Hold[]): string =>
	heldWording.text({ name, holds, dead: true });
