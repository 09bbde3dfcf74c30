/** Reads the BMCs that are due, and those at rest that show a sign of trouble. `resting-bmcs.ts` has the rules. */

import type { BmcOwners } from '#core/model/identity.ts';
import type { checkBmcsOf } from './check-bmcs.ts';
import { type HealthyBmcs, hasChangedIdentity, isCommonFailure } from './resting-bmcs.ts';

type CheckedBmcs = Awaited<ReturnType<typeof checkBmcsOf>>;

interface BmcReader {
	readonly check: (hosts: readonly string[]) => Promise<CheckedBmcs>;
	/** Asks the BMCs whose they are, and whether they are on, until `stop` is aborted. That needs neither a fence agent nor a lock. */
	readonly identify: (
		hosts: readonly string[],
		stop: AbortSignal,
		onPowerOn: (host: string) => void,
	) => Promise<BmcOwners>;
}

/** Hosts that have stayed at rest have no entry in the result. */
export async function readInTurns(
	order: readonly string[],
	resting: ReadonlySet<string>,
	healthy: HealthyBmcs,
	{ check, identify }: BmcReader,
): Promise<CheckedBmcs> {
	if (resting.size === 0) return check(order);
	const stop = new AbortController();
	const checkDue = async () => {
		const checked = await check(order.filter((host) => !resting.has(host)));
		const failed = [...checked.readings].filter(([, reading]) => reading?.kind === 'error');
		if (
			isCommonFailure(
				failed.map(([host]) => host),
				healthy,
			)
		)
			stop.abort();
		return checked;
	};
	// A false "off" shows only while its host is up, so no BMC rests from the question for its power.
	const poweredOn = new Set<string>();
	const [first, owners] = await Promise.all([
		checkDue(),
		identify([...resting], stop.signal, (host) => poweredOn.add(host)),
	]);
	const mayRest = (host: string) =>
		!stop.signal.aborted && poweredOn.has(host) && !hasChangedIdentity(host, owners, healthy);
	const suspects = order.filter((host) => resting.has(host) && !mayRest(host));
	if (suspects.length === 0) return first;
	const second = await check(suspects);
	// The BMC of another host counts as found even if no time is left to read it.
	const foreign = [...owners].filter(([host, owner]) => owner !== null && owner !== host);
	return {
		readings: new Map([...first.readings, ...second.readings]),
		obstacles: new Map([...first.obstacles, ...second.obstacles]),
		warnings: [...first.warnings, ...second.warnings],
		owners: new Map([...foreign, ...first.owners, ...second.owners]),
	};
}
