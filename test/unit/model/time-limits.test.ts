import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkLimits, handlerLimits } from '#core/model/time-limits.ts';
import { parseDuration } from '#core/schema/primitives.ts';

for (const [name, limits] of Object.entries(checkLimits)) {
	test(`Consul kills the check ${name} only after the deadline of its last run`, () => {
		const lastStartSeconds = 'lifetimeSeconds' in limits ? limits.lifetimeSeconds : 0;
		const timeoutMs = parseDuration(limits.timeout) ?? 0;
		assert.ok(timeoutMs > (lastStartSeconds + limits.deadlineSeconds) * 1000);
	});
}

for (const [name, limits] of Object.entries({ ...handlerLimits, ...checkLimits })) {
	test(`the deadline of ${name} interrupts neither a POST nor the reading of a BMC`, () => {
		const postEndSeconds = limits.requestStartSeconds + limits.masakariPostMs / 1000;
		assert.ok(Math.max(postEndSeconds, limits.fenceEndSeconds) < limits.deadlineSeconds);
	});
}
