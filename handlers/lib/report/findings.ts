import { messageFor } from '../messages/findings.ts';
import type { Code, Finding, FindingFacts, Level } from '../model/finding.ts';
import { hostOf } from '../model/names.ts';

/** The finding of these facts. Its command and its sentence follow from them. */
export function finding<C extends Code>(code: C, level: Level, why: FindingFacts[C]): Finding<C> {
	const host = 'name' in why && typeof why.name === 'string' ? hostOf(why.name) : null;
	return { code, level, host, why, ...messageFor(code, why) };
}

/** Critical findings before warnings, and otherwise in the same order. */
export const worstFirst = (findings: readonly Finding[]): Finding[] =>
	findings.toSorted((a, b) => b.level - a.level);
