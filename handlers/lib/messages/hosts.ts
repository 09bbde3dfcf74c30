/** Message templates for findings about failed or degraded hosts, their VMs and their BMCs. */

import type { HostFindingFacts, IncidentProgress, NotifiedHostFacts } from '../model/finding.ts';
import type { VmCount } from '../model/incident.ts';
import { causeText, heldByTemplate } from './holds.ts';
import { reasons } from './reasons.ts';
import {
	fixes,
	healthText,
	type MessageTemplates,
	nameListText,
	shellQuote,
	timeText,
} from './text.ts';

/** Summarises a recovery: `12 of 14 VMs run again, 2 failed: db-3 (No valid host was found.), …` */
export function vmRecoveryText({ total, running, failed, why: failureReasons }: VmCount): string {
	if (total === 0) return 'it had no VMs';
	const more = failed > failureReasons.length ? ' …' : '';
	const failures = failed > 0 ? `, ${failed} failed: ${failureReasons.join(', ')}${more}` : '';
	return `${running} of ${total} VMs run again${failures}`;
}

/** Advises which Masakari setting shortens its wait before an evacuation to `seconds`. */
export const masakariWaitAdvice = (seconds: number): string =>
	`most of that time Masakari waited: wait_period_after_service_update = ${seconds} in masakari.conf`;

const recoveryStatusText = ({ name, status, uuid, vms }: NotifiedHostFacts): string =>
	`${name}: recovery ${status} by Masakari (${uuid})${vms ? `, ${vmRecoveryText(vms)}` : ''}`;

function progressText(progress: IncidentProgress): string {
	const error = progress.error ? `: ${progress.error}` : '';
	if (progress.kind === 'attempt') return `attempt ${progress.number} ${progress.outcome}${error}`;
	const { proven, mode, offs, readings, nova } = progress;
	const parts = [
		proven ? 'proven off' : 'not proven off',
		// The fencing mode `off` means that hostmonitor powers the host off.
		...(mode === 'off' ? [`${offs} power-offs tried`] : []),
		`${readings} readings of off`,
	];
	return `${parts.join(', ')}${error}${nova === null ? '' : `, until Nova has it down: ${nova}`}`;
}

