/** Builders of the controllers' link reports. */

import type { LinkFault, LinkReport, LinkState } from '#core/model/links.ts';
import { now } from './world.ts';

/** The record of a link that has lost 36 % of its pings for a minute. */
export const badLink = (
	fault: Partial<LinkFault> = {},
	state: Partial<LinkState> = {},
): LinkState => ({
	last: 'bad',
	repeats: 3,
	since: now - 60_000,
	verdict: 'bad',
	was_bad: true,
	faults: [
		{
			kind: 'loss',
			loss_percent: 36,
			mtu: 9000,
			round_trip_ms: 0.2,
			is_useless: true,
			...fault,
		},
	],
	...state,
});

/** The record of a link that has been good for so many seconds. */
export const goodLink = (seconds = 60, state: Partial<LinkState> = {}): LinkState => ({
	last: 'good',
	repeats: 3,
	since: now - seconds * 1000,
	verdict: 'good',
	...state,
});

/** Returns each controller's report about one network, in a cloud of so many hosts. */
export const reportsOf = (
	byController: Readonly<Record<string, Readonly<Record<string, LinkState>>>>,
	network = 'storage',
	{ hosts = 23, at = now } = {},
): Record<string, LinkReport> =>
	Object.fromEntries(
		Object.entries(byController).map(([controller, links]) => [
			controller,
			{ version: 1, at, networks: { [network]: { hosts, links } } },
		]),
	);
