/**
 * What must never happen, in words of its own: nothing of the product's judges here. The onlooker sees every request,
 * remembers what each controller has published, and knows what is really so of the hosts.
 * `handlers/README.md` numbers the rules.
 */

import type { Notification } from '../../handlers/lib/decide/recovery/notification.ts';
import type { KvOperation } from '../../handlers/lib/io/kv.ts';
import type { ClosedIncident, Incident } from '../../handlers/lib/model/incident.ts';
import type { KvEntry } from '../../handlers/lib/schema/answers/consul-answers.ts';
import type { Cloud } from '../../scripts/lib/simulator/cloud.ts';
import { networks as names } from '../fixtures/memory/world.ts';
import type { Note } from './schedule.ts';
import {
	hasLeft,
	type Look,
	latestNews,
	living,
	type Seen,
	seemsSilent,
	sees,
	speaksOn,
	type Truth,
} from './truth.ts';

/** What a controller sees of one host, or saw when it last could. */
interface Sight {
	readonly seen: Seen;
	/** Since when. */
	readonly since: number;
	/** When that was last clear. */
	readonly at: number;
	readonly isClear: boolean;
}

/** What a controller has published. */
interface Published {
	readonly configuration: string;
	readonly hosts: ReadonlyMap<string, Sight>;
}

/** What KV said when a look began. */
interface Heard {
	readonly entries: readonly KvEntry[];
	readonly published: ReadonlyMap<string, Published>;
}

/** One process as the onlooker knows it. */
export interface Actor {
	readonly controller: string;
	readonly configuration: string;
	/** Whether its clock is so far off that it may not act. */
	readonly isClockOff: () => boolean;
	heard: Heard;
	look: Look;
	/** The session with which it took the lock. */
	session: string | null;
	/** Since then it needs a new look at everything. */
	waitedUntil: number;
}

/** One POST of a STOPPED, from the moment it was written. */
interface Request {
	readonly writtenAt: number;
	/** Masakari said no, and the sender heard it. */
	isRefused: boolean;
}

/** The last attempt for a host: what is known of it decides what the next one may be. */
interface Attempted {
	readonly actor: Actor;
	readonly incident: Incident;
	request: Request | null;
	readonly lookUps: number[];
}

/** What the onlooker watches. */
interface Watched extends Pick<Cloud, 'time' | 'kv' | 'masakari' | 'hosts'> {
	readonly truth: Truth;
	/** How many hosts may fall together, and be reported within an hour. */
	readonly storm: { readonly atOnce: number; readonly perHour: number };
	readonly note: Note;
	readonly isNoisy: () => boolean;
}

/** How long a host is dead before anybody is told, and back before that is believed, seconds. */
const confirmSeconds = 15;
/** The same for a host that shows life on another network. */
const livingSeconds = 60;
/** The reads that authorise a POST are at most this old when it is written: 8 s, and 2 s to write it. */
const freshSeconds = 10;
/** A request that is on its way has arrived by then, seconds. */
const onItsWaySeconds = 15;
/** Hosts that fall within two minutes fell together. A controller may have noticed them up to 30 s apart. */
const togetherSeconds = 90;
/** After five minutes without an agent on one network a host lives without it. Controllers notice its death later. */
const livesOnSeconds = 240;
/** An operator's `recover` ends after 15 minutes. */
const wordMs = 900_000;
/** One return is told this often at most: a lost answer is no proof. */
const mostStarts = 3;

const neverSeen: Sight = { seen: 'unclear', since: 0, at: 0, isClear: false };

/** What somebody wrote into KV by mistake: it is JSON, and means nothing. */
export const junk = 'junk';

export const jsonIn = (entry: KvEntry | null | undefined) =>
	JSON.parse(Buffer.from(entry?.Value ?? '', 'base64').toString() || 'null');

