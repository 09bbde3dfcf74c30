/** Lets a test write a plain value where the product expects its stored form. */

import { heldOutageCodec, incidentCodec } from '#core/codecs/incident.ts';
import type { HeldOutage } from '#core/model/history.ts';
import type { Incident } from '#core/model/incident.ts';
import { isObject } from '#core/schema/parse.ts';

/** Encodes an incident or a history record. Any other value is stored as it is, also a broken one. */
export function storedFormOf(key: string, value: unknown): unknown {
	if (!/^(hosts|history)\//.test(key) || !isObject(value)) return value;
	return 'holds' in value
		? heldOutageCodec.encode(value as unknown as HeldOutage)
		: incidentCodec.encode(value as unknown as Incident);
}
