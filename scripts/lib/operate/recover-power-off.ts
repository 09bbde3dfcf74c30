/** What `hostmonitor recover` says about the power-off of its hosts. */

import { seenOffText } from '#checks/messages/parts.ts';
import { isBlockable } from '#core/decide/fencing/block-address.ts';
import { shellQuote } from '#core/messages/text.ts';
import type { HostFacts, SharedWorld } from '#core/model/world.ts';

/** Whether the request that the command has just stored leads to a power-off. */
export const requestsPowerOff = (host: string, { settings, stored }: SharedWorld): boolean =>
	settings.fencing.mode === 'power-off' || stored.recover[host]?.value.power_off !== undefined;

/** Returns why `--power-off` cannot work for these hosts, by this controller's fencing file. */
export function powerOffRefusals(hosts: readonly HostFacts[], world: SharedWorld): string[] {
	const { hostsWithoutBmc, powerOffObstacles } = world.readiness ?? {};
	return hosts.flatMap(({ host, name }) => {
		const lacksBmc = hostsWithoutBmc?.has(host) && !isBlockable(host, world);
		const obstacle = lacksBmc ? 'fencing.yaml lists no BMC for it' : powerOffObstacles?.get(host);
		if (obstacle === undefined) return [];
		const keepsDisks = world.stored.recover[host]?.value.keeps_disks;
		return `hostmonitor cannot power ${name} off: ${obstacle}. Next: correct fencing.yaml on every controller. Or cut its power, and leave it off. ${seenOffText(name)}, run: hostmonitor recover ${shellQuote(name)} --is-off${keepsDisks ? ' --keep-disks' : ''} --reason "TEXT"`;
	});
}
