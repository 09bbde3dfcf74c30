/**
 * Renders the report as text: one line for each failure, followed by the details of those that need
 * an operator.
 */

import { sectionText, tableText } from '../cli/tables.ts';
import { type FailureReport, roughDurationText } from './failure-report.ts';
import type { FailureRow, Report } from './report.ts';

const resultText = ({ result }: FailureReport): string => result.map(({ text }) => text).join(', ');

type Wrap = (text: string, prefix?: string) => string;

/**
 * Wraps prose to fit the table. Commands and check output are not wrapped, so they can be copied.
 */
const wrapToTable: Wrap = (text, prefix = '  ') =>
	prefix + text.replace(/(?=.{101})(.{1,100}) (?!s\b|min\b)/gy, `$1\n${' '.repeat(prefix.length)}`);

const keepOnOneLine: Wrap = (text, prefix = '  ') => prefix + text;

/** Returns one line for each failure, with a second result column for `--set`. */
export function resultTableText({ failures, set }: Pick<Report, 'failures' | 'set'>): string {
	const rows = failures.map(({ name, now, changed }) => {
		const [currentResult, changedResult] = [resultText(now), changed ? resultText(changed) : ''];
		return [name, currentResult, currentResult === changedResult ? 'same result' : changedResult];
	});
	return tableText(
		set.length > 0 ? [['', 'current settings', `with ${set.join(', ')}`], ...rows] : rows,
		'',
	);
}

/** Describes what the check reports, what the operator does, and the result. */
function operatorStepsText(
	{ why, alarm, comes: operatorArrivesAt, attempts }: FailureReport,
	wrap: Wrap,
): string {
	const steps = attempts.flatMap(({ check, action, command, result }, i) => [
		i === 0
			? `  An operator responds after ${roughDurationText(operatorArrivesAt)}. The health check shows:`
			: '  The health check now shows:',
		...check.map((line) => `    ${line}`),
		...(command ? [`  ${action}:`, `    ${command}`] : [`  ${action}.`]),
		`  Result: ${result}.`,
	]);
	const alarmSentences = alarm ? [`The health check is critical ${alarm.text}.`] : [];
	return [wrap([...why, ...alarmSentences].join(' ')), ...steps].join('\n');
}

const timelineText = ({ lines }: FailureReport): string =>
	tableText(lines.map(({ at, text }) => [`${at} s`.padStart(6), text]));

/** With `isWrappedLater`, each paragraph is one line, which is then fitted to the terminal. */
export function reportText(report: Report, { isWrappedLater = false } = {}): string {
	const wrap = isWrappedLater ? keepOnOneLine : wrapToTable;
	const listText = (items: readonly string[]) => items.map((item) => wrap(item, '  - ')).join('\n');
	const {
		summary,
		notes,
		today,
		failures,
		set,
		legend,
		words: glossary,
		advice,
		not_played,
		assumed,
	} = report;
	const isSingleFailure = failures.length === 1;
	const variantsOf = ({ name, now, changed }: FailureRow): [string, FailureReport][] =>
		changed && (isSingleFailure || resultText(changed) !== resultText(now))
			? [
					[name, now],
					[`${name}, with ${set.join(', ')}`, changed],
				]
			: [[name, now]];
	const variants = failures.flatMap(variantsOf);
	const details = variants.flatMap(([name, variant]) => {
		if (isSingleFailure)
			return [`${name}\n${timelineText(variant)}`, operatorStepsText(variant, wrap)];
		return variant.needs_person ? [`${name}\n${operatorStepsText(variant, wrap)}`] : [];
	});
	const alarms = variants.flatMap(([name, { alarm, needs_person }]) =>
		alarm && !needs_person && !isSingleFailure ? [[name, alarm.text]] : [],
	);
	const disclaimer =
		"This is a simulation with the controllers' own code. Nothing in your cloud was changed.";
	return [
		[...summary, ...today, disclaimer].join('\n'),
		resultTableText(report),
		...[legend, glossary].map((list) =>
			tableText(list.map(({ word, meaning }) => [word, meaning])),
		),
		...sectionText('Notes', listText(notes.map(({ text }) => text))),
		...sectionText('Recommendations', listText(advice.map(({ what, why }) => `${what} ${why}`))),
		...details,
		...sectionText('Other failures that make the health check critical', tableText(alarms)),
		...sectionText('Not simulated', listText(not_played)),
		...sectionText(
			'Assumed times',
			tableText(
				assumed.map(({ what, seconds, source }) => [what, `${seconds} s`.padStart(5), source]),
			),
		),
		[
			'To compare other settings, add --set KEY=VALUE. For the timeline of one failure, add',
			'--failure WORDS. For an interactive report, add --html FILE.',
		].join(isWrappedLater ? ' ' : '\n'),
	].join('\n\n');
}
