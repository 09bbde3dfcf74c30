/** Reads another program's large answer so that one odd value in it does not cost the rest. */

import type { Shape } from '../base/shape.ts';
import { compile } from './compile.ts';

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[^\s"{}[\],:]+/gs;

function repairToken(token: string): string {
	try {
		JSON.parse(token);
		return token;
	} catch {
		return token.startsWith('"') ? '"\ufffd"' : 'null';
	}
}

/**
 * Parses JSON in which single values are invalid: Ceph prints `inf` and `-nan`, and Python `NaN`. They
 * become null, which a shape refuses where the value is needed. The error quotes nothing.
 */
export function parseLenientJson(text: string): unknown {
	try {
		return JSON.parse(text);
	} catch {
		try {
			return JSON.parse(/^\s*[{[]/.test(text) ? text.replace(tokens, repairToken) : '');
		} catch {
			throw new Error('the response is not valid JSON');
		}
	}
}

/** Any value. It is for a field that is only displayed, or a row that is tested by itself. */
export const anything: Shape<unknown> = {};

export const textOrNull = (value: unknown) => (typeof value === 'string' ? value : null);

/** Returns a test for one row of a list. Skip a row only where its absence proves nothing. */
export function rowTestOf<T>(name: string, shape: Shape<T>) {
	const validate = compile<T>(name, shape);
	return <Row>(row: Row): row is Row & T => validate(row).ok;
}

/** Whether Masakari takes a value of a VM's metadata for true. */
export const isTrueInMetadata = (value: unknown): boolean =>
	typeof value !== 'object' && /^\s*(1|t|true|on|y|yes)\s*$/i.test(String(value));
