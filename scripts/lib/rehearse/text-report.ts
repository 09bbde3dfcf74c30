/**
 * Renders the report as text: the result of each failure, followed by the details of those that need
 * an operator.
 */

import { isSameJson } from '#core/model/world.ts';
import {
	folded,
	indented,
	joinTexts,
	type Output,
	section,
	spaced,
	type Text,
	table,
	toned,
} from '../cli/output.ts';
import { checkBlocks, type FailureReport } from './failure-report.ts';
import { roughDurationText } from './phrases.ts';
import type { FailureRow, Report } from './report.ts';

const withToneOf = (kind: string, text: string): Text =>
	['waits', 'needless', 'down', 'twice'].includes(kind) ? toned('critical', text) : text;

const resultText = ({ result }: FailureReport): Text =>
	joinTexts(
		result.map(({ kind, text }) => withToneOf(kind, text)),
		', ',
	);

const isSameResult = (a: FailureReport, b: FailureReport): boolean =>
	isSameJson(a.result, b.result) && a.vms.text === b.vms.text;

/** Prose is wrapped to fit the table. Commands and check output are not, so they can be copied. */
const proseWidth = 100;

const bullets = (items: readonly string[]): Output =>
	items.map((item) => folded(item, '  - ', proseWidth));

/** Returns two lines for each failure, about its hosts and its VMs, with a second column for `--set`. */
export function resultTable({ failures, set }: Pick<Report, 'failures' | 'set'>): Output {
	const rows = failures.flatMap(({ name, now, changed }) => {
		const isSame = changed && isSameResult(now, changed);
		const shown = changed && !isSame ? [now, changed] : [now];
		return [
			[name, ...shown.map(resultText), ...(isSame ? ['same result'] : [])],
			['', ...shown.map(({ vms }) => withToneOf(vms.kind, `  ${vms.text}`))],
		];
	});
	return table(
		set.length > 0 ? [['', 'current settings', `with ${set.join(', ')}`], ...rows] : rows,
		'',
	);
}

/** Describes what the check reports, what the operator does, and the result. */
function operatorSteps({ why, alarm, comes: operatorArrivesAt, attempts }: FailureReport): Output {
	const steps = attempts.flatMap(({ [checkBlocks]: check, action, command, result }, i) => [
		i === 0
			? `  An operator responds after ${roughDurationText(operatorArrivesAt)}. The health check shows:`
			: '  The health check now shows:',
		check.map((block) => indented('    ', block)),
		...(command ? [`  ${action}:`, `    ${command}`] : [`  ${action}.`]),
		`  Result: ${result}.`,
	]);
	const alarmSentences = alarm ? [`The health check is critical ${alarm.text}.`] : [];
	return [folded([...why, ...alarmSentences].join(' '), '  ', proseWidth), ...steps];
}

const timelineTable = ({ lines }: FailureReport): Output =>
	table(lines.map(({ at, text }) => [`${at} s`.padStart(6), text]));

const adviceSection = ({ advice }: Report): Output =>
	section('Recommendations', bullets(advice.map(({ what, why }) => `${what} ${why}`)));

/** For the terminal, if a page has the details. */
export const shortOutput = (report: Report): Output =>
	spaced([
		[...report.summary, ...report.today],
		resultTable(report),
		section('Notes', bullets(report.notes.map(({ text }) => text))),
		adviceSection(report),
	]);

export function reportOutput(report: Report): Output {
	const {
		summary,
		notes,
		today,
		failures,
		set,
		legend,
		words: glossary,
		not_played,
		assumed,
	} = report;
	const isSingleFailure = failures.length === 1;
	const variantsOf = ({ name, now, changed }: FailureRow): [string, FailureReport][] =>
		changed && (isSingleFailure || !isSameResult(now, changed))
			? [
					[name, now],
					[`${name}, with ${set.join(', ')}`, changed],
				]
			: [[name, now]];
	const variants = failures.flatMap(variantsOf);
	const details = variants.flatMap(([name, variant]): Output[] => {
		if (isSingleFailure) return [[name, timelineTable(variant)], operatorSteps(variant)];
		return variant.needs_person ? [[name, operatorSteps(variant)]] : [];
	});
	const alarms = variants.flatMap(([name, { alarm, needs_person }]) =>
		alarm && !needs_person && !isSingleFailure ? [[name, alarm.text]] : [],
	);
	const disclaimer =
		"This is a simulation with the controllers' own code. Nothing in your cloud was changed.";
	return spaced([
		[...summary, ...today, disclaimer],
		resultTable(report),
		table(legend.map(({ kind, word, meaning }) => [withToneOf(kind, word), meaning])),
		table(glossary.map(({ word, meaning }) => [word, meaning])),
		section('Notes', bullets(notes.map(({ text }) => text))),
		...details,
		section('Other failures that make the health check critical', table(alarms)),
		section('Not simulated', bullets(not_played)),
		section(
			'Assumed times',
			table(assumed.map(({ what, seconds, source }) => [what, `${seconds} s`.padStart(5), source])),
		),
		adviceSection(report),
		folded(
			'To compare other settings, add --set KEY=VALUE. For the timeline of one failure, add --failure WORDS. For an interactive report, add --html FILE.',
			'',
			90,
		),
	]);
}
