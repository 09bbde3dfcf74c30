/** Keeps the outbox, and sends what is due. Only checks/events does that, so no recovery waits for it. */

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ranBefore } from '../decide/recovery/baseline.ts';
import { lastClosed } from '../decide/recovery/return-to-service.ts';
import { movesIn } from '../decide/recovery/vms.ts';
import type { Kv } from '../io/kv.ts';
import type { Nova } from '../io/openstack/nova-client.ts';
import type { EventVm } from '../messages/events.ts';
import type { QueuedEvent } from '../model/event.ts';
import { isSame, type World } from '../model/world.ts';
import type { Sight } from '../report/event-triggers.ts';
import { afterTry, decideQueue, nextQueuedEvent, type Outbox } from '../report/outbox.ts';
import { parseOutbox } from '../schema/kv/stored-annotations.ts';
import { parseJson } from '../schema/parse.ts';
import { updateKey } from '../store.ts';

type Letters = Outbox['letters'];

/** Changes the letters where they are kept, and returns them. `next` may be called again. */
export type UpdateQueue = (next: (letters: Letters) => Letters) => Promise<Letters>;

/** 0.2.0 takes a key that ends with `/` for a folder, and passes it over. */
export const outboxKey = 'events/';

/** The outbox that all controllers share. */
export const queueInKv =
	(kv: Kv): UpdateQueue =>
	async (next) => {
		const outbox = await updateKey<Outbox>(kv, outboxKey, parseOutbox, (before) => {
			const letters = next(before?.letters ?? []);
			if (letters.length === 0) return null;
			return isSame(letters, before?.letters) ? before : { version: 1, letters };
		});
		return outbox?.letters ?? [];
	};

/** A controller's own outbox, for when KV cannot be used. If the file is lost, events are sent again. */
export const queueOnDisk =
	(directory: string): UpdateQueue =>
	async (next) => {
		const file = join(directory, 'events.json');
		const before = await readFile(file, 'utf8')
			.then((text) => parseOutbox(parseJson(text, file), file).letters)
			.catch(() => []);
		const letters = next(before);
		if (isSame(letters, before)) return letters;
		await mkdir(directory, { recursive: true, mode: 0o700 });
		await writeFile(`${file}.${process.pid}`, JSON.stringify({ version: 1, letters }), {
			flag: 'wx',
		});
		await rename(`${file}.${process.pid}`, file);
		return letters;
	};

/** Who sends, and how. */
export interface Sender {
	readonly self: string;
	/** Wall ms. */
	readonly now: () => number;
	/** Whether another program may begin in this run. */
	readonly hasTime: () => boolean;
	/** Null if the event has arrived, or else why not. */
	readonly send: (letter: QueuedEvent) => Promise<string | null>;
}

/** Writes down what is new, and sends one event after the other. Returns the letters as they are then. */
export async function sendEvents(
	update: UpdateQueue,
	sight: Sight,
	{ self, now, hasTime, send }: Sender,
): Promise<Letters> {
	let letters = await update((before) => decideQueue(before, sight, { self, now: now() }));
	while (hasTime() && nextQueuedEvent(letters, { self, now: now() })) {
		let next: QueuedEvent | null = null;
		letters = await update((before) => {
			next = nextQueuedEvent(before, { self, now: now() });
			return before.map((one) => (one.id === next?.id ? next : one));
		});
		const taken = letters.find((one) => one === next);
		if (!taken) break;
		const error = await send(taken);
		letters = await update((before) =>
			before.map((one) =>
				one.id === taken.id && one.state === 'due' ? afterTry(one, error, now()) : one,
			),
		);
	}
	return letters;
}

/** The VMs on a host, and those that its recovery has moved away. Null if Nova does not say: the event goes without. */
export async function readEventVms(
	{ host, kind }: Pick<QueuedEvent, 'host' | 'kind'>,
	{ stored, masakari }: World,
	nova: Pick<Nova, 'readVms' | 'readEvacuations'> | null,
): Promise<EventVm[] | null> {
	if (host === null || nova === null) return null;
	const incident = stored.incidents[host]?.value ?? lastClosed(host, stored)?.record;
	const name = (masakari?.ok && masakari.hosts.get(host)?.name) || (incident?.name ?? host);
	const isRecovery = incident && (kind === 'host-recovered' || kind === 'recovery-failed');
	const evacuations = isRecovery ? await nova.readEvacuations(name) : null;
	if (evacuations?.ok === false) return null;
	const moves = movesIn(evacuations?.value ?? [], incident && ranBefore(host, incident, stored));
	const places = [...new Set([name, ...moves.flatMap(({ to }) => to ?? [])])];
	const answers = await Promise.all(
		places.map(async (at) => ({ at, vms: await nova.readVms(at) })),
	);
	const found: EventVm[] = [];
	for (const { at, vms } of answers) {
		if (!vms.ok) return null;
		const own = vms.value.filter(({ id }) => at === name || moves.some(({ vm }) => vm === id));
		found.push(
			...own.map(({ id, name, status, project = null }) => ({
				id,
				name,
				status,
				project,
				host: at,
			})),
		);
	}
	return found;
}
