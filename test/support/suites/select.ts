/** Chooses suites from the table: by tier, by name, or by the files that have changed. */

import { formerNames } from './former-names.ts';
import type { Tier } from './suite.ts';
import { tiers } from './suite.ts';
import { coveredByAll, suites } from './table.ts';

const names = Object.keys(suites);

/** The suites of this tier and of those before it. */
export const suitesUpTo = (tier: Tier): string[] =>
	Object.entries(suites)
		.filter(([, suite]) => tiers.indexOf(suite.tier) <= tiers.indexOf(tier))
		.map(([name]) => name);

/** The suite with this name, or else those whose names start with it and a slash. */
export function suitesNamed(wanted: string): string[] {
	if (names.includes(wanted)) return [wanted];
	const matches = (name: string) => `${name}/`.startsWith(`${wanted}/`);
	const renamed = Object.entries(formerNames).filter(([former]) => matches(former));
	return [...names.filter(matches), ...renamed.map(([, name]) => name)];
}

/** The suites that cover at least one of these files. Only unit tests read the documents. */
export function suitesCovering(files: readonly string[]): string[] {
	const isCovered = (file: string, prefixes: readonly string[]) =>
		prefixes.some((prefix) => file.startsWith(prefix) && (prefix === '' || !file.endsWith('.md')));
	return Object.entries(suites)
		.filter(([, { covers }]) => files.some((file) => isCovered(file, [...covers, ...coveredByAll])))
		.map(([name]) => name);
}
