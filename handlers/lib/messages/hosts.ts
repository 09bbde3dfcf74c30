/** Message templates for findings about failed or degraded hosts, their VMs and their BMCs. */

import type {
	EarlyReturnFacts,
	HostFindingFacts,
	IncidentProgress,
	NotifiedHostFacts,
} from '../model/finding.ts';
import type { NonPowerProof } from '../model/incident.ts';
import { causesText, causeText } from './hold-causes.ts';
import { heldByTemplate, primaryRemedy } from './holds.ts';
import { reasons } from './reasons.ts';
import {
	agentAccessNote,
	agentUnitsText,
	clearOnMaintenanceText,
	countText,
	diskLossNote,
	fixes,
	lostNetworksText,
	type MessageTemplates,
	nameListText,
	networksText,
	shellQuote,
	timeText,
	vmRecoveryText,
} from './text.ts';

/** No API shows Masakari's wait, so a slow Nova cannot be told from it. `seconds` would be enough. */
export const masakariWaitAdvice = (seconds: number): string =>
	`Most of that time passed after the notification. If wait_period_after_service_update in masakari.conf is above ${seconds}, lower it to that. Otherwise look for delays in the logs of Masakari and Nova.`;

const statusTexts: Readonly<Record<NotifiedHostFacts['status'], (name: string) => string>> = {
	accepted: (name) => `Masakari has been notified that ${name} failed`,
	new: (name) => `Masakari has been notified that ${name} failed, and has yet to evacuate it`,
	running: (name) => `Masakari is evacuating ${name}`,
	error: (name) => `Masakari had an error while evacuating ${name}, and will retry`,
	finished: (name) => `Masakari has finished the evacuation of ${name}`,
	failed: (name) => `Masakari reports that the evacuation of ${name} failed`,
	ignored: (name) => `Masakari ignored the failure of ${name}`,
};

const recoveryStatusText = ({ name, status, uuid, vms }: NotifiedHostFacts): string =>
	`${statusTexts[status](name)} (notification ${uuid})${vms ? `: ${vmRecoveryText(vms)}` : ''}.`;

/** Says what to do about the power of a reported host. A power-off would end a crash kernel's dump. */
function powerAdviceText({ name, proof }: NotifiedHostFacts): string {
	if (proof === 'power') return `${name} is powered off: keep it off until its VMs have moved`;
	if (proof === 'crash-kernel')
		return `${name} was running its crash kernel: leave its power on until the dump is written`;
	if (proof === 'block') return `${name} is blocked in Ceph, and may still be running`;
	return `If ${name} is still running, power it off before you repair its network`;
}

/** Warns of the old copies of evacuated VMs, unless the host had none or is already back. */
function oldCopiesWarning(facts: NotifiedHostFacts): string {
	const { vms, back, proof } = facts;
	const hasMovedAll = vms !== null && vms.running === vms.total;
	if (back || vms?.total === 0 || (proof === 'power' && hasMovedAll)) return '';
	return ` ${powerAdviceText(facts)}${proof ? '' : ', or the old copies of its VMs corrupt their disks'}.`;
}

/** For a host that is back. Unless it was acknowledged, a failure has the code `recovery-failed`. */
function acknowledgedText({ status, vms }: NotifiedHostFacts): string {
	if (status !== 'failed' && status !== 'ignored') return '';
	const mayBeDown = vms === null || vms.running < vms.total;
	return ` An operator has acknowledged that${mayBeDown ? ', but VMs may still be down: check them' : ''}.`;
}

const attemptTexts = {
	open: 'has no result yet',
	accepted: 'was accepted',
	refused: 'was refused',
	unsent: 'could not be delivered',
	ambiguous: 'got no clear answer',
};

/** What each proof shows that is not about the power. */
export const proofTexts: Readonly<Record<NonPowerProof, string>> = {
	'crash-kernel': 'it runs its crash kernel',
	block: 'Ceph blocks its address',
};

