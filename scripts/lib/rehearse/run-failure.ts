/** Plays one failure: first nobody does anything, then a person comes and does what the check says. */

import { setImmediate as breathe } from 'node:timers/promises';
import { gates } from '../../../handlers/lib/decide/gates/gates.ts';
import { fixes } from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { Hold } from '../../../handlers/lib/model/hold.ts';
import { later } from '../simulator/quiet.ts';
import type { Failure } from './failures.ts';
import type { Subject } from './input.ts';
import { Chronicle } from './recorder.ts';
import { Stage } from './testbed.ts';

/** What has become of a host when the person comes. */
export interface Placement {
	readonly host: string;
	readonly kind: 'needless' | 'reported' | 'waits' | 'repair' | 'alone' | 'back';
	/** Seconds from its own failure to its report. */
	readonly after: number | null;
	/** What held it, for a while or until the end. */
	readonly cause: Hold['kind'] | 'unproven' | 'matrix' | 'unmonitored' | 'no-hub' | 'blind' | null;
}

/** What the person does, and what comes of it. Seconds count from `at`. */
export interface Attempt {
	readonly at: number;
	/** What the check says then. */
	readonly findings: readonly Finding[];
	readonly kind: 'repair' | 'recover' | 'recoverOff' | 'switchOff';
	readonly hosts: readonly string[];
	readonly refusal: string | null;
	readonly reported: readonly { readonly host: string; readonly after: number }[];
	/** Null: the check stays critical. */
	readonly calmAfter: number | null;
}

export interface Played {
	readonly failure: Failure;
	readonly stage: Stage;
	readonly chronicle: Chronicle;
	readonly fates: readonly Placement[];
	readonly attempts: readonly Attempt[];
	/** If the person types a command before the repair: what the repair would have done without it. */
	readonly repairAlone?: Attempt | undefined;
}

type Play = Pick<Played, 'failure' | 'stage' | 'chronicle'> & { readonly signal: AbortSignal };

/** A person comes after the short time, unless time alone still changes something, as the hour of `per_hour` does. Seconds. */
const [shortSeconds, longSeconds] = [900, 4500];
/** The person gives up if no host's state has changed for this long: that outlasts each back-off. Seconds. */
const patienceSeconds = 400;

/** Hosts that are held have their BMCs read at each look. After this long without news most of those looks are left out. */
const stillSeconds = 70;

/** Whether nothing has happened for a while, and no host is about to be reported. */
function isStill({ stage, chronicle: { links, states, checks } }: Play): boolean {
	const news = [...stage.deeds, links.changes.at(-1), states.changes.at(-1), checks.at(-1)];
	if (news.some((one) => one && one.at <= stage.now && stage.now - one.at < stillSeconds))
		return false;
	const { holds, view } = stage.witness?.planned ?? {};
	const isNear = (host: string) =>
		['suspect', 'fencing'].includes(states.of(host)) || view?.hosts[host]?.power?.says === 'off';
	return stage.now > 0 && stage.now < stage.comes - 10 && ![...(holds?.keys() ?? [])].some(isNear);
}

async function playUntil(play: Play, isOver: () => boolean): Promise<void> {
	const { stage, chronicle, signal } = play;
	const { time, bugs } = stage.cloud;
	while (!isOver()) {
		stage.cloud.isDrowsy = stage.cloud.skipsIdleCycles && isStill(play);
		await time.play(time.time + 1);
		if (bugs.length > 0) throw bugs[0];
		if (stage.now >= 0) chronicle.write();
		// Virtual time never waits, so Ctrl-C would not be heard.
		if (stage.now % 10 === 0) await breathe();
		signal.throwIfAborted();
	}
}

/** Whether a host is on its way to a report, or the controllers' own plan says that time alone frees one. */
function isUnsettled({ stage, chronicle: { states } }: Play): boolean {
	const planned = stage.witness?.planned;
	if (!planned) return false;
	const then = later(planned, longSeconds - shortSeconds);
	return [...planned.holds].some(([host, [hold]]) =>
		hold ? hold.gate !== then.holds.get(host)?.[0]?.gate : states.of(host) !== 'unproven',
	);
}

const reportsIn = ({ states }: Chronicle) =>
	states.changes.flatMap(({ at, is: shape, hosts }) =>
		shape === 'reported' ? hosts.map((host) => ({ host, at })) : [],
	);

function fateOf(host: string, { failure, stage, chronicle }: Play): Placement {
	const hold = chronicle.holds.get(host);
	const fate = (kind: Placement['kind'], cause: Placement['cause'] = hold?.kind ?? null) => ({
		host,
		kind,
		after: null,
		cause,
	});
	const report = reportsIn(chronicle).find((one) => one.host === host);
	if (report) {
		const fell = stage.deeds.findLast(({ at, hosts }) => at < report.at && hosts.includes(host));
		return {
			...fate(failure.isHarmless ? 'needless' : 'reported'),
			after: report.at - (fell?.at ?? 0),
		};
	}
	const lost = chronicle.links.of(host);
	const planned = stage.witness?.planned;
	const isLiving = lost.length < stage.subject.settings.networks.length;
	const waits = isLiving && failure.repair ? 'repair' : 'waits';
	if (lost.length === 0) return fate('back');
	if (!planned) return fate(waits, 'no-hub');
	if (chronicle.states.of(host) === 'unproven') return fate(waits, 'unproven');
	if (hold) return fate(gates[hold.gate].wanted || hold.gate === 'leaving' ? 'alone' : waits);
	const isUnmonitored = Object.values(planned.world.reads).some(
		(r) => r.ok && r.unmonitored.has(host),
	);
	if (isUnmonitored) return fate('alone', 'unmonitored');
	if (planned.hosts.get(host)?.verdict === 'none') return fate('alone', 'matrix');
	return fate(waits, lost.some((network) => planned.view.networks[network]) ? 'blind' : null);
}

