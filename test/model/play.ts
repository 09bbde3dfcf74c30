/**
 * Plays SCHEDULES random schedules of the model from SEED on, and checks what must be so at the end of each: nobody is
 * missed, and nobody is told twice. REPLAY plays one of them again, by its path, and says what happens in it. The last
 * line says, as JSON, what was met, and how the smallest schedule that breaks a rule does so. This is no test file:
 * node:test's async hooks make every promise five times as slow.
 */

import assert from 'node:assert/strict';
import fc from 'fast-check';
import type { Plan } from '../../handlers/lib/decide/plan.ts';
import { holdsOn } from '../../handlers/lib/decide/plan.ts';
import { isUnresolved, nextLookUp } from '../../handlers/lib/decide/recovery/attempts.ts';
import type { Stored } from '../../handlers/lib/model/world.ts';
import { decideFindings } from '../../handlers/lib/report/pipeline-check.ts';
import { parseStored } from '../../handlers/lib/schema/kv/stored.ts';
import { epoch } from '../../scripts/lib/simulator/timeline.ts';
import type { VirtualRow } from '../../scripts/lib/simulator/virtual-masakari.ts';
import { networks as names } from '../fixtures/memory/world.ts';
import { forgetAll } from '../fixtures/simulator/memo.ts';
import { type Coverage, type Note, type Schedule, schedules } from './schedule.ts';
import { beginStory, forget, oddController, type Story } from './story.ts';
import { type Fact, latestWord, living } from './truth.ts';

/**
 * I9: a lone host whose death most controllers see is told by then if everything works, seconds: gossip, a check that
 * notices it, `confirm`, and the check after that.
 */
const toldSeconds = 35;
/** One that is held is critical in everybody's check by then. */
const soonSeconds = 55;
/** A host that lives on another network is given more time, after its last word has ended. */
const livingSeconds = 45 + latestWord;
/** The same after faults: back-offs of five minutes, look-ups. */
const lateSeconds = 700;
/** Every controller looks once more within it. */
const lookSeconds = 12;
const confirmSeconds = 15;
/** A host that is up for less than `confirm` is not back. */
const blinkSeconds = 6;
/** Faults go on for this long while hosts come back. */
const noisySeconds = 40;

class Play {
	readonly #schedule: Schedule;
	readonly #story: Story;
	readonly #note: Note;
	/** Hosts that an operator has said to be dead since nobody would recover them. */
	readonly #recovered = new Set<string>();
	/** Hosts that an operator has taken off maintenance in Masakari. */
	readonly #freed = new Set<string>();

	constructor(schedule: Schedule, note: Note, tell: (text: string) => void) {
		this.#schedule = schedule;
		this.#story = beginStory(schedule, note, tell);
		this.#note = note;
	}

