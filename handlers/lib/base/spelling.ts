/** Finds the word that was probably meant by a mistyped one. */

/** Returns the Levenshtein distance: how many letters must be replaced, inserted or deleted. */
export function editDistance(a: string, b: string): number {
	let row = Array.from({ length: b.length + 1 }, (_, i) => i);
	for (const [i, letter] of [...a].entries()) {
		const next = [i + 1];
		for (let j = 0; j < b.length; j++) {
			const substitutionCost = (row[j] ?? 0) + (b[j] === letter ? 0 : 1);
			next.push(Math.min(substitutionCost, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
		}
		row = next;
	}
	return row[b.length] ?? 0;
}

const lettersOf = (word: string) => word.toLowerCase().replace(/[-_]/g, '');
const sorted = (letters: string) => [...letters].sort().join('');

/**
 * Returns the option or key that is closest to `typed`, if any is close. A short word may differ only by
 * one letter or by their order, or `--for` would suggest `--force`.
 */
export function closestWord(typed: string, known: readonly string[]): string | undefined {
	const letters = lettersOf(typed);
	const maxDistance = letters.length > 5 ? 2 : 1;
	return known
		.map((word) => ({ word, distance: editDistance(letters, lettersOf(word)) }))
		.filter(
			({ word, distance }) =>
				distance <= maxDistance || sorted(letters) === sorted(lettersOf(word)),
		)
		.sort((a, b) => a.distance - b.distance)[0]?.word;
}
