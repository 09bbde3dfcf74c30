/** Tells the model's rules what one process of the cloud does. */

import { decideAnswer } from '../../handlers/lib/decide/recovery/notification.ts';
import type { Machine, Observer } from '../../scripts/lib/simulator/context.ts';
import type { Timeline } from '../../scripts/lib/simulator/timeline.ts';
import type { Actor, Rules } from './rules.ts';
import type { Note } from './schedule.ts';

/** Who wants to know. */
export interface Audience {
	readonly time: Timeline;
	readonly rules: Rules;
	readonly note: Note;
	/** Tells whoever plays a schedule again what happens. */
	readonly tell: (text: string) => void;
	/** Wants to come between a look under the lock and the commit that rests on it. */
	readonly betweenLookAndCommit: (() => void)[];
}

/** A clock that is off by more is surely beyond the gate's limit, and by less surely within it, ms. */
const offLimitMs = 7500;
/** What KV says of a transaction that an operator's word has undone. */
const isWord = /^(paused|maintenance|recover)\b/;

export function onlookerOf(machine: Machine, audience: Audience): Observer {
	const { time, rules, note, tell, betweenLookAndCommit } = audience;
	const actor: Actor = {
		controller: machine.name,
		configuration: machine.digest,
		isClockOff: () => Math.abs(machine.offsetMs) > offLimitMs,
		heard: { entries: [], published: new Map() },
		look: { at: -1, answers: new Map(), probes: new Map(), words: new Map() },
		session: null,
		waitedUntil: 0,
	};
	const viewKey = `controllers/${machine.name}`;
	// A view that was read by itself is changed, and no newer look stands in it.
	let isUpdate = false;
	return {
		log: (_level, text, { host = '' } = {}) => tell(`${machine.name}: ${text} ${host}`),
		met: note,
		readAll: () => Object.assign(actor, { heard: rules.hear() }),
		read: (key) => {
			if (key === viewKey) isUpdate = true;
		},
		wrote: (key, session) => {
			if (key === 'lock' && session) Object.assign(actor, { session, waitedUntil: time.time });
			if (key !== viewKey) return;
			if (!isUpdate) rules.publish(actor);
			isUpdate = false;
		},
		transacted: (operations, committed) => {
			if (committed.ok) rules.committed(actor, operations);
			else if (committed.error.endsWith('is not ours')) note('commits fenced off by the lock');
			else if (isWord.test(committed.error)) note('commits undone by a word');
			const keys = operations.flatMap((one) => ('value' in one ? [one.key] : []));
			tell(`${machine.name} writes ${keys}: ${committed.ok || committed.error}`);
		},
		looked: (agents) => {
			if (actor.session !== null) for (const act of betweenLookAndCommit) act();
			const answers = new Map(agents.map((agent) => [agent.network, { ...agent }]));
			actor.look = { at: time.time, answers, probes: new Map(), words: new Map() };
		},
		asked: (network, reaches) => actor.look.words.set(network, reaches),
		probed: (door, answer) => actor.look.probes.set(door, answer),
		waited: () => Object.assign(actor, { waitedUntil: time.time }),
		lookedUp: (uuid) => rules.lookedUp(uuid),
		posted: (body) => {
			const request = rules.wrote(actor, body);
			tell(`${machine.name} posts ${JSON.stringify(body.notification)}`);
			return (end) => {
				request.isRefused = ['refused', 'conflict'].includes(decideAnswer(end).kind);
			};
		},
	};
}
