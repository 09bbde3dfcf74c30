/**
 * Tests `hostmonitor fence --test` with real Consul and the real fence_ipmilan. Only Nova is a
 * stub. A host's agents are killed when its BMC is off, and started when it is on again.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { openOperatorContext } from '#cli/cli/operator.ts';
import { dispatch } from '#cli/main.ts';
import { startInstalledCloud, waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { stoppedPostTimes } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { createFencingSandbox } from '#test/support/memory/fencing.ts';

const host = 'compute-1';

/** Returns a Nova in which every host is disabled and empty. */
function openDisabledNova() {
	const { nova, open } = createFencingSandbox();
	nova.service = nova.service && { ...nova.service, isEnabled: false };
	return open().nova;
}

test('fence --test powers a host off and on, and Masakari is not notified', async (t) => {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fence-command-'));
	t.after(() => rmSync(dir, { recursive: true, force: true }));
	const bmc = await startBmc();
	t.after(() => bmc.close());
	const file = join(dir, 'fencing.yaml');
	writeFencingFile(file, { [host]: bmc.options });
	const cloud = await startInstalledCloud(
		{ controllers: 1, computes: [host, 'compute-2'] },
		{ fencing: { mode: 'power-off', file, timeout: '30s' } },
	);
	t.after(() => cloud.close());

	const config = join(cloud.host('controller-1').dir, 'hostmonitor.yaml');
	const argv = ['fence', '--test', host, '--yes', '--config', config];
	const command = dispatch(
		{ argv, env: {}, signal: t.signal, log: () => {} },
		async (run, values) => ({
			...(await openOperatorContext(run, values)),
			nova: openDisabledNova(),
		}),
		() => {},
	);
	const untilPower = (power: string) =>
		eventually(() => bmc.power() === power, { timeoutMs: waitTimeoutMs, what: `power ${power}` });
	const followBmc = async () => {
		await untilPower('off');
		await cloud.host(host).kill();
		await untilPower('on');
		await cloud.host(host).start();
	};
	const [{ text, exit }] = await Promise.all([command, followBmc()]);
	assert.equal(exit, undefined, text);
	const { maintenance, paused, incidents } = await cloud.until('KV', (stored) => stored);
	assert.deepEqual(Object.keys({ ...maintenance, ...paused?.value.pauses, ...incidents }), []);
	assert.deepEqual([bmc.powerOffCount(), stoppedPostTimes(cloud.masakari, host)], [1, []]);
});
