/** Chooses suites from the table: by tier, by name, or by the files that have changed. */

import { formerNames } from './former-names.ts';
import { type Tier, tiers } from './suite.ts';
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

function isCovered(file: string, name: string): boolean {
	const covers = suites[name]?.covers ?? [];
	if (covers.includes('') || covers.includes(file)) return true;
	if (file.endsWith('.md')) return false;
	if (name === 'lint' && /\.(py|sh)$|\/[^./]+$/.test(file)) return true;
	const [folder] = name.split('/');
	const ownFolders = ['', 'simulated/', 'system/'].map((parent) => `test/${parent}${folder}/`);
	return [...covers, ...ownFolders, ...coveredByAll].some((prefix) => file.startsWith(prefix));
}

/** The suites that cover at least one of these files. A document selects only those that read it. */
export const suitesCovering = (files: readonly string[]): string[] =>
	names.filter((name) => files.some((file) => isCovered(file, name)));
