/** Says what a failure has done to a VM that Nova was moving, and how that is repaired. Alerts and commands print the same words. */

import { capitalize, fixes, nameListText, shellQuote, vmNameText } from '#core/messages/text.ts';
import { isHarmful, type MigratingVm, type MigrationStep } from '#core/model/migration.ts';
import type { HostFindingFacts } from '../model/finding-facts.ts';
import type { HeldHost } from './hold-remedies.ts';
import {
	diskLossNote,
	recoverFix,
	run,
	sentences,
	type Templates,
	vmsText,
	type Wording,
} from './parts.ts';
import { evacuateCommand, resetCommand } from './rebuilds.ts';

/** The words that the texts of one step are made of. `id` is `ID` if several VMs are in that step. */
interface Names {
	readonly id: string;
	readonly failed: string;
	readonly other: string;
}

const unknownHost = 'the other host (see openstack server migration list)';

const stepTexts: Readonly<Record<MigrationStep, (names: Names) => string>> = {
	'live-from': ({ other }) => `live migration to ${other}, where its guest may run already`,
	'copy-from': ({ other }) => `resize to ${other}, whose copy of the disk is unfinished`,
	'revert-from': ({ other }) => `revert of a resize to ${other}, which may start it`,
	'live-to': ({ other }) => `live migration from ${other}, which its guest may have left`,
	'copy-to': ({ other }) => `resize from ${other}, which has stopped it to copy its disk`,
	'copied-from': ({ other }) => `resize to ${other}, which was not told to start it`,
	'revert-to': ({ other }) => `revert of a resize from ${other}, which has removed its guest`,
	arrived: ({ failed, other }) => `resize or migration from ${other}, which has ended on ${failed}`,
};

/** Nova may have completed the move since the alert, and that guest is then the only one. */
const removeGuestText = ({ id, other }: Names): string =>
	`unless Nova has the VM on ${other}, remove any guest there: \`virsh destroy ${id}\`.`;

const restoreDiskText = ({ id }: Names): string =>
	`replace the VM's directory by ${id}_resize, if that exists.`;

const rebootCommand = ({ id }: Names): string =>
	`openstack server set --state active ${id} && openstack server reboot --hard ${id}`;

/** A guest may still run on a host that is only cut off, and a request in its queue would undo the repair. */
const onceOffText = ({ failed }: Names): string =>
	`make sure that ${failed} is off, and that its queue is deleted (runbook: held-by-nova). Only then, run`;

/** Returns the repair of a step, which begins in lower case, and its command if it ends with one. */
function repairOf(step: MigrationStep, names: Names, { isBack = false, isHeld = false }) {
	const { id, failed, other } = names;
	const runs = (lead: string, fix: string) => ({ text: `${lead}: ${fix}`, fix });
	if (step === 'live-from') return { text: removeGuestText(names) };
	if (step === 'revert-from')
		return { text: `restart nova-compute on ${other}. ${capitalize(removeGuestText(names))}` };
	if (step === 'copy-from')
		return isHeld
			? { text: `start ${failed}, which restores the disk. Or ${restoreDiskText(names)}` }
			: { text: `stop the VM, and ${restoreDiskText(names)} Start the VM again.` };
	if (step === 'copy-to')
		return {
			text: `reset nothing while ${other} copies the disk. If the VM ends in ERROR there, reboot it hard. Otherwise another alert follows.`,
		};
	if (isBack)
		return runs(
			`only if \`virsh domstate ${id}\` finds no guest on ${failed} or ${other}, run`,
			rebootCommand(names),
		);
	const evacuation = `${resetCommand(id)} && ${evacuateCommand(id)}`;
	return runs(onceOffText(names), step === 'arrived' ? evacuation : rebootCommand(names));
}

function namesOf(vms: readonly MigratingVm[], failed: string): Names {
	const others = [...new Set(vms.map(({ other = unknownHost }) => other))];
	const id = vms.length === 1 && vms[0] ? shellQuote(vms[0].id) : 'ID';
	return { id, failed, other: nameListText(others) };
}

/** Returns one repair for each step in which these VMs are. */
const repairsOf = (
	vms: readonly MigratingVm[],
	failed: string,
	state: Parameters<typeof repairOf>[2],
) =>
	[...Map.groupBy(vms, ({ step }) => step)].map(([step, alike]) =>
		repairOf(step, namesOf(alike, failed), state),
	);

