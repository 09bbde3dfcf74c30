/** What `status` and `hosts` read, so that the two agree. */

import {
	unmonitoredFindings,
	wrongNameFindings,
} from '#checks/report/findings/protection/coverage.ts';
import { inModeOfCloud } from '#checks/report/status/what-if.ts';
import type { World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import {
	checkWarningFindings,
	criticalCheckFindings,
	partialBmcFindings,
} from '../cli/controller-checks.ts';
import { masakariFindings, type OperatorContext, observeAsCommand } from '../cli/operator.ts';

/** Nova is asked for the VMs of so many hosts. More have lost a switch, and share one finding. */
const maxListedHosts = 8;

/** Adds the VMs of the hosts that run without a network, which no cycle reads. An operator may have moved them away. */
async function withVmsOfCutOffHosts<W extends World>(
	world: W,
	{ nova }: OperatorContext,
): Promise<W> {
	const snapshots = Object.values(world.snapshots);
	const lost = snapshots.flatMap(({ down, left }) => [...Object.keys(down), ...Object.keys(left)]);
	const cutOff = [...new Set(lost)].filter((host) =>
		snapshots.some(({ up }) => up[host] !== undefined),
	);
	if (!nova || cutOff.length === 0 || cutOff.length > maxListedHosts) return world;
	const services = world.services ?? (await readServices(nova, world));
	if (!services.ok) return world;
	const lists = await Promise.all(
		cutOff.map(async (host) => {
			// Nova lists no VM of a host whose cell is down, and then lacks its service too.
			const service = services.byHost.get(host);
			const vms = service && (await nova.readVms(service.host));
			return vms?.ok ? [[host, vms] as const] : [];
		}),
	);
	return { ...world, services, vms: new Map([...lists.flat(), ...(world.vms ?? [])]) };
}

/**
 * Nova's services show a host that a drain has left disabled. `observeAsCommand` lacks them if its listing has
 * failed, and in a simulation, which has no `diagnostics`.
 */
async function withServicesAfterDrain<W extends World>(
	world: W,
	{ nova }: OperatorContext,
): Promise<W> {
	const drains = Object.values(world.stored.annotations.drains);
	if (!nova || world.services || drains.every(({ value }) => value.ended_at)) return world;
	const services = await readServices(nova, world);
	return services.ok ? { ...world, services } : world;
}

/**
 * Observes the world, and collects the findings that the plan does not contain: about Masakari,
 * Nova's hosts and the controllers' checks.
 */
export async function observeWithFindings(operator: OperatorContext) {
	const [{ world, nova, checks }, events = []] = await Promise.all([
		observeAsCommand(operator),
		operator.diagnostics?.findMissingEventsCheck(),
	]);
	const findings = [...masakariFindings(world, operator), ...events];
	// If Masakari is unreadable, Nova most likely fails with the same error, so it is not repeated.
	if (world.masakari.ok) {
		findings.push(
			...wrongNameFindings(world.stored),
			...unmonitoredFindings(world, world.masakari, nova.services),
			...nova.findings,
		);
	}
	const ofChecks = [
		...criticalCheckFindings(checks, findings),
		...checkWarningFindings(checks, findings),
		...partialBmcFindings(world),
	];
	return {
		world: inModeOfCloud(
			await withVmsOfCutOffHosts(await withServicesAfterDrain(world, operator), operator),
		),
		checks,
		findings: [...findings, ...ofChecks],
	};
}
