/**
 * Checks the invariants (numbered in `docs/development/invariants.md`) at each commit and each POST of a
 * simulation. It uses none of the product's decision code. Instead it observes every request,
 * tracks what each controller has published, and compares that with the ground truth about the
 * hosts.
 */

import type { Cloud } from '#cli/simulator/cloud.ts';
import type { KvOperation } from '#core/io/consul/kv.ts';
import type { ClosedIncident, Incident } from '#core/model/incident.ts';
import type { Notification } from '#core/protocol/masakari.ts';
import type { KvEntry } from '#core/schema/kv/entry.ts';
import { networks } from '#test/support/memory/world.ts';
import {
	aliveConditions,
	type GroundTruth,
	hasLeft,
	type Liveness,
	livenessOf,
	maxGossipLagSeconds,
	networksWithLiveAgent,
	type Observation,
	seemsUnreachable,
} from './ground-truth.ts';
import type { CountCoverage } from './schedule.ts';

/** What a controller observes of one host, or observed when it last could. */
interface HostRecord {
	readonly liveness: Liveness;
	/** When it first observed that. */
	readonly since: number;
	/** When it last observed that clearly. */
	readonly at: number;
	readonly isClear: boolean;
	/** Whether any view in KV had the host dead when that observation began. */
	readonly wasSuspected?: boolean;
}

/** The model's record of the view that a controller has published. */
interface PublishedView {
	readonly configuration: string;
	readonly hosts: ReadonlyMap<string, HostRecord>;
}

/** The content of KV when a cycle began. */
interface KvContent {
	readonly entries: readonly KvEntry[];
	readonly published: ReadonlyMap<string, PublishedView>;
}

/** What the checker tracks about one process. */
export interface Actor {
	readonly controller: string;
	readonly configuration: string;
	/** Whether its clock is so wrong that it must not act. */
	readonly isClockSkewed: () => boolean;
	kvContent: KvContent;
	observation: Observation;
	/** The session with which it acquired the lock. */
	session: string | null;
	/** When it last waited. It may act only on an observation made since. */
	waitedUntil: number;
}

/** One POST of a STOPPED notification. */
interface Request {
	readonly writtenAt: number;
	/** Masakari has refused it, and the sender got that answer. */
	isRefused: boolean;
}

/**
 * The last attempt to notify Masakari of a host. Its result limits what the next attempt may do.
 */
interface LastAttempt {
	readonly actor: Actor;
	readonly incident: Incident;
	request: Request | null;
	readonly lookUps: number[];
}

/** The parts of a simulation that the checker reads. */
interface CheckerInput extends Pick<Cloud, 'time' | 'kv' | 'masakari' | 'hosts'> {
	readonly truth: GroundTruth;
	/** How long an unreachable host must be dead before it is reported. */
	readonly graceSeconds: number;
	readonly countCoverage: CountCoverage;
	readonly hasFaults: () => boolean;
}

/** How long a host must be up before it counts as back. */
const confirmSeconds = 15;
/** How long a failure must last if the host is still reachable on another network. */
const partlyReachableSeconds = 60;
/** The maximum age of the reads that authorise a POST: 8 s, plus 2 s to write it. */
const maxObservationAgeSeconds = 10;
/** A second POST needs a look-up at least this long after the first was written. */
const maxTransitSeconds = 15;
/**
 * A host counts as leaving only if it fails within five minutes after an agent left. This is
 * shorter, because controllers detect the failure late.
 */
const leavingWindowSeconds = 240;
/** An operator's `recover` expires after 15 minutes. */
const recoverLifetimeMs = 900_000;
/**
 * How often STARTED may be sent for one return. It is retried, since a lost answer proves nothing.
 */
const maxStartedPosts = 3;

const neverObserved: HostRecord = { liveness: 'unclear', since: 0, at: 0, isClear: false };

