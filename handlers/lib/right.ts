/**
 * Whether Masakari takes notifications from us. Asking costs it a POST, so all controllers with the same credentials
 * share one answer, which is kept in KV.
 */

import type { Context } from './context.ts';
import { isRightDue, type KnownRight, type RightToNotify } from './decide/recovery/notification.ts';
import type { Stored } from './decide/world.ts';
import type { Requester } from './io/openstack/keystone-client.ts';
import { parseRightToNotify } from './schema/kv/stored.ts';
import { updateKey } from './store.ts';

const key = 'right-to-notify';

/** Answers to credentials that nobody has used for so long are dropped, ms. */
const staleMs = 7 * 86_400_000;

/** Asks Masakari now, and Keystone how long the credentials last. */
export async function askRight(
	{ masakari, clock }: Pick<Context, 'masakari' | 'clock'>,
	{ credentialsEnd }: Requester,
): Promise<KnownRight> {
	const asked_at = clock.now();
	const [right, ends_at] = await Promise.all([masakari.mayNotify(clock.now), credentialsEnd()]);
	if (right.ok) return { asked_at, refusal: null, ends_at };
	const { ok: _, ...refusal } = right;
	return { asked_at, refusal, ends_at };
}

/** The answer that is kept, or a new one if that is due; null if what is kept cannot be read. */
export async function readRight(
	context: Pick<Context, 'masakari' | 'clock' | 'kv'>,
	{ rightToNotify, unreadable }: Stored,
	requester: Requester,
): Promise<KnownRight | null> {
	// checks/pipeline says so, and nobody overwrites it.
	if (unreadable.some((value) => value.key === key)) return null;
	const now = context.clock.now();
	const { digest } = requester;
	const known = rightToNotify?.value.answers[digest];
	if (known && !isRightDue(known, now)) return known;
	const put = (answer: KnownRight, isWanted: (other: KnownRight | undefined) => boolean) =>
		updateKey<RightToNotify>(context.kv, key, parseRightToNotify, (before) => {
			const answers = before?.answers ?? {};
			if (before && !isWanted(answers[digest])) return before;
			const fresh = Object.entries(answers).filter(([, one]) => now - one.asked_at < staleMs);
			return { version: 1, answers: { ...Object.fromEntries(fresh), [digest]: answer } };
		});
	// Said before it is done, so that only one controller asks. If it dies, the next one asks a minute later.
	const claim: KnownRight = { asked_at: now, ends_at: known?.ends_at ?? null };
	const claimed = await put(claim, (other) => isRightDue(other, now));
	const current = claimed?.answers[digest];
	if (current !== claim) return current ?? null;
	const answer = await askRight(context, requester);
	await put(answer, () => true);
	return answer;
}
