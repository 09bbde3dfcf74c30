/** The stories in which one of the two hosts of a migration dies, in each of its steps. */

import { randomFor } from '#cli/simulator/random.ts';
import { migrationSteps, type SimulatedStep } from '#cli/simulator/virtual-vm.ts';
import type { Setup, Story } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';
import { machinesOf, setupFor } from './singles.ts';

function verbWith(step: SimulatedStep): VerbName {
	if (['pre-live', 'copy-memory', 'switched'].includes(step)) return 'live-migration';
	return step.includes('revert') ? 'reverted-resize' : 'resize';
}

/** A host is back within its grace period, after its page, or never. */
const outageSeconds = [15, 480, Infinity];

const setups: readonly Setup[] = [
	setupFor('unfenced', []),
	setupFor('recommended', []),
	{ ...setupFor('fencing', []), fencing: 'verify', defaults: 'with-bmcs' },
];

/** The migration goes from the first host to its twin in the next rack. */
export const deathsInMigrations = (): Story[] =>
	(Object.keys(migrationSteps) as SimulatedStep[]).flatMap((step) =>
		[false, true].flatMap((isDestination) =>
			outageSeconds.flatMap((seconds) =>
				setups.map((setup): Story => {
					const form = { do: verbWith(step), size: 1, duration: Infinity };
					const [source, dying] = [machinesOf(form), machinesOf(form, isDestination)];
					const name = JSON.stringify([step, isDestination, `${seconds}`, setup]);
					return {
						seed: Math.floor(randomFor(1, name).between(1, 1e6)),
						setup,
						steps: [
							{ id: 'a', do: form.do, on: source, at: ['start', 120], seconds: 20 },
							{
								...{ id: 'b', do: 'power-loss', on: dying, at: [`step-${step} ${source}`, 1] },
								...(seconds < Infinity && { until: ['b', seconds] }),
							},
						],
					};
				}),
			),
		),
	);
