/**
 * Compares the alert that stands for a host with its cause. `two-writers/old-copy-unalerted`: an old
 * copy of a VM runs, and no alert stands. `needless-page/outlasts-its-cause`: an alert stands for a
 * host that has neither a VM nor an old copy.
 */

import type { Finding } from '#checks/model/finding.ts';
import { lostHostOf } from '../world/migrations.ts';
import type { World } from '../world/world.ts';
import { oldCopiesOn, strayGuestAlertsOf } from './old-copies.ts';
import { hasWrongBmc, isReceiverAway, isReplayMisdated } from './questions.ts';
import type { Excuses, Verdicts } from './verdicts.ts';

/** A host that has just come back gets three minutes for its nova-compute, and the check runs each minute. */
const maxUnalertedSeconds = 300;
/** Some all-clears come only when the alert's cause has been gone for ten minutes. */
const maxOutdatedSeconds = 720;

const excusesOfAlerts = (world: World, host: string): Excuses => ({
	'no-quorum': () => !world.history('quorum').isTrue,
	'receiver-is-away': () => isReceiverAway(world),
	'openstack-is-away': () => !world.history('vms-readable').isTrue,
	'nova-clock-is-set-back': () =>
		oldCopiesOn(world, host).some((vm) => isReplayMisdated(world, vm)),
	// Nova keeps no record of a deleted VM's evacuation.
	'history-lost-with-kv': () =>
		world.history('kv-lost').beganAt > world.history('report', host).beganAt &&
		oldCopiesOn(world, host).every((vm) => vm.state === 'deleted'),
	acknowledged: () => world.history('acknowledged', host).was(),
});

/** A host that is cut off from everything looks like a dead one, and its copies reach no disk. */
const runsOldCopyInSight = ({ history, nova }: World, host: string): boolean =>
	history('has-old-copies', host).isTrue &&
	(history('heard', host).isTrue || (history('reachable', host).isTrue && nova.canWrite(host)));

/** Whether a page has come, and its finding is still there. KV may have lost that since. */
function isOldCopyAlerted(world: World, host: string): boolean {
	const isPaged =
		world.lastEventOf(host)?.level === 'critical' ||
		oldCopiesOn(world, host).some((vm) => strayGuestAlertsOf(world, vm, host).length > 0);
	const isAboutHost = (found: Finding) =>
		found.level === 2 &&
		(found.host === host ||
			(found.code === 'evacuated-twice' &&
				found.why.overlaps.some(({ hosts }) => hosts.includes(host))));
	return isPaged && (!world.history('kv-lost').was() || world.lastFindings.some(isAboutHost));
}

/** These ask for a look at the disks or for a guest, so only an operator can end them. */
const codesOfPastHarm: readonly (string | null)[] = ['vms-run-twice', 'evacuated-twice'];

function hasCause({ history, events, nova, downVms }: World, host: string): boolean {
	// Nothing shows whether a host that has lost its block is off, until it comes back.
	const mayBeCutOff =
		history('block', host).was() &&
		!history('blocked', host).isTrue &&
		!history('heard', host).isTrue &&
		!history('scrapped', host).isTrue;
	return (
		history('has-vms', host).isTrue ||
		history('vms-down', host, '1').isTrue ||
		// Its migration keeps a VM of another host down.
		downVms.keys().some((vm) => lostHostOf(nova, vm) === host) ||
		history('has-old-copies', host).isTrue ||
		// Until nova-compute has cleaned up, nothing shows that a running host has no old copies.
		(history('running', host).isTrue && nova.awaitsCleanUp(host)) ||
		mayBeCutOff ||
		(history('blocked', host).isTrue && nova.isSchedulable(host)) ||
		events.some(({ code, hosts }) => hosts.includes(host) && codesOfPastHarm.includes(code))
	);
}

export function watchAlerts(world: World, verdicts: Verdicts): void {
	for (const host of world.hosts) {
		const [unalerted, outdated] = [`unalerted ${host}`, `outdated ${host}`];
		if (!runsOldCopyInSight(world, host) || isOldCopyAlerted(world, host))
			verdicts.restart(unalerted);
		else if (verdicts.countTick(unalerted, excusesOfAlerts(world, host)) > maxUnalertedSeconds)
			verdicts.judge('two-writers/old-copy-unalerted', `${host} runs an old copy without an alert`);

		const alert = world.lastEventOf(host);
		if (alert?.level !== 'critical' || alert.hosts.some((one) => hasCause(world, one))) {
			verdicts.restart(outdated);
			continue;
		}
		const seconds = verdicts.countTick(outdated, {
			...excusesOfAlerts(world, host),
			'history-lost-with-kv': () => world.history('kv-lost').beganAt > alert.at,
			'wrong-bmc': () => hasWrongBmc(world, host),
			'blocked-host-may-be-cut-off': () =>
				alert.code === 'host-blocked' &&
				!world.history('running', host).isTrue &&
				world.history('bmc-silent', host).was(maxUnalertedSeconds),
		});
		if (seconds > maxOutdatedSeconds)
			verdicts.judge('needless-page/outlasts-its-cause', `${host}: ${alert.text}`);
	}
}
