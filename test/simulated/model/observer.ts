/** Forwards the effects of one simulated process to the model's invariant checker. */

import type { ControllerState, Observer } from '#cli/simulator/environment.ts';
import type { Timeline } from '#cli/simulator/timeline.ts';
import { classifyPostResult } from '#core/protocol/masakari.ts';
import type { Actor, InvariantChecker } from './invariant-checker.ts';
import type { CountCoverage } from './schedule.ts';

/** The parts of a simulation that receive the observed effects. */
export interface Listeners {
	readonly time: Timeline;
	readonly invariants: InvariantChecker;
	readonly countCoverage: CountCoverage;
	/** Prints a line during a replay. */
	readonly log: (text: string) => void;
	/**
	 * Hooks for actions that should happen between a read under the lock and the commit based on it.
	 */
	readonly beforeCommitHooks: (() => void)[];
}

/**
 * Clock offsets above this are certainly beyond the gate's limit, and the schedules' smaller ones
 * certainly within it.
 */
const clockLimitMs = 7500;
/** Matches the error of a transaction that failed because an operator's override had changed. */
const overrideConflict = /^(paused|maintenance|recover)\b/;

export function createObserver(machine: ControllerState, listeners: Listeners): Observer {
	const { time, invariants, countCoverage, log, beforeCommitHooks } = listeners;
	const actor: Actor = {
		controller: machine.name,
		configuration: machine.digest,
		isClockSkewed: () => Math.abs(machine.clockOffsetMs) > clockLimitMs,
		kvContent: { entries: [], published: new Map() },
		observation: { at: -1, answers: new Map(), probes: new Map(), reachChecks: new Map() },
		session: null,
		waitedUntil: 0,
	};
	const viewKey = `controllers/${machine.name}`;
	// If a process reads only its view's key, the next write updates it without a new observation.
	let isUpdate = false;
	return {
		log: (_level, text, { host = '' } = {}) => log(`${machine.name}: ${text} ${host}`),
		sawFault: countCoverage,
		readAll: () => Object.assign(actor, { kvContent: invariants.readKv() }),
		read: (key) => {
			if (key === viewKey) isUpdate = true;
		},
		wrote: (key, session) => {
			if (key === 'lock' && session) Object.assign(actor, { session, waitedUntil: time.seconds });
			if (key !== viewKey) return;
			if (!isUpdate) invariants.onViewStored(actor);
			isUpdate = false;
		},
		transacted: (operations, result) => {
			if (result.ok) invariants.onCommit(actor, operations);
			else if (result.error.endsWith('is not ours'))
				countCoverage('commits fenced off by the lock');
			else if (overrideConflict.test(result.error)) countCoverage('commits stopped by an override');
			const keys = operations.flatMap((operation) => ('value' in operation ? [operation.key] : []));
			log(`${machine.name} writes ${keys}: ${result.ok || result.error}`);
		},
		readNetworks: (agents) => {
			if (actor.session !== null) for (const hook of beforeCommitHooks) hook();
			const answers = new Map(agents.map((agent) => [agent.network, { ...agent }]));
			actor.observation = { at: time.seconds, answers, probes: new Map(), reachChecks: new Map() };
		},
		readReachChecks: (network, reachChecks) =>
			actor.observation.reachChecks.set(network, reachChecks),
		probed: (address, result) => actor.observation.probes.set(address, result),
		waited: () => Object.assign(actor, { waitedUntil: time.seconds }),
		lookedUp: (uuid) => invariants.onLookUp(uuid),
		posted: (body) => {
			const request = invariants.onPost(actor, body);
			log(`${machine.name} posts ${JSON.stringify(body.notification)}`);
			return (postResult) => {
				request.isRefused = ['refused', 'conflict'].includes(classifyPostResult(postResult).kind);
			};
		},
	};
}
