/** Nova knows nothing of a maintenance, and prefers a host that was emptied for one. */

import { fixes, nameListText } from '#core/messages/text.ts';
import { rekeyByHost } from '#core/model/host-match.ts';
import { hostIdOf } from '#core/model/names.ts';
import type { Stored } from '#core/model/world.ts';
import { noteVmsInMaintenance } from '#core/vms/track/note-maintenances.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { endForgottenDrains } from '../drain/drain-record.ts';

interface Circumstances {
	/** All hosts of Consul, with which Nova's names are matched. */
	readonly known: ReadonlySet<string>;
	readonly stored: Stored;
	readonly isDryRun: boolean;
}

/**
 * Notes the VMs that these hosts have now, and returns the warning about those to which Nova may still
 * send VMs. The maintenance is in force, so nothing here may fail the command: the check `masakari` notes the rest.
 */
export async function compareMaintenanceWithNova(
	hosts: readonly string[],
	{ known, stored, isDryRun }: Circumstances,
	operator: OperatorContext,
): Promise<string[]> {
	const answer = await operator.nova?.readServices();
	const all = (answer?.ok ? answer.value : []).map((one) => [hostIdOf(one.host), one] as const);
	const services = [...rekeyByHost(new Map(all), known)].filter(([host]) => hosts.includes(host));
	if (!isDryRun) {
		await noteVmsInMaintenance(services, stored, operator).catch(() => {});
		await endForgottenDrains(services, stored, operator).catch(() => {});
	}
	const names = answer?.ok
		? services.flatMap(([, { host, isEnabled }]) => (isEnabled ? host : []))
		: hosts;
	if (names.length === 0) return [];
	return [
		`Nova may still send VMs to ${nameListText(names)}. Their outage would page, and they would not be evacuated. To keep them away, run: ${fixes.disableInNova({ names })}`,
	];
}