/** Describes why an open incident has no accepted notification yet. */
function progressText(progress: IncidentProgress): string {
	const error = progress.error ? ` (${progress.error})` : '';
	if (progress.kind === 'attempt')
		return `attempt ${progress.number} to notify Masakari ${attemptTexts[progress.outcome ?? 'open']}${error}`;
	const { proven, proof, offs, nova } = progress;
	if (!proven) {
		const attempts = offs > 0 ? ` after ${countText(offs, 'power-off attempt')}` : '';
		return `its BMC has not confirmed that it is off${attempts}${error}`;
	}
	const next =
		nova === null ? 'Masakari is notified next' : `Nova has not marked it down yet (${nova})`;
	return `${proof ? proofTexts[proof] : 'it is confirmed to be powered off'}${error}, and ${next}`;
}

function earlyReturnText(name: string, { state, offs, reason }: EarlyReturnFacts): string {
	const danger = `${name} was taken to be off, but ran again during its evacuation. Its VMs may`;
	if (state === 'down') {
		const cause = offs > 0 ? 'hostmonitor has powered it off again' : 'It is unreachable again';
		return `${danger} have run twice. ${cause}. Keep it off until the evacuation has ended.`;
	}
	const action =
		state === 'left-on'
			? `It is not powered off again: ${reason}. If virsh lists a VM there, cut its power by hand now: the BMC in fencing.yaml may be the wrong one.`
			: `hostmonitor is powering it off again${reason ? ` (last attempt: ${reason})` : ''}. If it stays on, cut its power by hand.`;
	return `${danger} be running twice. ${action}`;
}

const blockedVmsText = (name: string, fix: string | null): string =>
	`${name} was blocked in Ceph, and came back before Masakari was notified. Its VMs were not evacuated, and may have lost their disks although Nova shows them as active. ${fix ? `Nova still has ${name} forced down. First run ${fix}, then hard` : 'Hard'}-reboot them, then run: ${fixes.acknowledge({ name })}`;

