/** Creates and sorts findings: the problems that checks and `status` report to operators. */

import { hostIdOf } from '#core/model/names.ts';
import { pausesInForce, type World } from '#core/model/world.ts';
import { messageFor } from '../../messages/findings.ts';
import type { Code, Finding, Level, Situation } from '../../model/finding.ts';
import type { FindingFacts } from '../../model/finding-facts.ts';

/** Creates a finding. Its message and its suggested command are derived from the facts. */
export function finding<C extends Code>(
	code: C,
	level: Level,
	facts: FindingFacts[C],
	situation: Situation = {},
): Finding<C> {
	const host = 'name' in facts && typeof facts.name === 'string' ? hostIdOf(facts.name) : null;
	return { code, level, host, why: facts, ...messageFor(code, facts, situation) };
}

/** Whether an operator has said that no host needs a page: by a pause, or by `mode: observe`. */
export const arePagesMuted = (world: World): boolean =>
	world.settings.mode === 'observe' || pausesInForce(world).length > 0;

/** Sorts critical findings before warnings, and keeps the order otherwise. */
export const worstFirst = (findings: readonly Finding[]): Finding[] =>
	findings.toSorted((a, b) => b.level - a.level);

/** Facts that differ between hosts even if they have the same problem. */
const hostSpecificFacts = [
	...['name', 'controller', 'watch', 'uuid', 'key', 'others', 'at', 'first_at', 'last_at'],
	'timing',
	...['local_disks', 'local_disk_ids'],
	'powered_off_at',
	// The progress of a recovery that is stuck.
	...['number', 'offs', 'readings'],
];

/**
 * Returns a key that is equal for hosts with the same problem. The host's name is removed from
 * errors, because Masakari or a BMC may include it.
 */
export function problemKey({ code, why: facts }: Finding): string {
	const name = 'name' in facts ? facts.name : '';
	return JSON.stringify([code, facts], (key, value: unknown) => {
		if (hostSpecificFacts.includes(key)) return undefined;
		return key === 'error' && typeof value === 'string' ? value.replaceAll(name, '') : value;
	});
}
