/** Sends five requests a second to the address of a Linux guest, from outside its host. */

import { createSocket } from 'node:dgram';
import { defaultTimeoutMs, eventually } from '../eventually.ts';

/** Times are wall ms. */
interface Answer {
	/** The id of the guest's boot, as on its disk. */
	readonly copy: number;
	readonly askedAt: number;
	readonly at: number;
}

export interface Customer {
	/** Waits for the first answer, from the start, that meets the condition. */
	untilAnswer(what: string, condition: (answer: Answer) => boolean): Promise<Answer>;
	/** Waits for the first answer of a second boot. */
	untilAnswersAgain(): Promise<Answer>;
	/** Returns the copy of each run of answers. Two that answer side by side appear again and again. */
	listCopies(): number[];
	/** Counts the requests between the first answer and the last that have got none. */
	countUnanswered(): number;
	close(): void;
}

const [port, intervalMs] = [7, 200];

export function startCustomer(address: string): Customer {
	const requests: number[] = [];
	const answers: Answer[] = [];
	const socket = createSocket('udp4', (bytes) => {
		const [askedAt = 0, copy = 0] = bytes.toString().split(' ').map(Number);
		answers.push({ copy, askedAt, at: Date.now() });
	});
	const timer = setInterval(() => {
		requests.push(Date.now());
		// A request that cannot be sent counts as unanswered.
		socket.send(`${requests.at(-1)}`, port, address, () => {});
	}, intervalMs);
	const untilAnswer: Customer['untilAnswer'] = (what, condition) =>
		eventually(() => answers.find(condition), { what, timeoutMs: 2 * defaultTimeoutMs });
	return {
		untilAnswer,
		untilAnswersAgain: () =>
			untilAnswer(`a new copy at ${address}`, ({ copy }) => copy !== answers[0]?.copy),
		listCopies: () => answers.map(({ copy }) => copy).filter((copy, i, all) => copy !== all[i - 1]),
		countUnanswered: () => {
			const answered = new Set(answers.map(({ askedAt }) => askedAt));
			const [from, to] = [answers[0]?.at ?? 0, answers.at(-1)?.askedAt ?? Infinity];
			return requests.filter((at) => at > from && at < to && !answered.has(at)).length;
		},
		close: () => {
			clearInterval(timer);
			socket.close();
		},
	};
}
