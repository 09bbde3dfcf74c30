/** A demo's side of the terminal: lines for people or JSON for machines, and Ctrl-C. */

import { messageOf } from '../../../handlers/lib/errors.ts';
import { systemClock } from '../../../handlers/lib/io/clock.ts';

/** Runs a demo, whose exit code is what `main` gives. A first Ctrl-C ends it, and all that it has started. */
export function runDemo(name: string, main: () => Promise<number>): void {
	// npm passes on what the terminal has sent to all: a second Ctrl-C must not cut the cleanup short.
	process.on('SIGINT', () => process.exit(130));
	main().then(
		// Blocking queries of a story that went wrong would keep the process alive.
		(code) => process.exit(code),
		(error: unknown) => {
			console.error(`${name}: ${messageOf(error)}`);
			process.exit(1);
		},
	);
}

/** What machines are told besides when and what. */
export type Fields = Readonly<Record<string, unknown>>;

/** Tells one thing that happened: for machines by its name, for people in a line; `at` is an uptime. */
type Tell = (event: string, text: string, fields?: Fields, at?: number) => void;

/** What follows from one act: every line has the host's name and the time since the act. */
export interface Lane {
	readonly host: string;
	/** The act's uptime. */
	readonly began: number;
	readonly tell: Tell;
}

/** Tells the demo as it goes, in lines for people or as one JSON object a line. */
export interface Teller {
	/** For people only. */
	heading(text: string): void;
	/** Lines without a time. */
	note(event: string, text: string, fields: Fields): void;
	/** The time is counted from the demo's begin. */
	readonly tell: Tell;
	/** Tells an act, and begins to count from it. */
	lane(host: string, act: string, text: string, fields?: Fields): Lane;
}

/** Breaks long lines between words. */
const wrap = (text: string, width: number) =>
	text.replace(new RegExp(`(?![^\\n]{1,${width}}$)([^\\n]{1,${width}}) `, 'gm'), '$1\n');

const tenths = (seconds: number) => Math.round(seconds * 10) / 10;

/** All clocks are this machine's uptime, as in the controllers' views. */
export function openTeller(json: boolean): Teller {
	const begin = systemClock.uptime();
	const isColored = process.stdout.isTTY && !process.env['NO_COLOR'];
	const sayJson = (event: string, at: number, fields: Fields) =>
		console.log(JSON.stringify({ at: tenths(at - begin), event, ...fields }));
	const sayText = (time: string, host: string, text: string) => {
		const left = `${time.padStart(9)}  ${host === '' ? '' : host.padEnd(11)}`;
		const lines = wrap(text, (process.stdout.columns ?? 100) - left.length);
		console.log(left + lines.replaceAll('\n', `\n${' '.repeat(left.length)}`));
	};
	return {
		heading: (text) => {
			if (!json) console.log(isColored ? `\n\x1b[1m${text}\x1b[0m` : `\n${text}`);
		},
		note: (event, text, fields) => {
			if (json) sayJson(event, systemClock.uptime(), fields);
			else console.log(text);
		},
		tell: (event, text, fields = {}, at = systemClock.uptime()) => {
			if (json) sayJson(event, at, fields);
			else sayText(`${(at - begin).toFixed(1)} s`, '', text);
		},
		lane: (host, act, text, fields = {}) => {
			const began = systemClock.uptime();
			if (json) sayJson(act, began, { host, ...fields });
			else sayText('', host, text);
			return {
				host,
				began,
				tell: (event, line, facts = {}, at = systemClock.uptime()) => {
					const since = { [`since_${act}`]: tenths(at - began) };
					if (json) sayJson(event, at, { host, ...since, ...facts });
					else sayText(`+${(at - began).toFixed(1)} s`, host, line);
				},
			};
		},
	};
}
