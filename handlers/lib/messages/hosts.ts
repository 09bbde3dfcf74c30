/** Message templates for findings about failed or degraded hosts, their VMs and their BMCs. */

import type {
	EarlyReturnFacts,
	HostFindingFacts,
	IncidentProgress,
	NotifiedHostFacts,
	Situation,
} from '../model/finding.ts';
import { type GateCode, gateCodes } from '../model/hold.ts';
import type { NonPowerProof } from '../model/incident.ts';
import { causeText } from './hold-causes.ts';
import { heldWording } from './holds.ts';
import {
	clearOnMaintenanceText,
	diskLossNote,
	lossText,
	onlyIf,
	recoveredText,
	run,
	type Templates,
	vmsText,
	type Wording,
} from './parts.ts';
import { reasons } from './reasons.ts';
import {
	agentUnitsText,
	capitalize,
	countText,
	fixes,
	lostNetworksText,
	nameListText,
	networksText,
	shellQuote,
	timeText,
	vmRecoveryText,
} from './text.ts';

/** No API shows Masakari's wait, so a slow Nova cannot be told from it. `seconds` would be enough. */
export const masakariWaitAdvice = (seconds: number): string =>
	`Most of that time passed after the notification. If wait_period_after_service_update in masakari.conf is above ${seconds}, lower it to that. Otherwise look for delays in the logs of Masakari and Nova.`;

const statusTexts: Readonly<Record<NotifiedHostFacts['status'], string>> = {
	accepted: 'Masakari has been notified, and will evacuate it.',
	new: 'Masakari has been notified, and will evacuate it.',
	running: 'Masakari is evacuating it.',
	error: 'Masakari had an error, and will retry.',
	finished: 'Masakari has finished its evacuation.',
	failed: 'Masakari has given up, and will not retry.',
	ignored: 'Masakari has ignored its failure, and will not retry.',
};

const notificationText = ({ uuid, status, vms }: NotifiedHostFacts): string =>
	`${vms ? `${vmRecoveryText(vms)}; ` : ''}notification ${uuid}: ${status}`;

/** Says how many VMs of a reported host do not run again yet. */
function remainingVmsText({ vms }: NotifiedHostFacts, situation: Situation): string {
	if (!vms?.total) return vmsText(vms?.total ?? situation.vms);
	const down = vms.total - vms.running;
	if (down === 0) return `${countText(vms.total, 'VM')} moved, and none is down`;
	return `${down} of ${countText(vms.total, 'VM')} ${down === 1 ? 'is' : 'are'} down`;
}

/** Returns what the power of a reported host needs, if anything. A power-off would end a dump. */
function powerStep({ name, proof, vms, back }: NotifiedHostFacts): string | null {
	if (back || vms?.total === 0 || proof === 'block') return null;
	if (proof === 'crash-kernel') return `leave ${name} on until its crash dump is written.`;
	if (!proof)
		return `make sure that ${name} is off before any repair, or its old VMs corrupt their disks.`;
	return vms && vms.running === vms.total ? null : `keep ${name} off until its VMs have moved.`;
}

