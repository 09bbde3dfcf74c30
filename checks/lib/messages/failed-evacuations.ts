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
import {
	lacksProof,
	onlyIf,
	restartIfDownText,
	restartIfOffFix,
	run,
	seenOffText,
	sentences,
	type Templates,
	thenRestartText,
	type Wording,
} from './parts.ts';
import { evacuateCommand, hangingRebuildTexts } from './rebuilds.ts';
import { returnAndRestartStep } from './vms.ts';

/** Whether `restart-vms` would refuse without `--is-off`. */
const needsOperatorsProof = ({ back, proof }: NotifiedHostFacts, situation: Situation): boolean =>
	!back && !proof && lacksProof(situation);

function failedRecoveryWording(facts: NotifiedHostFacts, situation: Situation): Wording {
	const { name, vms, back, proof } = facts;
	const { disabledHosts, isPartlyReachable, hasSharedDisks } = situation;
	const needsIsOff = needsOperatorsProof(facts, situation);
	const restart = needsIsOff ? restartIfOffFix(name) : fixes.restartVms(facts);
	/** Says when to run that command. */
	const then = needsIsOff ? seenOffText('it') : 'Then';
	const wording = (next: string, repair: string, outlook = 'Nothing will retry it.'): Wording => ({
		step: needsIsOff ? 'restart-vms-if-seen-off' : 'restart-vms',
		summary: `The evacuation of ${name} failed: ${remainingVmsText(facts, situation)}`,
		evidence: vms?.why.length
			? `Failed VMs: ${failedVmsText(vms.why)}`
			: notificationText(facts, situation),
		outlook,
		next,
		...onlyIf(`${repair} If the alert stays when all VMs work`.trim(), fixes.acknowledge(facts)),
	});
	/** That command has its own safeguards, and prints any further step. */
	const withRestart = (lead: string, repair: string, outlook?: string) => ({
		...wording('', repair, outlook),
		...run(lead, restart),
	});
	if (back)
		return {
			...withRestart(
				'to start the VMs that are still on it',
				'Do not evacuate them. If Nova has the host forced down, use hostmonitor return first.',
				`${name} is up again, and nothing will retry the evacuation.`,
			),
			step: 'start-vms',
			...(facts.forced_down && returnAndRestartStep(name, 'start its VMs')),
		};
	const condition = ifOffText(name, situation);
	const repair = `${condition}, move its VMs: ${proof ? restart : restartIfOffFix(name)}. That ends the alert.`;
	if (facts.status === 'finished' && vms?.failed === 0 && vms.why.length > 0)
		return withRestart(
			proof
				? 'if their owners want them moved'
				: `before any repair, make sure that it is off. ${then}`,
			`Masakari skips them if evacuate_all_instances is false. ${condition}, move each VM: ${evacuateCommand('ID')}.`,
			'Masakari left VMs on it, probably for lack of HA_Enabled.',
		);
	// Masakari stops a VM after its move unless that was active.
	if (facts.only_stopped || (facts.status === 'finished' && vms?.failed === 0))
		return {
			...withRestart(
				proof
					? 'to start the VMs that have moved and are stopped'
					: `make sure that ${name} is off. ${then}, to start the VMs that have moved`,
				`${condition}, start them: ${proof ? restart : restartIfOffFix(name)}.`,
			),
			step: 'start-moved-vms',
			summary: `${name} has failed, and VMs have moved but are stopped: ${remainingVmsText(facts, situation)}`,
		};
	if (disabledHosts && (proof || !isPartlyReachable)) {
		const [host] = disabledHosts.returnable;
		const ifOff = needsIsOff ? `, and only once you have seen that ${name} has no power` : '';
		const next = host
			? `if ${host} is fit to run VMs${ifOff}, run: ${fixes.return({ name: host })} && ${restart}`
			: `ask who disabled ${nameListText(disabledHosts.names)}. Once a host is enabled${ifOff}, run: ${restart}`;
		const parts = wording(
			proof ? next : `make sure that ${name} is off. ${capitalize(next)}`,
			repair,
			'Nova has no enabled host to move them to. Nothing will retry.',
		);
		const leftOver = host && `${host} is up, but Masakari has left it disabled in Nova`;
		const evidence = sentences(parts.evidence, leftOver);
		const returnFirst = host && { fix: fixes.return({ name: host }) };
		return { ...parts, ...returnFirst, evidence, step: 'enable-destination' };
	}
	const ifNoDisks = needsIsOff
		? `Only if its VMs have no local disks, and you have seen that ${name} has no power`
		: 'Then, unless its VMs have local disks';
	const ifShared = hasSharedDisks ? then : ifNoDisks;
	if (proof) return withRestart(`fix that cause. ${ifShared}`, repair);
	// The VMs of a host that still runs work again with its link, as long as none has been touched.
	const isUntouched = isPartlyReachable && vms?.running === 0 && vms.failed === 0;
	const lead = isUntouched
		? 'repair its link. Or power it off'
		: 'before any repair, make sure that it is off';
	return withRestart(`${lead}. ${ifShared}`, repair);
}

