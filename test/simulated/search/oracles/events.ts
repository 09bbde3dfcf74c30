/** The oracle `false-event`: the ground truth refutes what an event's kind or code states. */

import type { Code } from '#core/model/finding.ts';
import type { EventKind } from '#core/report/events/trigger.ts';
import type { SentEvent, World } from '../world/world.ts';
import { hasWrongBmc, outagesOf } from './questions.ts';
import type { Verdicts } from './verdicts.ts';

/** How old the facts of an event may be, beside the time in which nothing could be sent. */
const maxAgeSeconds = 100;

/** Whether a statement about this host was true in the last seconds. */
type Claim = (world: World, host: string, seconds: number) => boolean;

const secondsSinceReport = (world: World, host: string) =>
	world.now - (world.lastReportOf(host)?.createdAt ?? world.now);

/** Whether the product has cut the host's power since its last report, before an event could be queued. */
function wasSwitchedOff(world: World, host: string, unsendableSeconds: number): boolean {
	const age = world.now - world.history('power-off', host).beganAt;
	return age < secondsSinceReport(world, host) + 30 && age > 30 + unsendableSeconds;
}

/** Whether the host has VMs, and none has been down or has left since its report. */
function haveAllVmsRunOn(world: World, host: string): boolean {
	const { nova, history, downVms } = world;
	const vms = nova.vmsOn(host);
	return (
		history('running', host).age > secondsSinceReport(world, host) &&
		history('heard', host).age > 300 &&
		!history('nova-unreadable').was(300) &&
		!history('nova-slow').was(300) &&
		!nova.evacuations.some(({ from }) => from === host) &&
		vms.length > 0 &&
		!vms.some((vm) => downVms.has(vm))
	);
}

const kindClaims: Partial<Record<EventKind, Claim>> = {
	'host-waits': ({ history }, host, seconds) =>
		(['stopped', 'agent-unreachable', 'own-link-down', 'switch-down'] as const).some((name) =>
			history(name, host).was(seconds + 300),
		),
	'host-back': ({ history }, host, seconds) => history('running', host).was(seconds),
	'host-recovered': ({ history }, host) => history('evacuation-finished', host).was(),
};

const codeClaims: Partial<Record<Code, Claim>> = {
	'recovery-failed': (world, host) => {
		const moves = world.nova.evacuations.filter(({ from }) => from === host);
		return (
			(world.lastReportOf(host)?.status !== 'finished' && !haveAllVmsRunOn(world, host)) ||
			moves.some(({ status }) => status === 'error') ||
			// It may have been deleted after it was counted.
			world.nova.vms.some(({ status }) => status === 'DELETED') ||
			[...world.downVms].some(
				([vm, down]) =>
					vm.status !== 'REBUILD' && (down.host === host || moves.some((move) => move.vm === vm)),
			)
		);
	},
	'vms-run-twice': (world, host) =>
		world.history('running', host).was(secondsSinceReport(world, host)),
	'held-by-heartbeat': (world, host, seconds) =>
		// Without a leader, Consul keeps a host down that has booted.
		(world.history('quorum').age < seconds && world.history('heard', host).was(30)) ||
		[...outagesOf(world, host), ...world.history('link-down', host, 'management').periods].some(
			({ from, to }) =>
				to > world.now - seconds && world.history('heard', host).longestBetween(from, to + 15) > 0,
		),
	'held-by-power': hasWrongBmc,
	'recovery-stalled': ({ cloud, now }, host) =>
		cloud.masakari.rows.some((row) => row.host === host && now - row.createdAt > 240),
	// Its text says "may" if the answer of Ceph is missing, or could not be stored.
	'host-blocked': ({ history, controllers }, host, seconds) =>
		(history('blocked', host).was(seconds) ||
			history('ceph-monitors-away').was(seconds) ||
			history('quorum').age < seconds ||
			controllers.some((name) => history('stopped', name).age > 0)) &&
		history('running', host).was(seconds),
	'block-missing': ({ history }, host) => !history('blocked', host).isTrue,
};

export function judgeEvent(
	world: World,
	verdicts: Verdicts,
	{ kind, code, hosts, text, powered_off }: SentEvent,
): void {
	const [host] = hosts;
	// The event of a group is about its hosts as a whole.
	if (host === undefined || hosts.length > 1) return;
	const { history, now } = world;
	const [previous, last] = history('quorum').periods.slice(-2);
	const unsendableSeconds =
		previous && last && now - last.from < maxAgeSeconds ? last.from - previous.to : 0;
	const claims: [string, Claim | undefined][] = [
		[kind, kindClaims[kind as EventKind]],
		[`${code}`, codeClaims[code as Code]],
		[
			'power-off-claimed',
			() =>
				!powered_off || history('power-off-sent', host).was() || history('bmc-ignores', host).was(),
		],
		[
			'power-off-denied',
			() => powered_off !== false || !wasSwitchedOff(world, host, unsendableSeconds),
		],
	];
	for (const [name, isTrue] of claims) {
		if (!isTrue || isTrue(world, host, maxAgeSeconds + unsendableSeconds)) continue;
		verdicts.judge(`false-event/${name}`, text.slice(0, 230), {
			'history-lost-with-kv': () => history('kv-lost').was(),
			'no-quorum': () =>
				name === 'power-off-claimed' && history('quorum').age < history('stopped', host).age,
			'wrong-bmc': () => name.startsWith('power-off') && hasWrongBmc(world, host),
		});
	}
}
