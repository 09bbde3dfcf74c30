/**
 * The HTTP responses of the embedded Masakari: JSON from Masakari's own code, and error pages from
 * the middleware in front of it.
 */

import { STATUS_CODES } from 'node:http';

/** An HTTP response. */
export interface Answer {
	readonly status: number;
	readonly headers: Readonly<Record<string, string>>;
	readonly body: string;
}

/** The key of an error in the body, by status. Nova has the same. */
export const errorNames: Readonly<Record<number, string>> = {
	400: 'badRequest',
	401: 'unauthorized',
	403: 'forbidden',
	404: 'itemNotFound',
	409: 'conflictingRequest',
};

export function jsonAnswer(status: number, value: unknown): Answer {
	const headers = { 'content-type': 'application/json' };
	return { status, headers, body: JSON.stringify(value) };
}

/** Returns an error response in Masakari's format. */
export function apiErrorAnswer(status: number, message: string): Answer {
	return jsonAnswer(status, {
		[errorNames[status] ?? 'masakariFault']: { code: status, message },
	});
}

/** Returns the 500 for an exception that Masakari does not handle, with the Python class name. */
export function unhandledExceptionAnswer(exception: string): Answer {
	return apiErrorAnswer(500, `Unexpected API Error.\n<class '${exception}'>`);
}

/**
 * Returns an error of the middleware in front of Masakari, as for an unknown URL, an oversized body
 * or a Keystone outage. It is HTML, unless `Accept` asks for JSON. That JSON differs from
 * Masakari's own format.
 */
export function middlewareErrorAnswer(status: number, message: string, accept = ''): Answer {
	const title = STATUS_CODES[status] ?? '';
	const code = `${status} ${title}`;
	if (/^application\/json/.test(accept)) return jsonAnswer(status, { message, code, title });
	const body = `<html><head><title>${code}</title></head><body><h1>${code}</h1>${message}</body></html>`;
	return { status, headers: { 'content-type': 'text/html; charset=UTF-8' }, body };
}
