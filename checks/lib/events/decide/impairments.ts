/**
 * Collects the cloud's findings that may end protection. What several controllers or hosts share is
 * one impairment. `controller-triggers.ts` makes their events.
 */

import { liveViews } from '#core/decide/host/state.ts';
import { controllersWithoutView } from '#core/decide/host/vote.ts';
import type { Plan } from '#core/decide/plan.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { dependsOn } from '#core/model/matrix.ts';
import { addressIn } from '#core/model/snapshot.ts';
import { isRedundantPath } from '#core/model/storage-paths.ts';
import type { View } from '#core/model/view.ts';
import { pausesInForce, storedMissingReserves, type World } from '#core/model/world.ts';
import { bmcFault } from '#core/vms/decide/bmc-faults.ts';
import { alsoFoundText, foundByText, unfenceableWording } from '../../messages/impairments.ts';
import { lineOf, reworded, sentences } from '../../messages/parts.ts';
import { type Code, type Finding, type Level, levels } from '../../model/finding.ts';
import {
	alertCodes,
	apiRestartSeconds,
	findingTraits,
	sourceOf,
} from '../../model/finding-traits.ts';
import { finding } from '../../report/findings/findings.ts';
import { isDownForMostHosts } from '../../report/findings/hosts/cut-off-hosts.ts';
import { bmcFaultFinding } from '../../report/findings/protection/fencing-findings.ts';
import { fullDiskFindings } from '../../report/findings/protection/limit-findings.ts';
import { storedReserveFindings } from '../../report/findings/protection/reserved-hosts.ts';
import { silentControllerFindings } from '../../report/findings/protection/silent-controllers.ts';
import {
	hostsThatMayHide,
	needsProtection,
	publishedCodes,
	publishedLifetimeMs,
} from '../../report/findings/published-findings.ts';
import { unfenceableFinding } from '../../report/status/protection.ts';

/** An `undecided` one sends neither an event nor an all-clear: another failure explains or hides it. */
export type Impairment =
	| {
			readonly kind: 'found';
			readonly found: Omit<Finding, 'why' | 'step'>;
			/** The controller, network or segment, if each has its own event. */
			readonly about: readonly string[];
			/** In place of its code's. */
			readonly graceMs?: number;
			/** A pause is in force, so a warning does not show that the fault has become smaller. */
			readonly isInPause?: boolean;
	  }
	| { readonly kind: 'undecided'; readonly code: Code };

export const impairmentOf = (found: Omit<Finding, 'why' | 'step'>, ...about: string[]) =>
	({ kind: 'found', found, about }) as const;
const undecided = (code: Code): Impairment => ({ kind: 'undecided', code });

/** An impairment is critical if it prevents all evacuations that would otherwise happen. */
const levelOf = (isTotal: boolean | undefined, world: World): Level =>
	isTotal && pausesInForce(world).length === 0 ? levels.critical : levels.warning;

/** Returns the facts of the first live controller that has an error, or null if none has. */
function firstAffected(world: World, errorOf: (name: string, view: View) => string | null) {
	const views = liveViews(world);
	const affected = views.flatMap(([controller, view]) => {
		const error = errorOf(controller, view);
		return error ? [{ controller, error }] : [];
	});
	const [first] = affected;
	return first
		? { ...first, ...(affected.length === views.length && { all: true as const }) }
		: null;
}

function ofControllers(world: World): Impairment[] {
	const { stored, settings } = world;
	const silent = controllersWithoutView(world);
	const hub = world.reads[settings.hub];
	const areAllServersUp = hub?.ok && hub.liveVoters.size === hub.voterCount;
	const cannotNotify = firstAffected(
		world,
		(name) => stored.notifyFaults[name]?.value.faults[0] ?? null,
	);
	return [
		...silentControllerFindings(world).map((found) => impairmentOf(found, found.why.controller)),
		// A new leader renews the view of a controller that is down.
		...(areAllServersUp ? [] : [undecided('controller-silent')]),
		...fullDiskFindings(world).map((found) =>
			impairmentOf(found, found.why.controller ?? '', ...(found.why.problem ? ['cache'] : [])),
		),
		...(silent.some((name) => stored.annotations['full-disk'][name])
			? [undecided('disk-full')]
			: []),
		...(cannotNotify ? [cannotNotify] : []).map((facts) =>
			impairmentOf(finding('controller-cannot-notify', levelOf(facts.all, world), facts)),
		),
		...settings.networks.flatMap((network) => {
			const facts = firstAffected(world, (_, view) => view.networkErrors[network] ?? null);
			if (!facts) return [];
			// The event about the hosts names that trouble, of which this is only a symptom.
			if (isDownForMostHosts(network, world)) return undecided('network-unreadable');
			const level = levelOf(facts.all && dependsOn(settings.matrix, network), world);
			const unread = settings.networks.filter((other) => !world.reads[other]?.ok);
			const isRedundant = isRedundantPath(network, unread, settings.storagePaths);
			const all = { ...facts, network, ...(isRedundant && { redundant: true as const }) };
			return impairmentOf(finding('network-unreadable', level, all), network);
		}),
		...storedReserveFindings(stored).map((found) =>
			impairmentOf(found, found.why.name ?? found.why.segment),
		),
		// Its alert has asked for a repair, which is still due.
		...(storedMissingReserves(stored).used ? [undecided('no-reserved-host')] : []),
	];
}

