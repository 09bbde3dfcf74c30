/** The oracle `false-screen`: `status`, `vms` or `history` contradicts the truth, or an event. */

import type { HostOnScreens } from '../screens.ts';
import { wasStuckInMigration } from '../world/migrations.ts';
import type { SentEvent, World } from '../world/world.ts';
import { hasWrongBmc, isDownByPagedReplay } from './questions.ts';
import type { Verdicts } from './verdicts.ts';

/** A screen may lag this far behind the truth. It is judged only if Nova was readable for that long. */
const lagSeconds = 150;

/** Returns the host's own `host-recovered`, if that is its last event, and it has stayed down since. */
function standingRecovery(world: World, host: string): SentEvent | undefined {
	const event = world.lastEventOf(host);
	if (event?.kind !== 'host-recovered' || event.code === null) return undefined;
	const age = world.now - event.at;
	return age > 60 && world.history('without-disks', host).age > age ? event : undefined;
}

const haveAllVmsMoved = ({ history }: World, host: string) =>
	!history('has-vms', host).was(lagSeconds) && !history('vms-down', host, '1').was(lagSeconds);

const contradictions: Record<string, (world: World, shown: HostOnScreens) => boolean> = {
	// No controller can observe a boot until the host has joined a network.
	'status-power': ({ history, now }, { host, power }) =>
		power === 'off' &&
		!history('off', host).was(lagSeconds) &&
		history('reachable', host).longestBetween(history('off', host).beganAt + 15, now) >= 30,
	'status-next': (world, { host, next, findings }) =>
		standingRecovery(world, host)
			? next === 'Masakari evacuates it' || next === 'waits for you'
			: next === 'Masakari evacuates it' && findings.some(({ code }) => code === 'needs-power-off'),
	'status-count': (world, { host, findings }) =>
		haveAllVmsMoved(world, host) &&
		findings.some(({ summary }) => /\d VMs? (may be|is|are) down/.test(summary)),
	'status-hides-guest': (_, { hidden }) => hidden.some(({ code }) => code === 'evacuated-twice'),
	'vms-lists-running': (world, { host, downVms }) =>
		downVms.some(({ id }) => !wasStuckInMigration(world, id, lagSeconds)) &&
		haveAllVmsMoved(world, host),
	'vms-omits-down': (world, { host, downVms, replayedStops }) =>
		world.history('stopped', host).age > lagSeconds &&
		[...world.downVms].some(
			([vm, { since }]) =>
				vm.host === host &&
				since < world.now - lagSeconds &&
				!downVms.some(({ id }) => id === vm.id) &&
				!replayedStops.includes(vm.id) &&
				!isDownByPagedReplay(world, vm, host),
		),
	'history-outcome': (world, { host, outage }) => {
		if (!outage || !standingRecovery(world, host)) return false;
		return outage.outcome === 'evacuating' || outage.vms?.running !== outage.vms?.total;
	},
	'history-power': (world, { host, outage }) => {
		const event = standingRecovery(world, host);
		if (!outage || event?.powered_off === undefined) return false;
		const isOvertaken = world.history('power-off-sent', host).beganAt > event.at - lagSeconds;
		return outage.powered_off !== event.powered_off && (event.powered_off || !isOvertaken);
	},
};

export function judgeScreens(
	world: World,
	verdicts: Verdicts,
	screens: readonly HostOnScreens[],
): void {
	const { history } = world;
	if (history('vms-readable').age < lagSeconds) return;
	for (const shown of screens.filter(({ host }) => world.hosts.includes(host))) {
		const { host, power, next, downVms, outage, findings } = shown;
		for (const [name, isFalse] of Object.entries(contradictions)) {
			if (!isFalse(world, shown)) continue;
			const text = `${host}: power ${power}, "${next}", ${downVms.length} in vms, ${outage?.outcome} in history, "${findings[0]?.summary}"`;
			verdicts.judge(`false-screen/${name}`, text, {
				'history-lost-with-kv': () => history('kv-lost').was(),
				'wrong-bmc': () => name.endsWith('power') && hasWrongBmc(world, host),
				acknowledged: () => name === 'vms-omits-down' && history('acknowledged', host).was(),
			});
		}
	}
}
