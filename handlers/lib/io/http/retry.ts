/**
 * Repeats idempotent requests to OpenStack, so that one failing API server behind a load balancer
 * stops nothing. Each attempt has its own connection, so even a TCP balancer picks a server anew.
 * A notification must never be sent through this module: it could be accepted twice (I2).
 */

import { codeOf } from './connection.ts';
import { type HttpResponse, request, type SingleRequest } from './http.ts';

/** If a random third of all attempts fail, one request in 243 does. */
export const maxAttempts = 5;

/**
 * The range of the pause after a failure. It is random, so that parallel requests do not meet the
 * same server of a round robin again. It is short, because a recovery may be waiting.
 */
const [minPauseMs, maxPauseMs] = [10, 50];

/** An attempt is hedged after this fraction of its timeout, because its server may hang. */
const hedgeAfterFraction = 1 / 3;

/** A refused or broken connection. Other errors, such as a wrong CA, would only recur. */
const transientCodes = ['ECONNREFUSED', 'ECONNRESET', 'ECONNABORTED', 'EPIPE'];

/** No attempt is hedged sooner than this, so an API that needs longer would get each request twice. */
const slowAnswerMs = 1000;

/** Whether an API has lately been slow to answer, for any process of this controller. */
export interface SlownessRecord {
	isSlow(): boolean;
	recordSlowAnswer(): void;
}

interface IdempotentRequest extends SingleRequest {
	readonly connectTimeoutMs: number;
	/**
	 * Whether a slow attempt gets another one beside it. The slow one continues, because the whole
	 * service may be slow. By default only a GET is hedged, so that no write races with its own copy.
	 */
	readonly isHedged?: boolean;
	/**
	 * An API that is known to be slow is not hedged, which would only add to its load. Only an answer
	 * shows that: a timeout may be due to one server that hangs.
	 */
	readonly slowness?: SlownessRecord | undefined;
	/**
	 * The request is repeated only once this has resolved. Parallel requests use it to let one of
	 * them find out whether the whole service is down.
	 */
	readonly retriesAfter?: Promise<unknown>;
	/** Called before each attempt but the first. */
	readonly onRepeat?: () => void;
}

/**
 * Sends a request, and repeats it after a 5xx or a refused or broken connection. Returns the first
 * other response, or else the last failure. It never takes longer than a single request may: all
 * repeats share one `timeoutMs`, counted from the start.
 */
export function requestWithRetries(options: IdempotentRequest): Promise<HttpResponse> {
	const { isHedged: mayHedge, slowness, retriesAfter, onRepeat, ...single } = options;
	const isHedged = (mayHedge ?? single.method === 'GET') && !slowness?.isSlow();
	const { timeoutMs, connectTimeoutMs } = single;
	const cancelRest = new AbortController();
	const signal = AbortSignal.any([single.signal, cancelRest.signal]);
	return new Promise((resolve) => {
		/** The state of each attempt, in the order of their starts. */
		const attempts: ('connecting' | 'waiting' | 'failed')[] = [];
		/** `final` follows a failure that repeating cannot mend, and `late` the deadline. */
		let phase: 'repeating' | 'final' | 'late' | 'done' = 'repeating';
		let lastFailure: Promise<HttpResponse> | undefined;
		let nextAttempt: NodeJS.Timeout | undefined;
		const deadline = setTimeout(() => stopRepeating('late'), timeoutMs);

		function finish(result: Promise<HttpResponse>): void {
			phase = 'done';
			clearTimeout(deadline);
			clearTimeout(nextAttempt);
			cancelRest.abort();
			resolve(result);
		}

		function isWorthWaiting(): boolean {
			// The first attempt has its full timeouts, as if it were the only one.
			if (attempts[0] !== 'failed') return true;
			if (phase === 'late') return false;
			if (phase === 'final') return attempts.includes('waiting');
			return attempts.length < maxAttempts || attempts.some((state) => state !== 'failed');
		}

		function stopRepeating(reason: 'final' | 'late'): void {
			if (phase === 'repeating' || (phase === 'final' && reason === 'late')) phase = reason;
			if (lastFailure && !isWorthWaiting()) finish(lastFailure);
		}

		/** Replaces the time of the next attempt. */
		function scheduleAttempt(delayMs: number): void {
			clearTimeout(nextAttempt);
			if (phase !== 'repeating' || attempts.length === maxAttempts) return;
			const index = attempts.length;
			nextAttempt = setTimeout(() => {
				Promise.resolve(retriesAfter).then(
					() => {
						if (phase === 'repeating' && attempts.length === index) void attempt(index);
					},
					() => stopRepeating('final'),
				);
			}, delayMs);
		}

		async function attempt(index: number): Promise<void> {
			const enter = (state: 'connecting' | 'waiting', limitMs: number) => {
				attempts[index] = state;
				if (isHedged) scheduleAttempt(limitMs * hedgeAfterFraction);
			};
			if (index > 0) onRepeat?.();
			enter('connecting', connectTimeoutMs);
			const startedAtPerformanceMs = performance.now();
			const result = request({ ...single, signal, onConnected: () => enter('waiting', timeoutMs) });
			const outcome = await result.then(
				({ status }) => (status < 500 ? 'answered' : 'transient'),
				(error: unknown) => (transientCodes.includes(codeOf(error)) ? 'transient' : 'final'),
			);
			if (phase === 'done') return;
			if (outcome === 'answered') {
				if (performance.now() - startedAtPerformanceMs > slowAnswerMs) slowness?.recordSlowAnswer();
				return finish(result);
			}
			attempts[index] = 'failed';
			lastFailure = result;
			if (outcome === 'final') stopRepeating('final');
			else if (isWorthWaiting())
				scheduleAttempt(minPauseMs + Math.random() * (maxPauseMs - minPauseMs));
			else finish(result);
		}

		void attempt(0);
	});
}
