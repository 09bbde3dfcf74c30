/**
 * Judges what events and findings state, by their kind, code, level and fields. `false-vms`: the
 * ground truth refutes a statement about VMs. `false-event` and `false-finding`: it refutes another.
 */

import type { Code, Finding } from '#checks/model/finding.ts';
import type { Condition, MachineCondition } from '../world/history.ts';
import type { SentEvent, World } from '../world/world.ts';
import {
	type Claim,
	confirmationSeconds,
	controllerClaims,
	hostClaims,
	type Statement,
	vmClaims,
} from './claims.ts';
import { hasWrongBmc, outagesOf } from './questions.ts';
import type { Excuses, Verdicts } from './verdicts.ts';

/** How old the facts of a statement may be, if the controllers could read newer ones all that time. */
const maxAgeSeconds = 100;

/** Returns how old facts may be that can be read only while this condition is true. */
function allowedAgeOf({ now }: World, readable: Condition): number {
	const ends = readable.periods.map(({ from, to }) => [from, Math.min(to, now)] as const);
	const [, readAt = 0] = ends.findLast(([from, to]) => to - from >= maxAgeSeconds) ?? [];
	return now - readAt + maxAgeSeconds;
}

/** The deadline for VMs never passes sooner. */
const deadlineSeconds = 480;

function isLastAlertAcknowledged({ events, history }: World, host: string): boolean {
	const alert = events.findLast(({ level, hosts }) => level === 'critical' && hosts.includes(host));
	return history('acknowledged', host).beganAt > (alert?.at ?? Infinity) - maxAgeSeconds;
}

/** Whether nova-compute has just started, and lost its link or its broker in the minute in which it checks its VMs. */
function isCheckOfVmsLate({ history, nova, now }: World, host: string): boolean {
	const { beganAt: startedAt } = history('nova-compute', host);
	const isInFirstMinute = (loss: Condition) => {
		const seconds = loss.longestBetween(startedAt, now);
		return seconds > 0 && seconds < nova.downSeconds && loss.beganAt < startedAt + 60;
	};
	return (
		// The controllers notice a loss that hits them too.
		history('hub').age > now - startedAt &&
		[history('link-down', host, 'management'), history('rabbitmq-away')].some(isInFirstMinute) &&
		now < startedAt + confirmationSeconds
	);
}

/** Whether the BMC of a host that has not booted could not say "off", or was not asked, when old gossip revived it. */
function isGossipIrrefutable({ history }: World, host: string, at: number): boolean {
	const secondsOf = (name: MachineCondition) => history(name, host).longestBetween(at, at + 15);
	const hasOnlyPower = secondsOf('running') === 0 && secondsOf('off') === 0;
	const faults = ['bmc-too-slow', 'bmc-silent', 'bmc-stuck', 'bmc-swapped'] as const;
	const isUnreadable = faults.some((name) => secondsOf(name) > 0);
	const isNotAsked = history('announces-dump', host).was();
	return hasOnlyPower || (history('boot', host).beganAt < at && (isUnreadable || isNotAsked));
}

function excusesFor(world: World, name: string, host: string, { code, text }: Statement): Excuses {
	const { history } = world;
	const downSeconds = Math.max(
		0,
		...[...world.downVms.values()].map((down) => (down.host === host ? world.now - down.since : 0)),
	);
	return {
		// An outage that began after the loss has all its records.
		'history-lost-with-kv': () =>
			outagesOf(world, host).some(({ from }) => from < history('kv-lost').beganAt + 15),
		'no-quorum': () =>
			name === 'power-off-claimed' && history('quorum').age < history('stopped', host).age,
		'wrong-bmc': () => name.startsWith('power-off') && hasWrongBmc(world, host),
		'deadline-passes-before-nova-confirms': () =>
			name === 'running-vms-called-down' &&
			code === 'vms-down' &&
			history('heard', host).age < confirmationSeconds &&
			(history('link-down', host, 'management').was(confirmationSeconds) ||
				(history('vms-down', host, '1').was(confirmationSeconds) &&
					world.now - history('vms-down', host, '1').beganAt > deadlineSeconds)),
		'start-at-boot-is-not-logged': () =>
			name === 'running-vms-called-down' &&
			(text.includes('may have I/O errors') || code === 'recovery-failed') &&
			world.nova.resumesVms &&
			history('blocked', host).periods.some(
				({ to }) =>
					(history('boot', host).beganAt < to + maxAgeSeconds ||
						// Nothing records when a block was cleared by hand.
						history('unblocked-by-hand', host).was()) &&
					history('nova-compute', host).beganAt > to,
			),
		'check-at-boot-is-not-logged': () => name === 'all-clear' && isCheckOfVmsLate(world, host),
		'bmc-cannot-refute-gossip': () =>
			name === 'vms-run-twice' &&
			history('old-gossip', host).periods.some(({ from }) =>
				isGossipIrrefutable(world, host, from),
			),
		'blocked-host-is-cut-off-again': () =>
			name === 'all-clear-despite-old-copies' &&
			history('blocked', host).isTrue &&
			!history('reachable', host).isTrue &&
			// The end of a group's outage does not end the page about one host's duplicates.
			(text.startsWith('The outage of') ||
				world.events.findLast(({ level, hosts }) => level === 'critical' && hosts.includes(host))
					?.kind === 'host-waits'),
		acknowledged: () =>
			name === 'all-clear'
				? history('acknowledged', host).was(downSeconds)
				: name === 'all-clear-despite-old-copies' && isLastAlertAcknowledged(world, host),
		'pause-or-maintenance': () =>
			name === 'all-clear' && history('maintenance', host).was(maxAgeSeconds),
		'reboot-of-a-server-in-maintenance': () =>
			name === 'all-clear' &&
			world.controllers.includes(host) &&
			(history('maintenance', host).was(downSeconds) ||
				history('shut-down', host).was(downSeconds + 60)),
	};
}

