/** Scenarios in which a host that was proven off boots again while Masakari evacuates it (I12). */

import {
	enableWatches,
	fencingOptions,
	n01Reported,
	type Scenario,
	type Script,
} from './scenario.ts';

/**
 * The first host loses its power at 100 s, and is up again at `upAt`. Masakari waits for its
 * default of 180 s, so the evacuation ends after about 310 s.
 */
const powerReturns =
	(upAt: number): Script =>
	(cloud) => {
		enableWatches(cloud);
		cloud.engine.waitSeconds = 180;
		cloud.machine('n01').fail('off', 100);
		cloud.machine('n01').fail('hung', upAt - 10, upAt);
	};

const reported = { expected: n01Reported, forcedDown: ['n01'], options: fencingOptions };

export const earlyReturnScenarios: readonly Scenario[] = [
	{
		name: "a fenced host boots during Masakari's wait: powered off again within 40 s",
		until: 240,
		script: powerReturns(200),
		poweredOff: ['n01'],
		...reported,
	},
	{
		name: "a fenced host boots during Masakari's wait, and no watch fires: powered off, and reported once",
		until: 900,
		script: (cloud) => {
			powerReturns(200)(cloud);
			cloud.time.at(190, () => {
				for (const controller of cloud.controllers) controller.hasWatches = false;
			});
		},
		poweredOff: ['n01'],
		...reported,
	},
	{
		name: 'a fenced host boots after its evacuation: it keeps its power',
		until: 600,
		script: powerReturns(345),
		...reported,
	},
];