/** Returns the step, why a recovery makes no progress, and what to do. The engine takes up only `new` and `error` again. */
function stallParts(facts: NotifiedHostFacts, situation: Situation): [Step, string, string] {
	const restart = fixes.restartVms(facts);
	const needsIsOff = needsOperatorsProof(facts, situation);
	if (facts.ended_as)
		return [
			'end-rebuild',
			'Masakari has ended it, but a rebuild hangs in Nova.',
			`to see how to end that, run: ${restart}`,
		];
	if (facts.queued)
		return [
			'remove-cause-before-retry',
			`Masakari retries one host at a time, and is working on ${facts.queued.behind}. This host's turn can take ${facts.queued.minutes} min.`,
			`remove the cause before that retry, and move no VM by hand. hostmonitor vms ${shellQuote(facts.name)} shows it. ${restartIfDownText(facts.name, { needsIsOff })}`,
		];
	if (facts.status === 'running')
		return [
			'check-engine',
			'A restarted masakari-engine never resumes it.',
			`check masakari-engine. ${thenRestartText('Then', facts.name, { needsIsOff })}`,
		];
	if (facts.status === 'error')
		return [
			'check-engine',
			"Masakari's retry is overdue, so the engine that retries is probably down. Move no VM by hand.",
			'check masakari-engine and its message broker on the controller whose process_unfinished_notifications_interval is not -1. That engine then retries.',
		];
	return [
		'check-engine',
		'Masakari may still continue, so move no VM by hand.',
		`check masakari-engine and its message broker. ${restartIfDownText(facts.name, { needsIsOff })}`,
	];
}

function stalledRecoveryWording(facts: NotifiedHostFacts, situation: Situation): Wording {
	const [step, outlook, next] = stallParts(facts, situation);
	const first = situation.isPartlyReachable && powerStep(facts);
	return {
		summary: `The evacuation of ${facts.name} is stuck: ${remainingVmsText(facts, situation)}`,
		evidence: notificationText(facts, situation),
		outlook,
		next: first ? `${first} ${capitalize(next)}` : next,
		...onlyIf(
			`${capitalize(powerStep(facts) ?? '')} For Masakari's progress`.trim(),
			`openstack notification show ${shellQuote(facts.uuid ?? 'UUID')}`,
		),
		step,
		// Masakari works, so its progress shows nothing that could be mended.
		...(facts.queued && { fix: null }),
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
			const needsIsOff = needsOperatorsProof(facts, situation);
			const fix = needsIsOff ? restartIfOffFix(name) : fixes.restartVms(facts);
			// Once the VM is reset, `evacuate_vms` takes over, and the command would only find it at work.
			const again = `${state ? 'leave it to evacuate_vms. If it is still down after 5 min, ' : ''}${needsIsOff ? `only once you have seen that ${name} has no power, ` : ''}run \`${fix}\``;
			const [why, next] = hangingRebuildTexts(hanging, name, again);
			const summary = `A rebuild hangs after the failure of ${name}: ${remainingVmsText(facts, situation)}`;
			const evidence = `VM ${vmNameText(hanging.name)}: ${why}`;
			return { ...wording, summary, evidence, outlook, next, fix };
		}
		if (state === undefined || ended_as) return wording;
		if (state === 'stopped') return { ...wording, outlook };
		const lead = `if Nova lacks capacity, free some. Leave ${name} as it is. To try again at once`;
		return {
			...wording,
			outlook:
				'hostmonitor is trying to evacuate them itself, and alerts you again if it has to stop.',
			...run(lead, fixes.restartVms(facts)),
			step: 'await-evacuate-vms',
		};
	};

/** By finding code. */
export const failedEvacuationMessages = {
	'recovery-failed': withAutoEvacuation(failedRecoveryWording),
	'recovery-stalled': withAutoEvacuation(stalledRecoveryWording),
} satisfies Partial<Templates<HostFindingFacts>>;
