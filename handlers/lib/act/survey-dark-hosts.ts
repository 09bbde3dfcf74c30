/**
 * Asks Ceph and the capacity forecast about the hosts whose `fencing.block_after` has ended,
 * and stores the answers for all controllers. The rules are in `decide/recovery/dark-hosts.ts`.
 */

import type { Context } from '../context.ts';
import type { Plan } from '../decide/plan.ts';
import { hostIpIn } from '../decide/recovery/block-address.ts';
import { blockAfterEnd } from '../decide/recovery/dark-hosts.ts';
import { reasons } from '../messages/reasons.ts';
import { shorten } from '../messages/text.ts';
import { timersMs } from '../model/timers.ts';
import { putAnnotation } from '../store.ts';

export async function surveyDarkHosts({ hosts, world }: Plan, context: Context): Promise<void> {
	const { settings, stored, snapshots, services, uptime, now } = world;
	const { ceph } = context;
	const network = settings.fencing.block ?? '';
	const due = [...hosts.values()].filter(
		(facts) => (blockAfterEnd(facts, world) ?? Infinity) <= uptime,
	);
	const ageMs = Math.abs(now - (stored.annotations['dark-hosts'][network]?.value.at ?? 0));
	if (!ceph || due.length === 0 || ageMs < timersMs.darkHostSurveyLifetime / 3) return;
	const [clients, health] = await Promise.all([ceph('clients'), ceph('test-health')]);
	const fitsElsewhere = context.readForecast?.() ?? null;
	const objectionTo = (host: string): string | null => {
		if (!clients.ok) return reasons.cephUnreadable(shorten(clients.error, 100));
		if (clients.addresses.includes(hostIpIn(snapshots[network], host) ?? ''))
			return reasons.stillConnectedToCeph;
		if (!health.ok) return `Ceph may be unable to write (${shorten(health.error, 100)})`;
		const name = services?.ok ? services.byHost.get(host)?.host : undefined;
		const fits = fitsElsewhere?.[name ?? host];
		if (fitsElsewhere === null || fits) return null;
		return fits === false
			? 'its VMs would not fit on the other hosts'
			: 'the capacity forecast is older than this outage';
	};
	const objections = Object.fromEntries(due.map(({ host }) => [host, objectionTo(host)]));
	await putAnnotation(context, stored, 'dark-hosts', network, { version: 1, at: now, objections });
}
