/** Tests that a demo fails on an unexpected, a missing or a refused notification. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { messageOf } from '#core/base/errors.ts';
import { finalStatuses } from '#core/model/incident.ts';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { trackNotifications } from '#dev/demo/expected-notifications.ts';
import { send } from '#test/support/servers/raw-request.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

const engine = { pickupMs: 1, recoveryMs: 1 };
const hosts = ['compute-1', 'compute-2'];

/**
 * Posts the notifications in `sent`, such as `STOPPED compute-2`, one at a time. Returns the
 * problems that the demo would report.
 */
async function postAndCompare(
	t: TestContext,
	expected: readonly string[],
	sent: readonly string[],
) {
	const masakari = await startMasakariApi({ hosts, engine });
	t.after(() => masakari.close());
	const expectations = trackNotifications(masakari);
	expectations.expect(...expected);
	let violation = 'nothing';
	expectations.rejectsOnUnexpected.catch((error: unknown) => {
		violation = messageOf(error);
	});
	for (const text of sent) {
		const [event, host = ''] = text.split(' ');
		const kind = event === 'STARTED' ? 'STARTED' : 'STOPPED';
		const body = buildNotification(host, kind, generatedTimeAt(Date.now()), 'NORMAL');
		// `fetch` would reuse its connection, which the server closes after a stall of 5 s.
		await send(`${masakari.url}/notifications`, { method: 'POST', body });
		const areAllFinal = () =>
			masakari.notifications.every((row) => finalStatuses.includes(row.status));
		await masakari.waitFor(areAllFinal, 60_000);
		masakari.clearMaintenance(host);
	}
	return { problems: expectations.problems(), violation };
}

const expectedTexts = ['STOPPED compute-2', 'STARTED compute-2'];
const unexpectedText = 'STOPPED compute-1';

for (const { name, sent, problems, violation = 'nothing' } of [
	{
		name: 'passes when Masakari received all expected notifications',
		sent: expectedTexts,
		problems: [],
	},
	{
		name: 'fails at once when Masakari is notified of another host',
		sent: [...expectedTexts, unexpectedText],
		problems: [`Masakari: unexpected notification: ${unexpectedText}`],
		violation: `Masakari received an unexpected notification: ${unexpectedText}`,
	},
	{
		name: 'fails at its end when Masakari was not notified of the return',
		sent: ['STOPPED compute-2'],
		problems: ['Masakari: missing notification: STARTED compute-2'],
	},
	{
		name: 'fails at its end when Masakari received no notification',
		sent: [],
		problems: expectedTexts.map((text) => `Masakari: missing notification: ${text}`),
	},
]) {
	test(`the demo ${name}`, async (t) => {
		assert.deepEqual(await postAndCompare(t, expectedTexts, sent), { problems, violation });
	});
}

test('the demo fails when Masakari refused a second notification for one failure', async (t) => {
	const [stopped = ''] = expectedTexts;
	const { problems } = await postAndCompare(t, [stopped], [stopped, stopped]);
	assert.equal(problems.length, 1);
	assert.match(problems[0] ?? '', /^Masakari: answered 409: .*"event":"STOPPED"/);
});
