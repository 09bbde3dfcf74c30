/** What a demo takes for a failure: whatever Masakari is told and should not be, and whatever it is not told. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
	decideNotification,
	generatedTimeAt,
} from '../../../handlers/lib/decide/recovery/notification.ts';
import { messageOf } from '../../../handlers/lib/errors.ts';
import { finalStatuses } from '../../../handlers/lib/model/incident.ts';
import { openLedger } from '../../harness/demo/ledger.ts';
import { startMasakariApi } from '../../harness/masakari/api.ts';

const engine = { pickupMs: 1, recoveryMs: 1 };
const hosts = ['compute-1', 'compute-2'];

/** What the ledger says after Masakari was told this, one after the other: `STOPPED compute-2`. */
async function play(t: TestContext, expected: readonly string[], told: readonly string[]) {
	const masakari = await startMasakariApi({ hosts, engine });
	t.after(() => masakari.close());
	const ledger = openLedger(masakari);
	ledger.expect(...expected);
	let broken = 'nothing';
	ledger.broken.catch((error: unknown) => {
		broken = messageOf(error);
	});
	for (const text of told) {
		const [event, host = ''] = text.split(' ');
		const kind = event === 'STARTED' ? 'STARTED' : 'STOPPED';
		const body = decideNotification(host, kind, generatedTimeAt(Date.now()), 'NORMAL');
		const headers = { 'Content-Type': 'application/json' };
		const url = `${masakari.url}/notifications`;
		await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
		const isOver = () => masakari.notifications.every((one) => finalStatuses.includes(one.status));
		await masakari.waitFor(isOver, 60_000);
		masakari.clearMaintenance(host);
	}
	return { problems: ledger.problems(), broken };
}

const all = ['STOPPED compute-2', 'STARTED compute-2'];
const wrong = 'STOPPED compute-1';

for (const { name, told, problems, broken = 'nothing' } of [
	{ name: 'is well when Masakari was told all that was expected', told: all, problems: [] },
	{
		name: 'fails at once when Masakari is told of another host',
		told: [...all, wrong],
		problems: [`Masakari: told, and should not have been: ${wrong}`],
		broken: `Masakari was told ${wrong}, and should not have been`,
	},
	{
		name: 'fails at its end when Masakari was not told of the return',
		told: ['STOPPED compute-2'],
		problems: ['Masakari: not told: STARTED compute-2'],
	},
	{
		name: 'fails at its end when Masakari was told nothing',
		told: [],
		problems: all.map((text) => `Masakari: not told: ${text}`),
	},
]) {
	test(`the demo ${name}`, async (t) => {
		assert.deepEqual(await play(t, all, told), { problems, broken });
	});
}

test('the demo fails when Masakari refused a second notification of one death', async (t) => {
	const [stopped = ''] = all;
	const { problems } = await play(t, [stopped], [stopped, stopped]);
	assert.equal(problems.length, 1);
	assert.match(problems[0] ?? '', /^Masakari: answered 409: .*"event":"STOPPED"/);
});
