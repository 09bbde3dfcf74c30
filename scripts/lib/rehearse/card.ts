/** The report as text: one line for each failure, then what needs a person. */

import { sectionText, tableText } from '../cli/tables.ts';
import { about, type Story } from './failure-report.ts';
import type { Report, Row } from './report.ts';

const resultText = ({ result }: Story): string => result.map(({ text }) => text).join(', ');

/** Prose in lines that fit beside the table. Commands and the check's lines stay whole, to be copied. */
const wrap = (text: string, head = '  '): string =>
	head + text.replace(/(?=.{101})(.{1,100}) (?!s\b|min\b)/gy, `$1\n${' '.repeat(head.length)}`);

const listText = (items: readonly string[]): string =>
	items.map((item) => wrap(item, '  - ')).join('\n');

/** One line for each failure, with a second column for `--set`. */
export function linesText({ failures, set }: Pick<Report, 'failures' | 'set'>): string {
	const rows = failures.map(({ name, now, changed }) => {
		const [shape, becomes] = [resultText(now), changed ? resultText(changed) : ''];
		return [name, shape, shape === becomes ? 'the same' : becomes];
	});
	return tableText(set.length > 0 ? [['', 'now', `with ${set.join(', ')}`], ...rows] : rows, '');
}

/** What the check says, what the person does, and what comes of it. */
function helpText({ why, alarm, comes, attempts }: Story): string {
	const steps = attempts.flatMap(({ check, action, command, result }, i) => [
		i === 0 ? `  You come after ${about(comes)}, and read:` : '  Now you read:',
		...check.map((line) => `    ${line}`),
		...(command
			? [`  ${action}:`, `    ${command}`, `  Then: ${result}.`]
			: [`  ${action}. Then: ${result}.`]),
	]);
	const loud = alarm ? [`The check is critical ${alarm.text}.`] : [];
	return [wrap([...why, ...loud].join(' ')), ...steps].join('\n');
}

const secondsText = ({ lines }: Story): string =>
	tableText(lines.map(({ at, text }) => [`${at} s`.padStart(6), text]));

export function cardText(report: Report): string {
	const { summary, today, failures, set, legend, words, advice, not_played, assumed } = report;
	const isOne = failures.length === 1;
	const storiesOf = ({ name, now, changed }: Row): [string, Story][] =>
		changed && (isOne || resultText(changed) !== resultText(now))
			? [
					[name, now],
					[`${name}, with ${set.join(', ')}`, changed],
				]
			: [[name, now]];
	const stories = failures.flatMap(storiesOf);
	const details = stories.flatMap(([name, story]) => {
		if (isOne) return [`${name}\n${secondsText(story)}`, helpText(story)];
		return story.needs_person ? [`${name}\n${helpText(story)}`] : [];
	});
	const alarms = stories.flatMap(([name, { alarm, needs_person }]) =>
		alarm && !needs_person && !isOne ? [[name, alarm.text]] : [],
	);
	const played =
		'Played in virtual time by the code that runs on the controllers. Nothing was touched.';
	return [
		[...summary, ...today, played].join('\n'),
		linesText(report),
		...[legend, words].map((list) => tableText(list.map(({ word, meaning }) => [word, meaning]))),
		...sectionText(
			'Before you sleep well',
			listText(advice.map(({ what, why }) => `${what} ${why}`)),
		),
		...details,
		...sectionText('The check is also critical when', tableText(alarms)),
		...sectionText('Not played', listText(not_played)),
		...sectionText(
			'Assumed times',
			tableText(
				assumed.map(({ what, seconds, source }) => [what, `${seconds} s`.padStart(5), source]),
			),
		),
		'Other settings: --set confirm=30s. One failure by the second: --failure WORDS. A page: --html FILE.',
	].join('\n\n');
}
