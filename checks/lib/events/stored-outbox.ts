/** Parses the event queue, in KV and in `events.json` in `cache_dir`. No decision reads it. */

import { versionedParser } from '#core/schema/parse.ts';
import { outboxCodec } from './codecs/outbox.ts';

/** Compat 0.2.0: the key ends with `/`, so that release takes it for a folder and skips it. */
export const outboxKey = 'events/';

export const parseOutbox = versionedParser('outbox', outboxCodec);
