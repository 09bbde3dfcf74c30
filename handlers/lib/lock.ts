import type { Context } from './context.ts';
import { messageOf } from './errors.ts';
import { timers, timersMs } from './model/timers.ts';
import { journal } from './report/journal.ts';

/** A held lock: what its session is, and how to give it back. */
export interface Lock {
	readonly session: string;
	release(): Promise<void>;
}

/**
 * Takes the lock for this process, or null where somebody acts already. Renewed until released; one
 * that is lost meanwhile is noticed by the next transaction's `check-session`, not by us.
 */
export async function takeLock(context: Context): Promise<Lock | null> {
	const { kv, finalKv, self, clock, log } = context;
	const session = await kv.createSession({
		name: `hostmonitor lock of ${self}`,
		ttlSeconds: timers.lockTtl,
		behavior: 'delete',
	});
	const value = JSON.stringify({ version: 1, controller: self, at: clock.now() });
	const acquired = await kv.acquire('lock', value, session).catch(async (error: unknown) => {
		await finalKv.destroySession(session).catch(() => {});
		throw error;
	});
	if (!acquired) {
		await finalKv.destroySession(session);
		return null;
	}
	const renew = () => {
		kv.renewSession(session).catch((error: unknown) => {
			log('warn', journal.lockNotRenewed(messageOf(error)));
		});
	};
	const stopRenewing = clock.every(timersMs.lockRenewal, renew);
	return {
		session,
		release: async () => {
			stopRenewing();
			// Released first: destroying the session of a held lock would start its lock-delay.
			try {
				await finalKv.release('lock', session);
				await finalKv.destroySession(session);
			} catch (error) {
				log('warn', journal.lockNotReleased(messageOf(error)));
			}
		},
	};
}
