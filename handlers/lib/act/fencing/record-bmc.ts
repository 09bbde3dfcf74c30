/**
 * Stores what a recovery finds out about a BMC among this controller's faults of BMCs, so that it holds on
 * all controllers, and beyond this round. The fencing check ends such a fault.
 */

import type { Context } from '../../context.ts';
import type { BmcTrust } from '../../io/fence/guarded-outlets.ts';
import { updateBmcFaults } from '../../kv/store.ts';
import type { BmcFault, WrongBmc } from '../../model/kv.ts';
import type { Stored } from '../../model/world.ts';

type Recorder = Pick<Context, 'uninterruptibleKv' | 'self'> & {
	readonly fence: Pick<Context['fence'], 'entryIdOf'>;
};

async function updateFault(
	{ uninterruptibleKv: kv, self }: Recorder,
	host: string,
	update: (before: BmcFault | undefined) => BmcFault | undefined,
): Promise<void> {
	await updateBmcFaults({ kv, self }, (before) => {
		const { [host]: last, ...others } = before?.faults ?? {};
		const next = update(last);
		if (before && next === last) return before;
		return { ...before, faults: next ? { ...others, [host]: next } : others };
	});
}

/** A fault that names the BMC's owner says more than a false "off", and stays. */
export const recordWrongBmc = (context: Recorder, host: string, wrong: WrongBmc): Promise<void> =>
	updateFault(context, host, (before) =>
		wrong.kind === 'false-off' && before && before.kind !== 'unusable'
			? before
			: { ...wrong, entry: context.fence.entryIdOf(host) },
	);

/**
 * Returns the functions by which the devices' guard stores its findings. A failed write does no harm: the
 * next use of the BMC compares its identity again, and a silent BMC stays distrusted.
 */
export const openBmcRecords = (context: Recorder): Omit<BmcTrust, 'distrustOf'> => ({
	recordOwner: (host, owner) =>
		recordWrongBmc(context, host, { kind: 'foreign', owner }).catch(() => {}),
	recordPowerOn: (host) =>
		updateFault(context, host, (before) =>
			before?.kind === 'unusable' ? undefined : before,
		).catch(() => {}),
});

/**
 * Whether an agent of the host answers a probe on a network that has the host up. Right after a reading of
 * "off", that proves the reading false. Consul's "up" alone does not, because it outlasts a power cut.
 */
export async function isAgentAnswering(
	host: string,
	{ snapshots }: Stored,
	{ settings, probe }: Pick<Context, 'settings' | 'probe'>,
): Promise<boolean> {
	const networks = settings.agentProbe ? settings.networks : [];
	const addresses = networks.flatMap((network) => snapshots[network]?.value.up[host] || []);
	return (await Promise.all(addresses.map((address) => probe(address)))).includes('answered');
}
