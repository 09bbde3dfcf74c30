/**
 * Whether Masakari takes notifications from us. Each controller asks for itself when the last answer is too old. Asking
 * costs Masakari a POST, so the answer is kept in KV, where `status` and release 0.2.0 read it, too.
 */

import type { Context } from '../context.ts';
import { isPermissionCheckDue } from '../decide/recovery/notification.ts';
import type { Requester } from '../io/openstack/keystone-client.ts';
import type { KnownPermission } from '../model/openstack.ts';
import type { Stored } from '../model/world.ts';
import { parseNotifyPermissions } from '../schema/kv/stored.ts';
import { updateKey } from '../store.ts';

const key = 'right-to-notify';

/** Answers to credentials that nobody has used for so long are dropped, ms. */
const staleMs = 7 * 86_400_000;

/** Asks Masakari now, and Keystone how long the credentials last. */
export async function checkPermission(
	{ masakari, clock }: Pick<Context, 'masakari' | 'clock'>,
	{ credentialsEnd }: Requester,
): Promise<KnownPermission> {
	const asked_at = clock.now();
	const [right, ends_at] = await Promise.all([masakari.mayNotify(clock.now), credentialsEnd()]);
	if (right.ok) return { asked_at, refusal: null, ends_at };
	const { ok: _, ...refusal } = right;
	return { asked_at, refusal, ends_at };
}

/** The answer that is kept, or a new one if that is due; null if what is kept cannot be read. */
export async function readPermission(
	context: Pick<Context, 'masakari' | 'clock' | 'kv'>,
	{ notifyPermissions: rightToNotify, unreadable }: Stored,
	requester: Requester,
): Promise<KnownPermission | null> {
	// checks/pipeline says so, and nobody overwrites it.
	if (unreadable.some((value) => value.key === key)) return null;
	const now = context.clock.now();
	const { digest } = requester;
	const known = rightToNotify?.value.answers[digest];
	if (known && !isPermissionCheckDue(known, now)) return known;
	const answer = await checkPermission(context, requester);
	await updateKey(context.kv, key, parseNotifyPermissions, (before) => {
		const fresh = Object.entries(before?.answers ?? {}).filter(
			([, one]) => now - one.asked_at < staleMs,
		);
		return { version: 1 as const, answers: { ...Object.fromEntries(fresh), [digest]: answer } };
	});
	return answer;
}
