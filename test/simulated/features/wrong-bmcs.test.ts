/** A BMC's answer counts only if it is true now: BMCs that are stuck at "off", swapped, or long silent. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recover } from '#cli/operate/recover.ts';
import { status } from '#cli/operate/status/command.ts';
import { startCloud } from './operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

const cutOff = ({ cloud }: Story, host = 'n01', only?: string[]) =>
	cloud.networks.cut(host, cloud.time.seconds, Infinity, only);
const isReported = ({ cloud }: Story) => cloud.masakari.rows.length > 0;

/** The BMC of n01 gives this answer, to all controllers or to one. */
function setBmc({ cloud }: Story, answer: 'on' | 'off' | 'nothing', only?: string): void {
	cloud.power.bmcReading = (host, controller) =>
		host === 'n01' && controller === (only ?? controller) ? answer : 'on';
}

for (const fencing of ['verify', 'power-off'] as const) {
	test(`with ${fencing}, a BMC that has said "off" for a running host confirms nothing, and recover needs --is-off`, async () => {
		const story = await startCloud({ fencing });
		const { cloud, run, wait, until, pages, copies } = story;
		setBmc(story, 'off');
		await wait(400);
		const { text } = await run(status);
		assert.match(text, /3 of 4 hosts are protected/);
		assert.match(text, /its power status is wrong[\s\S]*reset the BMC/);
		cutOff(story);
		await until(() => pages().length > 0);
		assert.match(pages()[0]?.text ?? '', /reset the BMC.*recover n01 --is-off/);
		assert.match((await run(recover, 'n01 --reason test')).text, /confirms nothing.*--is-off/);
		await wait(700);
		assert.deepEqual([isReported(story), [...cloud.power.poweredOff]], [false, []]);
		cloud.machine('n01').enter('off');
		await run(recover, 'n01 --is-off --reason test');
		await until(() => story.own.every(({ host }) => host !== 'n01'));
		assert.deepEqual(copies(), [1, 1]);
	});
}

test('a false "off" that one controller has found holds on all, also while that controller is down', async () => {
	const story = await startCloud({ fencing: 'verify' });
	setBmc(story, 'off', 'c3');
	await story.wait(400);
	story.cloud.machine('c3').enter('off');
	setBmc(story, 'off');
	cutOff(story);
	await story.wait(900);
	assert.equal(isReported(story), false);
});

test('a false "off" of a host that has lost only its storage still counts once that host is cut off', async () => {
	const story = await startCloud({ fencing: 'verify' });
	await story.wait(310);
	cutOff(story, 'n01', ['storage']);
	await story.until(() => story.cloud.kv.read('hosts/n01'));
	setBmc(story, 'off');
	await story.wait(80);
	cutOff(story);
	await story.wait(900);
	assert.equal(isReported(story), false);
});

test('a host that has lost its storage is recovered once its operator has cut its power', async () => {
	const story = await startCloud({ fencing: 'verify' });
	cutOff(story, 'n01', ['storage']);
	await story.until(() => story.pages().length > 0);
	story.cloud.machine('n01').enter('off');
	await story.until(() => isReported(story));
});

const mendings = {
	'has said "on" again': (story: Story) => setBmc(story, 'on'),
	'has got another entry': ({ cloud }: Story) => {
		cloud.machine('n01').enter('off');
		cloud.power.changedAddresses.set('n01', 'right');
	},
};
for (const [title, mend] of Object.entries(mendings)) {
	test(`a failed host is recovered without recover once its stuck BMC ${title}`, async () => {
		const story = await startCloud();
		setBmc(story, 'off');
		await story.wait(400);
		// The others have to end the finding of a controller that stays down.
		if (mend === mendings['has said "on" again']) story.cloud.machine('c3').enter('off');
		story.cloud.machine('n01').enter('hung');
		await story.wait(200);
		assert.equal(isReported(story), false);
		mend(story);
		await story.until(() => isReported(story));
	});
}

test('BMCs that take turns are all found stuck within one run, and a dead host among them is recovered', async () => {
	const story = await startCloud({ fencing: 'verify', hostCount: 12 });
	const { cloud, wait, run } = story;
	cloud.power.minTurnSize = 1;
	await wait(700);
	cloud.power.bmcReading = (host) => (host === 'n01' ? 'on' : 'off');
	await wait(310);
	assert.match((await run(status)).text, /1 of 12 hosts is protected/);
	cloud.machine('n01').enter('off');
	await story.until(() => isReported(story));
});

test('no power-off is sent to a BMC that has swapped its address since the last check', async () => {
	const story = await startCloud();
	const { cloud, wait, pages } = story;
	await wait(400);
	cutOff(story);
	await story.until(() => cloud.kv.read('hosts/n01'));
	cloud.power.wrongBmcs.set('n01', 'n02').set('n02', 'n01');
	await wait(60);
	assert.deepEqual([isReported(story), [...cloud.power.poweredOff]], [false, []]);
	assert.match(pages().at(-1)?.text ?? '', /the BMC of n02/);
});

test('the "off" of a BMC that has just swapped its address confirms nothing', async () => {
	const story = await startCloud({ fencing: 'verify' });
	const { cloud, wait } = story;
	cloud.machine('n02').enter('off');
	await wait(900);
	cloud.power.wrongBmcs.set('n01', 'n02').set('n02', 'n01');
	cutOff(story);
	await wait(400);
	assert.equal(cloud.masakari.rows.length, 1);
});

const silences = [
	['for twenty minutes', 'is not evacuated on its "off"', 1200, 'off', undefined, false],
	['for twenty minutes', 'is powered off after its "on"', 1200, 'on', undefined, true],
	['for five minutes', 'is evacuated on its "off"', 300, 'off', undefined, true],
	['to one controller', 'is evacuated on its "off"', 1200, 'off', 'c1', true],
] as const;
for (const [silence, result, seconds, answer, only, expected] of silences) {
	test(`a host whose BMC was silent ${silence} before the failure ${result}`, async () => {
		const story = await startCloud();
		setBmc(story, 'nothing', only);
		await story.wait(seconds);
		cutOff(story);
		await story.wait(15);
		setBmc(story, answer);
		await story.wait(expected ? 200 : 900);
		assert.equal(isReported(story), expected);
		if (!expected) assert.match(story.pages()[0]?.text ?? '', /--is-off/);
	});
}

test('a host that has long been without power, together with its BMC, is evacuated once that says "off"', async () => {
	const story = await startCloud();
	await story.wait(310);
	story.cloud.machine('n01').enter('off');
	setBmc(story, 'nothing');
	await story.wait(1800);
	setBmc(story, 'on');
	await story.until(() => isReported(story));
});
