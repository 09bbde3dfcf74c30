/**
 * What `resume` and `maintenance --clear` share: the warning that a host may be evacuated as soon as its hold ends.
 */

import { hostsRecoveredWithoutDelay } from '#checks/report/status/what-if.ts';
import { InputError } from '#core/base/errors.ts';
import { awaitsNotification } from '#core/decide/host/state.ts';
import { plan } from '#core/decide/plan.ts';
import { nameListText } from '#core/messages/text.ts';
import type { World } from '#core/model/world.ts';
import { observeWithMasakari } from '#core/observe/observe.ts';
import { type OperatorContext, withDryRunKv } from '../../cli/operator.ts';
import { dryRunOption, type Options, type Values } from '../../cli/options.ts';

/** Returns why this controller cannot predict which hosts would be recovered, or null if it can. */
function whyUnpredictable({ self, stored, reads, masakari }: World): string | null {
	if (stored.views[self] === undefined) return `the check on ${self} is not running`;
	for (const [network, reading] of Object.entries(reads)) {
		if (!reading.ok) return `the ${network} network cannot be queried (${reading.error})`;
	}
	return masakari?.ok ? null : `Masakari cannot be queried (${masakari?.error})`;
}

/** The warning counts no more hosts, because each takes an evaluation of the whole cloud. */
const maxCountedHosts = 15;

/**
 * Returns a sentence that names those of the released hosts which would, or might, be recovered
 * immediately in this world. Returns null if there are none.
 */
function immediateRecoveryWarning(
	world: World,
	isReleased: (host: string) => boolean,
): string | null {
	const due = hostsRecoveredWithoutDelay(world, maxCountedHosts);
	const isCut = due.length === maxCountedHosts;
	const recoveredNames = due.flatMap(({ host, name }) => (isReleased(host) ? name : []));
	if (recoveredNames.length > 0)
		return `Failed hosts that are then evacuated at once: ${nameListText(recoveredNames)}${isCut ? ', at least' : ''}.`;
	const failed = [...plan(world).hosts.values()].filter(({ host, verdict }) => {
		const isFailed = verdict === 'recovery' && !world.stored.incidents[host];
		return isReleased(host) && (awaitsNotification(world, host) || isFailed);
	});
	const reason = whyUnpredictable(world) ?? (isCut ? 'so many other hosts are due' : null);
	return failed.length > 0 && reason
		? `Hosts that may then be evacuated at once: ${nameListText(failed.map(({ name }) => name))}. This controller cannot tell, because ${reason}.`
		: null;
}

export const releaseOptions = {
	yes: { help: 'proceed even if failed hosts are then evacuated at once' },
	'dry-run': dryRunOption,
} as const satisfies Options;

/**
 * Ends a hold by calling `removeHold`, which returns whether there was one. A dry run comes first:
 * if hosts would then be recovered immediately, the operator must confirm with `--yes`. Returns the
 * warning about those hosts, if any. `furtherEffects` names what else `--yes` would confirm.
 */
export async function releaseHoldIfConfirmed(
	operator: OperatorContext,
	values: Values<typeof releaseOptions>,
	removeHold: (operator: OperatorContext) => Promise<boolean>,
	{
		isReleased = (_: string) => true as boolean,
		furtherEffects = (): readonly string[] => [],
	} = {},
): Promise<string[]> {
	const dryRun = withDryRunKv(operator);
	if (!(await removeHold(dryRun))) return [];
	const warning = immediateRecoveryWarning(await observeWithMasakari(dryRun), isReleased);
	const refusal = 'Nothing was changed. If that is intended, add --yes';
	const needsYes = warning !== null && !values.yes;
	if (needsYes && !values['dry-run'])
		throw new InputError([warning, ...furtherEffects(), refusal].join('\n'));
	await removeHold(operator);
	if (needsYes) return [warning, 'A real run needs --yes. Without it, it changes nothing.'];
	return warning ? [warning] : [];
}
