/** Says what a failure has done to a VM that Nova was moving, and how that is repaired. Alerts and commands print the same words. */

import { capitalize, fixes, nameListText, shellQuote, vmNameText } from '#core/messages/text.ts';
import { isHarmful, type MigratingVm, type MigrationStep } from '#core/model/migration.ts';
import type { Situation } from '../model/finding.ts';
import type { HostFindingFacts } from '../model/finding-facts.ts';
import type { HeldHost } from './parts.ts';
import { run, sentences, type Templates, vmsText, type Wording } from './parts.ts';
import { answerYes, evacuateCommand, resetCommand } from './rebuilds.ts';
import { thenRecoverIf } from './step.ts';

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

/** Only an operator's credentials can read ports and volumes, and this command has them. */
const planCommand = ({ failed }: Names): string =>
	`${fixes.restartVms({ name: failed })} --dry-run`;

interface HostState {
	readonly isBack?: boolean;
	readonly hasSharedDisks?: boolean | undefined;
	/** The repair of the VM's ports and volumes. Empty if they need none, and absent if they were not read. */
	readonly bindingsRepair?: string;
}

/** Returns the repair of a harmful step. It begins in lower case. */
function harmfulRepairOf(
	step: MigrationStep,
	names: Names,
	{ isHeld, bindingsRepair }: HostState & { readonly isHeld?: boolean },
): string {
	// Cinder fails each evacuation while a volume has its attachment on the source too.
	const attachments =
		bindingsRepair ?? `Delete any attachment that \`${planCommand(names)}\` names.`;
	if (step === 'live-from') return sentences(removeGuestText(names), isHeld && attachments);
	if (step === 'revert-from')
		return `restart nova-compute on ${names.other}. ${capitalize(removeGuestText(names))}`;
	return isHeld
		? restoreDiskText(names)
		: `stop the VM, and ${restoreDiskText(names)} Start it again.`;
}

/** Returns the repair of VMs that are stuck in one step, and its command if it has one that is safe. */
function stuckRepairOf(
	step: MigrationStep,
	vms: readonly MigratingVm[],
	names: Names,
	host: HostState,
) {
	const { id, failed, other } = names;
	if (step === 'copy-to')
		return {
			text: `reset nothing while ${other} copies the disk. If the VM ends in ERROR there, reboot it hard. Otherwise another alert follows.`,
		};
	const isEvacuated = step === 'arrived' && !host.isBack && !vms.some(({ on }) => on);
	// A reboot would use the ports and volumes as the move has left them. An evacuation binds them anew.
	const bindingsRepair = isEvacuated ? '' : host.bindingsRepair;
	if (bindingsRepair === undefined)
		return {
			text: `their repair depends on where their ports and volumes are. To see it, run: ${planCommand(names)}`,
			fix: planCommand(names),
		};
	const fix = isEvacuated ? `${resetCommand(id)} && ${evacuateCommand(id)}` : rebootCommand(names);
	const action = bindingsRepair
		? `go on, ${answerYes}. ${capitalize(bindingsRepair)}`
		: `${answerYes}, run: ${fix}`;
	// A guest may still run on a host that is only cut off, and a request in its queue would undo the repair.
	const condition = host.isBack
		? `only if \`virsh domstate ${id}\` finds no guest on ${failed} or ${other}`
		: `make sure that ${failed} is off, and that its queue is deleted. Only then`;
	// The other host has removed its own copy of a local disk.
	const mayLackDisk =
		step !== 'copied-from' && !host.hasSharedDisks && vms.some((vm) => vm.has_own_disk);
	if (!mayLackDisk) return { text: `${condition}, ${action}`, fix };
	return {
		text: `a local disk is now only on ${failed}: follow the runbook. For a shared disk, ${condition}, ${action}`,
	};
}

function namesOf(vms: readonly MigratingVm[], failed: string): Names {
	const others = [...new Set(vms.map(({ other = unknownHost }) => other))];
	const id = vms.length === 1 && vms[0] ? shellQuote(vms[0].id) : 'ID';
	return { id, failed, other: nameListText(others) };
}

