/** The pages and the messages use the field's terms, and none of the metaphors that they replaced. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { helpOf } from '../../../scripts/lib/cli/help.ts';
import { commands, generalHelp } from '../../../scripts/lib/main.ts';
import { listFiles, readText } from '../../fixtures/repository.ts';
import { everyFinding } from '../../fixtures/samples/every-finding.ts';

/** Each pattern, and what to write instead. They leave the ordinary uses of these words alone. */
const metaphors: readonly (readonly [pattern: RegExp, replacement: string])[] = [
	[/\bknock(s|ed|ing)?\b/i, 'TCP probe'],
	[/\bdoors?\b/i, 'gossip port'],
	[/\bown word\b/i, 'reachability checks'],
	[/\b(falls?|fell|fallen|falling) (together|alone)\b|\bhosts? (that )?(falls?|fell)\b/i, 'fail'],
	[/\b(the|this) play\b/i, 'the playbook'],
	[/\b(no|enough|finds?|found|much|without) room\b/i, 'capacity'],
	[/\b(a|each|next|last) look\b/i, 'evaluation'],
	[/\b(five|these|the) nights\b/i, 'on-call exercises'],
];

/** Codes, keys and anchors cannot be renamed. They are joined by `-` or `_`, and do not count. */
const identifier = /\w+(?:[-_]\w+)+/g;

function metaphorsIn(text: string): string[] {
	const prose = text.replace(identifier, 'NAME').replace(/\s+/g, ' ');
	return metaphors.flatMap(([pattern, replacement]) => {
		const [found] = pattern.exec(prose) ?? [];
		return found ? [`"${found}": write "${replacement}"`] : [];
	});
}

const metaphorsBySource = (texts: readonly (readonly [source: string, text: string])[]) =>
	texts.flatMap(([source, text]) => metaphorsIn(text).map((found) => `${source}: ${found}`));

test('a metaphor is found across a line break, but not inside a code', () => {
	assert.deepEqual(metaphorsIn('n1 fell\ntogether with n2 [doors-silent]'), [
		'"fell together": write "fail"',
	]);
});

test('no page, alert or example configuration uses a metaphor', () => {
	const pages = listFiles().filter((file) => /\.md$|^consul\.d\//.test(file));
	assert.deepEqual(metaphorsBySource(pages.map((file) => [file, readText(file)])), []);
});

test('no finding or help text uses a metaphor', () => {
	const found = metaphorsBySource([
		...everyFinding.map(({ code, text }) => [code, text] as const),
		...Object.entries(commands).map(([name, command]) => [name, helpOf(name, command)] as const),
		['--help', generalHelp()],
	]);
	assert.deepEqual(found, []);
});
