/** Finds what differs between two plays of one story by more than chance explains, and whether it is worse. */

import type { VmSeconds } from './impact.ts';
import type { RecordedPlay } from './record.ts';

export interface Difference {
	/** Without hosts and times, such as `later report` or `new critical host-blocked`. */
	readonly kind: string;
	readonly text: string;
	readonly isWorse: boolean;
}

type Result = Omit<RecordedPlay, 'story'>;

const toleratedVmSeconds: VmSeconds = {
	down: 120,
	unalerted: 120,
	'two-writers': 30,
	'old-copy': 120,
};
const toleratedShiftSeconds = 60;

/**
 * For each way in which the times can change, the actions and the levels of events for which that is
 * worse. A lost alert can be right, if its cause has gone too. Only a reader can tell that.
 */
const worseIf = {
	new: ['critical', 'power-off', 'block', 'report'],
	lost: ['critical', 'warning', 'info', 'report'],
	later: ['critical', 'report'],
	earlier: [],
} satisfies Record<string, readonly string[]>;

function ofVms({ impact: base }: Result, { impact: change }: Result): Difference[] {
	return (Object.keys(toleratedVmSeconds) as (keyof VmSeconds)[]).flatMap((name) => {
		const [before, after] = [base.vmSeconds[name], change.vmSeconds[name]];
		if (Math.abs(after - before) <= toleratedVmSeconds[name]) return [];
		const isWorse = after > before;
		const kind = `${isWorse ? 'more' : 'less'} ${name}`;
		return { kind, text: `${kind}: ${before} -> ${after} VM-seconds`, isWorse };
	});
}

function changeOf(before: readonly number[], after: readonly number[]) {
	if (after.length !== before.length) return after.length > before.length ? 'new' : 'lost';
	const shifts = after.map((at, i) => at - (before[i] ?? at));
	if (Math.max(...shifts) > toleratedShiftSeconds) return 'later';
	return Math.min(...shifts) < -toleratedShiftSeconds ? 'earlier' : null;
}

function ofTimes({ impact: base }: Result, { impact: change }: Result): Difference[] {
	return Object.keys({ ...base.times, ...change.times }).flatMap((name) => {
		const [before = [], after = []] = [base.times[name], change.times[name]];
		const word = changeOf(before, after);
		if (!word) return [];
		return {
			kind: `${word} ${name.slice(0, name.lastIndexOf(' '))}`,
			text: `${word} ${name}: [${before}] -> [${after}] s`,
			isWorse: worseIf[word].some((first) => name.startsWith(`${first} `)),
		};
	});
}

function ofHarms(base: Result, change: Result): Difference[] {
	return [...new Set([...base.harms, ...change.harms])].flatMap((harm) => {
		const isWorse = change.harms.includes(harm);
		const kind = `${isWorse ? 'new' : 'ended'} harm ${harm}`;
		return isWorse === base.harms.includes(harm) ? [] : { kind, text: kind, isWorse };
	});
}

export const differencesOf = (base: Result, change: Result): Difference[] =>
	[ofHarms, ofVms, ofTimes].flatMap((find) => find(base, change));
