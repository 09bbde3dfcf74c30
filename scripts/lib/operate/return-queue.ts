/**
 * What `return` says about the requests that may wait for a host in RabbitMQ (`decide/vms/old-requests.ts`).
 * hostmonitor can neither read nor empty a queue, so it warns before each boot, and refuses a power-on
 * if Nova shows a start that no host has taken.
 */

import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { hasWaitingStart } from '#core/decide/vms/old-requests.ts';
import { nameListText, purgeQueuesText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { unconfirmedSinceMs } from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import type { OperatorContext } from '../cli/operator.ts';

const nameInNova = (host: string, world: World): string =>
	nameInMasakari(host, world) ?? vmListOf(host, world.stored)?.name ?? host;

/** Returns null if all these hosts are back. nova-compute reads its queue even while it is forced down. */
export function queueWarning(hosts: readonly string[], world: World): string | null {
	const down = hosts.filter((host) => evaluateHost(host, world).verdict !== 'none');
	if (down.length === 0) return null;
	const purge = purgeQueuesText(down.map((host) => nameInNova(host, world)));
	return `${nameListText(down)}: warning: a host that boots carries out the requests that have waited for it, even if their VMs have moved. Such a VM can get a second guest, or be stopped. Before the boot, ${purge}.`;
}

/** Returns the refusal for a host that would start a VM which has moved, or null if Nova shows none. */
export async function readWaitingStartRefusal(
	host: string,
	world: World,
	operator: OperatorContext,
): Promise<string | null> {
	const [{ nova }, name] = [withLongNovaTimeout(operator), nameInNova(host, world)];
	const records = await nova?.readEvacuations(name);
	if (!nova || !records?.ok) return null;
	const list = vmListOf(host, world.stored);
	const moves = records.value.filter(({ status }) => status === 'done');
	const waiting = await mapWithLimit(moves, maxParallelRequests, async (record) => {
		const log = await nova.readActions(record.vm);
		// Without a list, the outage may have begun at any time.
		const outageAt = list ? unconfirmedSinceMs(list) : 0;
		return log.ok && hasWaitingStart(record, log.value, outageAt) ? [record.vm] : [];
	});
	const vms = [...new Set(waiting.flat())];
	if (vms.length === 0) return null;
	return `a start of the VM ${nameListText(vms)} may wait in its queue, and would give that VM a second guest. First, ${purgeQueuesText([name])}. Then run this command again with --yes.`;
}
