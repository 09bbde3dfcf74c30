/** The oracle `needless-page`: a critical event wakes an operator who has nothing to do. */

import type { Action } from '#cli/simulator/journal.ts';
import type { SentEvent, World } from '../world/world.ts';
import { hasWrongBmc, outagesOf } from './questions.ts';
import type { Verdicts } from './verdicts.ts';

/** An order that is younger than this may have come after the event was queued. */
const queueSeconds = 45;

const wasFenced = ({ history }: World, host: string): boolean =>
	history('power-off-sent', host).was() || history('block', host).was();

/** Whether all of the host's outages began during an order that has lasted for this long. */
const hasFailedWithin = (world: World, host: string, orderSeconds: number): boolean =>
	orderSeconds > queueSeconds &&
	!wasFenced(world, host) &&
	!world.history('report', host).was() &&
	outagesOf(world, host).every(({ from }) => from > world.now - orderSeconds);

/** By its harm, whether a page asks for nothing. */
const needlessPages: Record<string, (world: World, page: SentEvent) => boolean> = {
	'api-is-away-in-a-pause': ({ history }, { code }) =>
		code === 'controller-cannot-notify' && history('pause').age > queueSeconds,
	'host-is-down-in-a-pause': (world, { kind, hosts }) =>
		kind === 'host-waits' &&
		hosts.every((host) => hasFailedWithin(world, host, world.history('pause').age)),
	'host-is-scrapped': ({ history }, { hosts }) =>
		hosts.length > 0 &&
		hosts.every(
			(host) =>
				history('scrapped', host).age > queueSeconds && !history('vms-down', host, '1').isTrue,
		),
	'host-is-in-maintenance': (world, { kind, hosts }) =>
		kind === 'host-waits' &&
		hosts.every((host) => hasFailedWithin(world, host, world.history('maintenance', host).age)),
};

export function judgePage(world: World, verdicts: Verdicts, event: SentEvent): void {
	if (event.level !== 'critical') return;
	for (const [name, isNeedless] of Object.entries(needlessPages)) {
		if (!isNeedless(world, event)) continue;
		verdicts.judge(`needless-page/${name}`, event.text, {
			'wrong-bmc': () => event.hosts.some((host) => hasWrongBmc(world, host)),
			'no-quorum': () => world.history('quorum').age < 2 * queueSeconds,
		});
	}
}

/** These pages say that the product cannot tell whether the host has failed. */
const undecidedCodes: readonly (string | null)[] = ['host-lost', 'host-undecided'];

/** Judges a page that the host's recovery has overtaken, although no network has returned meanwhile. */
export function judgeOvertakenPage(
	world: World,
	verdicts: Verdicts,
	action: Action,
	host: string,
): void {
	const { history, events, now } = world;
	if (action !== 'report' && action !== 'power-off') return;
	const page = events.findLast(({ hosts }) => hosts.includes(host));
	if (page?.level !== 'critical' || !undecidedCodes.includes(page.code) || now - page.at > 20)
		return;
	verdicts.judge('needless-page/overtaken', `${action} of ${host} follows: ${page.text}`, {
		'no-quorum': () => history('quorum').age < 120,
		'operator-ran-recover': () => history('recover', host).was(120),
		'wrong-bmc': () => hasWrongBmc(world, host),
	});
}