/** By finding code. */
export const hostMessages: MessageTemplates<HostFindingFacts> = {
	'held-by-unreadable': heldByTemplate,
	'held-by-paused': heldByTemplate,
	'held-by-maintenance': heldByTemplate,
	'held-by-overdue': heldByTemplate,
	'held-by-leaving': heldByTemplate,
	'held-by-power': heldByTemplate,
	'held-by-together': heldByTemplate,
	'held-by-outvoted': heldByTemplate,
	'held-by-alive': heldByTemplate,
	'held-by-clock': heldByTemplate,
	'held-by-disks': heldByTemplate,
	'held-by-masakari': heldByTemplate,
	'held-by-mode': heldByTemplate,
	'maintenance-ends': {
		fix: fixes.setMaintenance,
		text: ({ name, until }, fix) =>
			`${name} is down, and its maintenance ends at ${timeText(until)}: if the work goes on, ${fix}`,
	},
	'pause-ends': {
		fix: fixes.setMaintenance,
		text: ({ name, until }, fix) =>
			`${name} is down, and may be recovered when the pause ends at ${timeText(until)}: if somebody works on it, ${fix}`,
	},
	'to-be-reported': {
		text: ({ name, ill: affectedNetworks }) =>
			`${name} is dead (${healthText(affectedNetworks)}), to be reported`,
	},
	'not-reported-yet': {
		// `silent`: neither the host nor its BMC answers.
		fix: (facts) => (facts.silent ? fixes.recoverConfirmedOff(facts) : heldByTemplate.fix(facts)),
		text: ({ progress, silent: isBmcUnreachable, ...host }, fix) => {
			const { name, holds } = host;
			if (isBmcUnreachable)
				return `${name}: if you have seen that it has no power, ${fix}: ${progressText(progress)}`;
			const gates = holds.length > 0 ? `; ${heldByTemplate.text({ ...host, dead: true })}` : '';
			return `${name}: not reported yet, ${progressText(progress)}${gates}`;
		},
	},
	// Here and below, `gone` means that `forget` would accept the host.
	'host-lost': {
		fix: fixes.recover,
		text: ({ name, ill: affectedNetworks, gone }, fix) =>
			`Consul lost sight of ${name} (${healthText(affectedNetworks)}): ${fix}${gone ? `, or forget ${name}` : ''}`,
	},
	'address-taken': {
		fix: (facts) => (facts.gone ? fixes.forget(facts) : null),
		text: ({ name, network, address }, fix) =>
			`a node of another name has ${name}'s address ${address} on ${network}: ` +
			(fix ? `if ${name} was renamed or replaced, ${fix}` : 'see consul members'),
	},
	'address-changed': {
		fix: (facts) => `${fixes.forget(facts)} --address`,
		text: ({ name, network, address, moved_to, answers }, fix) =>
			`${name} moved to ${moved_to} on ${network}, ` +
			(answers ? `and somebody still answers at ${address}` : 'which counts after five minutes') +
			`: if you moved it, ${fix}`,
	},
	'host-undecided': {
		text: ({ name, ill: affectedNetworks }) =>
			`${name}: ${healthText(affectedNetworks)}; nobody can tell whether it is dead`,
	},
	'host-dead': { text: ({ name }) => `${name} is dead, or was until now` },
	'died-again': {
		fix: fixes.deleteKey,
		text: ({ name, uuid, lives: isPartlyReachable }, fix) =>
			`${name} may have died again since it was reported (${uuid}): if its VMs are down, ` +
			(isPartlyReachable
				? `power it off, then ${fix}`
				: `${fix}, then ${fixes.recover({ name })}`) +
			`; else ${fixes.acknowledge({ name })}`,
	},
	'storm-limit': {
		text: ({ hold }) => `a host that dies now waits for hostmonitor recover: ${causeText(hold)}`,
	},
	'host-reported': { text: recoveryStatusText },
	'recovery-failed': {
		fix: fixes.acknowledge,
		text: (facts, fix) => {
			const areAllVmsRunning = facts.vms !== null && facts.vms.running === facts.vms.total;
			const firstStep = facts.back ? 'it is back, so start its VMs there' : 'move its VMs by hand';
			return `${recoveryStatusText(facts)}: ${areAllVmsRunning ? '' : `${firstStep}, then `}${fix}`;
		},
	},
	'recovery-stalled': {
		fix: ({ uuid }) => `openstack notification show ${shellQuote(uuid ?? 'UUID')}`,
		text: (facts, fix) =>
			`${recoveryStatusText(facts)}, and stands still: see masakari-engine, and ${fix}`,
	},
	'vms-run-twice': {
		fix: fixes.acknowledge,
		text: ({ name }, fix) =>
			`${name} still reports to Nova although it was powered off, so its VMs may run twice. ` +
			`Cut its power by hand, correct fencing.yaml, then ${fix}`,
	},
	'coming-back': {
		text: (facts) =>
			`${'status' in facts ? recoveryStatusText(facts) : `${facts.name}: not reported`}, coming back`,
	},
	'vms-stopped': {
		fix: (facts) => (facts.forced_down ? fixes.return(facts) : null),
		text: ({ name }, fix) =>
			`${name} was powered off, and came back before Masakari was told: ${fix ? `${fix}, then ` : ''}start its VMs, and ${fixes.acknowledge({ name })}`,
	},
	'agent-dead': {
		text: ({ name, networks, late }) => {
			const more = late ? '; if its VMs hang, power it off' : '';
			return `${name} lives: restart its consul agent of ${networks.join(', ')}${more}`;
		},
	},
	'host-unseen': {
		text: ({ name, networks }) =>
			`${name} is not seen on ${networks.join(', ')}: start its agent there`,
	},
	'left-alone': {
		text: ({ name, ill: affectedNetworks }) =>
			`${name}: ${healthText(affectedNetworks)}; the matrix leaves it alone`,
	},
	'never-recovered': {
		text: ({ name }) => `the matrix never has ${name} recovered: see matrix_file`,
	},
	'twin-nodes': {
		text: ({ network, nodes }) =>
			`${network}: ${nodes.join(' and ')} are one host: consul force-leave -prune the dead one`,
	},
	'bmc-foreign': { text: ({ name }) => `${name}: ${reasons.bmcForeign}` },
	'bmc-unreadable': { text: ({ name, error }) => `${name}: ${error}` },
	'bmc-without-host': {
		text: ({ name, near: similarHosts }) =>
			similarHosts.length > 0
				? `${name}: has a fence agent, and may be ${nameListText(similarHosts)}: write the exact name`
				: `${name}: has a fence agent, and no network knows it`,
	},
	'bmcs-left': { text: ({ left, total }) => `${left} of ${total} BMCs were left to later runs` },
};
