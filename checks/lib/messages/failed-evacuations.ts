/** Message templates for findings about an evacuation that has failed or is stuck. */

import {
	capitalize,
	failedVmsText,
	fixes,
	nameListText,
	shellQuote,
	vmNameText,
} from '#core/messages/text.ts';
import type { Situation } from '../model/finding.ts';
import type { HostFindingFacts, NotifiedHostFacts } from '../model/finding-facts.ts';
import type { Step } from '../model/step.ts';
import { ifOffText, notificationText, powerStep, remainingVmsText } from './evacuations.ts';
import { ensureOffStep, onlyIf, sentences, type Templates, type Wording } from './parts.ts';
import { evacuateCommand, hangingRebuildTexts } from './rebuilds.ts';
import { thenStep } from './step.ts';

/** Returns the repair, and the outlook and the summary if they are not the usual ones. */
function failureParts(facts: NotifiedHostFacts, situation: Situation): Partial<Wording> {
	const { name, vms, back, proof, status } = facts;
	const { disabledHosts, isPartlyReachable } = situation;
	if (back)
		return {
			outlook: `${name} is up again, and nothing will retry the evacuation.`,
			details: 'Do not evacuate the VMs that are still on it.',
			step: facts.forced_down ? 'return-and-start-vms' : 'start-vms',
		};
	const hasNoFailure = status === 'finished' && vms?.failed === 0;
	if (hasNoFailure && vms.why.length > 0)
		return {
			outlook: 'Masakari left VMs on it, probably for lack of HA_Enabled.',
			next: proof ? 'ask their owners whether they are to move.' : ensureOffStep(name),
			details: `Masakari skips them if evacuate_all_instances is false. ${ifOffText(name, situation)}, move each VM: ${evacuateCommand('ID')}.`,
		};
	// Masakari stops a VM after its move unless that was active.
	if (facts.only_stopped || hasNoFailure)
		return {
			summary: `${name} has failed, and VMs have moved but are stopped: ${remainingVmsText(facts, situation)}`,
			outlook: 'Nothing will start them.',
			next: proof ? '' : ensureOffStep(name),
			step: 'start-moved-vms',
		};
	if (disabledHosts && (proof || !isPartlyReachable)) {
		const [host] = disabledHosts.returnable;
		const enable = host
			? `if ${host} is fit to run VMs, run \`${fixes.return({ name: host })}\`.`
			: `ask who disabled ${nameListText(disabledHosts.names)}, and enable one.`;
		return {
			outlook: 'Nova has no enabled host to move them to, and nothing will retry.',
			evidence: host ? `${host} is up, but Masakari has left it disabled in Nova` : '',
			next: proof ? enable : `make sure that ${name} is off. ${capitalize(enable)}`,
			step: 'enable-destination',
			...(host && { fix: fixes.return({ name: host }) }),
		};
	}
	if (proof) return { next: 'fix that cause.' };
	// The VMs of a host that still runs work again with its link, as long as none has been touched.
	const isUntouched = isPartlyReachable && vms?.running === 0 && vms.failed === 0;
	return {
		next: isUntouched
			? `repair the link of ${name}. If that fails, power it off.`
			: ensureOffStep(name),
	};
}

function failedRecoveryWording(facts: NotifiedHostFacts, situation: Situation): Wording {
	const { name, vms } = facts;
	const { next: repair = '', evidence, details, ...parts } = failureParts(facts, situation);
	const cause = vms?.why.length
		? `Failed VMs: ${failedVmsText(vms.why)}`
		: notificationText(facts, situation);
	const ifWell = `If the alert stays when all VMs work, run: ${fixes.acknowledge(facts)}`;
	return {
		summary: `The evacuation of ${name} failed: ${remainingVmsText(facts, situation)}`,
		evidence: sentences(cause, evidence),
		outlook: 'Nothing will retry it.',
		...thenStep(repair, situation, sentences(details, ifWell)),
		...parts,
	};
}

