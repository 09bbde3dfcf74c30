/** The point of the checklist about Masakari's retries, which exactly one engine should make. */

import { type ChecklistFacts, ok, open, type Point } from './point.ts';

const option = 'process_unfinished_notifications_interval';

export function retriesPoint({ config }: ChecklistFacts): Point {
	const { retryingEngines: count } = config.settings;
	const thenTell = 'Then run the playbook again, or set masakari.retrying_engines to 1';
	if (count === undefined)
		return open(
			"unknown how many of Masakari's engines retry. Several can evacuate one VM twice",
			`set ${option} to -1 on all engines but one, and masakari.retrying_engines to 1`,
		);
	if (count === 0)
		return open(
			'no Masakari engine retries, so an evacuation that fails once never ends',
			`remove ${option} from masakari.conf on one engine, and restart that engine. ${thenTell}`,
		);
	if (count === 1) return ok('one Masakari engine retries failed evacuations');
	return open(
		`${count} Masakari engines retry, so they can evacuate one VM twice`,
		`set ${option} to -1 in masakari.conf on all engines but one, and restart those. ${thenTell}`,
	);
}