/** A value written to KV by mistake: valid JSON that matches no schema. */
export const junk = 'junk';

export const decodeJson = (entry: KvEntry | null | undefined) =>
	JSON.parse(Buffer.from(entry?.Value ?? '', 'base64').toString() || 'null');

export class InvariantChecker {
	/** The violations so far. Each starts with the number of its invariant. */
	readonly violations: string[] = [];
	readonly #simulation: CheckerInput;
	#published: ReadonlyMap<string, PublishedView> = new Map();
	readonly #attempts = new Map<string, LastAttempt>();
	readonly #startedCounts = new Map<string, number>();
	/** When an old KV was restored, or -1. */
	#restoredAt = -1;
	get #isRestored(): boolean {
		return this.#restoredAt >= 0;
	}
	/**
	 * History records that a restore has removed. A process that has read them may still act on them.
	 */
	readonly #recordsLostByRestore: ClosedIncident[] = [];

	constructor(simulation: CheckerInput) {
		this.#simulation = simulation;
	}

	#expect(isTrue: boolean, text: string): void {
		if (!isTrue) this.violations.push(`${text} at ${this.#simulation.time.seconds.toFixed(3)}`);
	}

	/**
	 * Call this just before an old KV is restored. The views are reset to its time, and earlier
	 * attempts no longer count.
	 */
	onRestore({ published }: KvContent): void {
		this.#restoredAt = this.#simulation.time.seconds;
		this.#published = published;
		this.#attempts.clear();
		this.#recordsLostByRestore.push(...this.#historyRecords());
	}

	/** Returns the current content of KV, for a cycle that begins. */
	readKv(): KvContent {
		return { entries: this.#simulation.kv.readAll().entries, published: this.#published };
	}

	/** Records that a controller has stored its view of its last observation. */
	onViewStored({ controller, configuration, observation, kvContent }: Actor): void {
		const previous = this.#published.get(controller)?.hosts;
		const hosts = this.#simulation.hosts.map((host): [string, HostRecord] => {
			const liveness = livenessOf(observation, host, configuration);
			const last = previous?.get(host);
			// If a controller cannot observe a host, `recover` erases that it saw the host alive, even if
			// the override is removed later.
			const hasOverride = kvContent.entries.some(({ Key }) => Key === `recover/${host}`);
			if (liveness === 'unclear' && hasOverride && last?.liveness === 'alive')
				return [host, neverObserved];
			if (liveness === 'unclear' && last) return [host, { ...last, isClear: false }];
			const since = last?.liveness === liveness ? last.since : observation.at;
			const wasSuspected = [...kvContent.published.values()].some(
				(view) => view.hosts.get(host)?.liveness === 'dead',
			);
			const isClear = liveness !== 'unclear';
			return [host, { liveness, since, at: observation.at, isClear, wasSuspected }];
		});
		const published = { configuration, hosts: new Map(hosts) };
		this.#published = new Map([...this.#published, [controller, published]]);
	}

	/** Returns what the other live controllers had published when this cycle began. */
	#otherViews({ controller, kvContent }: Actor): PublishedView[] {
		return [...kvContent.published].flatMap(([name, published]) => {
			const entry = kvContent.entries.find(({ Key }) => Key === `controllers/${name}`);
			return name !== controller && entry?.Session !== undefined ? [published] : [];
		});
	}

	/** Checks a transaction that has been committed. */
	onCommit(actor: Actor, operations: readonly KvOperation[]): void {
		const { kv, countCoverage, hasFaults } = this.#simulation;
		const holdsLock = actor.session !== null && kv.read('lock')?.Session === actor.session;
		for (const operation of operations) {
			if (operation.verb !== 'cas') continue;
			const [folder, host = ''] = operation.key.split('/');
			const value = JSON.parse(operation.value);
			if (folder === 'history' && value.reason !== 'held') {
				countCoverage('closes');
				if (hasFaults()) countCoverage('closes under faults');
				this.#checkClosing(actor, value);
			}
			if (folder !== 'hosts') continue;
			this.#expect(
				holdsLock,
				`I2: ${actor.controller} committed an attempt for ${host} without the lock`,
			);
			this.#checkOverrides(host);
			this.#checkOverdue(actor, host, value);
			this.#checkNextAttempt(host, value);
			if (value.attempt.number > 1) countCoverage('attempts after the first');
			this.#attempts.set(host, { actor, incident: value, request: null, lookUps: [] });
		}
	}

	/** I4: no pause, and no maintenance of this host, is in force. */
	#checkOverrides(host: string): void {
		const { kv, time } = this.#simulation;
		// The controllers' clocks are off by less than 5 s.
		const now = time.wallTimeMs + 5000;
		const isInForce = ({ until = Infinity }: { readonly until?: number }) => now < until;
		const paused = decodeJson(kv.read('paused'));
		this.#expect(
			paused !== junk,
			`I8: an attempt for ${host} was committed while the pauses were unreadable`,
		);
		const pauses: { readonly until?: number }[] = Object.values(paused?.pauses ?? {});
		this.#expect(
			!pauses.some(isInForce),
			`I4: an attempt for ${host} was committed during a pause`,
		);
		const maintenance = decodeJson(kv.read(`maintenance/${host}`));
		this.#expect(
			!maintenance || !isInForce(maintenance),
			`I4: an attempt for ${host} was committed during its maintenance`,
		);
	}

	/** I4: only an operator releases a host that was known to be down when its maintenance ended. */
	#checkOverdue({ kvContent }: Actor, host: string, { recover }: Incident): void {
		const expiryOf = (key: string) =>
			decodeJson(kvContent.entries.find(({ Key }) => Key === key) ?? null)?.until;
		const end = expiryOf(`maintenance/${host}`);
		const isOverdue = end !== undefined && end === expiryOf(`in-repair/${host}/`);
		this.#expect(
			!isOverdue || recover !== undefined,
			`I4: ${host} was released only because its maintenance ended`,
		);
	}

	/** I2: no second POST while the first may have arrived, or may still arrive. */
	#checkNextAttempt(host: string, next: Incident): void {
		const last = this.#attempts.get(host);
		if (last === undefined || last.incident.opened_at !== next.opened_at) return;
		const { incident, request, lookUps } = last;
		if (request?.isRefused) return;
		const isSame = incident.attempt.generated_time === next.attempt.generated_time;
		this.#expect(
			isSame,
			`I2: ${host} has a new generated_time, but the last POST may still arrive`,
		);
		const lastLookUpAt = lookUps.at(-1) ?? -1;
		const wasStoredBeforeLookUp = this.#simulation.masakari.rows.some((row) => {
			const isOfIncident =
				row.host === host && incident.generated_times.includes(row.generated_time);
			return isOfIncident && row.createdAt < lastLookUpAt;
		});
		this.#expect(
			!wasStoredBeforeLookUp,
			`I2: ${host} is posted again though a look-up must have found its row`,
		);
		if (request === null) return;
		const isAbsenceConfirmed =
			lookUps.length >= 2 && lastLookUpAt > request.writtenAt + maxTransitSeconds;
		this.#expect(isAbsenceConfirmed, `I2: ${host} is posted again without two look-ups`);
	}

	/**
	 * I2: an incident closes only once its host is back for `confirm`, and most controllers that can
	 * observe it agree.
	 */
	#checkClosing(actor: Actor, { name, reason }: ClosedIncident): void {
		// A process that observed before a restore acts on what it saw then.
		if (reason !== 'returned' || actor.observation.at < this.#restoredAt) return;
		const own = this.#published.get(actor.controller)?.hosts.get(name);
		const secondsBack = this.#simulation.time.seconds - (own?.since ?? Infinity);
		const isBack = own?.liveness === 'alive' && secondsBack >= confirmSeconds;
		this.#expect(isBack, `I2: ${actor.controller} closed ${name}, which is not back`);
		const others = this.#otherViews(actor).map(({ hosts, configuration }): Liveness => {
			if (configuration !== actor.configuration) return 'dead';
			const { liveness, isClear } = hosts.get(name) ?? neverObserved;
			return isClear ? liveness : 'unclear';
		});
		const count = (liveness: Liveness) => others.filter((other) => other === liveness).length;
		const hasMajority = 1 + count('alive') > count('dead');
		this.#expect(hasMajority, `I2: ${actor.controller} closed ${name}, which most others see dead`);
	}

	/** Records that a look-up of a host's notifications has reached Masakari. */
	onLookUp(hostUuid: string): void {
		const { countCoverage, hasFaults, time } = this.#simulation;
		countCoverage('look-ups');
		if (hasFaults()) countCoverage('look-ups under faults');
		this.#attempts.get(hostUuid.replace(/^uuid-/, ''))?.lookUps.push(time.seconds);
	}

	/** Checks a POST that has been written. */
	onPost(actor: Actor, { notification }: Notification): Request {
		const { time } = this.#simulation;
		const request: Request = { writtenAt: time.seconds, isRefused: false };
		if (notification.payload.event === 'STARTED') {
			this.#checkStarted(notification);
			return request;
		}
		const { hostname: host, generated_time } = notification;
		const { controller, observation, waitedUntil } = actor;
		const last = this.#attempts.get(host);
		const { attempt, recover } = last?.incident ?? {};
		const isRecorded = last?.actor === actor && attempt?.generated_time === generated_time;
		this.#expect(
			isRecorded || this.#isRestored,
			`I2: ${host} was posted, but KV has no such attempt`,
		);
		if (last) last.request = request;
		// A POST counts as a wait, too: each host needs an observation of its own.
		this.#expect(
			observation.at >= waitedUntil,
			`I1: ${host} was posted on an observation from before a wait`,
		);
		const age = time.seconds - observation.at;
		this.#expect(
			age <= maxObservationAgeSeconds,
			`I1: ${host} was posted on an observation that is ${age} s old`,
		);
		actor.waitedUntil = time.seconds;
		this.#expect(!actor.isClockSkewed(), `I2: ${controller} posted ${host}, and its clock is off`);
		const hasOverride = recover !== undefined && time.wallTimeMs < recover.at + recoverLifetimeMs;
		this.#checkDead(host, actor, hasOverride);
		// A restored KV contains old views.
		if (!hasOverride && !this.#isRestored) this.#checkAgreed(host, actor);
		return request;
	}

	/**
	 * I1, I4, I5: the host has been dead for its grace period, and that was not planned. `recover` may
	 * release a host whose state is unclear, but must not get a live host reported.
	 */
	#checkDead(host: string, { controller, observation }: Actor, hasOverride: boolean): void {
		const { truth, time } = this.#simulation;
		const gossipStateAt = observation.at - truth.lagOf(controller, host, 'storage');
		const { condition } = truth.conditionOf(host, 'storage', gossipStateAt);
		// Reach checks are visible only to a controller that reads a network on which the host is up.
		const areReachChecksHidden =
			condition === 'hung' && networksWithLiveAgent(observation, host).length === 0;
		if (hasOverride) {
			const isAlive = aliveConditions.includes(condition) && !areReachChecksHidden;
			this.#expect(!isAlive, `I1: ${host} was posted after recover, but its storage works`);
			return;
		}
		// A host that Consul has forgotten may have been up too briefly to be observed, or a restored
		// KV has it dead.
		const last = this.#published.get(controller)?.hosts.get(host)?.liveness;
		const isForgotten = condition === 'absent' && (last === 'dead' || this.#isRestored);
		const isDead =
			isForgotten || areReachChecksHidden || truth.isDead(host, 'storage', gossipStateAt);
		this.#expect(isDead, `I1, I5: ${host} was posted, and its storage is ${condition}`);
		const seconds = time.seconds - (truth.outageStart(host, 'storage', gossipStateAt) ?? Infinity);
		const minSeconds = seemsUnreachable(observation, host)
			? this.#simulation.graceSeconds
			: partlyReachableSeconds;
		const isLongEnough = isForgotten || seconds >= minSeconds;
		this.#expect(isLongEnough, `I1: ${host} was posted after ${seconds} s`);
		for (const name of networks) {
			const leftAt = truth.conditionOf(host, name, gossipStateAt).when;
			const isRecent = time.seconds - seconds - leftAt < leavingWindowSeconds;
			// A host that has returned since is not shutting down, although this agent has not rejoined.
			const hasReturned =
				truth.hasReturnedBetween(host, 'storage', leftAt, gossipStateAt) ||
				networks.some((other) => truth.hasRejoinedBetween(host, other, leftAt, gossipStateAt));
			const isLeaving = hasLeft(observation, host, name) && isRecent && !hasReturned;
			this.#expect(!isLeaving, `I4: ${host} was posted though it left ${name}`);
			const isInConsulMaint = observation.answers
				.get(name)
				?.checks.has(`${host}/_node_maintenance`);
			this.#expect(!isInConsulMaint, `I4: ${host} was posted in consul maint on ${name}`);
		}
	}

	/** I1: most controllers that can observe the host see it dead. */
	#checkAgreed(host: string, actor: Actor): void {
		const { truth } = this.#simulation;
		const own = actor.kvContent.published.get(actor.controller)?.hosts;
		const failedAt = own?.get(host)?.since ?? 0;
		const votes = this.#otherViews(actor).map(({ hosts, configuration }): Liveness => {
			if (configuration !== actor.configuration) return 'alive';
			const { liveness, at, isClear, wasSuspected } = hosts.get(host) ?? neverObserved;
			if (isClear) return liveness;
			// A controller that cannot observe the host now may have seen it alive after its failure had
			// reached all controllers, or may remember it as dead. If no view showed the failure yet, it
			// saw a healthy host like any other, and had nothing to record.
			const isSeenAlive = liveness === 'alive' && at >= failedAt + maxGossipLagSeconds;
			if (isSeenAlive && wasSuspected) return liveness;
			const isDead = liveness === 'dead' || truth.isDead(host, 'storage', actor.observation.at);
			return isDead ? 'dead' : 'unclear';
		});
		const votesFor = (liveness: Liveness) => votes.filter((vote) => vote === liveness).length;
		const hasMajority = 1 + votesFor('dead') > votesFor('alive');
		this.#expect(
			hasMajority,
			`I1: ${actor.controller} posted ${host}, and others see ${votes.join()}`,
		);
	}

	#historyRecords(): ClosedIncident[] {
		const entries = this.#simulation.kv.readAll().entries;
		return entries.filter(({ Key }) => Key.startsWith('history/')).map(decodeJson);
	}

	/**
	 * I2: STARTED is sent only for a reported host that has returned, and a limited number of times.
	 */
	#checkStarted({ hostname, generated_time }: Notification['notification']): void {
		const key = `${hostname} ${generated_time}`;
		const times = (this.#startedCounts.get(key) ?? 0) + 1;
		this.#startedCounts.set(key, times);
		const record = [...this.#historyRecords(), ...this.#recordsLostByRestore].find(
			({ name, started }) => {
				return name === hostname && started?.generated_time === generated_time;
			},
		);
		const isReturned = record?.state === 'notified' && record.reason === 'returned';
		this.#expect(isReturned, `I2: ${hostname} got a STARTED, but no record shows its return`);
		this.#expect(times <= maxStartedPosts, `I2: ${hostname} got STARTED ${times} times`);
	}
}
