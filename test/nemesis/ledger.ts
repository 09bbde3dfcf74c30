import assert from 'node:assert/strict';
import type { InstalledCloud } from '../fixtures/clusters/installed-cloud.ts';
import { about, postsOf, rowsOf } from '../fixtures/clusters/notified.ts';

/** What Masakari was told since the cloud began, round by round. */
export interface Ledger {
	/** Throws unless each of these has one row of this round, nobody another one, and nobody asked twice. */
	assertExactly(reported: readonly string[]): void;
	/** The round is over: none of its rows may be joined by another from now on. */
	close(reported: readonly string[]): void;
}

/** Answers after which no row of the request can turn up. */
const definite: readonly (number | null)[] = [400, 401, 403, 404, 406, 409, 413, 429, 503];

/** After any other end two look-ups come before the next attempt, 20 s from the commit, and from another. */
const lookUpsMs = 40_000;

/**
 * Counts rows of all hosts and all rounds, so that one that comes late is noticed, too. A second request is a fault
 * even if Masakari refused it as a duplicate: its check for duplicates is no lock.
 */
export function openLedger({ masakari, computes }: InstalledCloud): Ledger {
	const closed = new Map<string, number>();
	const postsWhenMade = new Map<string, number>();
	let begin = 0;
	masakari.on('notification', ({ status, host, payload }) => {
		if (status !== 'new' || payload['event'] !== 'STOPPED') return;
		postsWhenMade.set(host.name, postsOf(masakari, host.name).length);
	});

	function assertPatient(name: string): void {
		const sent = masakari.calls.slice(begin).filter(({ method }) => method === 'POST');
		const posts = sent.filter(about(name));
		for (const [i, { at, status }] of posts.slice(0, -1).entries()) {
			const waited = (posts[i + 1]?.at ?? 0) - at;
			const text = `the next POST about ${name} after ${status} and ${waited} ms`;
			assert.ok(definite.includes(status) || waited >= lookUpsMs, text);
		}
	}

	/** STARTED is best effort, but no host is told back that was not down, nor twice for one time. */
	function assertBack(name: string): void {
		const [back, down] = [rowsOf(masakari, name, 'STARTED').length, closed.get(name) ?? 0];
		assert.ok(back <= down, `STARTED rows of ${name}: ${back}, it was down ${down} times`);
	}

	return {
		assertExactly: (reported) => {
			for (const { name } of computes) {
				const rows = (closed.get(name) ?? 0) + (reported.includes(name) ? 1 : 0);
				assert.equal(rowsOf(masakari, name).length, rows, `accepted STOPPED rows of ${name}`);
				const [posts, made] = [postsOf(masakari, name).length, postsWhenMade.get(name) ?? 0];
				assert.equal(posts, made, `POSTs about ${name}, and those until its row was made`);
				assertPatient(name);
				assertBack(name);
			}
		},
		close: (reported) => {
			for (const name of reported) closed.set(name, (closed.get(name) ?? 0) + 1);
			begin = masakari.calls.length;
		},
	};
}
