/** Shows the plan of `restart-vms`, and why it leaves a VM down. */

import { countText, fixes } from '#core/messages/text.ts';
import { type Output, table } from '../../cli/output.ts';
import { printable, stoppedText, vmName } from '../vms/vm-texts.ts';
import type { Obstacle } from './decision.ts';
import type { HostPlan, Step } from './plan.ts';

/** Why a VM is left down, and what to do about it. */
export function obstacleText(obstacle: Obstacle, step: Step, { of, proof }: HostPlan): string {
	const { name } = of.list;
	const host = step.vm.on ?? name;
	const unproven = proof && 'why' in proof ? printable(proof.why) : 'it was not checked';
	const declaration = `Only if you have seen that it has no power, run: ${fixes.restartVms({ name })} --is-off`;
	const texts: Readonly<Record<Obstacle, string>> = {
		unknown: `Nova does not show yet whether it runs${of.error ? ` (${printable(of.error)})` : ''}. Try again in a few minutes.`,
		moving: 'Nova is moving it, or has an open record of its evacuation.',
		busy: `Nova is ${step.inNova?.task ? `busy with it (${printable(step.inNova.task)})` : 'starting it'}.`,
		'old-copy': `it may still run on ${step.oldCopyOn}, which is up and has not removed its old copy. To see what to do, run: ${fixes.explain({ name: step.oldCopyOn ?? name })}`,
		'out-of-service': `${host} is blocked in Ceph or forced down in Nova. First run: ${fixes.return({ name: host })}`,
		unready: `${host} is not yet up on all networks and in Nova, or its incident is still open. Try again in a few minutes.`,
		failed: `it is on ${host}, which has failed too.`,
		'not-notified': `Masakari has not been notified of ${name}. To see why, run \`${fixes.explain({ name })}\`. Such a host is evacuated by \`hostmonitor recover\`.`,
		'masakari-works':
			'Masakari may still move it. Try again once its recovery has failed or stalled.',
		skipped: `Masakari skips it on purpose. It can be started once ${name} is back.`,
		unfenced: `it may still run on ${name}, which is not proven off: ${unproven}. ${proof?.kind === 'running' ? 'Power it off first.' : declaration}`,
	};
	return texts[obstacle];
}

const proofTexts = {
	off: 'Its BMC reports power off.',
	blocked: 'It is blocked in Ceph.',
	'declared-off': 'You declare that it is off.',
};

function actionRow(step: Step, { masakari }: HostPlan): string[] {
	const { vm, decision, inNova } = step;
	const why =
		decision.kind === 'start'
			? stoppedText(step)
			: `Masakari has ${masakari === 'lost' ? 'stalled' : 'given up'}${inNova?.bootsFromVolume ? '' : '; boots from an image'}`;
	return [`${decision.kind}${vm.on ? ` on ${vm.on}` : ''}`, vmName(vm), why];
}

/** VMs that are left down for the same reason share a paragraph. */
export function planOutput(plan: HostPlan): Output {
	const { of, proof, steps } = plan;
	const namesByText = new Map<string, string[]>();
	for (const step of steps) {
		if (step.decision.kind !== 'leave') continue;
		const text = obstacleText(step.decision.obstacle, step, plan);
		namesByText.set(text, [...(namesByText.get(text) ?? []), vmName(step.vm)]);
	}
	const rows = steps.filter(isAction).map((step) => actionRow(step, plan));
	const fenced = proof && !('why' in proof) ? ` ${proofTexts[proof.kind]}` : '';
	return [
		`${of.list.name}: ${countText(steps.length, 'VM is', 'VMs are')} down.${fenced}`,
		rows.length > 0 ? table(rows) : [],
		[...namesByText].map(([text, names]) => `  leave ${names.join(', ')}: ${text}`),
	];
}

export const isAction = ({ decision }: Step): boolean => decision.kind !== 'leave';
