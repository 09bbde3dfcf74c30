/** Finds the maintenances of an operator's colleagues, and names them. */

import { mayBeInRepairUnder } from '#core/decide/gates/in-repair.ts';
import { shutdownAuthor } from '#core/decide/host/shutdown.ts';
import { nameListText, overrideText } from '#core/messages/text.ts';
import type { HostOverride, Override } from '#core/model/kv.ts';
import { isSetBy, maintenancesIn } from '#core/model/maintenances.ts';
import { isInForce, type Stored } from '#core/model/world.ts';
import type { OperatorContext } from './operator.ts';

/** Tells the maintenances of the operator whose `who` is `caller` from those of colleagues. */
export function ownersFor(caller: string, stored: Stored, { self, clock }: OperatorContext) {
	const isOwn = (one: Override) => isSetBy(one, caller);
	/** An expired maintenance still holds a host that has been down since before its end (I4). */
	const holds = (host: string, one: Override) => {
		const [state, now] = [stored.views[self]?.value.hosts.get(host), clock.now()];
		return isInForce(one, now) || mayBeInRepairUnder(one, host, state, { stored, now });
	};
	return {
		hasOwn: (value: HostOverride | null | undefined) => maintenancesIn(value).some(isOwn),
		/** Returns the colleagues' maintenances that hold the host. That of its own shutdown is nobody's. */
		ofColleagues: (host: string, value: HostOverride | null | undefined) =>
			maintenancesIn(value).filter(
				(one) => !isOwn(one) && one.who !== shutdownAuthor && holds(host, one),
			),
	};
}

/** By host, maintenances of colleagues. */
export type MaintenancesByHost = ReadonlyMap<string, readonly Override[]>;

/** Returns a line for each maintenance, with all hosts that have it. */
export function maintenanceLines(label: string, byHost: MaintenancesByHost): string[] {
	const hostsByText = new Map<string, string[]>();
	for (const [host, maintenances] of byHost)
		for (const text of maintenances.map(overrideText)) hostsByText.getOrInsert(text, []).push(host);
	return [...hostsByText].map(([text, hosts]) => `${label}: ${nameListText(hosts)}, by ${text}`);
}
