/** Tests hosts that have several compute services. The checklist's test has the wrong names. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkMasakari } from '#checks/masakari/check.ts';
import { findMissingHosts } from '#cli/configure/segment-names.ts';
import { refreshHeartbeats } from '#core/observe/observe.ts';
import { openCheckedCloud, serviceOf } from '#test/support/memory/checked-cloud.ts';

async function openRenamedCloud(listed: string) {
	const cloud = await openCheckedCloud();
	cloud.segment[0] = listed;
	cloud.services.splice(0, 1, serviceOf('n1', false), serviceOf('n1.org'));
	cloud.withVms = new Set(['n1.org']);
	const check = async () => {
		const config = { kvPrefix: 'hostmonitor', autoReturnToService: false };
		return (await checkMasakari(cloud.operator(), config, () => null)).findings?.map(
			({ code }) => code,
		);
	};
	const crash = () => cloud.services.splice(1, 1, serviceOf('n1.org', false));
	return { cloud, check, crash };
}

test("heartbeats and forced_down are those of the segment's service, also while it is down", async () => {
	const { cloud, check, crash } = await openRenamedCloud('n1.org');
	assert.deepEqual(await check(), []);
	crash();
	assert.deepEqual(await check(), []);
	const { services } = await refreshHeartbeats(cloud.operator());
	assert.equal(services?.ok && services.byHost.get('n1')?.host, 'n1.org');
});

test('the check reports an old name until the segment is corrected', async () => {
	const { cloud, check, crash } = await openRenamedCloud('n1');
	cloud.withVms.clear();
	assert.deepEqual(await check(), ['segment-name-wrong']);
	crash();
	assert.deepEqual(await check(), ['segment-name-wrong']);
	cloud.segment[0] = 'n1.org';
	assert.deepEqual(await check(), []);
});

/** The arguments, the segment, Nova's services with `+` if up, and the hosts that are added. */
for (const [what, args, segment, services, missing, warnings] of [
	['the full name that runs', 'n1', '', 'n1 n1.org+', ['n1.org'], 0],
	['the short name that runs', 'n1.org', '', 'n1+ n1.org', ['n1'], 0],
	['the domain that runs', 'n1', '', 'n1.old n1.new+', ['n1.new'], 0],
	['a host that is down', 'n1', '', 'n1', ['n1'], 0],
	['two machines that are both named', 'n1 n1.org', '', 'n1 n1.org+', ['n1', 'n1.org'], 0],
	['nothing, but warns, if the segment has the old name', 'n1', 'n1', 'n1 n1.org+', [], 1],
	['nothing if the segment has the name that runs', 'n1', 'n1.org', 'n1 n1.org+', [], 0],
] as const) {
	test(`protect adds ${what}`, async () => {
		const listed = services
			.split(' ')
			.map((one) => serviceOf(one.replace('+', ''), one.endsWith('+')));
		const result = await findMissingHosts(
			args.split(' '),
			segment ? [segment] : [],
			async () => listed,
		);
		assert.deepEqual([result.missing, result.warnings.length], [missing, warnings]);
	});
}
