/** The check of `validate --online` that lists Cinder's pools. A failure is a note, which the checklist judges. */

import type { Note } from '#checks/report/status/notes.ts';
import { openConfiguredAuthorize } from '#core/io/openstack/authorize.ts';
import { readPools } from '#core/io/openstack/cinder-client.ts';
import { reasons } from '#core/messages/reasons.ts';
import { countText } from '#core/messages/text.ts';
import { isListed } from '#core/model/cinder.ts';
import { needsPools } from '#core/model/settings.ts';
import type { Run } from '#core/process/run.ts';
import type { Config } from '#core/schema/files/config.ts';
import { type CheckResult, emptyResult, passedResult } from './preflight.ts';

export async function checkPools(
	config: Config,
	{ env, signal }: Pick<Run, 'env' | 'signal'>,
): Promise<CheckResult & { readonly notes?: readonly Note[]; readonly poolsError?: string }> {
	const authorize = openConfiguredAuthorize(config, env, { signal }, { useCache: false });
	if (!authorize || !needsPools(config.settings)) return emptyResult;
	// The check of Masakari reports a Keystone that gives no token.
	if (!(await authorize().catch(() => null))) return emptyResult;
	const reading = await readPools(authorize, signal);
	if (reading.ok && reading.pools === null) return emptyResult;
	const pools = (reading.ok && reading.pools?.filter(isListed)) || [];
	if (reading.ok && pools.length > 0) {
		const passed = passedResult(`Cinder: lists ${countText(pools.length, 'pool')}`);
		if (reading.servicesError === undefined) return passed;
		const text = `A backend that is down, disabled or frozen may go unnoticed (${reading.servicesError}). Next: after a 401, renew the credential with the playbook or hostmonitor protect --keys`;
		return { ...passed, notes: [{ code: 'pools-unlisted', text }] };
	}
	const poolsError = reading.ok ? reasons.noPoolListed : reading.error;
	const text = `Cinder's pools cannot be listed now, so a new backend would go unnoticed (${poolsError})`;
	return { ...emptyResult, notes: [{ code: 'pools-unlisted', text }], poolsError };
}