function failedRecoveryWording(facts: NotifiedHostFacts, situation: Situation): Wording {
	const { name, vms, back, proof } = facts;
	const { disabledHosts, isPartlyReachable, hasSharedDisks } = situation;
	const wording = (next: string, repair: string, outlook = 'Nothing will retry it.') => ({
		summary: `The evacuation of ${name} failed: ${remainingVmsText(facts, situation)}`,
		evidence: vms?.why.join(', ') || notificationText(facts),
		outlook,
		next,
		...onlyIf(`${repair} When all VMs work`, fixes.acknowledge(facts)),
	});
	if (vms !== null && vms.running === vms.total)
		return wording(powerStep(facts) ?? 'check that its VMs work.', 'No VM needs to be moved.');
	if (back)
		return wording(
			`${name} is back, so do not evacuate: start the VMs that are still on it.`,
			'If Nova has it forced down, use hostmonitor return first.',
		);
	const evacuate = 'openstack --os-compute-api-version 2.14 server evacuate ID';
	const loss = hasSharedDisks
		? ''
		: `, and you accept that VMs lose any local disks (repairing ${name} keeps them)`;
	const repair = `Only if ${name} is off and stays off${loss}, move each VM: ${evacuate}.`;
	// Some releases of Nova leave an evacuated VM stopped.
	if (facts.status === 'finished' && vms?.failed === 0)
		return wording(
			`${proof ? '' : `make sure that ${name} is off. Then `}start the VMs that have moved and are stopped.`,
			`For each of them: openstack server start ID. Masakari has skipped any that Nova still has on ${name}. ${repair.replace('each VM', 'those')}`,
		);
	if (disabledHosts && (proof || !isPartlyReachable)) {
		const [host] = disabledHosts.returnable;
		const next = host
			? `if ${host} is fit to run VMs, run: ${fixes.return({ name: host })}`
			: `ask who disabled ${nameListText(disabledHosts.names)}. hostmonitor return enables only evacuated hosts.`;
		return wording(
			next,
			repair,
			'No host can take them: all others are disabled. Nothing will retry.',
		);
	}
	if (!proof)
		return wording(`make sure that ${name} is off, before you repair or move anything.`, repair);
	const byHand = hasSharedDisks
		? `fix that cause. Then, for each VM, run: ${evacuate}`
		: 'find out whether those VMs have local disks, which an evacuation by hand erases.';
	return wording(byHand, repair);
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

/** Returns what hostmonitor does about a host that ran again during its evacuation, and the step. */
function earlyReturnParts(name: string, { state, offs }: EarlyReturnFacts): [string, string] {
	if (state === 'powering-off')
		return ['hostmonitor is powering it off again.', `if ${name} stays on, cut its power by hand.`];
	if (state === 'left-on')
		return [
			'hostmonitor does not power it off again.',
			`if virsh lists a VM on ${name}, cut its power by hand now, not through its BMC.`,
		];
	const outlook = offs > 0 ? 'hostmonitor has powered it off again.' : 'It is unreachable again.';
	return [outlook, `keep ${name} off until its evacuation has ended.`];
}

const heldTemplates = Object.fromEntries(
	gateCodes.map((gate) => [`held-by-${gate}`, heldWording]),
) as Record<`held-by-${GateCode}`, typeof heldWording>;

/** By finding code. `gone` means that `forget` would accept the host. */
export const hostMessages: Templates<HostFindingFacts> = {
	...heldTemplates,
	'maintenance-ends': ({ name, until }) => ({
		summary: `${name} is not back, and its maintenance ends at ${timeText(until)}`,
		outlook: 'It is not evacuated then, but the check becomes critical.',
		...run('if the work goes on', fixes.setMaintenance({ name })),
	}),
	'pause-ends': ({ name, until }, situation) => ({
		summary: `${name} is not back, and the pause ends at ${timeText(until)}`,
		outlook: `It may then be ${recoveredText(situation)}, even if running.`,
		...run('if somebody is working on it', fixes.setMaintenance({ name })),
	}),
	'to-be-reported': ({ name, ill }, situation) => ({
		summary: `${name} ${situation.isPartlyReachable ? lossText(Object.keys(ill), situation.vms) : `is unreachable: ${vmsText(situation.vms)}`}`,
		outlook: `It will be ${situation.powersOff ? 'powered off and evacuated' : 'reported to Masakari'} after its grace period.`,
		next: 'nothing. To prevent that, use hostmonitor maintenance.',
		details: `${situation.powersOff ? '' : 'Once it is reported, power it off before you repair its network, or its old VMs corrupt their disks. '}If this is critical, the evacuation is overdue: see hostmonitor status.`,
	}),
	'not-reported-yet': (facts, situation) => {
		const { name, holds, progress, silent: isBmcUnreachable } = facts;
		const summary = `${name} has failed, and is not evacuated yet: ${vmsText(situation.vms)}`;
		const evidence = progressText(progress);
		if (isBmcUnreachable)
			return {
				summary,
				evidence,
				outlook: 'Not evacuating until it is proven off: it may run behind a failed switch.',
				next: `check on site whether ${name} has power.`,
				...onlyIf(
					`Only if you have seen that ${name} has no power${diskLossNote(situation)}`,
					fixes.recoverConfirmedOff(facts),
				),
			};
		if (holds.length > 0)
			return { ...heldWording({ ...facts, dead: true }, situation), summary, evidence };
		return {
			summary,
			evidence,
			outlook: 'hostmonitor keeps trying.',
			next: 'if this lasts, fix that cause.',
		};
	},
	'host-lost': ({ name, ill, gone }, situation) => ({
		summary: `${name} is up on no network: ${vmsText(situation.vms)}`,
		evidence: lostNetworksText(ill),
		outlook: 'Not evacuating until Consul confirms a failure, or fencing finds it off for 5 min.',
		next: `check the console of ${name}, and try to start it.`,
		...onlyIf(
			`${gone ? 'If it was retired and has no VMs, use hostmonitor forget. ' : ''}Only if it is powered off and will stay off${diskLossNote(situation)}`,
			fixes.recover({ name }),
		),
	}),
	'address-taken': ({ name, network, address, gone }, { vms }) => ({
		summary: `Another Consul node has the address of ${name}: ${vmsText(vms)}`,
		outlook: 'Not evacuating: it may only have been renamed.',
		next: `find ${address} in consul members on the ${network} network.`,
		...(gone && onlyIf(`Only if ${name} was renamed or has no VMs left`, fixes.forget({ name }))),
	}),
	'address-changed': ({ name, network, address, moved_to, answers, not_up: isNotUp }, { vms }) => {
		const fix = `${fixes.forget({ name })} --address`;
		return {
			summary: `${name} has a new ${network} address${isNotUp ? `, and is not up: ${vmsText(vms)}` : ''}`,
			evidence: `${moved_to} instead of ${address}${answers ? ', which still answers' : ''}`,
			outlook: `${isNotUp ? 'Not evacuating' : 'Its failure would go unnoticed'} until the old address has not answered for 5 min.`,
			...(isNotUp
				? {
						next: `check the console of ${name}.`,
						...onlyIf(
							`To allow the evacuation now, and only if you changed the address and ${name} is powered off`,
							fix,
						),
					}
				: run('if you changed the address', fix)),
		};
	},
	'host-undecided': ({ name, ill, unprobed }, { vms }) => ({
		summary: `${name} ${unprobed ? lossText(Object.keys(ill), vms) : `may have failed: ${vmsText(vms)}`}`,
		evidence: unprobed ? 'too many hosts may have failed to probe all' : lostNetworksText(ill),
		outlook: 'Not evacuating until the failure is confirmed.',
		next: unprobed
			? 'check its link and its switch.'
			: 'if this lasts a minute, check the host, and whether the controllers can query each network.',
	}),
	'host-flapping': ({ name, failures, networks }) => ({
		summary: `${name} is flapping on ${networks.join(', ')}: its VMs were cut off ${failures} times`,
		outlook: 'Not evacuating while it returns within its grace period.',
		...run('before you check its cable and port', fixes.setMaintenance({ name })),
	}),
	'host-dead': ({ name }) => ({
		summary: `${name} counts as failed, or its last incident is still open`,
		outlook: 'It is not protected until it is back. It may still be running.',
		...run('for the state of its evacuation', fixes.explain({ name })),
	}),
	'died-again': ({ name, uuid, key, lives }, situation) => ({
		summary: `${name} may have failed again: VMs that are still on it may be down`,
		evidence: `since notification ${uuid}`,
		outlook: 'Not evacuating it a second time.',
		next: `to see its VMs, run: openstack server list --all-projects --host ${shellQuote(name)}`,
		fix: fixes.deleteKey({ key }),
		details: `If all its VMs run elsewhere, use hostmonitor acknowledge. Only if they are down and ${name} is powered off${lives ? ' (it is still running)' : ''}${diskLossNote(situation)}, ${clearOnMaintenanceText} and, after that, run: ${fixes.deleteKey({ key })} && ${fixes.recover({ name })}`,
	}),
	'storm-limit': ({ hold }) => ({
		summary: 'The next evacuation would be delayed',
		evidence: causeText(hold),
		outlook: `A host that fails now would wait${hold.kind === 'per-hour' ? ', for over an hour if others wait too' : ' until this hold ends'}.`,
		next: 'nothing, unless another host fails.',
	}),
	'host-reported': (facts, situation) => ({
		summary: `${facts.name} has failed: ${remainingVmsText(facts, situation)}`,
		evidence: `${notificationText(facts)}${facts.proof === 'block' ? '; blocked in Ceph, and may still run' : ''}`,
		outlook: statusTexts[facts.status],
		next: powerStep(facts) ?? `repair ${facts.name}. This finding stays until it is back.`,
	}),
	'needs-power-off': ({ name, uuid, ill }, { vms }) => ({
		summary: `Power ${name} off now, or the evacuation of its ${typeof vms === 'number' ? countText(vms, 'VM') : 'VMs'} fails`,
		evidence: `${lostNetworksText(ill)}; notification ${uuid}`,
		outlook: 'Masakari was notified, but Nova moves no VM off a running host.',
		next: `power ${name} off, within 2 min of the notification.`,
		details: "It must be off a minute before Masakari's wait is over, which is 180 s by default.",
	}),
	'recovery-failed': failedRecoveryWording,
	'recovery-stalled': (facts, situation) => ({
		summary: `The evacuation of ${facts.name} is stuck: ${remainingVmsText(facts, situation)}`,
		evidence: notificationText(facts),
		outlook: 'Masakari may still continue, so move no VM by hand.',
		next:
			(situation.isPartlyReachable && powerStep(facts)) ||
			'check masakari-engine and its message broker.',
		...onlyIf(
			`${capitalize(powerStep(facts) ?? '')} For Masakari's progress`.trim(),
			`openstack notification show ${shellQuote(facts.uuid ?? 'UUID')}`,
		),
	}),
	'vms-run-twice': ({ name, returned }, { vms }) => {
		const [outlook, next] = returned
			? earlyReturnParts(name, returned)
			: [
					'hostmonitor took it to be off, and does not stop it.',
					`cut the power of ${name} by hand now, not through its BMC.`,
				];
		const effect = returned?.state === 'down' ? 'may have run twice' : 'may be running twice';
		return {
			summary: `${name} ${returned ? 'ran during' : 'runs despite'} its evacuation: ${vmsText(vms || null, effect)}`,
			evidence: returned?.reason ?? '',
			outlook,
			next,
			...onlyIf(
				"Two copies of a VM corrupt its disk. The BMC in fencing.yaml may be another host's: if so, check that host, and fix the file on every controller. Acknowledging also silences an evacuation that fails, so wait for its end and check all VMs and their disks, then",
				fixes.acknowledge({ name }),
			),
		};
	},
	'coming-back': (facts, situation) => ({
		summary: `${facts.name} is up again${'status' in facts ? `: ${remainingVmsText(facts, situation)}` : ', and was not evacuated'}`,
		evidence: 'status' in facts ? notificationText(facts) : '',
		outlook: 'Its incident will close shortly.',
		next: `check that its VMs run.${'status' in facts ? ' It gets no new ones until you use hostmonitor return.' : ''}`,
	}),
	'vms-stopped': ({ name, stopped, blocked, forced_down: isForcedDown }) => {
		const start = blocked ? 'hard-reboot its VMs' : 'start its VMs';
		const effect = blocked ? 'may have lost their disks' : stopped ? 'stopped' : 'may be stopped';
		return {
			summary: `${name} is back without an evacuation: ${stopped ? vmsText(stopped, effect) : `its VMs ${effect}`}`,
			evidence: blocked
				? 'it was blocked in Ceph'
				: stopped
					? ''
					: 'hostmonitor had powered it off',
			outlook: `hostmonitor restarts no VM${isForcedDown ? ', and Nova still has the host forced down' : ''}.`,
			...(isForcedDown
				? run(`before you ${start}`, fixes.return({ name }))
				: { next: `${start}.` }),
			details: `If this stays when they work, or they are meant to stay stopped, run: ${fixes.acknowledge({ name })}`,
		};
	},
	'only-kernel-runs': ({ name }, { vms, powersOff }) => ({
		summary: `Only the kernel of ${name} answers: ${vmsText(vms)}`,
		outlook: `It may be booting or writing a crash dump. ${powersOff ? 'After 5 min it counts as failed, and loses its power' : 'Not evacuating'}.`,
		next: `check the console of ${name}.`,
	}),
	// A link that has just failed looks the same for some seconds, so the link comes first.
	'agent-dead': ({ name, networks, late }, situation) => ({
		summary: `${name} is running, but Consul has lost its agent on ${networks.join(', ')}`,
		outlook: 'Not evacuating: it still seems reachable there, so its VMs probably run.',
		next: `check its link. If that works, restart ${agentUnitsText(networks)} on ${name}.`,
		details: late
			? `Only if its VMs hang${diskLossNote(situation)}, cut the power of ${name}: after a clean shutdown it would not be evacuated.`
			: '',
	}),
	'host-unseen': ({ name, networks }) => ({
		summary: `Consul does not list ${name} on ${networksText(networks)}`,
		outlook: 'It would not be evacuated if it failed now.',
		next: `on ${name}, start ${agentUnitsText(networks)}.`,
	}),
	'left-alone': ({ name, ill }) => ({
		summary: `${name} has lost a network, but its VMs may still run`,
		evidence: lostNetworksText(ill),
		outlook: 'Not evacuating: the matrix prescribes no recovery for this.',
		next: 'check its link and its Consul agent there.',
	}),
	'never-recovered': ({ name }) => ({
		summary: `${name} would not be evacuated even if it crashed`,
		outlook: 'The matrix prescribes no recovery for that.',
		next: 'check the file that matrix_file names.',
	}),
	'twin-nodes': ({ network, nodes }) => ({
		summary: `Two Consul nodes on the ${network} network count as one host`,
		evidence: nodes.join(' and '),
		outlook: 'The node that is up counts, so no VM is affected.',
		next: 'find the obsolete one in consul members on that network.',
	}),
	'bmc-foreign': ({ name, owner }) => ({
		summary: `${name} cannot be fenced: its entry names the BMC of ${owner ?? 'another host'}`,
		...(!owner && { evidence: reasons.bmcForeign() }),
		outlook: `If ${name} fails, its VMs are not evacuated.`,
		next: 'correct its entry in fencing.yaml on every controller.',
	}),
	'bmc-unreadable': ({ name }) => ({
		summary: `${name} cannot be fenced from here`,
		outlook: 'If that is so on every controller, it would not be evacuated.',
		next: 'check the BMC and its entry in fencing.yaml.',
	}),
	'bmc-slow': ({ name, seconds, timeout }) => ({
		summary: `A reading of the BMC of ${name} took ${seconds} s`,
		outlook:
			timeout === null
				? 'A power-off needs three logins or more, and may not end within two minutes.'
				: `Beyond ${timeout} s the host cannot be fenced.`,
		next: timeout === null ? 'find out why the login is slow.' : 'raise fencing.timeout.',
	}),
	'bmc-without-host': ({ name, near }) => ({
		summary: `The entry ${name} in fencing.yaml matches no single monitored host`,
		evidence: near.length > 0 ? `it could mean ${nameListText(near)}` : '',
		outlook: 'A host that it was meant for cannot be fenced, and would not be evacuated.',
		next: "on every controller, write the host's full name, or remove the entry.",
	}),
	'host-blocked': ({ name, address, meant_for, unreported, down, unconfirmed }) => {
		const blocked = `Ceph ${unconfirmed ? 'may block' : 'blocks'} ${name}, which is ${down ? 'down' : 'running'}`;
		const summary = `${blocked}: no VM there can use its disks`;
		const wording = (
			outlook: string,
			next: string,
			lead: string,
			fix = fixes.return({ name }),
		) => ({
			summary,
			evidence: address,
			outlook,
			next,
			...onlyIf(lead, fix),
		});
		const onceBack = 'Once it is back on all networks';
		if (meant_for)
			return wording(
				`It has the address of ${meant_for}, whose block stays.`,
				`give ${name} another address.`,
				`Only if ${meant_for} will never run its old VMs again`,
				fixes.unblock({ address }),
			);
		if (down)
			return wording(
				'The block stays until you return it to service.',
				`repair ${name}.`,
				onceBack,
			);
		if (unreported)
			return wording(
				'Its VMs were not evacuated. The block ends once it is back on all networks.',
				'repair its networks, then hard-reboot its VMs.',
				'If the block stays',
			);
		return wording(
			"Its old VMs may still use their new copies' IP addresses.",
			`reboot ${name}.`,
			onceBack,
		);
	},
	'ceph-unreadable': () => ({
		summary: 'Ceph cannot be queried from here',
		outlook: 'If that is so on every controller, a host whose BMC fails would not be evacuated.',
		next: 'check the section block in fencing.yaml, and the capabilities of its user.',
	}),
	'block-unsafe': ({ addresses }) => ({
		summary:
			addresses.length > 0
				? "VMs may use Ceph from an address that is no host's"
				: 'Ceph has no client of a VM',
		evidence: nameListText(addresses),
		outlook: 'No host would be blocked, because a block could miss its VMs.',
		next:
			addresses.length > 0
				? 'find that machine, and remove any NAT or second address.'
				: 'if VMs are running, list their Ceph users in block.vm_users in fencing.yaml.',
	}),
	'ceph-caps-missing': ({ name, user }) => ({
		summary: `The VMs of ${name} could not write to their disks after an evacuation`,
		outlook: `None is down now. Their Ceph key ${user} needs mon 'profile rbd'.`,
		...run('to see its capabilities', `ceph auth get ${shellQuote(user)}`),
	}),
	'block-missing': ({ name, address }) => ({
		summary: `Ceph no longer blocks ${name}: its old VMs may corrupt their disks`,
		evidence: address,
		outlook: 'hostmonitor does not block it again.',
		next: `power ${name} off.`,
		...onlyIf(
			'If the block was removed on purpose, use hostmonitor return or hostmonitor forget. To block it again instead',
			fixes.blockAgain({ address }),
		),
	}),
	'kdump-port-unusable': ({ port }) => ({
		summary: `This controller cannot listen for crash kernels on UDP port ${port}`,
		outlook: 'If no controller can, a host that writes a dump is treated like any failed host.',
		next: 'find the program that has the port.',
	}),
	'bmcs-unread': ({ names }) => ({
		summary: `The BMCs and outlets of ${countText(names.length, 'host')} have not all been read yet`,
		evidence: nameListText(names),
		outlook: 'A power-off may fail there. Later runs of the check continue.',
		next: 'if this stays, make the logins faster.',
	}),
	'bmcs-left': ({ left, total }) => ({
		summary: `This run had no time to query ${left} of ${countText(total, 'BMC')}`,
		outlook: 'Later runs continue from there.',
		next: 'nothing.',
	}),
};
