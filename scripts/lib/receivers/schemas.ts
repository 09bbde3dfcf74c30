/** Parses the input of the shipped event programs: an event's JSON, and Alertmanager's alerts. */

import * as shape from '#core/base/shape.ts';
import { parseJson, parserOf } from '#core/schema/parse.ts';

const isoTime = shape.matching('^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d', 'a time in ISO 8601');

/** The fields of an event that the programs use. docs/events.md describes them. */
export type ReceivedEvent = shape.TypeOf<typeof eventShape>;
const eventShape = shape.object({
	id: shape.string,
	kind: shape.string,
	level: shape.string,
	at: isoTime,
	controller: shape.string,
	host: shape.orNull(shape.string),
	/** Only in an event about several hosts. Its all-clear has the same `group`. */
	group: shape.optional(shape.string),
	/** Only in an event about links. Its all-clear has the same `link`. */
	link: shape.optional(shape.string),
	hosts: shape.optional(shape.orNull(shape.listOf(shape.string))),
	vms: shape.orNull(shape.listOf(shape.object({ name: shape.string }))),
	code: shape.orNull(shape.string),
	text: shape.string,
	fix: shape.orNull(shape.string),
	/** The parts of a finding or of a recovery. Other events have none. */
	summary: shape.optional(shape.string),
	evidence: shape.optional(shape.string),
	outlook: shape.optional(shape.string),
	next: shape.optional(shape.string),
	more: shape.optional(shape.string),
});
const eventParser = parserOf('receivedEvent', eventShape);

export const parseEvent = (stdin: string): ReceivedEvent =>
	eventParser(parseJson(stdin, 'stdin'), 'stdin');

/** An alert as Alertmanager's `/api/v2/alerts` takes and returns it. Its labels identify it. */
export type Alert = shape.TypeOf<typeof alertShape>;
const alertShape = shape.object({
	labels: shape.recordOf(shape.string),
	annotations: shape.recordOf(shape.string),
	startsAt: isoTime,
	endsAt: isoTime,
});
const alertsParser = parserOf('alerts', shape.listOf(alertShape));

export const parseAlerts = (body: string): readonly Alert[] =>
	alertsParser(parseJson(body, "Alertmanager's answer"), "Alertmanager's answer");
