/** Tests the stdin of `fence-host`, which the previous release must be able to read and write. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FencingJob } from '#core/model/fencing-job.ts';
import { fencingInputText, parseFencingInput } from '#core/schema/fencing-job.ts';

const incident = { host: 'n1', openedAt: 1000 };
const round = { ...incident, round: 2 };
const vector = { storage: 'down' } as const;
const alongWith = [{ host: 'n2', openedAt: 1001, round: 1, vector }];
const [committed, deadline] = [{ commitExpiresAt: 50 }, 50];

const jobs: readonly (readonly [string, FencingJob, asIn070: object])[] = [
	[
		'a power-off',
		{ kind: 'fence', action: 'power-off', ...round, vector, ...committed },
		{ kind: 'fence', next: 'off', ...round, vector, deadline },
	],
	[
		'the block of a rack',
		{ kind: 'fence', action: 'block', ...round, vector, alongWith, ...committed },
		{ kind: 'block', next: 'read', ...round, vector, alongWith, deadline },
	],
	[
		'the block of a host that is back too early',
		{ kind: 'refence', action: 'block', ...round, ...committed },
		{ kind: 'refence', next: 'block', ...round, vector: {}, deadline },
	],
	[
		'a force-down',
		{ kind: 'force-down', ...incident, ...committed },
		{ kind: 'force-down', next: 'read', ...incident, round: 0, vector: {}, deadline },
	],
];
for (const [what, job, asIn070] of jobs) {
	test(`${what} is passed to fence-host as 0.7.0 passes it`, () => {
		const input = { job: asIn070, knownHosts: [] };
		assert.deepEqual(JSON.parse(fencingInputText({ job, knownHosts: [] })), input);
		assert.deepEqual(parseFencingInput(input, 'stdin').job, job);
	});
}
