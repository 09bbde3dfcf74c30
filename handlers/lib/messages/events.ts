/**
 * Formats an event for the operator's event program. The JSON keys are public and must not change.
 */

import type { QueuedEvent } from '../model/event.ts';
import { fixes, type Message, shorten } from './text.ts';

/** A VM that is or was on the failed host. `host` is where Nova has it now. */
export interface EventVm {
	readonly id: string;
	readonly name: string;
	readonly status: string;
	readonly project: string | null;
	readonly host: string;
}

/** Messages of the events that do not come from a finding. */
export const eventMessages = {
	hostBack: (name: string, needsReturn: boolean): Message => {
		const fix = needsReturn ? fixes.return({ name }) : null;
		return { fix, text: `${name} is back${fix ? `: to give it VMs again, ${fix}` : ''}` };
	},
	test: (who: string): Message => ({ fix: null, text: `a test alarm by ${who}: nothing is wrong` }),
};

/** The input of the event program. */
export interface EventInput {
	readonly stdin: string;
	readonly env: Readonly<Record<string, string>>;
}

/** The plain text lists at most this many VMs, because the size of the environment is limited. */
const maxListedVms = 50;

/**
 * Removes line breaks. Any user can name a VM, and must not be able to inject lines into a mail.
 */
const oneLine = (line: string) => shorten(line.replace(/\p{Cc}/gu, ' '), 500);

/**
 * Formats the event as one line of JSON for stdin, and as plain text in environment variables for
 * programs that cannot parse JSON. `vms` is null if Nova did not provide them.
 */
export function eventInput(event: QueuedEvent, vms: readonly EventVm[] | null): EventInput {
	const { id, kind, level, host, code, text, fix, sender: controller } = event;
	const at = new Date(event.at).toISOString();
	const vmLines = (vms ?? []).map(
		(vm) => `VM ${vm.name} (${vm.id}) of project ${vm.project ?? '?'}: ${vm.status} on ${vm.host}`,
	);
	const lines = [
		code ? `${text} [${code}]` : text,
		'',
		...(fix ? [`Command: ${fix}`] : []),
		...vmLines.slice(0, maxListedVms),
		...(vmLines.length > maxListedVms ? [`and ${vmLines.length - maxListedVms} more VMs`] : []),
		`Event ${id} of ${at}, sent by ${controller}`,
	];
	return {
		stdin: `${JSON.stringify({ id, kind, level, at, controller, host, vms, code, text, fix })}\n`,
		env: {
			HOSTMONITOR_SUBJECT: oneLine(`hostmonitor ${level}: ${kind} ${host ?? code ?? controller}`),
			HOSTMONITOR_MESSAGE: lines.map(oneLine).join('\n'),
		},
	};
}
