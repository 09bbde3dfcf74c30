/** What Masakari answers: JSON where its own code speaks, a page where the layers before it do. */

import { STATUS_CODES } from 'node:http';

/** One HTTP answer. */
export interface Answer {
	readonly status: number;
	readonly headers: Readonly<Record<string, string>>;
	readonly body: string;
}

const faultNames: Readonly<Record<number, string>> = {
	400: 'badRequest',
	401: 'unauthorized',
	403: 'forbidden',
	404: 'itemNotFound',
	409: 'conflictingRequest',
};

/** A JSON answer. */
export function jsonAnswer(status: number, value: unknown): Answer {
	const headers = { 'content-type': 'application/json' };
	return { status, headers, body: JSON.stringify(value) };
}

/** A refusal with its reason. */
export function faultAnswer(status: number, message: string): Answer {
	return jsonAnswer(status, {
		[faultNames[status] ?? 'masakariFault']: { code: status, message },
	});
}

/** What Masakari's code has not foreseen, with the name of Python's exception. */
export function unexpectedAnswer(exception: string): Answer {
	return faultAnswer(500, `Unexpected API Error.\n<class '${exception}'>`);
}

/**
 * What the layers before Masakari's own code answer: unknown URLs, bodies too large, Keystone away. It is HTML, or,
 * where `Accept` rules that out, JSON of another shape.
 */
export function pageAnswer(status: number, message: string, accept = ''): Answer {
	const title = STATUS_CODES[status] ?? '';
	const code = `${status} ${title}`;
	if (/^application\/json/.test(accept)) return jsonAnswer(status, { message, code, title });
	const body = `<html><head><title>${code}</title></head><body><h1>${code}</h1>${message}</body></html>`;
	return { status, headers: { 'content-type': 'text/html; charset=UTF-8' }, body };
}