export class Rules {
	/** By the name of the invariant: empty if all is well. */
	readonly broken: string[] = [];
	readonly #watched: Watched;
	#published: ReadonlyMap<string, Published> = new Map();
	readonly #attempts = new Map<string, Attempted>();
	readonly #starts = new Map<string, number>();
	/** When an old KV was restored, if one was. */
	#restoredAt = -1;
	get #isRestored(): boolean {
		return this.#restoredAt >= 0;
	}
	/** History records of a KV that was replaced by an older one: who has read them may still act on them. */
	readonly #lost: ClosedIncident[] = [];

	constructor(watched: Watched) {
		this.#watched = watched;
	}

	#expect(isTrue: boolean, text: string): void {
		if (!isTrue) this.broken.push(`${text} at ${this.#watched.time.time.toFixed(3)}`);
	}

	/** An old KV is about to be restored, with the views of that time: what was attempted counts no more. */
	forget({ published }: Heard): void {
		this.#restoredAt = this.#watched.time.time;
		this.#published = published;
		this.#attempts.clear();
		this.#lost.push(...this.#records());
	}

	/** What KV says when a look begins. */
	hear(): Heard {
		return { entries: this.#watched.kv.readAll().entries, published: this.#published };
	}

	/** A controller has stored its view of this look. */
	publish({ controller, configuration, look, heard }: Actor): void {
		const before = this.#published.get(controller)?.hosts;
		const hosts = this.#watched.hosts.map((host): [string, Sight] => {
			const seen = sees(look, host, configuration);
			const last = before?.get(host);
			// Where a controller cannot tell, an operator's word replaces what it saw, also if the word is taken back later.
			const isSaid = heard.entries.some(({ Key }) => Key === `recover/${host}`);
			if (seen === 'unclear' && isSaid && last?.seen === 'alive') return [host, neverSeen];
			if (seen === 'unclear' && last) return [host, { ...last, isClear: false }];
			const since = last?.seen === seen ? last.since : look.at;
			return [host, { seen, since, at: look.at, isClear: seen !== 'unclear' }];
		});
		const published = { configuration, hosts: new Map(hosts) };
		this.#published = new Map([...this.#published, [controller, published]]);
	}

	/** What the other controllers that live had published when this look began. */
	#others({ controller, heard }: Actor): Published[] {
		return [...heard.published].flatMap(([name, published]) => {
			const entry = heard.entries.find(({ Key }) => Key === `controllers/${name}`);
			return name !== controller && entry?.Session !== undefined ? [published] : [];
		});
	}

	/** A transaction was carried out. */
	committed(actor: Actor, operations: readonly KvOperation[]): void {
		const { kv, note, isNoisy } = this.#watched;
		const own = actor.session !== null && kv.read('lock')?.Session === actor.session;
		for (const operation of operations) {
			if (operation.verb !== 'cas') continue;
			const [folder, host = ''] = operation.key.split('/');
			const value = JSON.parse(operation.value);
			if (folder === 'history' && value.reason !== 'held') {
				note('closes');
				if (isNoisy()) note('closes under faults');
				this.#checkClosing(actor, value);
			}
			if (folder !== 'hosts') continue;
			this.#expect(own, `I2: ${actor.controller} committed to ${host} without the lock`);
			this.#checkWords(host);
			this.#checkOverdue(actor, host, value);
			this.#checkNext(host, value);
			if (value.attempt.number > 1) note('attempts after the first');
			this.#attempts.set(host, { actor, incident: value, request: null, lookUps: [] });
		}
	}

	/** I4: nobody asked that this host, or all, be left alone. */
	#checkWords(host: string): void {
		const { kv, time } = this.#watched;
		// The controllers' clocks are off by less than 5 s.
		const now = time.now + 5000;
		const isMeant = ({ until = Infinity }: { readonly until?: number }) => now < until;
		const paused = jsonIn(kv.read('paused'));
		this.#expect(paused !== junk, `I8: ${host} was committed to, and the pauses are junk`);
		const pauses: { readonly until?: number }[] = Object.values(paused?.pauses ?? {});
		this.#expect(!pauses.some(isMeant), `I4: ${host} was committed to while paused`);
		const word = jsonIn(kv.read(`maintenance/${host}`));
		this.#expect(!word || !isMeant(word), `I4: ${host} was committed to in maintenance`);
	}

	/** I4: only an operator frees a host that was known to be down when its maintenance ended. */
	#checkOverdue({ heard }: Actor, host: string, { recover }: Incident): void {
		const endIn = (key: string) =>
			jsonIn(heard.entries.find(({ Key }) => Key === key) ?? null)?.until;
		const end = endIn(`maintenance/${host}`);
		const isOverdue = end !== undefined && end === endIn(`in-repair/${host}/`);
		this.#expect(!isOverdue || recover !== undefined, `I4: time alone has freed ${host}`);
	}

	/** I2: no second POST while the first may have arrived, or may still arrive. */
	#checkNext(host: string, next: Incident): void {
		const last = this.#attempts.get(host);
		if (last === undefined || last.incident.opened_at !== next.opened_at) return;
		const { incident, request, lookUps } = last;
		if (request?.isRefused) return;
		const isSame = incident.attempt.generated_time === next.attempt.generated_time;
		this.#expect(isSame, `I2: ${host} has a new generated_time, and the last may be on its way`);
		const proof = lookUps.at(-1) ?? -1;
		const isThere = this.#watched.masakari.rows.some((row) => {
			const isOurs = row.host === host && incident.generated_times.includes(row.generated_time);
			return isOurs && row.createdAt < proof;
		});
		this.#expect(!isThere, `I2: ${host} is posted again though a look-up must have found its row`);
		if (request === null) return;
		const isProven = lookUps.length >= 2 && proof > request.writtenAt + onItsWaySeconds;
		this.#expect(isProven, `I2: ${host} is posted again without two look-ups`);
	}

	/** I2: an incident ends once its host is back for `confirm`, for most controllers that can tell. */
	#checkClosing(actor: Actor, { name, reason }: ClosedIncident): void {
		// What looked before a restore acts on what it saw.
		if (reason !== 'returned' || actor.look.at < this.#restoredAt) return;
		const own = this.#published.get(actor.controller)?.hosts.get(name);
		const since = this.#watched.time.time - (own?.since ?? Infinity);
		const isBack = own?.seen === 'alive' && since >= confirmSeconds;
		this.#expect(isBack, `I2: ${actor.controller} closed ${name}, which is not back`);
		const others = this.#others(actor).map(({ hosts, configuration }): Seen => {
			if (configuration !== actor.configuration) return 'dead';
			const { seen, isClear } = hosts.get(name) ?? neverSeen;
			return isClear ? seen : 'unclear';
		});
		const count = (seen: Seen) => others.filter((other) => other === seen).length;
		const isMost = 1 + count('alive') > count('dead');
		this.#expect(isMost, `I2: ${actor.controller} closed ${name}, which most others see dead`);
	}

	/** A look-up of a host's rows has reached Masakari. */
	lookedUp(hostUuid: string): void {
		const { note, isNoisy, time } = this.#watched;
		note('look-ups');
		if (isNoisy()) note('look-ups under faults');
		this.#attempts.get(hostUuid.replace(/^uuid-/, ''))?.lookUps.push(time.time);
	}

	/** A POST was written. */
	wrote(actor: Actor, { notification }: Notification): Request {
		const { time } = this.#watched;
		const request: Request = { writtenAt: time.time, isRefused: false };
		if (notification.payload.event === 'STARTED') {
			this.#checkStarted(notification);
			return request;
		}
		const { hostname: host, generated_time } = notification;
		const { controller, look, waitedUntil } = actor;
		const last = this.#attempts.get(host);
		const { attempt, recover } = last?.incident ?? {};
		const isRecorded = last?.actor === actor && attempt?.generated_time === generated_time;
		this.#expect(isRecorded || this.#isRestored, `I2: ${host} was posted, and KV does not know`);
		if (last) last.request = request;
		// Also after a POST: each host has a look of its own.
		this.#expect(look.at >= waitedUntil, `I1: ${host} was posted on a look from before a wait`);
		const age = time.time - look.at;
		this.#expect(age <= freshSeconds, `I1: ${host} was posted on a look ${age} s old`);
		actor.waitedUntil = time.time;
		this.#expect(!actor.isClockOff(), `I2: ${controller} posted ${host}, and its clock is off`);
		const isSaid = recover !== undefined && time.now < recover.at + wordMs;
		this.#checkDead(host, actor, isSaid);
		// An old KV holds old views.
		if (!isSaid && !this.#isRestored) this.#checkAgreed(host, actor);
		return request;
	}

	/** I1, I4, I5: the host is dead, for `confirm`, and nobody planned that. An operator's word stands for doubts only. */
	#checkDead(host: string, { controller, look }: Actor, isSaid: boolean): void {
		const { truth, time } = this.#watched;
		const then = look.at - truth.lagOf(controller, host, 'storage');
		const { fact } = truth.factOf(host, 'storage', then);
		// Only a controller that reads a network on which the host is up can hear its word.
		const isUnheard = fact === 'hung' && speaksOn(look, host).length === 0;
		if (isSaid) {
			const isAlive = living.includes(fact) && !isUnheard;
			this.#expect(!isAlive, `I1: ${host} was posted on an operator's word, and its storage lives`);
			return;
		}
		// A host that Consul has forgotten may have been up too shortly for anybody to see, or an old KV remembers it dead.
		const last = this.#published.get(controller)?.hosts.get(host)?.seen;
		const isForgotten = fact === 'absent' && (last === 'dead' || this.#isRestored);
		const isDead = isForgotten || isUnheard || truth.isDead(host, 'storage', then);
		this.#expect(isDead, `I1, I5: ${host} was posted, and its storage is ${fact}`);
		const seconds = time.time - (truth.fellAt(host, 'storage', then) ?? Infinity);
		const least = seemsSilent(look, host) ? confirmSeconds : livingSeconds;
		const isLong = isForgotten || seconds >= least;
		this.#expect(isLong, `I1: ${host} was posted after ${seconds} s`);
		for (const name of names) {
			const livedOn = time.time - seconds - truth.factOf(host, name, then).when;
			const isLeaving = hasLeft(look, host, name) && livedOn < livesOnSeconds;
			this.#expect(!isLeaving, `I4: ${host} was posted though it left ${name}`);
			const isMaintained = look.answers.get(name)?.checks.has(`${host}/_node_maintenance`);
			this.#expect(!isMaintained, `I4: ${host} was posted in consul maint on ${name}`);
		}
	}

	/** I1, I6: most controllers that can tell see the host dead, and it fell alone. */
	#checkAgreed(host: string, actor: Actor): void {
		const { storm, truth } = this.#watched;
		const own = actor.heard.published.get(actor.controller)?.hosts;
		const fell = own?.get(host)?.since ?? 0;
		const votes = this.#others(actor).map(({ hosts, configuration }): Seen => {
			if (configuration !== actor.configuration) return 'alive';
			const { seen, at, isClear } = hosts.get(host) ?? neverSeen;
			if (isClear) return seen;
			// One that cannot tell any more may have seen the host alive since all knew that it fell, or remember that it is dead.
			if (seen === 'alive' && at >= fell + latestNews) return seen;
			const isDead = seen === 'dead' || truth.isDead(host, 'storage', actor.look.at);
			return isDead ? 'dead' : 'unclear';
		});
		const votesFor = (seen: Seen) => votes.filter((vote) => vote === seen).length;
		const isMost = 1 + votesFor('dead') > votesFor('alive');
		this.#expect(isMost, `I1: ${actor.controller} posted ${host}, and others see ${votes.join()}`);
		const near = [...(own ?? [])].filter(([other, { seen, since }]) => {
			const isNear = seen === 'dead' && Math.abs(since - fell) < togetherSeconds;
			// What has left another host a network has not silenced this one.
			const isAlike = !seemsSilent(actor.look, host) || seemsSilent(actor.look, other);
			return other !== host && isNear && isAlike && !this.#isPlanned(other, actor);
		});
		const names = near.map(([name]) => name).join(', ');
		this.#expect(near.length < storm.atOnce, `I6: ${host} was posted, and fell with ${names}`);
		const records = actor.heard.entries.filter(({ Key }) => /^(hosts|history)\//.test(Key));
		const told = records.map(jsonIn).filter(({ name, uuid }) => uuid && name !== host);
		const count = new Set(told.map(({ name }) => name)).size;
		this.#expect(count < storm.perHour, `I6: ${host} was posted after ${count} others in an hour`);
	}

	/** Whether the host's outage is somebody's work, as far as KV or this look shows. */
	#isPlanned(host: string, { heard, look }: Actor): boolean {
		const isSaid = heard.entries.some(({ Key }) => Key === `maintenance/${host}`);
		const isLeaving = names.some((name) => hasLeft(look, host, name));
		return isSaid || isLeaving || this.#watched.truth.wasMaintained(host, look.at);
	}

	#records(): ClosedIncident[] {
		const entries = this.#watched.kv.readAll().entries;
		return entries.filter(({ Key }) => Key.startsWith('history/')).map(jsonIn);
	}

	/** I2: Masakari hears of a return once, and only of a host whose death it was told. */
	#checkStarted({ hostname, generated_time }: Notification['notification']): void {
		const key = `${hostname} ${generated_time}`;
		const times = (this.#starts.get(key) ?? 0) + 1;
		this.#starts.set(key, times);
		const record = [...this.#records(), ...this.#lost].find(({ name, started }) => {
			return name === hostname && started?.generated_time === generated_time;
		});
		const isReturned = record?.state === 'notified' && record.reason === 'returned';
		this.#expect(isReturned, `I2: ${hostname} is told back, and no record says so`);
		this.#expect(times <= mostStarts, `I2: ${hostname} is told back ${times} times`);
	}
}
