/** The end of a drain: `maintenance --clear` enables the hosts that `drain` has disabled in Nova. */

import { HostmonitorError } from '#core/base/errors.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import { hasNovaEverAnswered, type Stored } from '#core/model/world.ts';
import type { Call } from '../../cli/command.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import {
	type ComputeHosts,
	endOfDrain,
	isDisabledByDrain,
	whyNotBack,
	whyStaysDisabled,
} from './decide/obstacles.ts';
import { noteDrainIsOver } from './drain-record.ts';
import { askNova, patiently, readHostsPatiently, type Waiter } from './patience.ts';
import { readComputeHosts } from './read-hosts.ts';

/** `return` waits as long. */
export const bootWaitSeconds = 600;

/** The monitor's own credentials may enable a service. Returns null in a cloud whose Nova we have never read. */
export function openEnabler(call: Call, operator: OperatorContext, stored: Stored): Waiter | null {
	const nova = operator.patientNova ?? operator.nova;
	const mayBeDrained =
		hasNovaEverAnswered(stored) || Object.keys(stored.annotations.drains).length > 0;
	return nova && mayBeDrained ? { call, operator, nova } : null;
}

const isUnfinished = (drain: DrainRecord | undefined): drain is DrainRecord =>
	drain !== undefined && drain.ended_at === undefined;

function expectedError(error: unknown): HostmonitorError {
	if (error instanceof HostmonitorError) return error;
	throw error;
}

/**
 * Waits for those of the hosts that `drain` has disabled, and that may be booting. Their maintenance protects
 * them meanwhile. The others are not awaited, because one of them may have failed, and wait for its release.
 */
export async function awaitDrainedHosts(hosts: readonly string[], waiter: Waiter, stored: Stored) {
	const drained = hosts.filter((host) => isUnfinished(stored.annotations.drains[host]?.value));
	if (drained.length === 0) return;
	const whyAgain = ({ byHost }: ComputeHosts) =>
		drained.flatMap((name) => {
			const host = byHost.get(name);
			// The maintenance would keep VMs down that a failure during the drain has left.
			const { down = 0, unconfirmed = 0 } = host?.report.downVms ?? {};
			const isAwaited = host && isDisabledByDrain(host.service) && down + unconfirmed === 0;
			const why = isAwaited && whyNotBack(host);
			return why ? `${name} ${why}` : [];
		})[0] ?? null;
	const read = () => readComputeHosts(waiter.operator, waiter.nova);
	await patiently(waiter, read, whyAgain, bootWaitSeconds).catch(expectedError);
	waiter.call.signal.throwIfAborted();
}

/** A host that anybody else has disabled stays so. */
export async function enableDrainedHosts(
	hosts: readonly string[],
	waiter: Waiter,
	{ isDryRun }: { readonly isDryRun: boolean },
): Promise<{ readonly lines: string[]; readonly hosts: string[]; readonly isComplete: boolean }> {
	const all = await readHostsPatiently(waiter).catch(expectedError);
	if (all instanceof HostmonitorError) {
		const line = `A host that was drained stays disabled: ${all.message}. Once that is mended, run this command again.`;
		return { lines: [line], hosts: [], isComplete: false };
	}
	const [lines, enabled]: [string[], string[]] = [[], []];
	let isComplete = true;
	for (const name of hosts) {
		const [host, drain] = [all.byHost.get(name), all.world.stored.annotations.drains[name]?.value];
		const isOpen = isUnfinished(drain);
		const isDisabled = host ? isDisabledByDrain(host.service) : isOpen;
		// Nova leaves out the hosts of a cell that is down.
		let why = isDisabled ? (host ? whyStaysDisabled(host) : 'Nova does not list it.') : null;
		if (host && !whyStaysDisabled(host) && !isDryRun) {
			const enable = async () => {
				if (isDisabled) await askNova(waiter, (nova) => nova.enable(host.service));
				if (isOpen)
					await noteDrainIsOver(name, endOfDrain(drain, host.service, all.world.now), waiter);
				return null;
			};
			why = await enable().catch((error: unknown) => expectedError(error).message);
		}
		if (why || isDisabled)
			lines.push(why ? `${name} stays disabled in Nova: ${why}` : `Enabled in Nova: ${name}.`);
		if (isDisabled && !why) enabled.push(name);
		isComplete &&= !why;
	}
	return { lines, hosts: enabled, isComplete };
}
