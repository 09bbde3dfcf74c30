/**
 * How long each suite takes. `minutes.json` has the figures for two cores, without the set-ups. A suite
 * that passes in this checkout leaves its own figure in `.cache/`, and `--save-minutes` takes those over.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '#cli/repository.ts';
import { asRunIn, suitesUpTo } from './select.ts';
import { type ChosenSuite, tiers } from './suite.ts';

type MinutesByLabel = Readonly<Record<string, number>>;

export interface Minutes {
	readonly measured: MinutesByLabel;
	/** For the suites that have not been timed. */
	readonly estimated: MinutesByLabel;
}

const savedFile = join(import.meta.dirname, 'minutes.json');
const localFile = join(root, '.cache/minutes.json');

/** Tells the part of a suite from the whole. */
export const labelOf = ({ name, isPart }: Pick<ChosenSuite, 'name' | 'isPart'>): string =>
	isPart ? `${name} (part)` : name;

const readLocal = (): MinutesByLabel =>
	existsSync(localFile) ? JSON.parse(readFileSync(localFile, 'utf8')) : {};

const writeJson = (file: string, value: object) =>
	writeFileSync(file, `${JSON.stringify(value, null, '\t')}\n`);

export const readSavedMinutes = (): Minutes => JSON.parse(readFileSync(savedFile, 'utf8'));

/** Each suite and each part that some tier runs. */
export const allLabels = (): string[] =>
	[...new Set(tiers.flatMap((tier) => asRunIn(tier, suitesUpTo(tier)).map(labelOf)))].sort();

/** Returns the figures for these labels. A new measurement replaces an older one, or an estimate. */
export function withMeasurements(
	saved: Minutes,
	newer: MinutesByLabel,
	labels: readonly string[],
): Minutes {
	const pick = (from: MinutesByLabel, wanted: readonly string[]) =>
		Object.fromEntries(
			wanted.flatMap((label) => (from[label] === undefined ? [] : [[label, from[label]]])),
		);
	const measured = pick({ ...saved.measured, ...newer }, labels);
	const untimed = labels.filter((label) => !(label in measured));
	return { measured, estimated: pick(saved.estimated, untimed) };
}

export const readMinutes = (): Minutes =>
	withMeasurements(readSavedMinutes(), readLocal(), allLabels());

export const saveMinutes = (): void => writeJson(savedFile, readMinutes());

export function recordMinutes(suite: ChosenSuite, minutes: number): void {
	mkdirSync(dirname(localFile), { recursive: true });
	writeJson(localFile, { ...readLocal(), [labelOf(suite)]: Math.ceil(minutes * 10) / 10 });
}

/** An estimate begins with `~`. */
export const formatMinutes = ({ measured, estimated }: Minutes, label: string): string =>
	measured[label]?.toFixed(1) ?? `~${estimated[label] ?? '?'}`;