/** Returns one repair for each step in which these VMs are. `isHeld`: they have not been evacuated. */
const repairsOf = (
	vms: readonly MigratingVm[],
	failed: string,
	host: HostState & { readonly isHeld?: boolean },
) =>
	[...Map.groupBy(vms, ({ step }) => step)].map(([step, alike]): { text: string; fix?: string } =>
		isHarmful({ step })
			? { text: harmfulRepairOf(step, namesOf(alike, failed), host) }
			: stuckRepairOf(step, alike, namesOf(alike, failed), host),
	);

const joined = (repairs: readonly { readonly text: string }[]): string =>
	[...new Set(repairs.map(({ text }) => text))].reduce(
		(all, text) => `${all.replace(/\.$/, '')}. Also, ${text}`,
	);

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

/** The repair of marked VMs, as a command prints it. */
export function markedVmsRepair(
	vms: readonly MigratingVm[],
	failed: string,
	host: HostState = {},
): string {
	const repair = capitalize(joined(repairsOf(vms, failed, { ...host, isHeld: !host.isBack })));
	return host.isBack || !vms.some(isHarmful) ? repair : `Power ${failed} off. ${repair}`;
}

const acknowledgeFix = (name: string): string => `${fixes.acknowledge({ name })} --yes`;

/** The step of `restart-vms` for one marked VM. */
export function markedVmStep(vm: MigratingVm, failed: string, host: HostState): string {
	const repair = markedVmsRepair([vm], failed, host);
	if (!isHarmful(vm)) return repair;
	return `${repair} Only then, run \`${acknowledgeFix(failed)}\`, and this command again.`;
}

/**
 * The remedy of `held-by-migration`. A host that still runs, and the source of a revert, may complete the
 * move. The power-off comes before the repair, because a host that runs could begin its next migration.
 */
export function migrationRemedy(vms: readonly MigratingVm[], host: HeldHost) {
	const { name } = host;
	const mayEnd =
		host.only || host.sendsHeartbeats || vms.some(({ step }) => step === 'revert-from');
	const isRestoredByBoot = vms.every((vm) => vm.step === 'copy-from' && !vm.needs_operator);
	const boot = isRestoredByBoot ? `start ${name}, which restores the disk. Otherwise ` : '';
	const repair = joined(repairsOf(vms, name, { isHeld: true }));
	const cutPower = host.isOff ? `make sure that ${name} stays off.` : `power ${name} off.`;
	const lead = `${mayEnd ? 'wait while Nova goes on. Otherwise ' : boot}${cutPower} ${capitalize(repair)} Only once ${name} is off`;
	return {
		cause: 'Nova was migrating a VM',
		evidence: migratingVmsText(vms, name),
		...thenRecoverIf(lead, host, { needsYes: true }),
		step: 'moves-vms' as const,
	};
}

function interruptedWording(
	{ name, marks, back }: HostFindingFacts['migration-interrupted'],
	{ hasSharedDisks }: Situation,
): Wording {
	// `acknowledge` ends the marks of harmful steps first, so those are repaired first.
	const harmful = marks.filter(isHarmful);
	const evidence = migratingVmsText(marks, name);
	const acknowledge = acknowledgeFix(name);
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
	const repairs = repairsOf(marks, name, { isBack: !!back, hasSharedDisks });
	return {
		summary: `${name} failed during a migration: ${vmsText(marks.length, 'stuck without a guest')}`,
		evidence,
		outlook: 'No evacuation helps them, and hostmonitor does not reset them.',
		next: joined(repairs),
		fix: (new Set(repairs.map(({ fix }) => fix)).size === 1 && repairs[0]?.fix) || null,
		details: `This alert ends once Nova has started the VMs. If they work without that, run: ${acknowledge}`,
	};
}

/** By finding code. */
export const migrationMessages = {
	'migration-interrupted': interruptedWording,
} satisfies Partial<Templates<HostFindingFacts>>;
