/** The message template for a host that runs again although it is being evacuated, or has been. */

import { fixes } from '#core/messages/text.ts';
import type { EarlyReturnFacts, HostFindingFacts } from '../model/finding-facts.ts';
import type { Step } from '../model/step.ts';
import { onlyIf, run, type Templates, vmsText } from './parts.ts';

/** Returns what hostmonitor does about a host that runs despite its evacuation, and the step. */
function runningAgainParts(name: string, returned?: EarlyReturnFacts): [string, string] {
	const cut = 'cut its power by hand now, not through its BMC.';
	if (!returned) return ['hostmonitor took it to be off, and does not stop it.', cut];
	const { state, offs, ended } = returned;
	if (state === 'powering-off')
		return ['hostmonitor is powering it off again.', `if ${name} stays on, cut its power by hand.`];
	if (returned.unrecorded)
		return [
			'hostmonitor does not power it off.',
			`if virsh lists a VM on ${name} that Nova has elsewhere, cut its power now. Otherwise restart its nova-compute.`,
		];
	if (state === 'left-on' && returned.forced_up)
		return [
			'hostmonitor has cleared its forced_down, so Nova stops the evacuation once nova-compute is back.',
			`if virsh lists a VM on ${name} that Nova has elsewhere, cut its power now. Otherwise${ended ? ', once it is back on all networks,' : ' wait until Masakari has given up, and'} run: ${fixes.return({ name })}`,
		];
	if (state === 'left-on')
		return [
			`hostmonitor does not power it off${offs > 0 ? ' again' : ''}.`,
			`if virsh lists a VM on ${name}, ${cut} Otherwise${ended ? ', once it is back on all networks,' : ' wait until its evacuation has ended, and'} run: ${fixes.return({ name })}`,
		];
	if (state === 'blocked')
		return ['hostmonitor has blocked it in Ceph.', `if virsh lists a VM on ${name}, reboot it.`];
	// A link that flaps looks the same as a host that an operator has switched off.
	const checkDisks = `check its VMs' disks for damage. Only if all its VMs work, run: ${fixes.acknowledge({ name })}`;
	if (offs === 0 && ended)
		return [
			'Consul does not show it up now, but it may still run.',
			`make sure that it is off, and ${checkDisks}`,
		];
	if (offs === 0)
		return [
			'Consul does not show it up now, but it may still run.',
			`unless ${name} is off, ${cut}`,
		];
	const outlook = 'hostmonitor has powered it off again.';
	// This alert may replace the one about a failed evacuation, so it repeats that step.
	const ifLeft = `if any VM is left on it, run \`${fixes.restartVms({ name })}\`.`;
	if (ended) return [`${outlook} Its evacuation is over.`, `${ifLeft} Then ${checkDisks}`];
	return [outlook, `keep ${name} off until its evacuation has ended. Then ${checkDisks}`];
}

function runningAgainStep(returned?: EarlyReturnFacts): Step {
	if (!returned) return 'stop-old-copies';
	const { state, offs, reason, ended } = returned;
	if (state === 'down' && offs > 0) return ended ? 'check-disks' : 'watch-old-copies';
	const hasPowerOffFailed = offs > 0 && reason !== null;
	const isStoppedByUs = state === 'blocked' || (state === 'powering-off' && !hasPowerOffFailed);
	return isStoppedByUs ? 'watch-old-copies' : 'stop-old-copies';
}

/** By finding code. */
export const earlyReturnMessages = {
	'vms-run-twice': ({ name, returned }, { vms }) => {
		if (returned?.unmoved)
			return {
				summary: `${name} came back during its evacuation, which has moved no VM`,
				outlook: 'It gets no VMs until it is returned to service.',
				...run('if it is fit to run VMs', fixes.return({ name })),
				step: 'return-host',
			};
		const [outlook, next] = runningAgainParts(name, returned);
		const reason = returned ? returned.reason : "perhaps fencing.yaml names another host's BMC";
		const isDown = returned?.state === 'down';
		const [verb, effect] =
			isDown && returned.offs > 0
				? ['ran during', 'may have run twice']
				: [isDown ? 'ran despite' : 'runs despite', 'may be running twice'];
		return {
			summary: `${name} ${verb} its evacuation: ${vmsText(vms || null, effect)}`,
			evidence: reason ? `Cause: ${reason}` : '',
			outlook,
			next,
			step: runningAgainStep(returned),
			...onlyIf(
				"Two copies of a VM corrupt its disk. The BMC in fencing.yaml may be another host's: if so, check that host, and fix the file on every controller. Acknowledging also silences an evacuation that fails, so wait for its end and check all VMs and their disks, then",
				fixes.acknowledge({ name }),
			),
		};
	},
} satisfies Partial<Templates<HostFindingFacts>>;