/** Returns the step, why a recovery makes no progress, and the repair. The engine takes up only `new` and `error` again. */
function stallParts(facts: NotifiedHostFacts): [Step, string, string] {
	const { ended_as, queued, status } = facts;
	if (ended_as && facts.keeps_disks)
		return ['restart-vms', 'evacuate_vms has not moved all its VMs on volumes.', ''];
	if (ended_as) return ['end-rebuild', 'Masakari has ended it, but a rebuild hangs in Nova.', ''];
	if (queued)
		return [
			'remove-cause-before-retry',
			`Masakari retries one host at a time, and is working on ${queued.behind}. The wait can take ${queued.minutes} min, so move no VM by hand.`,
			'before that retry, remove the cause that hostmonitor vms shows.',
		];
	if (status === 'running')
		return [
			'check-engine',
			'A restarted masakari-engine never resumes it.',
			'check masakari-engine.',
		];
	if (status === 'error')
		return [
			'check-engine',
			"Masakari's retry is overdue. Move no VM yourself.",
			'check masakari-engine and its message broker where process_unfinished_notifications_interval is not -1.',
		];
	return [
		'check-engine',
		'Masakari may still continue, so move no VM by hand.',
		'check masakari-engine and its message broker.',
	];
}

function stalledRecoveryWording(facts: NotifiedHostFacts, situation: Situation): Wording {
	const [step, outlook, repair] = stallParts(facts);
	const first = situation.isPartlyReachable && powerStep(facts);
	return {
		summary: `The evacuation of ${facts.name} is stuck: ${remainingVmsText(facts, situation)}`,
		evidence: notificationText(facts, situation),
		outlook,
		next: thenStep(first ? sentences(first, capitalize(repair)) : repair, situation).next,
		...onlyIf(
			`${capitalize(powerStep(facts) ?? '')} For Masakari's progress`.trim(),
			`openstack notification show ${shellQuote(facts.uuid ?? 'UUID')}`,
		),
		step,
		// Masakari works, so its progress shows nothing that could be mended.
		...(facts.queued && { fix: null }),
		...(facts.keeps_disks && { details: '', fix: null }),
	};
}

/** Adds a rebuild that hangs, and what `evacuate_vms: auto` does, to the wording of an evacuation that has failed or stalled. */
const withAutoEvacuation =
	(wordingOf: (facts: NotifiedHostFacts, situation: Situation) => Wording) =>
	(facts: NotifiedHostFacts, situation: Situation): Wording => {
		const wording = wordingOf(facts, situation);
		const { name, auto_evacuation: state, status, ended_as, hanging } = facts;
		// While Masakari may still go on, hostmonitor only waits, and a VM must not be reset.
		if (['accepted', 'new', 'error'].includes(status)) return wording;
		const outlook =
			state === 'stopped'
				? 'evacuate_vms cannot bring all its VMs back without you.'
				: wording.outlook;
		if (hanging && (status !== 'running' || ended_as)) {
			const { fix } = thenStep('', situation);
			const ifSeen = fix?.includes('--is-off')
				? `only once you have seen ${name} without power, `
				: '';
			// Once the VM is reset, `evacuate_vms` takes over, and the command would only find it at work.
			const again = `${state ? 'leave it to evacuate_vms. If it is still down after 5 min, ' : ''}${ifSeen}run \`${fix ?? fixes.explain(facts)}\``;
			const [why, next] = hangingRebuildTexts(hanging, name, again);
			const summary = `A rebuild hangs after the failure of ${name}: ${remainingVmsText(facts, situation)}`;
			const evidence = `VM ${vmNameText(hanging.name)}: ${why}`;
			return { ...wording, summary, evidence, outlook, next, fix };
		}
		if (state === undefined || ended_as) return wording;
		if (state === 'stopped') return { ...wording, outlook };
		return {
			...wording,
			outlook:
				'hostmonitor is trying to evacuate them itself, and alerts you again if it has to stop.',
			...thenStep('if Nova lacks capacity, free some.', situation, wording.details),
			step: 'await-evacuate-vms',
		};
	};

/** By finding code. */
export const failedEvacuationMessages = {
	'recovery-failed': withAutoEvacuation(failedRecoveryWording),
	'recovery-stalled': withAutoEvacuation(stalledRecoveryWording),
} satisfies Partial<Templates<HostFindingFacts>>;
