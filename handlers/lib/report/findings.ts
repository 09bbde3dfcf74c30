/** Creates and sorts findings: the problems that checks and `status` report to operators. */

import { messageFor } from '../messages/findings.ts';
import type { Code, Finding, FindingFacts, Level } from '../model/finding.ts';
import { hostIdOf } from '../model/names.ts';

/** Creates a finding. Its message and its suggested command are derived from the facts. */
export function finding<C extends Code>(code: C, level: Level, facts: FindingFacts[C]): Finding<C> {
	const host = 'name' in facts && typeof facts.name === 'string' ? hostIdOf(facts.name) : null;
	return { code, level, host, why: facts, ...messageFor(code, facts) };
}

/** Sorts critical findings before warnings, and keeps the order otherwise. */
export const worstFirst = (findings: readonly Finding[]): Finding[] =>
	findings.toSorted((a, b) => b.level - a.level);
