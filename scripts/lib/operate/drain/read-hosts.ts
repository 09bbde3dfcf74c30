/** Reads what `decide/obstacles.ts` needs: each host's report, and its service in Nova. */

import { linkFindings } from '#checks/report/findings/hosts/link-findings.ts';
import { hostReportsOf } from '#checks/report/status/host-report.ts';
import { MasakariError } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { plan } from '#core/decide/plan.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import type { NovaResult } from '#core/io/openstack/nova-result.ts';
import { missingNetworksOf, type World } from '#core/model/world.ts';
import { servicesOfHosts } from '#core/observe/nova.ts';
import { observe } from '#core/observe/observe.ts';
import type { ComputeHosts } from './decide/obstacles.ts';

/** Such an answer of Nova will not change, and is not waited out. */
export class NovaRefusal extends MasakariError {}

/** Returns the value of an answer of Nova, or throws. */
export function answerOf<T>(result: NovaResult<T>): T {
	if (result.ok) return result.value;
	const isRefusal = [400, 401, 403].includes(result.status ?? 500);
	throw new (isRefusal ? NovaRefusal : MasakariError)(result.error);
}

export async function readComputeHosts(
	context: Context,
	nova: Nova,
): Promise<ComputeHosts & { readonly world: World }> {
	const [observed, listed] = await Promise.all([observe(context), nova.readServices()]);
	const planned = plan(observed);
	const { world } = planned;
	const reportOn = hostReportsOf(planned, linkFindings(planned));
	const services = servicesOfHosts(answerOf(listed), world);
	const hosts = [...(services.ok ? services.byHost : [])].map(([host, service]) => {
		const report = reportOn(host);
		return [host, { report, service, missing: missingNetworksOf(report.facts, world) }] as const;
	});
	const { storagePaths, heartbeatNetwork } = world.settings;
	return { world, byHost: new Map(hosts), storagePaths, heartbeatNetwork };
}
