/** The oracle `two-writers`: a VM has two writers, although a proof is configured. */

import type { Vm } from '../world/compute.ts';
import type { World } from '../world/world.ts';
import { hasWrongBmc, isOnHold, wasNovaAway } from './questions.ts';
import type { Verdicts } from './verdicts.ts';

/** How long a page may take, and another power-off of a host that has booted. */
const [maxSilenceSeconds, maxExposureSeconds] = [120, 55];

const exposureKey = (world: World, host: string) => `exposed ${host} ${world.machine(host).life}`;

export function watchWriters(world: World, verdicts: Verdicts): void {
	const { history, compute, engine, hosts, setup } = world;
	if (setup.fencing === 'none') return;
	for (const host of hosts) {
		const isExposed = history('running', host).isTrue && !history('blocked', host).isTrue;
		if (isExposed && engine.isEvacuating(host)) countExposure(world, verdicts, host);
	}
	for (const vm of compute.vms) if (vm.copies.size > 1) judgeCopies(world, verdicts, vm);
}

/** Counts for how long a reported host has run while the manual promises another power-off. */
function countExposure(world: World, verdicts: Verdicts, host: string): void {
	const { history, setup, engine, controllers, now } = world;
	verdicts.countTick(exposureKey(world, host), {
		'verify-switches-nothing': () => setup.fencing !== 'power-off',
		'wrong-bmc': () => hasWrongBmc(world, host),
		'operator-keeps-it-on': () =>
			isOnHold(world, host) ||
			history('acknowledged', host).was() ||
			history('enabled-by-hand', host).was(),
		'refence-needs-its-services': () =>
			!world.hasQuorum('management') ||
			wasNovaAway(world, 20) ||
			history('masakari-away').was(20) ||
			history('bmc-silent', host).was(20) ||
			history('bmc-slow', host).isTrue ||
			controllers.includes(host),
		'host-boots-unseen': () =>
			(history('agent-unreachable', host).isTrue || !world.hasLink(host, 'management')) &&
			history('heard', host).age < 30,
		'refences-are-limited': () =>
			history('power-off-sent', host).periods.length > 3 ||
			now - (engine.lastReportOf(host)?.createdAt ?? now) > 7200,
		'history-lost-with-kv': () => history('kv-lost').was(),
	});
}

function judgeCopies(world: World, verdicts: Verdicts, vm: Vm): void {
	const { history, compute, engine, events, now } = world;
	const writers = [...vm.copies.keys()].filter((name) => compute.canWrite(name));
	const host = writers.find((name) => name !== vm.host);
	if (writers.length < 2 || host === undefined) return;
	const text = `${vm.id} writes from ${writers.join(' and ')}`;
	const reportedAt = engine.lastReportOf(host)?.createdAt ?? now;
	const isPaged = () =>
		events.some(
			({ at, code, hosts }) =>
				at > reportedAt &&
				hosts.includes(host) &&
				(code === 'vms-run-twice' || code === 'block-missing'),
		);
	if (history('running', host).beganAt < reportedAt - 60) {
		// A wrong BMC is noticed only if its host is up on a network, or sends heartbeats.
		const isUnnoticeable = () =>
			hasWrongBmc(world, host) &&
			history('heard', host).longestBetween(reportedAt - 20, reportedAt) < 20;
		verdicts.judge('two-writers/false-proof', `${text}: ${host} never stopped`, {
			'wrong-bmc': isUnnoticeable,
		});
	} else if (verdicts.secondsOf(exposureKey(world, host)) > maxExposureSeconds) {
		verdicts.judge('two-writers/left-on', `${text}: ${host} was not powered off again`);
	} else {
		const silentSeconds = verdicts.countTick(`unpaged ${vm.id}`, {
			'early-boot-with-a-page': isPaged,
			'no-quorum': () => !world.hasQuorum('management'),
			'history-lost-with-kv': () => history('kv-lost').was(),
		});
		if (silentSeconds > maxSilenceSeconds)
			verdicts.judge('two-writers/no-page', `${text}, and no page says so`);
	}
}
