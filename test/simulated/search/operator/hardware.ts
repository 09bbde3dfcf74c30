/** The faults of hardware. If such a fault has no end, a spare part may take days to arrive. */

import type { Step } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';

export const powerFaults: readonly VerbName[] = [
	'power-loss',
	'power-loss-with-bmc',
	'power-loss-before-a-start',
	'power-loss-before-a-stop',
	'power-loss-before-old-gossip',
];
export const linkFaults: readonly VerbName[] = [
	'link-down',
	'switch-down-with-bmcs',
	'core-switch-down',
];
export const bmcFaults: readonly VerbName[] = ['bmc-silent', 'bmc-slow', 'bmc-ignores'];

const hardwareFaults: readonly VerbName[] = ['crash', ...powerFaults, ...linkFaults, ...bmcFaults];

export const isDeadHardware = (step: Step): boolean =>
	hardwareFaults.includes(step.do) && step.until === undefined;
