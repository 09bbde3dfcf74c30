/**
 * The oracles for clouds in which the hold of a rack ends by time. `needless/unannounced`: a rack is
 * fenced without two minutes' notice. `false-finding/oscillates`: the decision about a host goes back
 * and forth, although nothing changes. `false-vms/broken-unlisted`: our block in Ceph has broken a
 * VM, and no finding counts it as down.
 */

import { findingsOf } from '#cli/simulator/idle-cycles.ts';
import type { Action } from '#cli/simulator/journal.ts';
import type { SentEvent, World } from '../world/world.ts';
import type { Verdicts } from './verdicts.ts';

const [noticeSeconds, holdSeconds] = [120, 300];

const hasTimeLimit = (world: World) => world.has('recover-after') || world.has('block-after');

/** Whether the host has lost its disks in the same moment as another, and only time has ended its hold. */
function isInHeldRack({ history, hosts }: World, host: string): boolean {
	const { age, beganAt } = history('without-disks', host);
	const wasHealthy = (one: string) =>
		!(['shut-down', 'maintenance', 'agent-unreachable'] as const).some((name) =>
			history(name, one).was(),
		) && !history('report', one).periods.some(({ from }) => from < beganAt + holdSeconds);
	const hasFailedToo = (other: string) =>
		history('without-disks', other).isTrue &&
		Math.abs(history('without-disks', other).beganAt - beganAt) < 2;
	return (
		age >= holdSeconds &&
		wasHealthy(host) &&
		hosts.some((other) => other !== host && hasFailedToo(other) && wasHealthy(other))
	);
}

const announces = ({ text }: SentEvent) => /and evacuating at \S+, unless you run/.test(text);

/** The news of somebody else's evacuation says that the hold can still end, so it withdraws no announcement. */
const upholds = ({ text }: SentEvent) => text.includes('If its hold ends, hostmonitor still');

/** `sentAt` is when the request left the controller. */
export function judgeNotice(
	world: World,
	verdicts: Verdicts,
	action: Action,
	host: string,
	sentAt: number,
): void {
	const { history, events } = world;
	if ((action !== 'power-off' && action !== 'block') || !hasTimeLimit(world)) return;
	const { age } = history('without-disks', host);
	const isRepeated = (['power-off-sent', 'block', 'report'] as const).some((name) =>
		history(name, host).was(age),
	);
	if (isRepeated || !isInHeldRack(world, host)) return;
	const alerts = events.filter(
		(event) => event.kind.startsWith('host-') && event.hosts.includes(host) && !upholds(event),
	);
	const [firstStanding] = alerts.slice(alerts.findLastIndex((alert) => !announces(alert)) + 1);
	if (firstStanding && sentAt - firstStanding.at >= noticeSeconds) return;
	verdicts.judge('needless/unannounced', `${action} of ${host} follows: ${alerts.at(-1)?.text}`, {
		'operator-ran-recover': () => history('recover', host).was(900),
		'history-lost-with-kv': () => history('kv-lost').was(age),
	});
}

/** Follows what each controller says it will do about each failed host. */
export class Decisions {
	/** By controller and host, the decisions since the last change of the cloud, without repeats. */
	readonly #recent = new Map<string, string[]>();

	/** To be called whenever the cloud changes, or the product acts. */
	forget(): void {
		this.#recent.clear();
	}

	watch(world: World, verdicts: Verdicts): void {
		if (!hasTimeLimit(world)) return;
		for (const { name, lastPlan } of world.cloud.controllers) {
			for (const { host, code, outlook, next } of lastPlan?.holds.size
				? findingsOf(lastPlan)
				: []) {
				if (!code.startsWith('held-by-') && code !== 'to-be-reported') continue;
				const [key, decision] = [`${name} ${host}`, `[${code}] ${outlook} Next: ${next}`];
				const before = this.#recent.get(key) ?? [];
				if (before.at(-1) === decision) continue;
				this.#recent.set(key, [...before, decision]);
				// A decision may come back once, while the controllers notice a change one after the other.
				if (before.filter((earlier) => earlier === decision).length >= 2)
					verdicts.judge(
						'false-finding/oscillates',
						`${name} alternates about ${host} between "${before.at(-1)}" and "${decision}"`,
					);
			}
		}
	}
}

/** After the return of a host, Nova needs this long to show the state of its VMs. */
const listingSeconds = 240;

export function watchBrokenVms(world: World, verdicts: Verdicts): void {
	const { history, cloud } = world;
	if (history('vms-readable').age < listingSeconds) return;
	for (const [vm, { host }] of world.downVms) {
		if (vm.host !== host || !vm.copies.get(host)?.isBroken || vm.status !== 'ACTIVE') continue;
		const isSettled =
			!history('blocked', host).was(listingSeconds) &&
			!history('without-disks', host).was(listingSeconds) &&
			history('reachable', host).age > listingSeconds &&
			history('heard', host).age > listingSeconds;
		const countsVms = ({ lastPlan }: (typeof cloud.controllers)[number]) =>
			!!lastPlan &&
			findingsOf(lastPlan).some(
				(found) => found.host === host && (found.code !== 'vms-stopped' || !!found.why.stopped),
			);
		if (!isSettled || cloud.controllers.some(countsVms)) continue;
		verdicts.judge('false-vms/broken-unlisted', `${vm.id} on ${host} cannot write`, {
			'history-lost-with-kv': () => history('kv-lost').was(),
			acknowledged: () => history('acknowledged', host).was(),
		});
	}
}
