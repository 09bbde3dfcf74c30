#!/usr/bin/env tsx

/**
 * Reads and changes Ceph's OSD blocklist. It takes one request as JSON on stdin, and prints the
 * result. It is a program of its own, so that the checks and handlers need not load execa.
 */

import { messageOf } from './lib/base/errors.ts';
import { answerCephRequest, openCephCommand } from './lib/io/ceph/ceph-command.ts';
import { handlerLimits } from './lib/model/time-limits.ts';
import { readStdinJson, runCommand } from './lib/process/run.ts';
import { parseCephRequest } from './lib/schema/ceph.ts';

void runCommand('fence-ceph', handlerLimits.fenceCeph.deadlineSeconds, async ({ signal }) => {
	const request = parseCephRequest(await readStdinJson(process.stdin), 'stdin');
	const result = await answerCephRequest(
		request,
		openCephCommand(request.access, signal),
		Date.now(),
	).catch((error: unknown) => ({ addresses: [], error: messageOf(error) }));
	return { text: JSON.stringify(result) };
});
