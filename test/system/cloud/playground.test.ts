/** Types the commands of `docs/checklist.md#the-demo` into `npm run demo -- --keep`. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { statusPageFile } from '#dev/demo/scenario.ts';
import { eventually } from '#test/support/eventually.ts';

test('in the playground an operator restarts VMs and returns a host, and the page follows', async (t) => {
	const args = ['--import', 'tsx', fromRoot('scripts/dev/demo.ts'), '--keep', '--json'];
	const demo = execa(process.execPath, args, { reject: false });
	t.after(() => demo.kill());
	const lines = createInterface({ input: demo.stdout })[Symbol.asyncIterator]();
	const next = async (event: string) => {
		for (;;) {
			const { value } = await lines.next();
			const line = JSON.parse(value ?? assert.fail((await demo).stderr));
			if (line.event === event) return line;
		}
	};
	const enter = async (line: string, expected: RegExp) => {
		demo.stdin.write(`${line}\n`);
		const { said } = await next('obeyed');
		assert.match(said, expected);
		t.diagnostic(`${line}\n${said}`);
		return true;
	};
	const repeat = (line: string, expected: RegExp) =>
		eventually(() => enter(line, expected), { everyMs: 3000, what: `${expected} from ${line}` });

	const result = await next('result');
	assert.ok(result.passed, JSON.stringify(result));
	await enter('reboot rack1-n1', /^done/);
	await repeat('hostmonitor vms', /dns .*stopped/);
	await enter('hostmonitor restart-vms rack1-n1', /5 of 5 VMs run again/);
	await enter('hostmonitor explain rack1-n4', /\+0 s +down on storage$/m);
	await enter('start rack1-n2', /^done/);
	await enter('hostmonitor history', /rack1-n2 .* 2 of 2 .* powered off, evacuated/);
	await repeat('hostmonitor return rack1-n2', /rack1-n2 is in service/);
	await enter('hostmonitor status', /of 7 hosts are protected(?!.*held-by-heartbeat)/s);
	await eventually(() => readFileSync(statusPageFile, 'utf8').includes('returned to service'));
	demo.kill('SIGINT');
	assert.equal((await demo).exitCode, 0);
});
