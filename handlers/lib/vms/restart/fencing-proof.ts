/**
 * Finds out whether a failed host is fenced at this moment. The proof in its incident may be hours
 * old, and somebody may have switched the host on or lifted its block since.
 */

import { sleepUntilNextReading } from '../../act/fencing/fencing-round.ts';
import type { Context } from '../../context.ts';
import { hasConfirmedBlock, isBeingLifted } from '../../decide/fencing/block.ts';
import { hostIpIn, isDownForBlock } from '../../decide/fencing/block-address.ts';
import { gates } from '../../decide/gates/gates.ts';
import { addressChanges, answeringOldAddress } from '../../decide/host/address.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { isComputeAlive, isHeartbeat, readingOf } from '../../decide/host/heartbeats.ts';
import { acceptsConnections } from '../../decide/host/outage.ts';
import { networksUpElsewhere } from '../../decide/host/vote.ts';
import { contextOf, plan } from '../../decide/plan.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import { causeText } from '../../messages/hold-causes.ts';
import { networksText } from '../../messages/text.ts';
import { stillSendsHeartbeats } from '../../model/incident.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { PowerReading } from '../../model/power.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';

/** `running`: the host shows a sign of life, so that `--is-off` is refused too. */
export type FencingProof =
	| { readonly kind: 'off' | 'blocked' | 'declared-off' }
	| { readonly kind: 'running' | 'unproven'; readonly why: string };

export const isProven = (proof: FencingProof | undefined): boolean =>
	proof !== undefined && !('why' in proof);

export interface FencingEvidence {
	/** What Consul or a probe shows of its life. */
	readonly signOfLife: string | null;
	/** Null if Nova does not show its service. */
	readonly sendsHeartbeats: boolean | null;
	/** Ceph has just listed the block of this outage. */
	readonly isBlocked: boolean;
	/** `off` only after as many readings as a proof needs. Null without fencing. */
	readonly power: PowerReading | null;
	/** Why a reading of `off` from its BMC proves nothing. */
	readonly bmcDoubt: string | null;
	readonly isDeclaredOff: boolean;
}

/** The rules of I10. A blocked host may have power and send heartbeats: its VMs cannot write. */
export function decideFencingProof(evidence: FencingEvidence): FencingProof {
	const { signOfLife, sendsHeartbeats, isBlocked, power, bmcDoubt, isDeclaredOff } = evidence;
	if (signOfLife) return { kind: 'running', why: signOfLife };
	if (isBlocked && !isDeclaredOff) return { kind: 'blocked' };
	if (sendsHeartbeats) return { kind: 'running', why: 'Nova has it up, or gets its heartbeats' };
	if (sendsHeartbeats === null) return { kind: 'unproven', why: 'Nova does not show its service' };
	if (power?.kind === 'on') return { kind: 'running', why: 'its BMC reports power on' };
	if (isDeclaredOff) return { kind: 'declared-off' };
	if (power === null) return { kind: 'unproven', why: 'fencing is disabled' };
	if (bmcDoubt) return { kind: 'unproven', why: `its BMC proves nothing: ${bmcDoubt}` };
	if (power.kind === 'off') return { kind: 'off' };
	return { kind: 'unproven', why: `its BMC cannot be read: ${power.error}` };
}

function signOfLifeOf(facts: HostFacts, context: PlanContext): string | null {
	const { vector } = facts;
	const upHere = Object.keys(vector).filter((network) => vector[network] === 'up');
	const up = [...upHere, ...networksUpElsewhere(facts, context)];
	if (up.length > 0) return `it is up on ${networksText(up)}`;
	const answering = gates.alive.check(facts, context);
	return answering && causeText(answering);
}

function bmcDoubtOf(facts: HostFacts, context: PlanContext): string | null {
	const { host, incident } = facts;
	const hold = gates.power.check(facts, context);
	if (hold) return causeText(hold);
	const hasRunWhileOff =
		context.stored.annotations['early-return'][host]?.value.doubt ||
		(incident && stillSendsHeartbeats(incident));
	if (hasRunWhileOff) return 'the host went on running after it had reported off';
	return acceptsConnections(host, context) || answeringOldAddress(facts, context)
		? "the host's address still answers"
		: null;
}

/** Three times Nova's default `service_down_time`. */
const untrackedSilenceMs = 180_000;

/** Nova shows a forced-down service as down, so only the date of its last heartbeat tells. */
function hasHeartbeats(host: string, service: ComputeService, world: World): boolean {
	const tracked = world.heartbeats.get(host);
	if (isComputeAlive(service, tracked)) return true;
	if (tracked) return isHeartbeat(tracked, readingOf(service));
	return service.isForcedDown && world.now - (service.updatedAt ?? 0) < untrackedSilenceMs;
}

async function isBlockedNow(facts: HostFacts, world: World, { ceph }: Context): Promise<boolean> {
	const { host } = facts;
	const { stored, snapshots, settings, now } = world;
	const block = stored.annotations.blocked[host]?.value;
	if (!block || !hasConfirmedBlock(facts, stored) || isBeingLifted(block, now)) return false;
	const isItsAddress =
		block.address === hostIpIn(snapshots[settings.fencing.block ?? ''], host) &&
		addressChanges(host, world).length === 0;
	const listed = isItsAddress && isDownForBlock(facts, world) ? await ceph?.('blocks') : undefined;
	return listed?.ok === true && listed.addresses.includes(block.address);
}

/** Reads a BMC as often as a proof needs, or until a reading is not `off`. */
async function readPower(host: string, context: Context): Promise<PowerReading | null> {
	const { settings, clock, fence } = context;
	if (settings.fencing.mode === 'none') return null;
	for (let left = settings.fencing.readings - 1; ; left--) {
		const readAt = clock.uptime();
		const reading = await fence.readPower(host, 2 * settings.fencing.timeoutMs);
		if (left <= 0 || reading.kind !== 'off') return reading;
		await sleepUntilNextReading(context, readAt);
	}
}

/** `name` is the host's name in Nova. Nova is read first, because a slow answer would age the rest. */
export async function readFencingProof(
	{ host, name }: Pick<HostFacts, 'host' | 'name'>,
	context: Context & { readonly nova: Nova; readonly isDeclaredOff: boolean },
): Promise<FencingProof> {
	const { isDeclaredOff } = context;
	const before = await observe(context);
	const service = await context.nova.readService(name);
	const world = contextOf(plan(await observe(context, before)));
	const facts = evaluateHost(host, world);
	const signOfLife = signOfLifeOf(facts, world);
	const isBlocked = !signOfLife && !isDeclaredOff && (await isBlockedNow(facts, world, context));
	return decideFencingProof({
		signOfLife,
		sendsHeartbeats:
			service.ok && service.value ? hasHeartbeats(host, service.value, before) : null,
		isBlocked,
		power: signOfLife || isBlocked ? null : await readPower(host, context),
		bmcDoubt: bmcDoubtOf(facts, world),
		isDeclaredOff,
	});
}
