/** The event program `webhook`: posts the event's JSON. */

import { chatText } from './chat-text.ts';
import { postJson, requireSuccess } from './curl.ts';
import type { Receiver } from './receiver.ts';
import { parseEvent } from './schemas.ts';

/** What servers answer to a body that is too large. ntfy's answer is 400. */
const tooLargeStatuses = [400, 413];

/** Slack and Mattermost display the field `text`. All others are for programs, and stay as they are. */
export function withChatText(json: string): string {
	const event = parseEvent(json);
	return `${JSON.stringify({ ...event, text: chatText(event.text, event.fix) })}\n`;
}

export const webhook: Receiver = {
	usage: 'FILE',
	async deliver({ file, readStdin, warn }) {
		const json = withChatText(await readStdin());
		const result = await postJson(file, json);
		const refusal = result.answers.find(({ status }) => tooLargeStatuses.includes(status));
		const event = refusal && parseEvent(json);
		if (!event?.vms?.length && !event?.hosts?.length) return requireSuccess(result, file);
		warn(`the server returned HTTP ${refusal?.status}. Sending the event again without its lists.`);
		const short = { ...event, vms: null, ...(event.hosts && { hosts: null }) };
		requireSuccess(await postJson(file, `${JSON.stringify(short)}\n`), file);
	},
};
