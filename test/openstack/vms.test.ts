/** Hosts that live, and whose storage is gone: with a fence agent their VMs are saved, too. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { operate } from '../fixtures/clusters/held.ts';
import { notified } from '../fixtures/clusters/notified.ts';
import { type Bmc, startBmc, writeFencing } from '../harness/fence/bmc.ts';
import { computes } from '../harness/openstack/with-consul.ts';
import { isElsewhere, openStage, type Stage, settings } from './testbed.ts';

const [, lively, fenced] = computes;

describe('VMs of a host whose storage is dead', () => {
	let stage: Stage;
	let bmc: Bmc;
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
	const vms = new Map<string, string>();
	const vmOf = (host: string) => vms.get(host) ?? assert.fail(host);

	before(async () => {
		stage = await openStage();
		bmc = await startBmc();
		const boot = async (host: string) => vms.set(host, await stage.nova.boot(`vm-${host}`, host));
		await Promise.all([lively, fenced].map(boot));
	});
	after(async () => {
		await bmc?.close();
		rmSync(dir, { recursive: true, force: true });
	});

	test('stay if nobody fences it: that is critical until acknowledged', async () => {
		const { cloud, nova } = stage;
		await cloud.host(lively).agent('storage').kill();
		await stage.assertEnded(lively, 'failed');
		await stage.allSay(/^critical: /, linePattern('recovery-failed', 2, lively));
		assert.equal((await nova.vm(vmOf(lively))).host, lively);
		await nova.untilService(lively, 'disabled', 'up');
		await operate(cloud, 'acknowledge', lively, '--reason', 'Nova refuses: its nova-compute lives');
		await stage.allSay(/^warning: /, linePattern('host-reported', 1, lively));
	});

	test('move if it is fenced: its power is cut first', async () => {
		const { cloud, nova } = stage;
		const file = join(dir, 'fencing.yaml');
		writeFencing(file, { [fenced]: bmc.options });
		bmc.feed(stage.pids(fenced));
		await stage.configure({ ...settings, fencing: { mode: 'off', file } });
		await cloud.host(fenced).agent('storage').kill();
		bmc.feed(stage.pids(fenced));
		const { fencing, nova: told, attempt } = await stage.until(`${fenced} told`, notified(fenced));
		assert.deepEqual([bmc.power(), bmc.offs()], ['off', 1]);
		assert.deepEqual(stage.pids(fenced), [], 'nothing of it runs');
		assert.ok(
			(fencing?.proven_at ?? Infinity) <= attempt.committed_at,
			'proven before it was told',
		);
		assert.ok(
			(told?.down_at ?? Infinity) <= attempt.committed_at,
			`Nova had it down first: ${told?.error}`,
		);
		await stage.assertEnded(fenced, 'finished');
		assert.ok(isElsewhere(fenced)(await nova.vm(vmOf(fenced))));
		await stage.configure(settings);
	});
});
