/** Decides whether `hostmonitor fence --test` may power a host off. It is pure. */

import { quorumLossWithout } from '#core/decide/gates/quorum.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { awaitsNotification } from '#core/decide/host/state.ts';
import {
	countText,
	healthText,
	nameListText,
	overrideText,
	shellQuote,
	vmNamesText,
} from '#core/messages/text.ts';
import { maintenancesIn } from '#core/model/maintenances.ts';
import type { ComputeService, Vm } from '#core/model/openstack.ts';
import type { PowerReading } from '#core/model/power.ts';
import { isInForce, type World } from '#core/model/world.ts';
import { isOperatorsMaintenance, maintenanceMs, pauseName } from './holds.ts';

/** What Nova shows of a host, or why it could not be read. */
export type HostInNova =
	| { readonly ok: true; readonly service: ComputeService; readonly vms: readonly Vm[] }
	| { readonly ok: false; readonly error: string };

export interface TestFacts {
	readonly host: string;
	readonly world: World;
	readonly nova: HostInNova;
	/** Null if fencing is disabled. */
	readonly power: PowerReading | null;
	/** Why its entry in fencing.yaml can only read the power, as may be intended with `verify`. */
	readonly powerOffObstacle: string | undefined;
}

export function isUpEverywhere(host: string, world: World): boolean {
	const { vector, upDespiteConsul } = evaluateHost(host, world);
	return upDespiteConsul.length === 0 && Object.values(vector).every((health) => health === 'up');
}

function* hostRefusals({ host, world, power, powerOffObstacle }: TestFacts): Generator<string> {
	if (world.settings.fencing.mode === 'none')
		yield 'fencing.mode is none, so hostmonitor uses no BMC. See docs/fencing.md';
	if (powerOffObstacle !== undefined) yield `hostmonitor cannot power it off: ${powerOffObstacle}`;
	if (host === world.self)
		yield 'it is this controller, which could not switch itself on again. Run the test on another controller';
	if (!isUpEverywhere(host, world)) {
		const { vector, upDespiteConsul } = evaluateHost(host, world);
		const health = healthText(vector, upDespiteConsul);
		yield `it is not up on every network (${health}), so the test could not tell whether the power-off hits it`;
	} else if (power?.kind === 'off') {
		yield 'its BMC reports off although it is up, so that BMC belongs to another machine. Correct its entry in fencing.yaml';
	}
	if (power?.kind === 'error') yield `its BMC cannot be read: ${power.error}`;
}

function* novaRefusals({ nova }: TestFacts): Generator<string> {
	if (!nova.ok) {
		yield `Nova cannot show that it is disabled and has no VMs: ${nova.error}`;
		return;
	}
	const { service, vms } = nova;
	if (service.isEnabled)
		yield `it is enabled in Nova, and may get VMs. Run: openstack compute service set --disable ${shellQuote(service.host)} nova-compute`;
	if (vms.length > 0)
		yield `it has ${countText(vms.length, 'VM')}: ${vmNamesText(vms.map(({ name }) => name))}. Migrate all VMs first`;
}

/**
 * Refuses a power-off that would cost any network its Consul quorum, because no host failure could
 * be detected there. A recovery applies this rule only to the hub (I11).
 */
function* quorumRefusals({ host, world }: TestFacts): Generator<string> {
	for (const network of world.settings.networks) {
		const loss = quorumLossWithout(host, world.reads[network]);
		if (loss)
			yield `without it only ${loss.remaining} of ${loss.servers} Consul servers of ${network} would run, which is no quorum`;
	}
}

function* holdRefusals({ host, world }: TestFacts): Generator<string> {
	const { stored, now } = world;
	const recovering = Object.keys(stored.incidents).filter(
		(other) => other === host || awaitsNotification(world, other),
	);
	if (recovering.length > 0)
		yield `a recovery is in progress, which the test would disturb: ${nameListText(recovering)}. To follow it, run: hostmonitor status`;
	const pause = stored.paused?.value.pauses[pauseName];
	if (pause && isInForce(pause, now))
		yield `another test is running, by ${overrideText(pause)}. If it was interrupted, run: hostmonitor resume ${pauseName}`;
	const maintenance = maintenancesIn(stored.maintenance[host]?.value).find((one) =>
		isOperatorsMaintenance(one, now),
	);
	if (maintenance && !isInForce(maintenance, now + maintenanceMs))
		yield `its maintenance may expire during the test, which would raise an alert. Extend it to more than ${maintenanceMs / 60_000} minutes, or clear it`;
}

/** Returns every reason not to test the host. */
export const decideRefusals = (facts: TestFacts): string[] =>
	[hostRefusals, novaRefusals, quorumRefusals, holdRefusals].flatMap((rule) => [...rule(facts)]);