/** By finding code. */
export const hostMessages: MessageTemplates<HostFindingFacts> = {
	'held-by-unreadable': heldByTemplate,
	'held-by-paused': heldByTemplate,
	'held-by-maintenance': heldByTemplate,
	'held-by-overdue': heldByTemplate,
	'held-by-leaving': heldByTemplate,
	'held-by-power': heldByTemplate,
	'held-by-together': heldByTemplate,
	'held-by-heartbeat': heldByTemplate,
	'held-by-quorum': heldByTemplate,
	'held-by-outvoted': heldByTemplate,
	'held-by-alive': heldByTemplate,
	'held-by-clock': heldByTemplate,
	'held-by-disks': heldByTemplate,
	'held-by-nova': heldByTemplate,
	'held-by-masakari': heldByTemplate,
	'held-by-mode': heldByTemplate,
	'maintenance-ends': {
		fix: fixes.setMaintenance,
		text: ({ name, until }, fix) =>
			`${name} is down or has lost a network, and its maintenance expires at ${timeText(until)}. It is still not evacuated then, but the check becomes critical. If the work goes on, run: ${fix}`,
	},
	'pause-ends': {
		fix: fixes.setMaintenance,
		text: ({ name, until }, fix) =>
			`${name} is down or has lost a network, and the pause expires at ${timeText(until)}. It may then be evacuated even if running, and with fencing.mode: power-off it is powered off first. If somebody is working on it, run: ${fix}`,
	},
	'to-be-reported': {
		text: ({ name, ill: affectedNetworks }) =>
			`${name} is ${lostNetworksText(affectedNetworks)}, but may still be running. After its grace period it is reported to Masakari (with fencing.mode: power-off, powered off first). To prevent that, use hostmonitor maintenance. Once it is reported, power it off before you repair its network, or its old VMs corrupt their disks. If this is critical, the evacuation is overdue: see hostmonitor status.`,
	},
	'not-reported-yet': {
		// `silent`: neither the host nor its BMC answers.
		fix: (facts) => (facts.silent ? fixes.recoverConfirmedOff(facts) : primaryRemedy(facts).fix),
		text: (facts, fix) => {
			const { name, holds, progress, silent: isBmcUnreachable } = facts;
			const state = `${name} counts as failed. Not evacuated yet: ${progressText(progress)}`;
			if (isBmcUnreachable)
				return `${state}. It may still be running behind a failed switch. Only if you have seen that ${name} has no power${diskLossNote}, run: ${fix}`;
			// With the gate `power`, the error and the hold are the same problem.
			const hasOwnError = progress.error && holds.every(({ gate }) => gate !== 'power');
			const fixError = hasOwnError ? 'Fix the error of that attempt, and end the hold too. ' : '';
			if (holds.length > 0)
				return `${state}; also, ${causesText(holds)}. ${fixError}${primaryRemedy(facts).text}`;
			const isProvenOff = progress.kind === 'fencing' && progress.proven;
			return `${state}.${isProvenOff ? '' : ' Unless it was fenced, it may still be running.'} hostmonitor keeps trying. If this lasts, fix the cause that is named here.`;
		},
	},
	// Here and below, `gone` means that `forget` would accept the host.
	'host-lost': {
		fix: fixes.recover,
		text: ({ name, ill: affectedNetworks, gone }, fix) =>
			`${name} is not known to be up on any network: it is ${lostNetworksText(affectedNetworks)}. Not evacuated until Consul confirms a failure, or fencing finds it off for 5 min. Check its console, and try to start it.${gone ? ' If it was retired and has no VMs, use hostmonitor forget.' : ''} Only if it is powered off and will stay off${diskLossNote}, run: ${fix}`,
	},
	'address-taken': {
		fix: (facts) => (facts.gone ? fixes.forget(facts) : null),
		text: ({ name, network, address }, fix) =>
			`Consul has lost ${name} on the ${network} network, and a node with another name has its address (${address}). Unless ${name} was renamed, it may be down with its VMs. It is not evacuated: to have that done, see address-taken in the runbook. ` +
			(fix
				? `Only if ${name} was renamed or has no VMs left, run: ${fix}`
				: 'Look for that address in consul members.'),
	},
	'address-changed': {
		fix: (facts) => `${fixes.forget(facts)} --address`,
		text: ({ name, network, address, moved_to, answers, not_up: isNotUp }, fix) => {
			const oldAddress = answers ? `, but ${address} still answers` : '';
			const wait = 'until the old address has not answered for 5 min';
			return isNotUp
				? `${name} is not up on the ${network} network, and may be down with its VMs. Consul lists it at a new address, ${moved_to}${oldAddress}. It is not evacuated ${wait}. Check its console. To allow the evacuation now, and only if you changed the address and ${name} is powered off, run: ${fix}`
				: `Consul lists ${name} at a new address, ${moved_to}, on the ${network} network${oldAddress}. A failure of ${name} would not be detected ${wait}. If you changed the address, run: ${fix}`;
		},
	},
	'host-undecided': {
		text: ({ name, ill: affectedNetworks, unprobed }) =>
			unprobed
				? `${name} is still running, but Consul has it down on ${networksText(Object.keys(affectedNetworks))}. Not evacuated: no probe could confirm that, usually because too many hosts have failed at once. Check its link and its switch.`
				: `${name} is ${lostNetworksText(affectedNetworks)}. Not evacuated: hostmonitor cannot tell whether it has failed. If this lasts over a minute, check the host, and whether the controllers can query each network.`,
	},
	'host-flapping': {
		fix: fixes.setMaintenance,
		text: ({ name, failures, networks }, fix) =>
			`${name} is flapping: it has failed ${failures} times on ${networksText(networks)}, each time within 5 min of its return. Its VMs suffer each time, and it is not evacuated while it returns within its grace period. Check its cable, NIC and switch port, or migrate its VMs. Before you work on it, run: ${fix}`,
	},
	'host-dead': {
		fix: fixes.explain,
		text: ({ name }, fix) =>
			`${name} counts as failed (it may still be running), or its last incident is still open, so it is not protected. For the state of its evacuation, run: ${fix}`,
	},
	'died-again': {
		fix: fixes.deleteKey,
		text: ({ name, uuid, lives: isPartlyReachable }, fix) =>
			`${name} may have failed again since notification ${uuid}, and is not evacuated a second time. If all its VMs run elsewhere, use hostmonitor acknowledge. ` +
			(isPartlyReachable
				? `Only if they are down${diskLossNote}, power ${name} off (it is still running)`
				: `Only if they are down and ${name} is powered off${diskLossNote}`) +
			`, ${clearOnMaintenanceText} and, after that, run: ${fix} && ${fixes.recover({ name })}`,
	},
	'storm-limit': {
		text: ({ hold }) =>
			`The evacuation of a host that fails now would be delayed${hold.kind === 'per-hour' ? ', by over an hour if other hosts wait too (oldest failure first)' : ' until this hold ends'}: ${causeText(hold)}. No action is needed unless another host fails.`,
	},
	'host-reported': {
		text: (facts) =>
			`${recoveryStatusText(facts)}${oldCopiesWarning(facts)} This finding stays until ${facts.name} is repaired and back.`,
	},
	'needs-power-off': {
		text: ({ name, uuid, ill: affectedNetworks }) =>
			`${name} is ${lostNetworksText(affectedNetworks)}, but still running, and Nova moves no VM while it gets its heartbeats. Power ${name} off now: it must be off a minute before Masakari's wait is over (180 s by default), or the evacuation fails. Masakari has been notified (notification ${uuid}).`,
	},
	'recovery-failed': {
		fix: fixes.acknowledge,
		text: (facts, fix) => {
			const { name, vms, back } = facts;
			const status = recoveryStatusText(facts);
			if (vms !== null && vms.running === vms.total)
				return `${status} No VM needs to be moved.${oldCopiesWarning(facts)} To end the alert, run: ${fix}`;
			// One sentence, because the sentence of the command is never cut.
			const repair = back
				? `${name} is back, so do not evacuate: start the VMs that are still on it (after hostmonitor return, if Nova has it forced down)`
				: `${powerAdviceText(facts)}; only if it is off, and you accept that the remaining VMs lose any local disks (repairing ${name} keeps them), evacuate them by hand`;
			return `${status} Masakari will not retry. ${repair}, then run: ${fix}`;
		},
	},
	'recovery-stalled': {
		fix: ({ uuid }) => `openstack notification show ${shellQuote(uuid ?? 'UUID')}`,
		text: (facts, fix) => {
			const { name, status, vms } = facts;
			return `The evacuation of ${name} is stuck: Masakari's notification is still "${status}"${vms ? `, and ${vmRecoveryText(vms)}` : ''}.${oldCopiesWarning(facts)} VMs that were not moved are down. Do not move VMs by hand meanwhile: check masakari-engine, then run: ${fix}`;
		},
	},
	'vms-run-twice': {
		fix: fixes.acknowledge,
		text: ({ name, returned }, fix) =>
			returned
				? `${earlyReturnText(name, returned)} When the evacuation is over, check its VMs' disks, and run: ${fix}`
				: `${name} was taken to be powered off, but still sends heartbeats to Nova. Its VMs may run twice and corrupt their disks. Cut its power by hand now, not through the BMC in fencing.yaml, which may be another host's. If so, check that host, and fix the file on every controller. Acknowledging also silences an evacuation that fails, so wait for its end and check all VMs, then run: ${fix}`,
	},
	'coming-back': {
		text: (facts) =>
			'status' in facts
				? `${facts.name} is up again, and its incident will close shortly. ${recoveryStatusText(facts)}${acknowledgedText(facts)} ${facts.name} gets no new VMs until it is returned to service with hostmonitor return.`
				: `${facts.name} is up again before Masakari accepted a notification, and its incident will close shortly. Check that its VMs are running.`,
	},
	'vms-stopped': {
		fix: (facts) => (facts.forced_down ? fixes.return(facts) : null),
		text: ({ name, stopped, blocked }, fix) =>
			blocked
				? blockedVmsText(name, fix)
				: (stopped === undefined
						? `hostmonitor powered ${name} off, and it came back before Masakari was notified. Its VMs were not evacuated, and may still be stopped. `
						: `${name} is back from an outage in which it was not evacuated. VMs that were running on it are now stopped (${stopped}). `) +
					(fix
						? `Nova still has ${name} forced down. First run ${fix}, then start the VMs, then use hostmonitor acknowledge.`
						: `Start them${stopped === undefined ? ', then' : '. If they are meant to stay stopped,'} run: ${fixes.acknowledge({ name })}`),
	},
	'only-kernel-runs': {
		text: ({ name, networks }) =>
			`Only the kernel of ${name} answers, on ${networksText(networks)}: Consul and nova-compute do not, so its VMs may be down. It may be booting, or writing a crash dump. With fencing.mode: power-off it counts as failed after 5 min. Check its console.`,
	},
	// A link that has just failed looks the same for some seconds, so the link comes first.
	'agent-dead': {
		text: ({ name, networks, late }) =>
			`${name} is running, but Consul has lost its agent on ${networksText(networks)}. Not evacuated: the host still seems reachable there. Check its link. If the link works, restart ${agentUnitsText(networks)} on ${name}.` +
			(late
				? ` Only if its VMs hang, and you accept an evacuation that erases local disks, cut the power of ${name}: after a clean shutdown it would not be evacuated.`
				: ''),
	},
	'host-unseen': {
		text: ({ name, networks }) =>
			`Consul does not list ${name} on ${networksText(networks)}. It would not be evacuated if it failed now. On ${name}, start ${agentUnitsText(networks)}.`,
	},
	'left-alone': {
		text: ({ name, ill: affectedNetworks }) =>
			`${name} is ${lostNetworksText(affectedNetworks)}, but may still be running. Not evacuated: the matrix prescribes no recovery for this. Check its link and its Consul agent there.`,
	},
	'never-recovered': {
		text: ({ name }) =>
			`${name} would not be evacuated even if it crashed, because the matrix prescribes no recovery for that. Check the file that matrix_file names.`,
	},
	'twin-nodes': {
		text: ({ network, nodes }) =>
			`The Consul nodes ${nodes.join(' and ')} on the ${network} network count as one host. The node that is up counts, so no VM is affected. With an agent of that network ${agentAccessNote}, find the obsolete one in consul members. Only if it is listed as failed or left, and will not return under that name, run: consul force-leave -prune NODE`,
	},
	'bmc-foreign': {
		text: ({ name }) =>
			`${name} cannot be fenced: ${reasons.bmcForeign}. It would not be evacuated, and a power-off could hit the wrong machine. Correct its entry in fencing.yaml on every controller: any of them may send the power-off.`,
	},
	'bmc-unreadable': {
		text: ({ name, error }) =>
			`${name} cannot be fenced from here: ${error}. If that is so on every controller, it would not be evacuated. Check the BMC and its entry in fencing.yaml.`,
	},
	'bmc-slow': {
		text: ({ name, seconds, timeout }) =>
			timeout === null
				? `A reading of the BMC of ${name} took ${seconds} s. A power-off needs three logins or more, and may not end within two minutes. Find out why the login is slow.`
				: `A reading of the BMC of ${name} took ${seconds} s, and times out after ${timeout} s. If it gets slower, the host cannot be fenced. Raise fencing.timeout.`,
	},
	'bmc-without-host': {
		text: ({ name, near: similarHosts }) =>
			similarHosts.length > 0
				? `The entry ${name} in fencing.yaml is not used, because it could mean ${nameListText(similarHosts)}. The host that it was meant for cannot be fenced without an entry, and would not be evacuated. Write the host's full name, on every controller.`
				: `The entry ${name} in fencing.yaml is not used, because it matches no monitored host. If it is misspelt, the host that it was meant for cannot be fenced, and would not be evacuated. On every controller, correct the name, or remove the entry if that host is gone.`,
	},
	'host-blocked': {
		fix: (facts) => (facts.meant_for ? fixes.unblock(facts) : fixes.return(facts)),
		text: ({ name, address, meant_for, unreported, down, unconfirmed }, fix) => {
			const blocks = unconfirmed ? 'may block' : 'blocks';
			if (down)
				return `${name} is down, and Ceph ${blocks} its address ${address}. No VM there will reach its disks. Once it is back on all networks, run: ${fix}`;
			if (unreported)
				return `${name} is running, and Ceph ${blocks} its address ${address}. Its VMs were not evacuated, and cannot use their disks. The block is lifted once it is back on all networks: then hard-reboot its VMs. If the block stays, run: ${fix}`;
			return meant_for
				? `${name} has the address ${address}, which Ceph blocks because of ${meant_for}. No VM on ${name} can use its disks. Give ${name} another address or, only if ${meant_for} will never run its old VMs again, run: ${fix}`
				: `${name} is running, and Ceph blocks its address ${address}. Its old VMs cannot write, but may still use the IP addresses of their new copies. Reboot it. When it is back on all networks, run: ${fix}`;
		},
	},
	'ceph-unreadable': {
		text: ({ error }) =>
			`Ceph cannot be queried from here (${error}). If that is so on every controller, a host whose BMC fails would not be evacuated. Check the section block in fencing.yaml, and the capabilities of its user.`,
	},
	'block-unsafe': {
		text: ({ addresses }) =>
			addresses.length > 0
				? `VMs may use Ceph from ${nameListText(addresses)}, which is no monitored host's address. A block could miss them, so no host is blocked. Remove the NAT or the second address. Only if no monitored host uses such an address, list it in block.other_addresses in fencing.yaml.`
				: 'Ceph has no client of a VM, so no host would be blocked. If VMs are running, list their Ceph users in block.vm_users in fencing.yaml.',
	},
	'ceph-caps-missing': {
		fix: ({ user }) => `ceph auth get ${shellQuote(user)}`,
		text: ({ name, user }, fix) =>
			`VMs on ${name} use Ceph as ${user}, which may not blocklist. They would be evacuated, but could not take over the locks on their disks, so every write would fail. That key needs mon 'profile rbd'. To see its capabilities, run: ${fix}`,
	},
	'block-missing': {
		fix: fixes.blockAgain,
		text: ({ name, address }, fix) =>
			`Ceph no longer blocks ${address}, the address of ${name}. If its old VMs still run, they corrupt the disks of their new copies. If the block was removed on purpose, use hostmonitor return or hostmonitor forget. Otherwise power ${name} off, or run: ${fix}`,
	},
	'kdump-port-unusable': {
		text: ({ port, error }) =>
			`This controller cannot listen for crash kernels on UDP port ${port} (${error}). If no controller can, a host that writes a dump is treated like any failed host. Find the program that has the port.`,
	},
	'bmcs-unread': {
		text: ({ names }) =>
			`The check has not yet had time to read all BMCs and outlets of ${nameListText(names)}, so a power-off may fail there. Later runs continue. If this stays, make the logins faster.`,
	},
	'bmcs-left': {
		text: ({ left, total }) =>
			`This run had no time to query ${left} of ${countText(total, 'BMC')}. Later runs continue from there. No action is needed.`,
	},
};
