/**
 * The terminal handling of the demos: output as text or as JSON lines, Ctrl-C, and the exit code.
 */

import { messageOf } from '#core/base/errors.ts';
import { systemClock } from '#core/io/clock.ts';

/**
 * Runs a demo, a benchmark or an exercise, and exits with the code that `main` returns. The first
 * Ctrl-C ends it and all that it has started.
 */
export function runMainAndExit(name: string, main: () => Promise<number>): void {
	// npm forwards the SIGINT that the terminal has already sent here. That second signal must not
	// interrupt the cleanup.
	process.on('SIGINT', () => process.exit(130));
	main().then(
		// Pending blocking queries of a failed scenario would keep the process alive.
		(code) => process.exit(code),
		(error: unknown) => {
			console.error(`${name}: ${messageOf(error)}`);
			process.exit(1);
		},
	);
}

/** The fields of a JSON line besides the time and the event. */
export type Fields = Readonly<Record<string, unknown>>;

/**
 * Prints an event: `event` and `fields` in JSON mode, otherwise `text`. `at` is an uptime in
 * seconds.
 */
type LogEvent = (event: string, text: string, fields?: Fields, at?: number) => void;

/**
 * Prints the consequences of one action on a host. Each line has the host's name and the time since
 * the action.
 */
export interface Timeline {
	readonly host: string;
	/** The uptime at the action, in seconds. */
	readonly startUptime: number;
	readonly log: LogEvent;
}

/** Prints a demo's progress, as text or as one JSON object per line. */
export interface Printer {
	/** Prints a heading, except in JSON mode. */
	heading(text: string): void;
	/** Prints an event whose text has no time column. */
	logUntimed(event: string, text: string, fields: Fields): void;
	/** Prints an event with the time since the demo began. */
	readonly log: LogEvent;
	/** Prints an action on a host, and returns a timeline that counts from now. */
	startTimeline(host: string, action: string, text: string, fields?: Fields): Timeline;
}

/** Wraps long lines at spaces. */
const wrap = (text: string, width: number) =>
	text.replace(new RegExp(`(?![^\\n]{1,${width}}$)([^\\n]{1,${width}}) `, 'gm'), '$1\n');

const roundToTenths = (seconds: number) => Math.round(seconds * 10) / 10;

/** All times are this machine's uptime, as in the controllers' views. */
export function openPrinter({ isJson }: { readonly isJson: boolean }): Printer {
	const printerStartUptime = systemClock.uptime();
	const isColored = process.stdout.isTTY && !process.env['NO_COLOR'];
	const printJson = (event: string, at: number, fields: Fields) =>
		console.log(JSON.stringify({ at: roundToTenths(at - printerStartUptime), event, ...fields }));
	const printText = (time: string, host: string, text: string) => {
		const prefix = `${time.padStart(9)}  ${host === '' ? '' : host.padEnd(11)}`;
		const lines = wrap(text, (process.stdout.columns ?? 100) - prefix.length);
		console.log(prefix + lines.replaceAll('\n', `\n${' '.repeat(prefix.length)}`));
	};
	return {
		heading: (text) => {
			if (!isJson) console.log(isColored ? `\n\x1b[1m${text}\x1b[0m` : `\n${text}`);
		},
		logUntimed: (event, text, fields) => {
			if (isJson) printJson(event, systemClock.uptime(), fields);
			else console.log(text);
		},
		log: (event, text, fields = {}, at = systemClock.uptime()) => {
			if (isJson) printJson(event, at, fields);
			else printText(`${(at - printerStartUptime).toFixed(1)} s`, '', text);
		},
		startTimeline: (host, action, text, fields = {}) => {
			const startUptime = systemClock.uptime();
			if (isJson) printJson(action, startUptime, { host, ...fields });
			else printText('', host, text);
			return {
				host,
				startUptime,
				log: (event, line, facts = {}, at = systemClock.uptime()) => {
					const since = { [`since_${action}`]: roundToTenths(at - startUptime) };
					if (isJson) printJson(event, at, { host, ...since, ...facts });
					else printText(`+${(at - startUptime).toFixed(1)} s`, host, line);
				},
			};
		},
	};
}