/** Whether the check names this command for one of these hosts. */
const isAdvised = (
	kind: 'recover' | 'recoverOff',
	hosts: readonly string[],
	{ findings }: Chronicle,
) =>
	hosts.some((name) =>
		findings.some(({ host, fix }) => host === name && fix === fixes[kind]({ name })),
	);

async function attempt(
	kind: Attempt['kind'],
	hosts: readonly string[],
	play: Play,
): Promise<Attempt> {
	const { stage, chronicle, signal } = play;
	const { findings, states, checks } = chronicle;
	const at = stage.now + 1;
	let refusal: string | null = null;
	await playUntil(play, () => stage.now >= at);
	if (kind === 'switchOff') stage.switchOff(hosts);
	else if (kind !== 'repair') {
		const options = [...(kind === 'recoverOff' ? ['--is-off'] : []), '--reason', 'a rehearsal'];
		if (stage.subject.settings.holdsForDisks) options.push('--yes');
		stage.recover([...options, '--', ...hosts], signal, (text) => {
			refusal = text;
		});
	}
	const isCalm = () => chronicle.findings.every(({ level }) => level < 2);
	const isBusy = (host: string) => !['calm', 'reported'].includes(states.of(host));
	await playUntil(play, () => {
		const stillFor = stage.now - Math.max(at, states.changes.at(-1)?.at ?? 0);
		if (stillFor < 45) return false;
		const open = hosts.filter((host) => states.of(host) !== 'reported');
		const isNext =
			(kind === 'recover' && isAdvised('recoverOff', open, chronicle)) ||
			(kind === 'switchOff' && isAdvised('recover', open, chronicle));
		const isWell =
			kind === 'repair' ? isCalm() && !stage.cloud.hosts.some(isBusy) : open.length === 0;
		return isWell || isNext || refusal !== null || stillFor > patienceSeconds;
	});
	const reported = reportsIn(chronicle).flatMap((one) =>
		one.at >= at ? [{ host: one.host, after: one.at - at }] : [],
	);
	const calm = checks[checks.findLastIndex(({ level }) => level === 2) + 1];
	return {
		at,
		findings,
		kind,
		hosts,
		refusal,
		reported,
		calmAfter: calm ? Math.max(0, calm.at - at) : null,
	};
}

/** The person repairs what is broken, and then types what the check says, for all hosts that still wait. */
async function help(fates: readonly Placement[], play: Play): Promise<Attempt[]> {
	const { failure, stage, chronicle } = play;
	const { repairSeconds = 0 } = failure;
	const isOpen = (host: string) =>
		chronicle.states.of(host) !== 'reported' && chronicle.links.of(host).length > 0;
	const waiting = () =>
		fates.flatMap(({ host, kind }) => (kind === 'waits' && isOpen(host) ? [host] : []));
	const attempts: Attempt[] = [];
	const type = async () => {
		for (;;) {
			const kind = (['recoverOff', 'recover'] as const).find((one) =>
				isAdvised(one, waiting(), chronicle),
			);
			// A command that has helped is typed again: its word may end before a whole rack is reported.
			if (!kind || attempts.findLast((one) => one.kind === kind)?.reported.length === 0) break;
			attempts.push(await attempt(kind, waiting(), play));
		}
	};
	if (failure.repair && fates.some(({ kind }) => kind === 'repair' || kind === 'waits')) {
		if (repairSeconds > 0) await type();
		await playUntil(play, () => stage.now >= stage.comes + repairSeconds - 1);
		attempts.push(await attempt('repair', waiting(), play));
	}
	await type();
	const running = waiting().filter(
		(host) =>
			chronicle.states.of(host) === 'unproven' || chronicle.holds.get(host)?.gate === 'disks',
	);
	if (running.length > 0) attempts.push(await attempt('switchOff', running, play));
	await type();
	return attempts;
}

export async function playFailure(
	failure: Failure,
	subject: Subject,
	signal: AbortSignal,
): Promise<Played> {
	const stage = new Stage(
		subject,
		failure.hosts,
		failure.minutes ? failure.minutes * 60 : shortSeconds,
	);
	const play = { failure, stage, chronicle: new Chronicle(stage), signal };
	failure.play(stage, failure.repairSeconds);
	await playUntil(play, () => stage.now >= stage.comes - 1);
	if (!failure.minutes && isUnsettled(play)) {
		return playFailure({ ...failure, minutes: longSeconds / 60 }, subject, signal);
	}
	const struck = new Set(stage.deeds.flatMap(({ hosts }) => hosts));
	const fates = stage.cloud.hosts
		.filter((host) => struck.has(host))
		.map((host) => fateOf(host, play));
	const played = { ...play, fates, attempts: await help(fates, play) };
	if (played.attempts.findIndex(({ kind }) => kind === 'repair') < 1) return played;
	const { attempts } = await playFailure({ ...failure, repairSeconds: 0 }, subject, signal);
	return { ...played, repairAlone: attempts[0] };
}
