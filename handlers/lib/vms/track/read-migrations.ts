/** Reads from Nova the VMs that may be moving to or from a failed host, with their records. */

import type { Context } from '../../context.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import type { NovaResult } from '../../io/openstack/nova-result.ts';
import { isHarmful } from '../../model/migration.ts';
import type { Migration, Vm } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { isInMigration } from '../../model/vm-condition.ts';
import { awaitsListing, markedVmsOf, type VmList } from '../../model/vm-list.ts';
import { vmsThatMayMove } from '../decide/migrations.ts';
import type { MigrationReading, MovingVm } from '../decide/reading.ts';

type Records = NovaResult<readonly Migration[]>;

/** Whether a reading needs the host's records, whatever its VMs show. */
export const needsMigrations = (list: VmList): boolean =>
	awaitsListing(list) || !!list.may_migrate || markedVmsOf(list).length > 0;

/** A refusal would only be repeated. */
const isFinal = (answer: NovaResult<unknown>): boolean => answer.ok || (answer.status ?? 500) < 500;

/** `early` are the host's records, if `needsMigrations` has had them read beside its VMs. */
export async function readMigrations(
	list: VmList,
	onHost: readonly Vm[],
	early: Records | false,
	{
		nova,
		clock,
		requestStartDeadline,
	}: Pick<Context, 'clock' | 'requestStartDeadline'> & { readonly nova: Nova },
): Promise<MigrationReading | undefined> {
	const host = list.name;
	const ofHost = early || (onHost.some(isInMigration) && (await nova.readMigrations({ host })));
	if (!ofHost) return undefined;
	const all = ofHost.ok ? ofHost.value : [];
	let isComplete = isFinal(ofHost);
	const read = async (id: string): Promise<MovingVm | null> => {
		const [here, records] = [onHost.find((vm) => vm.id === id), all.filter(({ vm }) => vm === id)];
		const mark = list.migrations?.findLast((one) => one.id === id);
		// Without records, a task still marks a VM, but nothing ends a mark.
		if (here && !mark) return { vm: { ...here, host }, records };
		if (!ofHost.ok || clock.uptime() > requestStartDeadline) return null;
		// The VM's newest record may be about two other hosts.
		const [vm, own, log] = await Promise.all([
			here ? ({ ok: true, value: { ...here, host } } as const) : nova.readVm(id),
			nova.readMigrations({ instance_uuid: id }),
			mark && !isHarmful(mark) ? nova.readActions(id) : null,
		]);
		if (!vm.ok || !own.ok) return null;
		// Nova leaves out the VMs of a cell that it cannot reach, but deletes a VM's records with it.
		if (vm.value === null && records.length + own.value.length > 0) return null;
		const ofVm = own.value.filter((record) => record.vm === id);
		return { vm: vm.value, records: ofVm, ...(log?.ok && { log: log.value }) };
	};
	const ids = [...vmsThatMayMove(all, onHost, list)];
	const entries = await mapWithLimit(ids, maxParallelRequests, async (id) => {
		const moving = await read(id);
		isComplete &&= moving !== null || !ofHost.ok;
		return moving ? [[id, moving] as const] : [];
	});
	return { byId: new Map(entries.flat()), isComplete };
}
