/**
 * With `vm_disks: ask`, `return --power-on` asks before a boot that deletes the old local disks of evacuated VMs
 * (`vms/decide/local-disks.ts`).
 */

import { sentences } from '#checks/messages/parts.ts';
import { type HostmonitorError, InputError } from '#core/base/errors.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { vmNameText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { mayHaveLocalDisk } from '#core/model/vm-condition.ts';
import type { World } from '#core/model/world.ts';
import { vmsWithOldDisks } from '#core/vms/decide/local-disks.ts';
import type { Call } from '../../cli/command.ts';
import { canAsk, hasConsent } from '../../cli/consent.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { printToStdout } from '../../cli/terminal.ts';

/**
 * Returns the warning of what the host's boot deletes, or null if that is nothing, and `unknown` if Nova has to
 * be asked again. Our list of VMs would not do: it may be lost, or lack an evacuation by somebody else.
 */
export async function readOldDisks(
	host: string,
	world: World,
	operator: OperatorContext,
): Promise<{ readonly warning: string } | 'unknown' | null> {
	const { stored } = world;
	const { nova } = withLongNovaTimeout(operator);
	const warning = (which: string) => ({
		warning: `its boot deletes the last copy of any local disk that ${which}.`,
	});
	if (!nova)
		return unreturnedIncident(host, stored)?.state === 'notified'
			? warning('its VMs had before their evacuation')
			: null;
	const name = nameInMasakari(host, world) ?? vmListOf(host, stored)?.name ?? host;
	// For a cell that is down, Nova lists no evacuation, but no service either.
	const [service, records] = await Promise.all([
		nova.readService(name),
		nova.readEvacuations(name),
	]);
	if (!service.ok || !service.value || !records.ok) return 'unknown';
	const ids = [...vmsWithOldDisks(records.value)];
	const answers = await mapWithLimit(ids, maxParallelRequests, (id) => nova.readVm(id));
	if (answers.some(({ ok }) => !ok)) return 'unknown';
	// The operator accepts the loss here, so no VM is left out. Its id is the name of its disks' directory.
	const vms = ids.flatMap((id, i) => {
		const vm = (answers[i]?.ok && answers[i].value) || undefined;
		if (!mayHaveLocalDisk(vm)) return [];
		return vm ? `${vmNameText(vm.name)} (${id})` : id;
	});
	return vms.length > 0
		? warning(`these VMs had before their evacuation: ${vms.join(', ')}`)
		: null;
}

/** The warning of a host's old disks. `others` are those of the further questions, which `--yes` would answer too. */
export interface OldDisks {
	readonly warning: string;
	readonly others: readonly string[];
}

export const oldDisksText = ({ warning, others }: OldDisks): string =>
	sentences(warning, ...others.map((other) => `Also, ${other}`));

/** What `return` records of a host about its old disks. */
export interface DisksQuestion {
	readonly host: string;
	/** The operator has added `--yes`. */
	readonly yes: boolean;
	/** What its boot deletes, while the operator is to be asked. Then their answer. */
	disks?: OldDisks | 'accepted';
	/** Why the command has given the host up. */
	error?: HostmonitorError;
}

/** Asks once for all hosts that have old disks. They are named with `--yes` too. Without consent, the command gives them up. */
export async function askAboutDisks(all: readonly DisksQuestion[], call: Call): Promise<void> {
	const { printProgress = printToStdout } = call;
	const open = all.flatMap((progress) =>
		typeof progress.disks === 'object' ? { progress, disks: progress.disks } : [],
	);
	if (open.length === 0) return;
	const isGiven = open.every(({ progress }) => progress.yes);
	if (isGiven || canAsk(call))
		for (const { progress, disks } of open) printProgress(`${progress.host}: ${disks.warning}`);
	const question = `Start ${open.map(({ progress }) => progress.host).join(', ')}, and lose those disks?`;
	const hasAgreed = await hasConsent(call, { question, isGiven, withoutTerminal: 'refuse' });
	for (const { progress, disks } of open) {
		if (hasAgreed) progress.disks = 'accepted';
		else
			progress.error = new InputError(
				`${progress.host} is not started: ${oldDisksText(disks)} Only once you have copied the disks that you need, run this command again with --yes.`,
			);
	}
}
