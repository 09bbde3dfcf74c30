/** The event program `webhook`: posts the event's JSON. */

import { postJson, requireSuccess } from './curl.ts';
import type { Receiver } from './receiver.ts';
import { parseEvent } from './schemas.ts';

/** What servers answer to a body that is too large. ntfy's answer is 400. */
const tooLargeStatuses = [400, 413];

export const webhook: Receiver = {
	usage: 'FILE',
	async deliver({ file, readStdin, warn }) {
		const json = await readStdin();
		const result = await postJson(file, json);
		const refusal = result.answers.find(({ status }) => tooLargeStatuses.includes(status));
		const event = refusal && parseEvent(json);
		if (!event?.vms?.length && !event?.hosts?.length) return requireSuccess(result, file);
		warn(`the server returned HTTP ${refusal?.status}. Sending the event again without its lists.`);
		const short = { ...event, vms: null, ...(event.hosts && { hosts: null }) };
		requireSuccess(await postJson(file, `${JSON.stringify(short)}\n`), file);
	},
};
