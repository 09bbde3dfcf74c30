/** Tests what `explain`, `status` and `acknowledge` show after a failed evacuation. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Diagnostics } from '#cli/cli/diagnostics.ts';
import { plainText } from '#cli/cli/output.ts';
import { dispatch } from '#cli/main.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { createFencingSandbox } from '#test/support/memory/fencing.ts';
import { operatorOf, runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn } from '#test/support/memory/sandbox.ts';

const vm = (name: string, status = 'ACTIVE', fault: string | null = null) => {
	return { id: `id-${name}`, name, status, fault };
};

/** Returns a cloud in which `web` was moved off n1, `db` was refused, and `mail` was skipped. */
async function afterFailedEvacuation() {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	sandbox.nova.vms = { n1: [vm('web'), vm('db'), vm('mail')] };
	await sandbox.runCycles(5);
	sandbox.nova.evacuations = [{ vm: 'id-web', status: 'done', to: 'n2' }];
	sandbox.nova.vms = { n1: [vm('db', 'ERROR', 'No valid host'), vm('mail')], n2: [vm('web')] };
	await sandbox.runCycles(20);
	return sandbox;
}

const downVms =
	/still down:\n {2}db +id-db .* No valid host\n {2}mail +id-mail .* left on the failed host: .*(\n\n|$)/;

test("explain begins with the finding, and names each VM that is down with Nova's reason", async () => {
	const output = await runOperatorCommand(await afterFailedEvacuation(), 'explain', 'n1');
	assert.match(output, /^CRITICAL {2}.*2 of 3 VMs are down \[recovery-failed\]\n/);
	assert.match(output, downVms);
});

test('if all other hosts are disabled, explain and status name the one that can be returned', async () => {
	const sandbox = await afterFailedEvacuation();
	const disabled = (host: string, disabledReason: string) => {
		const flags = { isUp: true, isEnabled: false, isForcedDown: false };
		return { id: host, host, ...flags, disabledReason, updatedAt: null };
	};
	const services = [
		disabled('n2', 'ann: new disks'),
		disabled('n3', 'Masakari detected host failed.'),
	];
	const diagnostics: Diagnostics = {
		readServices: async () => ({ services, findings: [] }),
		readCapacityReport: () => null,
		readCapacity: async () => null,
		readControllerChecks: async () => [],
		findMissingEventsCheck: async () => [],
		withoutStoppedControllers: async (world) => world,
	};
	const open = async () => ({ ...operatorOf(sandbox), diagnostics });
	for (const argv of [['explain', 'n1'], ['status']]) {
		const call = { argv, env: {}, signal: new AbortController().signal, log: () => {} };
		const { text: output } = await dispatch(call, open, () => {});
		assert.match(output, findingLinePattern('recovery-failed', 2, 'hostmonitor return n3'));
	}
});

for (const [title, answer, options, isAcknowledged] of [
	['changes nothing if the operator declines', false, [], false],
	['ends the alert if the operator agrees', true, [], true],
	['does not ask with --yes', false, ['--yes'], true],
	['does not ask a script', null, [], true],
] as const) {
	test(`acknowledge shows the VMs that are down, and ${title}`, async () => {
		const sandbox = await afterFailedEvacuation();
		const { signal } = new AbortController();
		const call = { argv: ['acknowledge', 'n1', ...options], env: {}, signal, log: () => {} };
		const confirm = answer === null ? undefined : async () => answer;
		const screen = { terminal: null, showProgress: () => {}, confirm };
		const printed: string[] = [];
		const result = dispatch(
			call,
			async () => operatorOf(sandbox),
			(output) => printed.push(plainText(output)),
			screen,
		);
		await (isAcknowledged ? result : assert.rejects(result, /Nothing was changed/));
		assert.match(printed.join('\n'), downVms);
		assert.match(printed.join('\n'), /run: hostmonitor restart-vms n1 --vm '\*'$/);
		assert.equal(incidentIn(sandbox)?.acknowledged !== undefined, isAcknowledged);
	});
}
