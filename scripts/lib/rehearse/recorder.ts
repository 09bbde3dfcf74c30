/** Writes down each second of one failure: which links are down, what the controllers make of it, and what the check says. */

import { isFailed } from '../../../handlers/lib/decide/host/state.ts';
import type { Plan } from '../../../handlers/lib/decide/plan.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { Hold } from '../../../handlers/lib/model/hold.ts';
import type { Stored } from '../../../handlers/lib/model/world.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { parseStored } from '../../../handlers/lib/schema/kv/stored.ts';
import type { Stage } from './testbed.ts';

/** What most controllers make of a host. `unproven`: fencing has failed so far. */
export type State = 'calm' | 'suspect' | 'held' | 'fencing' | 'unproven' | 'reported';

/** From this second on, that is so of these hosts. */
export interface Change<T> {
	readonly at: number;
	readonly is: T;
	readonly hosts: string[];
}

/** From this second on, the check says that. */
export interface Check {
	readonly at: number;
	readonly level: number;
	readonly findings: readonly Finding[];
}

/** One property of all hosts over time. */
class Track<T extends string | readonly string[]> {
	readonly changes: Change<T>[] = [];
	readonly #now = new Map<string, T>();
	readonly #first: T;

	constructor(first: T) {
		this.#first = first;
	}

	of(host: string): T {
		return this.#now.get(host) ?? this.#first;
	}

	set(at: number, host: string, shape: T): void {
		if (`${this.of(host)}` === `${shape}`) return;
		this.#now.set(host, shape);
		const same = this.changes.findLast((one) => one.at === at && `${one.is}` === `${shape}`);
		if (same) same.hosts.push(host);
		else this.changes.push({ at, is: shape, hosts: [host] });
	}
}

function stateOf(host: string, { incidents, views }: Stored, last: State): State {
	const fencing = incidents[host]?.value.fencing;
	if (fencing) return fencing.failures > 0 || last === 'unproven' ? 'unproven' : 'fencing';
	const opinions = Object.values(views).map(({ value }) => value.hosts[host]);
	const due = opinions.flatMap((opinion) => (opinion && isFailed(opinion) ? [opinion] : []));
	if (due.length * 2 <= opinions.length) return 'calm';
	// Whoever sees a death first is outvoted for a moment.
	const holding = due.filter(({ held }) => Object.keys(held).some((gate) => gate !== 'outvoted'));
	return holding.length * 2 > due.length ? 'held' : 'suspect';
}

const hubSilent = [finding('hub-silent', 2, {})];
const gistOf = (findings: readonly Finding[]) =>
	findings.map(({ code, level, host, fix }) => `${code} ${level} ${host} ${fix}`).join();

export class Chronicle {
	/** The networks that a host has lost. */
	readonly links = new Track<readonly string[]>([]);
	readonly states = new Track<State>('calm');
	readonly checks: Check[] = [];
	/** By host, the first gate that held it when it was last held. */
	readonly holds = new Map<string, Hold>();
	/** What the check says now. */
	findings: readonly Finding[] = [];
	readonly #stage: Stage;
	#seen: { links?: number; states?: string; planned?: Plan | null } = {};

	constructor(stage: Stage) {
		this.#stage = stage;
	}

	/** Notes what has changed since the last call. */
	write(): void {
		const { cloud, now, witness } = this.#stage;
		const links = cloud.networks.changes;
		const states = `${cloud.kv.readAll().index} ${cloud.masakari.changes}`;
		const planned = witness?.planned ?? null;
		if (links !== this.#seen.links) this.#writeLinks(now);
		if (states !== this.#seen.states) this.#writeStates(now);
		if (planned !== this.#seen.planned) this.#writeCheck(now, planned);
		this.#seen = { links, states, planned };
	}

	#writeLinks(at: number): void {
		const { cloud, subject } = this.#stage;
		for (const host of [...cloud.hosts, ...subject.controllers]) {
			const lost = subject.settings.networks.filter(
				(n) => cloud.networks.cutSince(host, n) !== null,
			);
			this.links.set(at, host, lost);
		}
	}

	#writeStates(at: number): void {
		const { kv, masakari, hosts } = this.#stage.cloud;
		const { entries, index } = kv.readAll();
		const stored = parseStored(
			entries.filter(({ Key }) => /^(controllers|hosts)\//.test(Key)),
			index,
		);
		const told = new Set(masakari.told.map(({ host }) => host));
		for (const host of hosts)
			this.states.set(
				at,
				host,
				told.has(host) ? 'reported' : stateOf(host, stored, this.states.of(host)),
			);
	}

	#writeCheck(at: number, planned: Plan | null): void {
		for (const [host, [hold]] of planned?.holds ?? []) {
			if (hold && hold.gate !== 'outvoted') this.holds.set(host, hold);
		}
		const { unwell } = this.#stage.subject;
		const all = planned ? decideFindings(planned) : hubSilent;
		const findings = all.filter(({ host }) => host === null || !unwell.includes(host));
		const last = this.checks.at(-1);
		this.findings = findings;
		if (last && gistOf(last.findings) === gistOf(findings)) return;
		this.checks.push({ at, level: findings[0]?.level ?? 0, findings });
	}
}