const joined = (repairs: readonly { readonly text: string }[]): string =>
	repairs.map(({ text }) => text).reduce((all, text) => `${all.replace(/\.$/, '')}. Also, ${text}`);

/** `live migration to n2, where its guest may run already`. `failed` is the host that has failed. */
export const interruptedStepText = (vm: MigratingVm, failed: string): string =>
	stepTexts[vm.step](namesOf([vm], failed));

/** Names each VM with its id, its step and the other host. */
export const migratingVmsText = (vms: readonly MigratingVm[], failed: string): string =>
	sentences(
		...vms
			.slice(0, 5)
			.map((vm) => `VM ${vmNameText(vm.name)} (${vm.id}): ${interruptedStepText(vm, failed)}`),
		vms.length > 5 && `For the other ${vms.length - 5}, run: hostmonitor vms`,
	);

/** The repair of the VMs of a host that is held or back, as a command prints it. */
export const markedVmsRepair = (
	vms: readonly MigratingVm[],
	failed: string,
	isBack = false,
): string => capitalize(joined(repairsOf(vms, failed, { isBack, isHeld: !isBack })));

/** The step of `restart-vms` for one marked VM. */
export function markedVmStep(vm: MigratingVm, failed: string, { isBack = false } = {}): string {
	const repair = markedVmsRepair([vm], failed, isBack);
	if (!isHarmful(vm)) return repair;
	return `${repair} Only then, run \`${fixes.acknowledge({ name: failed })}\`, and this command again.`;
}

/** The remedy of `held-by-migration`. A host that still runs, and the source of a revert, may complete the move. */
export function migrationRemedy(vms: readonly MigratingVm[], host: HeldHost) {
	const repair = joined(repairsOf(vms, host.name, { isHeld: true }));
	const mayEnd =
		host.only || host.sendsHeartbeats || vms.some(({ step }) => step === 'revert-from');
	const ifOff = host.needsIsOff ? 'you have seen that it has no power' : 'it is off';
	const step = `${mayEnd ? 'wait while Nova goes on. Otherwise ' : ''}${repair} Power ${host.name} off. Only once ${ifOff}`;
	return {
		cause: 'Nova was migrating a VM',
		evidence: migratingVmsText(vms, host.name),
		...run(`${step}${diskLossNote(host)}`, recoverFix({ ...host, needsYes: true })),
	};
}

function interruptedWording({
	name,
	marks,
	back,
}: HostFindingFacts['migration-interrupted']): Wording {
	// `acknowledge` ends the marks of harmful steps first, so those are repaired first.
	const harmful = marks.filter(isHarmful);
	const evidence = migratingVmsText(marks, name);
	const acknowledge = fixes.acknowledge({ name });
	if (harmful.length > 0) {
		const mayRunTwice = harmful.some(({ step }) => step !== 'copy-from');
		const fix = back ? `${acknowledge} && ${fixes.restartVms({ name })}` : acknowledge;
		return {
			summary: `${name} failed during a migration: ${vmsText(harmful.length, mayRunTwice ? 'may run on another host' : 'may have an unfinished disk')}`,
			evidence,
			outlook: 'hostmonitor neither starts nor evacuates these VMs.',
			...run(`${joined(repairsOf(harmful, name, {}))} Only then`, fix),
			details: 'Two guests of one VM corrupt its disk. If you have found two, check that disk.',
		};
	}
	const repairs = repairsOf(marks, name, { isBack: !!back });
	return {
		summary: `${name} failed during a migration: ${vmsText(marks.length, 'stuck without a guest')}`,
		evidence,
		outlook: 'No evacuation helps them, and hostmonitor does not reset them.',
		next: joined(repairs),
		fix: repairs.length === 1 && repairs[0] && 'fix' in repairs[0] ? repairs[0].fix : null,
		details: `After a live migration, check the VM's ports and volumes. This alert ends once Nova has started the VMs. If they work without that, run: ${acknowledge}`,
	};
}

/** By finding code. */
export const migrationMessages = {
	'migration-interrupted': interruptedWording,
} satisfies Partial<Templates<HostFindingFacts>>;