/** A published finding is critical only once the end that it foretold has come. */
function ofChecks({ world, hosts }: Plan): Impairment[] {
	const { stored, now } = world;
	const silent = controllersWithoutView(world);
	const published = Object.entries(stored.annotations.findings).flatMap(([controller, { value }]) =>
		Object.values(value.checks).flatMap(({ at, findings }) => {
			const isCurrent = !!stored.views[controller] && Math.abs(now - at) < publishedLifetimeMs;
			return findings.map((found) => ({ ...found, controller, isCurrent }));
		}),
	);
	const ofCode = (code: Code, all: typeof published, ...about: string[]): Impairment | [] => {
		const current = all.filter(({ isCurrent }) => isCurrent);
		const worst = current.find(({ is_critical }) => is_critical) ?? current[0];
		// An expired certificate may be what has stopped its controller.
		const isHidden =
			sourceOf(code) === 'check' && all.some(({ controller }) => silent.includes(controller));
		if (!worst) return isHidden ? undecided(code) : [];
		// No agent can be started on a host that is up nowhere, also if its verdict is undecided.
		const hasFailed = (host: string) => {
			const facts = hosts.get(host);
			const isLost = code === 'segment-host-unseen' && !!facts && isUpNowhere(facts.vector);
			return facts?.verdict === 'recovery' || isLost;
		};
		const named = hostsThatMayHide(worst);
		if (named.length > 0 && named.every(hasFailed)) return undecided(code);
		const finders = foundByText(current.map(({ controller }) => controller));
		const parts = { ...worst.parts, evidence: sentences(finders, worst.parts.evidence) };
		const level = levelOf(worst.is_critical && findingTraits[code].effect === 'foretells', world);
		const found = { ...parts, code, level, host: null, fix: worst.fix, text: lineOf(parts) };
		return impairmentOf(found, ...about);
	};
	return publishedCodes.flatMap((code) => {
		const all = published.filter((one) => one.code === code);
		if (code !== 'no-room') return ofCode(code, all);
		// Without a host, it says that a controller has no forecast. That must not hide another's shortage.
		const shortages = all.filter((one) => one.hosts.length > 0);
		const missing = all.filter((one) => one.hosts.length === 0);
		return [ofCode(code, shortages), ofCode(code, missing, 'forecast')].flat();
	});
}

/** Merges the findings of each code. A host that has failed, or is just back, has its own events. */
function merged(
	findings: readonly Finding[],
	{ view, world }: Plan,
	{ canBlock = false } = {},
): Impairment[] {
	const { settings, snapshots } = world;
	return alertCodes.flatMap((code): Impairment | [] => {
		const all = findings.filter(
			(one) => one.code === code && (!one.host || needsProtection(one.host, world)),
		);
		const [first, ...others] = all.filter(({ host }) => !host || !view.hosts.has(host));
		if (!first) return all.length > 0 ? undecided(code) : [];
		if (code !== 'bmc-unreadable') {
			const evidence = sentences(first.evidence, alsoFoundText(others));
			return impairmentOf(reworded(first, { ...first, evidence }));
		}
		const affected = new Set(all.map(({ host }) => host));
		const { up, down } = snapshots[settings.hub] ?? {};
		const isAll = Object.keys({ ...up, ...down }).every(
			(host) => affected.has(host) || !needsProtection(host, world),
		);
		const level = levelOf(isAll && !canBlock && settings.mode === 'act', world);
		const found = {
			...reworded(first, unfenceableWording(first, others, { isAll, canBlock })),
			level,
		};
		// One BMC may miss a reading by chance, but not all of them.
		return {
			...impairmentOf(found, ...(canBlock ? ['block'] : [])),
			...(isAll && { graceMs: apiRestartSeconds * 1000 }),
		};
	});
}

/** Reports the monitored hosts that no controller can power off. */
function ofBmcs(plan: Plan): Impairment[] {
	const { world } = plan;
	const { stored, snapshots } = world;
	const faulty = new Set(
		Object.values(stored.bmcs).flatMap(({ value }) => Object.keys(value.faults)),
	);
	const hosts = [...faulty].filter((host) =>
		Object.values(snapshots).some((one) => addressIn(one, host) !== undefined),
	);
	const unfenceable = hosts.flatMap((host) => unfenceableFinding(host, host, world) ?? []);
	const worse = merged(unfenceable, plan);
	const codeOf = (one: Impairment) => (one.kind === 'found' ? one.found.code : one.code);
	if (worse.some((one) => codeOf(one) === 'bmc-unreadable')) return worse;
	// A block in Ceph would do for these, but would leave their old VMs running.
	const blockable = hosts.flatMap((host) => {
		const fault = bmcFault(host, world);
		return fault?.kind === 'unusable' ? bmcFaultFinding(host, fault, levels.warning) : [];
	});
	return [...worse, ...merged(blockable, plan, { canBlock: true })];
}

/** `findings` are those of this cycle. */
export function decideImpairments(findings: readonly Finding[], plan: Plan): Impairment[] {
	const { world } = plan;
	const ofCycle = merged(
		findings.filter(({ code }) => sourceOf(code) === 'cycle'),
		plan,
	);
	if (liveViews(world).length === 0)
		return [
			impairmentOf(finding('no-controller-works', levels.critical, {})),
			...ofCycle,
			...alertCodes.map(undecided),
		];
	const isInPause = pausesInForce(world).length > 0;
	return [...ofControllers(world), ...ofCycle, ...ofBmcs(plan), ...ofChecks(plan)].map((one) =>
		one.kind === 'found' ? { ...one, isInPause } : one,
	);
}