	get #stored(): Stored {
		const { entries, index } = this.#story.cloud.kv.readAll();
		return parseStored(entries, index);
	}

	#rowsOf(host: string): VirtualRow[] {
		return this.#story.cloud.masakari.told.filter((row) => row.host === host);
	}

	/** Whether the host's storage is dead, or Consul has forgotten the dead host. */
	#isDead(host: string): boolean {
		const { truth } = this.#story;
		return truth.factOf(host, 'storage').fact === 'dead';
	}

	/** How much later than a silent host this one is told, seconds. */
	#delayOf(host: string): number {
		const { truth } = this.#story;
		return names.some((name) => living.includes(truth.factOf(host, name).fact)) ? livingSeconds : 0;
	}

	/** I9: nothing but faults keeps this host from being told. */
	#isOwed(host: string): boolean {
		const { truth } = this.#story;
		if (!this.#isDead(host)) return false;
		const { at = 0, for: away = 0 } = this.#schedule.troubles?.hubAway ?? {};
		const lastFacts = names.map((network) => {
			// What is unclear tells nothing, and nobody may note a host that is up for a moment, or while the hub is away.
			const changes = truth.historyOf(host, network).filter(({ when, fact }, i, all) => {
				const isShort = (all[i + 1]?.when ?? Infinity) - Math.max(when, at + away) < lookSeconds;
				return fact !== 'unclear' && !(fact === 'up' && isShort);
			});
			return changes.map(({ fact }) => fact);
		});
		const isGone = (facts: readonly Fact[]) => ['left', 'absent'].includes(facts.at(-1) ?? 'up');
		// Only a read that shows it without ends `consul maint`.
		const words = this.#schedule.troubles?.words ?? [];
		if (words.some(({ key }) => key === 'consul') && lastFacts.some(isGone)) return false;
		// A controller with another matrix may leave it alone because its agent answers where only that matrix asks.
		const isAnswering = lastFacts.some((facts) => facts.at(-1) === 'slandered');
		if (isAnswering && typeof this.#schedule.odd === 'string') return false;
		if (this.#recovered.has(host)) return true;
		// The end of a maintenance frees nobody who is down.
		if (this.#stored.maintenance[host]) return this.#isTold(host);
		// Masakari keeps a host that it was told on maintenance, until an operator takes it off.
		if (this.#rowsOf(host).length > 0 && !this.#freed.has(host)) return this.#isTold(host);
		const hasLeft = names.some((network, i) => {
			const facts = lastFacts[i] ?? [];
			if (this.#story.restoredAt === 0) return isGone(facts) && facts.slice(-2).includes('left');
			// An old KV may remember that it had left before, and only a clear word corrects that.
			const isUnclear = truth.factOf(host, network).fact === 'unclear';
			return (isGone(facts) || isUnclear) && facts.includes('left');
		});
		return !hasLeft && this.#schedule.kind !== 'together';
	}

	#isTold(host: string): boolean {
		if (this.#stored.incidents[host]?.value.state === 'notified') return true;
		return this.#story.restoredAt > 0 && this.#rowsOf(host).length > 0;
	}

	/** Nothing is on its way any more, and what Masakari took is known. */
	#isSettled(host: string): boolean {
		const incident = this.#stored.incidents[host]?.value;
		return !incident || !isUnresolved(incident) || nextLookUp(incident) === null;
	}

	/** Lets time pass until this is so, or the patience is over. */
	async #until(from: number, patience: number, isSo: () => boolean): Promise<void> {
		const { time } = this.#story;
		await time.play(from);
		while (time.time < from + patience && !isSo()) await time.play(time.time + 2);
	}

	/** Whether a controller's last check is critical about a host, and names a command that helps. */
	#isLoud(host: string, planned: Plan): boolean {
		const held = holdsOn(host, planned).map(({ gate }) => gate);
		// After half an hour: it may be a reboot.
		if (held.includes('leaving')) return true;
		// A hold that somebody wants only warns.
		const isWanted = held.includes('maintenance') && this.#story.truth.isGoneInMaintenance(host);
		return decideFindings(planned).some(({ code, level, why, fix, host: found }) => {
			// An agent is restarted, and a living host's network repaired, by hand: no command for a controller does that.
			const isAgent =
				code === 'agent-dead' || ('holds' in why && why.holds.some(({ gate }) => gate === 'alive'));
			return (
				(level === 2 || isWanted) &&
				found === host &&
				code !== 'host-lost' &&
				(fix !== null || isAgent || 'only' in why)
			);
		});
	}

	/** I9: a dead host is told, or it is critical in everybody's check. */
	#isAnswered(host: string): boolean {
		if (!this.#isDead(host) || this.#isTold(host)) return true;
		return this.#story.cloud.controllers.every(({ name, planned }) => {
			const isOdd = this.#schedule.odd !== null && name === oddController;
			return isOdd || planned === null || this.#isLoud(host, planned);
		});
	}

	/** I9: every dead host is answered in time, and told if nothing holds it. An operator ends what holds the others. */
	async #answer(from: number, patience: number): Promise<void> {
		const { cloud, hosts, time } = this.#story;
		await time.play(from);
		const delay = Math.max(...hosts.map((host) => (this.#isDead(host) ? this.#delayOf(host) : 0)));
		await this.#until(from, patience + 2 * delay, () =>
			hosts.every((host) => (this.#isOwed(host) ? this.#isTold(host) : this.#isAnswered(host))),
		);
		for (const host of hosts) {
			assert.ok(this.#isAnswered(host), `I9: ${host} is dead, and a check is silent about it`);
		}
		this.#checkTold(patience === soonSeconds);
		const held = hosts.filter((host) => this.#isDead(host) && !this.#isTold(host));
		if (held.length === 0) return;
		for (const host of held) {
			this.#note('held hosts that an operator recovers');
			this.#recovered.add(host);
			this.#free(host);
			cloud.recoverAt(time.time, [host]);
		}
		await this.#until(time.time, lateSeconds, () =>
			held.every((host) => !this.#isOwed(host) || this.#isTold(host)),
		);
		this.#checkTold(false);
	}

	#checkTold(isSoon: boolean): void {
		const { hosts, truth } = this.#story;
		for (const host of hosts.filter((one) => this.#isOwed(one))) {
			this.#note(isSoon ? 'hosts that must be told at once' : 'hosts that must be told');
			assert.ok(this.#isTold(host), `I9: ${host} is dead, nothing holds it, and nobody was told`);
			// While it left one network, that held it.
			const when = Math.max(...names.map((name) => truth.factOf(host, name).when));
			const took = (this.#rowsOf(host).at(-1)?.createdAt ?? 0) - when;
			// Each cycle tells of one host.
			const most = toldSeconds + this.#delayOf(host) + lookSeconds * (hosts.length - 1);
			assert.ok(!isSoon || took <= most, `I9: ${host} was told after ${took} s`);
		}
	}

	#free(host: string): void {
		this.#freed.add(host);
		this.#story.cloud.masakari.maintain(host, false);
	}

	/** Hosts that were told come back, and their incidents end. */
	async #comeBack(hosts: readonly string[]): Promise<void> {
		const { time, truth } = this.#story;
		for (const host of hosts) {
			if (this.#schedule.isFreed) this.#free(host);
			truth.set(host, names, 'up', time.time);
		}
		this.#makeNoise();
		await this.#untilClosed(hosts);
	}

	/** Consul forgets hosts that never return, and an operator does, too: that ends their incidents. */
	async #lose(hosts: readonly string[]): Promise<void> {
		const { time, truth, cloud } = this.#story;
		for (const host of hosts) truth.set(host, names, 'absent', time.time);
		await time.play(time.time + lookSeconds);
		for (const host of hosts) forget(cloud, host);
		this.#makeNoise();
		await this.#untilClosed(hosts);
	}

	async #untilClosed(hosts: readonly string[]): Promise<void> {
		const isClosed = () => hosts.every((host) => !this.#stored.incidents[host]);
		await this.#until(this.#story.time.time, lateSeconds, isClosed);
		assert.ok(isClosed(), `I2: incidents of ${hosts.join(', ')} do not end`);
	}

	/** Hosts that came back die again, and are told again. */
	async #dieAgain(hosts: readonly string[]): Promise<void> {
		const { time, truth } = this.#story;
		this.#recovered.clear();
		for (const host of hosts) {
			this.#free(host);
			truth.set(host, names, 'dead', time.time + time.between(0, 10));
		}
		this.#makeNoise();
		await this.#answer(time.time + confirmSeconds, lateSeconds);
	}

	/** Hosts that were told are up for a moment: neither an end of the outage nor a new one. */
	async #blink(hosts: readonly string[]): Promise<void> {
		const { time, truth } = this.#story;
		for (const host of hosts) {
			truth.set(host, names, 'up', time.time);
			truth.set(host, names, 'dead', time.time + time.between(1, blinkSeconds));
		}
		this.#makeNoise();
		await time.play(time.time + blinkSeconds + toldSeconds);
	}

	#makeNoise(): void {
		const { isNoisyAfterwards, troubles } = this.#schedule;
		const { time } = this.#story;
		if (isNoisyAfterwards && troubles) this.#story.noisyUntil = time.time + noisySeconds;
	}

	async run(): Promise<void> {
		const { time, cloud, truth, hosts, restoredAt } = this.#story;
		const { troubles, afterwards, kind } = this.#schedule;
		const quietAt = Math.max(troubles?.quietAt ?? 0, restoredAt, truth.lastChange);
		const isCalm = troubles === null && kind !== 'restore';
		await this.#answer(quietAt, isCalm ? soonSeconds : lateSeconds);
		const told = hosts.filter((host) => this.#isDead(host) && this.#isTold(host));
		if (told.length > 0 && kind !== 'restore') {
			if (afterwards === 'blink') await this.#blink(told);
			if (afterwards === 'return' || afterwards === 'again') await this.#comeBack(told);
			if (afterwards === 'again') await this.#dieAgain(told);
			if (afterwards === 'lost') await this.#lose(told);
		}
		// What runs now may act on what it read before.
		const running = cloud.controllers.flatMap((one) => [...one.running]);
		while (running.some(({ isAlive }) => isAlive)) await time.play(time.time + 1);
		await time.play(time.time + lookSeconds);
		await this.#until(time.time, lateSeconds, () => hosts.every((host) => this.#isSettled(host)));
		this.#checkEnd();
	}

	/** What must hold at the end of every schedule, whatever happened in it. */
	#checkEnd(): void {
		const { cloud, rules, hosts, restoredAt } = this.#story;
		const { masakari, bugs } = cloud;
		const { incidents, history, unreadable } = this.#stored;
		assert.deepEqual(bugs, []);
		assert.deepEqual(rules.broken, []);
		assert.deepEqual(unreadable, [], 'I8: KV holds what does not parse');
		const records = [...Object.values(incidents), ...Object.values(history)].map(
			({ value }) => value,
		);
		for (const { host, event, generated_time: date, createdAt } of masakari.rows) {
			const isPast = Date.parse(date) <= epoch + createdAt * 1000;
			assert.ok(isPast, `I2: ${event} of ${host} is dated ${date}, ${createdAt} s after the epoch`);
			this.#note(event === 'STOPPED' ? 'STOPPED rows' : 'STARTED rows');
		}
		for (const host of hosts) {
			const rows = this.#rowsOf(host);
			for (const [i, { createdAt }] of rows.slice(1).entries()) {
				// By its date: the request may have arrived when the host was back.
				const told = (Date.parse(rows[i]?.generated_time ?? '') - epoch) / 1000;
				const back = this.#secondsAlive(host, told, createdAt);
				const text = `I2: ${host} was told twice, and was back for ${back} s in between`;
				assert.ok(back >= confirmSeconds, text);
			}
			// What Masakari has is not always what an older KV says.
			for (const { uuid } of restoredAt > 0 ? [] : rows) {
				const named = records.filter((one) => one.uuid === uuid && one.state === 'notified');
				assert.equal(named.length, 1, `I2: records that say that ${host} was told by ${uuid}`);
			}
		}
	}

	/** For how long the host's storage lived between these times. */
	#secondsAlive(host: string, from: number, until: number): number {
		const { truth } = this.#story;
		const changes = truth
			.historyOf(host, 'storage')
			.filter(({ when }) => when > from && when < until);
		const moments = [from, ...changes.map(({ when }) => when), until];
		return moments.slice(1).reduce((sum, moment, i) => {
			const since = moments[i] ?? from;
			return living.includes(truth.factOf(host, 'storage', since).fact)
				? sum + moment - since
				: sum;
		}, 0);
	}
}

const { env } = process;
const replay = env['REPLAY'];
const coverage: Coverage = {};
const note: Note = (what, times = 1) => {
	coverage[what] = (coverage[what] ?? 0) + times;
};
const property = fc.asyncProperty(schedules, (schedule) => {
	forgetAll();
	return new Play(schedule, note, replay === undefined ? () => {} : console.log).run();
});
const out = await fc.check(property, {
	numRuns: replay === undefined ? Number(env['SCHEDULES']) : 1,
	seed: Number(env['SEED']),
	...(replay !== undefined && { path: replay }),
	// The smallest one costs far more than the first, and says the same to whoever only asks whether.
	endOnFailure: replay !== undefined || env['SHRINK'] === 'no',
});
const { failed, seed, counterexamplePath: path, errorInstance: error } = out;
const report = async () =>
	`${await fc.asyncDefaultReportMessage(out)}\n${error instanceof Error ? error.stack : error}`;
const isAsserted = error instanceof assert.AssertionError;
const broken = failed ? { seed, path, isAsserted, report: await report() } : null;
process.stdout.write(`${JSON.stringify({ coverage, broken })}\n`);
