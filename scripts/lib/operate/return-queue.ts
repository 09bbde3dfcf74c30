/**
 * What `return` says about the requests that may wait for a host in RabbitMQ (`vms/decide/old-requests.ts`).
 * hostmonitor can neither read nor empty a queue, so it warns before each boot, and refuses a power-on
 * if Nova shows a start that no host has taken.
 */

import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { nameListText, purgeQueuesText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { unconfirmedSinceMs } from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import { hasWaitingStart } from '#core/vms/decide/old-requests.ts';
import type { OperatorContext } from '../cli/operator.ts';

const nameInNova = (host: string, world: World): string =>
	nameInMasakari(host, world) ?? vmListOf(host, world.stored)?.name ?? host;

/** Returns the ids of the VMs that have moved, and that the host would start. Without Nova, none are known. */
async function readWaitingStarts(host: string, world: World, operator: OperatorContext) {
	const { nova } = withLongNovaTimeout(operator);
	const records = await nova?.readEvacuations(nameInNova(host, world));
	if (!nova || !records?.ok) return [];
	const list = vmListOf(host, world.stored);
	const moves = records.value.filter(({ status }) => status === 'done');
	const waiting = await mapWithLimit(moves, maxParallelRequests, async (record) => {
		const log = await nova.readActions(record.vm);
		// Without a list, the outage may have begun at any time.
		const outageAt = list ? unconfirmedSinceMs(list) : 0;
		return log.ok && hasWaitingStart(record, log.value, outageAt) ? [record.vm] : [];
	});
	return [...new Set(waiting.flat())];
}

const waitingStartText = (vms: readonly string[]): string =>
	`a start of the VM ${nameListText(vms)} may wait in its queue, and would give that VM a second guest.`;

/**
 * Returns no line if all these hosts are back. nova-compute reads its queue even while it is forced down.
 * `--yes` may only be meant for a power cycle, so with it the waiting starts are still named.
 */
export async function readQueueWarnings(
	hosts: readonly string[],
	world: World,
	operator: OperatorContext,
	{ isQueueEmpty }: { readonly isQueueEmpty: boolean },
): Promise<string[]> {
	const down = hosts.filter((host) => evaluateHost(host, world).verdict !== 'none');
	if (down.length === 0) return [];
	const purge = purgeQueuesText(down.map((host) => nameInNova(host, world)));
	const lines = [
		`${nameListText(down)}: warning: a host that boots carries out the requests that have waited for it, even if their VMs have moved. Such a VM can get a second guest, or be stopped. Before the boot, ${purge}.`,
	];
	for (const host of isQueueEmpty ? down : []) {
		const vms = await readWaitingStarts(host, world, operator);
		if (vms.length > 0)
			lines.push(`${host}: warning: unless you have done that, ${waitingStartText(vms)}`);
	}
	return lines;
}

/** Returns the refusal for a host that would start a VM which has moved, or null if Nova shows none. */
export async function readWaitingStartRefusal(
	host: string,
	world: World,
	operator: OperatorContext,
): Promise<string | null> {
	const vms = await readWaitingStarts(host, world, operator);
	if (vms.length === 0) return null;
	return `${waitingStartText(vms)} First, ${purgeQueuesText([nameInNova(host, world)])}. Then run this command again with --yes.`;
}
