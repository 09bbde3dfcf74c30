/** Simulates Masakari's API, as one process of a controller reaches it. */

import type { Masakari } from '#core/io/openstack/masakari-client.ts';
import { classifyPostResult, type Notification, type PostResult } from '#core/protocol/masakari.ts';
import type { ProcessRun } from './environment.ts';
import { isUnfinished } from './virtual-masakari.ts';

/** The longest time that a request is in transit. */
const maxTransitSeconds = 30;
/** Masakari's lists take this many answers in a row: the segments, a page of hosts, and an empty one. */
const answersForLists = 3;
const unanswered = { ok: false, error: 'no answer' } as const;

const canReachMasakari = ({ machine, environment }: ProcessRun) =>
	machine.reachesMasakari && !environment.masakari.isUnreachable;

/**
 * Sends a POST. Once it is written Masakari processes it, possibly late, even if the sender is
 * killed. Only a connection reset withdraws it, which happens on the sender's timeout and when it
 * exits by itself.
 *
 * The simulator assumes that a reset has this effect. `test/system/partition/reset.test.ts` shows it on a
 * broken link, and the HTTP tests show that the product resets its connections.
 */
function post(run: ProcessRun, body: Notification): Promise<PostResult> {
	const { environment, machine, process, observer } = run;
	const { time, masakari } = environment;
	return new Promise((resolve) => {
		if (!process.isAlive) return;
		const { latePost, lostAnswer, lostRequest, irregularAnswer } = environment.faults();
		process.maybeKillOrSuspend();
		if (time.chance(lostRequest / 2)) {
			const error = 'closed before it was written';
			process.after(0.01, () => resolve({ kind: 'failed', phase: 'connect', error }));
			return;
		}
		const onResult = observer.posted?.(body);
		let [isOver, isReset] = [false, false];
		const finish = (outcome: PostResult) => {
			if (isOver) return;
			isOver = true;
			onResult?.(outcome);
			resolve(outcome);
		};
		const reset = () => {
			if (isOver) return;
			observer.sawFault?.('POSTs reset');
			isReset = true;
		};
		process.after(run.limits.masakariPostMs / 1000, () => {
			reset();
			finish({ kind: 'failed', phase: 'written', error: 'no answer within 15 s' });
		});
		process.onEnd((outcome) => {
			if (outcome === 'exit') reset();
		});
		time.after(time.chance(latePost) ? time.between(0.05, maxTransitSeconds) : 0.02, () => {
			// The request is lost if a reset has overtaken it, or if Masakari is unreachable.
			if (isReset || !canReachMasakari(run)) return;
			if (!process.isAlive) observer.sawFault?.('POSTs that arrived when their sender was dead');
			const isIrregular = time.chance(irregularAnswer);
			if (isIrregular) observer.sawFault?.('POSTs refused');
			const outcome = masakari[isIrregular ? 'postWithIrregularAnswer' : 'post'](
				body,
				machine.name,
			);
			if (outcome === null || time.chance(lostAnswer)) return;
			process.after(0.02 + masakari.answerSeconds, () => finish(outcome));
		});
	});
}

export function openMasakari(run: ProcessRun): Masakari {
	const { environment, process, observer } = run;
	const { masakari } = environment;
	const reach = <T>(apply: () => T): Promise<T | null> =>
		process.effect(canReachMasakari(run) ? apply : () => null).catch(() => null);
	/** A slow Masakari sends what it had when it was asked. */
	const requestSlowly = async <T>(apply: () => T, answerCount: number) => {
		const { masakariGetMs, masakariListsMs = Infinity } = run.limits;
		const [answer, lists] = [masakariGetMs / 1000, masakariListsMs / 1000];
		const { answerSeconds } = masakari;
		const [result, seconds] = [await reach(apply), answerCount * answerSeconds];
		const limit = answerSeconds > answer ? answer : lists;
		await process.sleep(Math.min(seconds, limit));
		return seconds > limit ? null : result;
	};
	const request = <T>(apply: () => T, answerCount = 1) =>
		masakari.answerSeconds > 0 ? requestSlowly(apply, answerCount) : reach(apply);
	return {
		readFacts: async (now) =>
			(await request(() => masakari.facts(now), answersForLists)) ?? unanswered,
		listNotifications: async (uuid = '', since) => {
			const rows = await request(() => {
				observer.lookedUp?.(uuid);
				return masakari.lookUp(uuid, since);
			});
			return rows ? { ok: true, rows } : unanswered;
		},
		listUnfinishedNotifications: async () => {
			const rows = await request(() =>
				masakari.rows.filter(isUnfinished).map((row) => ({ ...row })),
			);
			return rows ? { ok: true, rows } : unanswered;
		},
		readNotificationStatus: async (uuid) => {
			const status = await request(() => masakari.status(uuid));
			const source = masakari.rows.find((row) => row.uuid === uuid)?.source_host_uuid;
			return status && source ? { ok: true, status, source } : unanswered;
		},
		testNotifyPermission: async () => ((await request(() => true)) ? { ok: true } : unanswered),
		endMaintenance: async ({ name, reserved }) =>
			(await request(() => masakari.endMaintenance(name, { reserves: !!reserved }))) ?? unanswered,
		connect: async () => {
			if (!(await reach(() => true))) return unanswered;
			observer.waited?.();
			return {
				ok: true,
				post: async (body) => classifyPostResult(await post(run, body)),
				close: () => {},
			};
		},
	};
}
