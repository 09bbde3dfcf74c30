/** An event as its program gets it. Receivers read these keys, so they stay. */

import type { QueuedEvent } from '../model/event.ts';
import { fixes, type Message, shorten } from './text.ts';

/** A VM that is or was on the dead host. `host` is where Nova has it now. */
export interface EventVm {
	readonly id: string;
	readonly name: string;
	readonly status: string;
	readonly project: string | null;
	readonly host: string;
}

/** The events that no finding has words for. */
export const eventMessages = {
	back: (name: string, needsReturn: boolean): Message => {
		const fix = needsReturn ? fixes.return({ name }) : null;
		return { fix, text: `${name} is back${fix ? `: to give it VMs again, ${fix}` : ''}` };
	},
	test: (who: string): Message => ({ fix: null, text: `a test alarm by ${who}: nothing is wrong` }),
};

/** What a program is given. */
export interface EventInput {
	readonly stdin: string;
	readonly env: Readonly<Record<string, string>>;
}

/** The text for people names this many VMs at most: the size of an environment is limited. */
const mostListed = 50;

/** Anybody may name a VM, and must not write a line of the mail by that. */
const oneLine = (line: string) => shorten(line.replace(/\p{Cc}/gu, ' '), 500);

/** The event as one line of JSON, and as text for programs that cannot read JSON. `vms` is null if Nova did not say. */
export function eventInput(letter: QueuedEvent, vms: readonly EventVm[] | null): EventInput {
	const { id, kind, level, host, code, text, fix, sender: controller } = letter;
	const at = new Date(letter.at).toISOString();
	const listed = (vms ?? []).map(
		(vm) => `VM ${vm.name} (${vm.id}) of project ${vm.project ?? '?'}: ${vm.status} on ${vm.host}`,
	);
	const lines = [
		code ? `${text} [${code}]` : text,
		'',
		...(fix ? [`Command: ${fix}`] : []),
		...listed.slice(0, mostListed),
		...(listed.length > mostListed ? [`and ${listed.length - mostListed} more VMs`] : []),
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
