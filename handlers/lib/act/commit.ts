/** What comes before every request that nobody can take back: another look, and its promise in KV. */

import type { Context } from '../context.ts';
import { plan } from '../decide/plan.ts';
import { isJustForcedDown } from '../decide/recovery/compute-service.ts';
import { generatedTimeAt } from '../decide/recovery/notification.ts';
import { type Recovery, recoveryIn } from '../decide/steps.ts';
import { lostReason } from '../decide/view.ts';
import type { Lock } from '../lock.ts';
import type { Incident } from '../model/incident.ts';
import { timers } from '../model/timers.ts';
import type { AttemptStart, World } from '../model/world.ts';
import { observe } from '../observe.ts';
import { putView, yieldToPeers } from '../store.ts';
import { commitIncident } from '../transactions.ts';

/** A step that still stands, and the world that says so. */
interface Standing<S> {
	readonly step: S;
	readonly world: World;
}

/** Nothing is done. `failure` says why, if that matters. */
interface Dropped {
	readonly step: null;
	readonly failure: string | null;
}

/**
 * Looks at everything once more, under the lock. If the step does not stand any more, the view is stored, so that a host
 * that was seen alive is confirmed anew. A controller that cannot see the host any more leaves it to others.
 */
export async function revalidate<S extends Recovery>(
	{ kind, host: { host, name, incident } }: S,
	before: World,
	context: Context,
): Promise<Standing<S> | Dropped> {
	// This host is proven off, and its doors were silent a moment ago.
	const probes = isJustForcedDown(incident, context.clock.now()) ? before.probes : undefined;
	const { world, steps, view, hosts } = plan(await observe(context, before, probes));
	const isAsked = (step: Recovery): step is S => step.kind === kind && step.host.host === host;
	const step = recoveryIn(steps);
	if (step && isAsked(step)) return { step, world };
	if (probes) return { step: null, failure: null };
	await putView(context, world, view);
	if (hosts.get(host)?.verdict !== 'undecided') return { step: null, failure: null };
	const failure = lostReason(name, world);
	await yieldToPeers(context, world, failure);
	return { step: null, failure };
}

/** Who promises something, and when. By a clock that is ahead, Masakari would refuse the next notifications for longer. */
export function beginNow({ masakari }: World, { self, clock }: Context): AttemptStart {
	const now = clock.now();
	const time = masakari?.ok ? Math.min(now, masakari.date) : now;
	return { controller: self, now, generatedTime: generatedTimeAt(time) };
}

/**
 * Promises a request: it may begin until `until`, in seconds since boot. A process that was stopped for longer must not
 * send it, since another controller may act by now. `failure`: why nothing is promised.
 */
export async function commit(
	incident: Incident,
	{ step, world }: Standing<Recovery>,
	lock: Lock,
	{ clock, kv }: Context,
): Promise<{ readonly until: number } | { readonly failure: string }> {
	const { host, name } = step.host;
	const sentAt = clock.uptime();
	if (sentAt - world.readAt > timers.observationLifetime) {
		return { failure: `${name}: the reads that authorise it are old` };
	}
	const committed = await commitIncident(kv, world, host, incident, lock);
	return committed.ok
		? { until: sentAt + timers.commitLifetime }
		: { failure: `${name}: not committed: ${committed.error}` };
}
