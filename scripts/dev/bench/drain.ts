/**
 * Benchmarks what `hostmonitor drain` adds to the live migrations of forty VMs. It runs in the simulator's
 * time, in which a migration takes 12 s, and each answer of Nova 0.2 s.
 */

import assert from 'node:assert/strict';
import { drain } from '#cli/operate/drain/command.ts';
import { requestLiveMigration } from '#cli/simulator/live-migration.ts';
import { startCloud } from '#test/simulated/features/operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

async function measureSeconds(emptyHost: (story: Story) => Promise<unknown>): Promise<number> {
	const story = await startCloud({ vmCount: 40 });
	const { nova, time } = story.cloud;
	nova.answerSeconds = 0.2;
	await story.wait(30);
	const start = time.seconds;
	await emptyHost(story);
	assert.deepEqual(nova.vmsOn('n01'), []);
	return time.seconds - start;
}

/** Each migration begins as soon as the previous one has ended, as in Nova's own queue. */
async function migrateInTurn({ cloud, own, wait }: Story): Promise<void> {
	for (const vm of own) {
		requestLiveMigration(cloud.nova, vm);
		while (vm.task) await wait(0.01);
	}
}

export const measureDrain = async () => ({
	aloneSeconds: await measureSeconds(migrateInTurn),
	drainSeconds: await measureSeconds(({ run }) => run(drain, 'n01 --reason benchmark')),
});
