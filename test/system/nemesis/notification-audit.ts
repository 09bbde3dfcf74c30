/** Checks the notifications that Masakari received over all nemesis rounds (I2). */

import assert from 'node:assert/strict';
import type { InstalledCloud } from '#test/support/clusters/installed-cloud.ts';
import {
	acceptedUuids,
	isStoppedFor,
	stoppedPostTimes,
} from '#test/support/clusters/notifications.ts';

export interface NotificationAudit {
	/**
	 * Throws unless each of these hosts has one row from this round, no other host has a new row, and
	 * no POST followed a host's row.
	 */
	assertReportedExactly(reported: readonly string[]): void;
	/** Ends the round. Any further row for its outages is an error from now on. */
	endRound(reported: readonly string[]): void;
}

/** HTTP statuses which prove that the request created no row. */
const noRowStatuses: readonly (number | null)[] = [400, 401, 403, 404, 406, 409, 413, 429, 503];

/**
 * After any other result, two look-ups precede the next attempt: 20 s after the commit, and 20 s
 * after that.
 */
const minRetryDelayMs = 40_000;

/**
 * Starts counting the rows of all hosts in all rounds, so that a late row is noticed too. A second
 * POST is an error even if Masakari rejected it as a duplicate, because its duplicate check is not
 * atomic.
 */
export function startAudit({ masakari, computes }: InstalledCloud): NotificationAudit {
	const closedOutages = new Map<string, number>();
	const postCountAtLastRow = new Map<string, number>();
	let firstCallOfRound = 0;
	masakari.on('notification', ({ status, host, payload }) => {
		if (status !== 'new' || payload['event'] !== 'STOPPED') return;
		postCountAtLastRow.set(host.name, stoppedPostTimes(masakari, host.name).length);
	});

	function assertWaitedBeforeRetry(name: string): void {
		const sent = masakari.calls.slice(firstCallOfRound).filter(({ method }) => method === 'POST');
		const posts = sent.filter(isStoppedFor(name));
		for (const [i, { at, status }] of posts.slice(0, -1).entries()) {
			const waitedMs = (posts[i + 1]?.at ?? 0) - at;
			const text = `the next POST about ${name} after ${status} and ${waitedMs} ms`;
			assert.ok(noRowStatuses.includes(status) || waitedMs >= minRetryDelayMs, text);
		}
	}

	/** STARTED is best effort, but there must be at most one for each outage. */
	function assertStartedCount(name: string): void {
		const [startedRows, outages] = [
			acceptedUuids(masakari, name, 'STARTED').length,
			closedOutages.get(name) ?? 0,
		];
		assert.ok(
			startedRows <= outages,
			`STARTED rows of ${name}: ${startedRows}, it was down ${outages} times`,
		);
	}

	return {
		assertReportedExactly: (reported) => {
			for (const { name } of computes) {
				const rows = (closedOutages.get(name) ?? 0) + (reported.includes(name) ? 1 : 0);
				assert.equal(
					acceptedUuids(masakari, name).length,
					rows,
					`accepted STOPPED rows of ${name}`,
				);
				const [posts, postsUntilRow] = [
					stoppedPostTimes(masakari, name).length,
					postCountAtLastRow.get(name) ?? 0,
				];
				assert.equal(
					posts,
					postsUntilRow,
					`no POST for ${name} may follow the one that created its row`,
				);
				assertWaitedBeforeRetry(name);
				assertStartedCount(name);
			}
		},
		endRound: (reported) => {
			for (const name of reported) closedOutages.set(name, (closedOutages.get(name) ?? 0) + 1);
			firstCallOfRound = masakari.calls.length;
		},
	};
}
