/**
 * Keeps the maintenances of several operators on one host apart, so that no command shortens or ends
 * a colleague's unless that is confirmed. They share the host's key. The one that ends last is its
 * value, which is all that a decision reads, and the rest are in that value's `others`.
 */

import { mayBeInRepairUnder } from '#core/decide/gates/in-repair.ts';
import { shutdownAuthor } from '#core/decide/host/shutdown.ts';
import { nameListText, overrideText } from '#core/messages/text.ts';
import type { HostOverride, Override } from '#core/model/kv.ts';
import { isInForce, type Stored } from '#core/model/world.ts';
import type { OperatorContext } from './operator.ts';

/** Returns the maintenances in the value of a host's key. */
export function maintenancesIn(value: HostOverride | null | undefined): Override[] {
	if (!value) return [];
	const { who, why, at, until, others = [] } = value;
	return [{ who, why, at, ...(until !== undefined && { until }) }, ...others];
}

const endOf = ({ until }: Override) => until ?? Number.MAX_SAFE_INTEGER;

/** Returns the value of a host's key for these maintenances, or null if there are none. */
export function valueWith(maintenances: readonly [Override, ...Override[]]): HostOverride;
export function valueWith(maintenances: readonly Override[]): HostOverride | null;
export function valueWith(maintenances: readonly Override[]): HostOverride | null {
	const [last, ...others] = maintenances.toSorted((a, b) => endOf(b) - endOf(a) || a.at - b.at);
	return last ? { version: 1, ...last, ...(others.length > 0 && { others }) } : null;
}

/** `who` is `USER@CONTROLLER`, and an operator is the same on every controller. */
const userOf = (who: string) => who.replace(/@[^@]*$/, '');

/** Tells the maintenances of the operator whose `who` is `caller` from those of colleagues. */
export function ownersFor(caller: string, stored: Stored, { self, clock }: OperatorContext) {
	const isOwn = (one: Override) => userOf(one.who) === userOf(caller);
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
		for (const text of maintenances.map(overrideText))
			hostsByText.set(text, [...(hostsByText.get(text) ?? []), host]);
	return [...hostsByText].map(([text, hosts]) => `${label}: ${nameListText(hosts)}, by ${text}`);
}