/** `lagSeconds` is the age of the observation that the statement was made from. */
function judgeStatement(
	world: World,
	verdicts: Verdicts,
	statement: Statement,
	lagSeconds: number,
): void {
	const { history } = world;
	const oracle = statement.kind === null ? 'false-finding' : 'false-event';
	const { text } = statement;
	const judgeBy = (
		claims: Record<string, Claim>,
		prefix: typeof oracle | 'false-vms',
		age: number,
	) => {
		for (const [name, { isMadeBy, wasTrue }] of Object.entries(claims)) {
			if (!isMadeBy(statement)) continue;
			for (const host of statement.hosts.filter((one) => world.hosts.includes(one)))
				if (!wasTrue(world, host, age + lagSeconds, statement))
					verdicts.judge(
						`${prefix}/${name}`,
						`${host}: ${text}`,
						excusesFor(world, name, host, statement),
					);
		}
	};
	const age = allowedAgeOf(world, history('quorum'));
	judgeBy(hostClaims, oracle, age);
	judgeBy(vmClaims, 'false-vms', allowedAgeOf(world, history('vms-readable')));
	const wasTrue = statement.level !== 'info' && controllerClaims[statement.code as Code];
	if (wasTrue && !wasTrue(world, age + lagSeconds, statement))
		verdicts.judge(`${oracle}/${statement.code}`, text, {
			'history-lost-with-kv': () => history('kv-lost').was(age + lagSeconds),
		});
}

export const judgeEvent = (world: World, verdicts: Verdicts, event: SentEvent): void =>
	judgeStatement(world, verdicts, event, 0);

function isAboutUnreachableHost({ code, why }: Finding): boolean {
	// Such a hold says that only Consul has the host down.
	if ('holds' in why && why.holds.some(({ gate }) => gate === 'heartbeat' || gate === 'alive'))
		return false;
	if (code === 'not-reported-yet') return why.only === undefined;
	if (code === 'host-lost') return !why.heartbeats;
	return 'dead' in why && why.dead && why.only === undefined;
}

/** Returns how many VMs a finding counts as down, if it has a count. */
function downVmsIn({ code, why }: Finding): number | null | undefined {
	if ('evacuated' in why && why.evacuated) return 0;
	// Of a blocked host whose VMs are not listed, it says only that they may have I/O errors.
	if (code === 'vms-stopped') return why.stopped ?? (why.blocked && 0);
	if (code === 'vms-down') return why.down;
	return code === 'recovery-failed' && why.vms ? why.vms.total - why.vms.running : undefined;
}

export function judgeFacts(
	world: World,
	verdicts: Verdicts,
	findings: readonly Finding[],
	lagSeconds: number,
): void {
	for (const found of findings) {
		const { code, level, host, text } = found;
		const statement: Statement = {
			kind: null,
			code,
			level: level === 2 ? 'critical' : 'warning',
			hosts: host === null ? [] : [host],
			text,
			unreachable: isAboutUnreachableHost(found),
			downVms: downVmsIn(found) ?? undefined,
			isStoppedAgain: found.code === 'vms-run-twice' && found.why.returned?.state === 'down',
		};
		judgeStatement(world, verdicts, statement, lagSeconds);
	}
}
