/**
 * `hostmonitor explain`: shows why a host is or is not recovered, and the timeline of its last
 * outages.
 */

import { nameInNova } from '../../../handlers/lib/decide/gates/disks.ts';
import { gates } from '../../../handlers/lib/decide/gates/gates.ts';
import { answeringOldAddress } from '../../../handlers/lib/decide/host/address.ts';
import { evaluateHost } from '../../../handlers/lib/decide/host/evaluate.ts';
import { gracePeriodMs, hostGracePeriodMs } from '../../../handlers/lib/decide/host/outage.ts';
import { hasRecoverOverride } from '../../../handlers/lib/decide/host/recover-override.ts';
import { emptyState, lastOutageStart } from '../../../handlers/lib/decide/host/state.ts';
import { otherViews, votesOnRecovery } from '../../../handlers/lib/decide/host/vote.ts';
import { holdsOn, type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { suggestedMasakariWaitSeconds } from '../../../handlers/lib/decide/recovery/vms.ts';
import { vectorAfterCrash, type WhatIf, whatIf } from '../../../handlers/lib/decide/what-if.ts';
import { UsageError } from '../../../handlers/lib/errors.ts';
import { textWithCode } from '../../../handlers/lib/messages/findings.ts';
import {
	causeText,
	openGateText,
	remedyFor,
	whatIfCauseText,
} from '../../../handlers/lib/messages/holds.ts';
import { masakariWaitAdvice, vmRecoveryText } from '../../../handlers/lib/messages/hosts.ts';
import {
	diskLossNote,
	fixes,
	healthText,
	networksText,
	timeText,
} from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { type Health, isUpNowhere, type Vector } from '../../../handlers/lib/model/health.ts';
import { gateNames } from '../../../handlers/lib/model/hold.ts';
import type {
	ClosedIncident,
	CommandRecord,
	HeldOutage,
	Incident,
} from '../../../handlers/lib/model/incident.ts';
import { hostOfRecord } from '../../../handlers/lib/model/incident.ts';
import type { HostState } from '../../../handlers/lib/model/kv.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { HostFacts, PlanContext, Stored, World } from '../../../handlers/lib/model/world.ts';
import { observeWithMasakari, readVmsIntoWorld } from '../../../handlers/lib/observe.ts';
import { remedyFactsOf } from '../../../handlers/lib/report/host-findings.ts';
import { notifierFaults } from '../../../handlers/lib/report/masakari-check.ts';
import {
	decidePipelineFindings,
	isAboutUnrecoveredHost,
} from '../../../handlers/lib/report/pipeline-check.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, requireOneArgument } from '../cli/command.ts';
import { knownHosts, resolveOneHost } from '../cli/host-arguments.ts';
import { masakariFindings, type OperatorContext } from '../cli/operator.ts';
import { durationText, sectionText, tableText } from '../cli/tables.ts';
import { placementsText } from './capacity.ts';

const healths: readonly Health[] = ['up', 'down', 'left', 'unknown'];

/**
 * Parses arguments of the form `network=health`. Networks may be typed in any case, and are
 * returned as the configuration spells them.
 */
export function parseHealthVector(args: readonly string[], { networks }: Settings): Vector {
	const pairs = args.map((arg): [string, Health] => {
		const [name = '', value = ''] = arg.split('=');
		const network = networks.find((candidate) => candidate.toLowerCase() === name.toLowerCase());
		if (network === undefined) {
			throw new UsageError(`--if ${arg}: expected NETWORK=HEALTH, one of ${networks.join(', ')}`);
		}
		const health = healths.find((candidate) => candidate === value);
		if (health === undefined) {
			throw new UsageError(`--if ${arg}: expected ${network}= one of ${healths.join(', ')}`);
		}
		return [network, health];
	});
	return Object.fromEntries(pairs);
}

/**
 * Explains the gate `outvoted` for a host that an earlier gate also holds. Usually the other
 * controllers vote no because that same gate holds the host there, which is no disagreement.
 */
function outvotedText(
	host: string,
	defaultText: string,
	firstGate: string,
	context: PlanContext,
): string {
	const isHeldBySameGate = otherViews(context).every(
		([, { hosts }]) => hosts[host]?.held[firstGate] !== undefined,
	);
	return isHeldBySameGate ? 'the other controllers hold it for the same reason' : defaultText;
}

/** Returns a table of all gates in their order, each with the reason why it is open or closed. */
function gatesText(
	{ facts, holds, context }: WhatIf,
	{ isHypothetical }: { readonly isHypothetical: boolean },
): string {
	const { host } = facts;
	const hasOverride = hasRecoverOverride(context, host);
	const closedLabel = isHypothetical ? 'WOULD HOLD' : 'HOLDS';
	const firstGate = holds[0]?.gate ?? '';
	const masakari = context.masakari?.ok ? context.masakari : null;
	const openGateFacts = {
		voters: votesOnRecovery(host, context).yes,
		offsetMs: masakari?.offsetMs ?? null,
		segment: masakari?.hosts.get(host)?.segment,
	};
	const rows = gateNames.flatMap((gate) => {
		const { isOpenedByRecover } = gates[gate];
		const hold = holds.find((candidate) => candidate.gate === gate);
		if (hold === undefined) {
			const isOverridden = isOpenedByRecover && hasOverride;
			return [
				[
					gate,
					'ok',
					isOverridden ? 'overridden by hostmonitor recover' : openGateText(gate, openGateFacts),
				],
			];
		}
		if (gate === 'outvoted' && firstGate !== gate) {
			return [[gate, closedLabel, outvotedText(host, causeText(hold), firstGate, context)]];
		}
		if (isHypothetical && isOpenedByRecover) return [[gate, closedLabel, whatIfCauseText(hold)]];
		const { text } = remedyFor({ ...remedyFactsOf(facts, context), dead: !isHypothetical }, hold);
		return [[gate, closedLabel, causeText(hold)], ...(text ? [['', '', text]] : [])];
	});
	return tableText(rows);
}

/**
 * Describes the outcome for a host, followed by its gates. `ifNotHeld` is the outcome if no gate
 * holds it. `hostmonitor recover` is never suggested for a hypothetical failure.
 */
function outcomeText(
	evaluation: WhatIf,
	ifNotHeld: string,
	{ isHypothetical = true } = {},
): string {
	const { name, verdict, vector } = evaluation.facts;
	if (verdict === 'none')
		return 'not evacuated, because the matrix prescribes no recovery for this.';
	if (verdict === 'undecided') {
		const unknown = Object.keys(vector).filter((network) => vector[network] === 'unknown');
		const reason =
			unknown.length > 0
				? `its state on ${networksText(unknown)} is unknown`
				: 'a Consul node with another name has its address';
		const mayBeRunning =
			!isUpNowhere(vector) || answeringOldAddress(evaluation.facts, evaluation.context);
		const advice =
			isHypothetical || mayBeRunning
				? ''
				: ` Only if it is powered off${diskLossNote}, run: ${fixes.recover({ name })}`;
		return `not evacuated, because ${reason}.${advice}`;
	}
	const isHeld = evaluation.holds.length > 0;
	return `${isHeld ? 'not evacuated, because a safety rule holds it.' : ifNotHeld}\n${gatesText(evaluation, { isHypothetical })}`;
}

/** Describes the host's current health, and for how long it has been failed. */
function currentHealthText(
	{ name, vector, upDespiteConsul, verdict }: HostFacts,
	state: HostState,
	{ uptime }: World,
) {
	const outageStart = lastOutageStart(state);
	const hasFailed = verdict === 'recovery' && outageStart !== null;
	const since = hasFailed ? ` It failed ${Math.round(uptime - outageStart)} s ago.` : '';
	return `${name}: ${healthText(vector, upDespiteConsul)}.${since}`;
}

/**
 * Describes the decision about a host. A failed host is described as it is, and a healthy one as if
 * it crashed now. With `assumedHealth`, it is described as if its networks had that health.
 * `faults` are the findings that keep this controller from notifying Masakari.
 */
export function decisionText(
	host: string,
	assumedHealth: Vector,
	currentPlan: Plan,
	faults: readonly Finding[] = [],
	kvPrefix?: string,
): string {
	const { world, view } = currentPlan;
	const facts = evaluateHost(host, world);
	const state = view.hosts[host] ?? emptyState;
	const context = { ...world, states: new Map(Object.entries(view.hosts)) };
	const healthLine = currentHealthText(facts, state, world);
	const { incident } = facts;
	const evacuatedAfterText = (ms: number) =>
		`evacuated after a grace period of ${durationText(ms)}.`;
	const recoveredAfterText = (assumed: Vector) =>
		evacuatedAfterText(gracePeriodMs({ ...facts.vector, ...assumed }, world.settings));
	if (Object.keys(assumedHealth).length > 0) {
		const outcome = outcomeText(
			whatIf(host, assumedHealth, context),
			recoveredAfterText(assumedHealth),
		);
		return `${healthLine}\nWith ${healthText(assumedHealth)}: ${outcome}`;
	}
	if (incident?.state === 'notified') {
		const { masakari_status = 'new', uuid } = incident;
		return `${healthLine}\nMasakari has been notified. Status of the recovery: ${masakari_status} (${uuid}).`;
	}
	if (facts.verdict === 'none') {
		const crashVector = vectorAfterCrash(host, world);
		const unprotected = decideProtection(currentPlan, faults, kvPrefix).get(host);
		const outcome = unprotected
			? `not evacuated. ${textWithCode(unprotected)}`
			: recoveredAfterText(crashVector);
		return `${healthLine}\nIf it failed now: ${outcomeText(whatIf(host, crashVector, context), outcome)}`;
	}
	const finding = decidePipelineFindings(currentPlan).find(
		(found) => found.host === host && isAboutUnrecoveredHost(found),
	);
	const outcome = finding
		? textWithCode(finding)
		: evacuatedAfterText(hostGracePeriodMs(facts, world));
	return `${healthLine}\nNow: ${outcomeText({ facts, holds: holdsOn(host, currentPlan), context }, outcome, { isHypothetical: false })}`;
}

type TimelineEvent = readonly [at: number | undefined, text: string];

const statementEvent = (action: string, statement: CommandRecord | undefined): TimelineEvent => [
	statement?.at,
	`${action} by ${statement?.who}${statement?.why ? `: ${statement.why}` : ''}`,
];

/**
 * Returns the events of one outage that its KV record contains. Times are wall-clock milliseconds,
 * and undefined for events that did not happen.
 */
function timelineOf(record: Incident | ClosedIncident | HeldOutage): TimelineEvent[] {
	if (!('attempt' in record)) {
		const gatesThatHeld = Object.entries(record.held).map(
			([gate, why]) => `${why} [held-by-${gate}]`,
		);
		return [
			[record.fell_at, `failed, and not evacuated: ${gatesThatHeld.join('; ')}`],
			[record.closed_at, 'up again'],
		];
	}
	const { fencing, nova, vms, attempt, masakari_status, uuid } = record;
	const attemptText = attempt.number > 1 ? `, attempt ${attempt.number}` : '';
	const lastAttemptAt = attempt.number > 0 ? attempt.committed_at : undefined;
	return [
		[record.seen_at, 'last seen up'],
		[record.fell_at, record.outages ? `down on ${Object.keys(record.outages).join(', ')}` : 'down'],
		[record.opened_at, `failure confirmed: ${healthText(record.vector)}`],
		statementEvent('recovery requested', record.recover),
		// The force-down step starts only after a proof of power-off, so its start dates an earlier
		// proof. The time of that proof is otherwise lost, because an expired proof is replaced by a
		// new power-off.
		[
			nova && nova.since < (fencing?.off_at ?? 0) ? nova.since : undefined,
			'found to be powered off',
		],
		[fencing?.off_at, 'power-off requested'],
		[
			fencing?.proven_at,
			fencing?.readings === 0 && record.recover
				? 'declared to be off by the operator'
				: 'confirmed to be off by its BMC',
		],
		[nova?.down_at, 'forced down in Nova'],
		record.notified_at === undefined
			? [
					lastAttemptAt,
					`notification not accepted by Masakari${attemptText}: ${attempt.error ?? 'no answer'}`,
				]
			: [record.notified_at, `notification accepted by Masakari${attemptText} (${uuid})`],
		[vms?.first_at, 'the first VM runs again'],
		[vms?.last_at, vms ? vmRecoveryText(vms) : ''],
		[record.status_at, `evacuation status: ${masakari_status}`],
		statementEvent('acknowledged', record.acknowledged),
		statementEvent('forgotten', record.forgotten),
		'closed_at' in record
			? [record.closed_at, record.reason === 'returned' ? 'up again' : 'incident closed']
			: [undefined, ''],
		['closed_at' in record ? record.served_at : undefined, 'returned to service'],
	];
}

/**
 * Returns the timelines of a host's last three outages, newest first. Each event shows the seconds
 * since its outage began.
 */
export function outagesText(host: string, { history, held, incidents }: Stored): string {
	const past = [...Object.entries(history), ...Object.entries(held)];
	const ofHost = past.flatMap(([key, { value }]) =>
		hostOfRecord(key, value) === host ? [value] : [],
	);
	const newestFirst = ofHost.sort((a, b) => b.closed_at - a.closed_at);
	const openIncident = incidents[host]?.value;
	const outages = [...(openIncident ? [openIncident] : []), ...newestFirst]
		.slice(0, 3)
		.map((record) => {
			const events = timelineOf(record).flatMap(([at, text]) =>
				at === undefined ? [] : [{ at, text }],
			);
			events.sort((a, b) => a.at - b.at);
			const [first] = events;
			const rows = events.map(({ at, text }) => {
				return [`+${Math.round((at - (first?.at ?? at)) / 1000)} s`, text];
			});
			const sufficientWaitSeconds =
				'attempt' in record ? suggestedMasakariWaitSeconds(record) : null;
			const advice =
				sufficientWaitSeconds === null ? null : masakariWaitAdvice(sufficientWaitSeconds);
			return `${timeText(first?.at ?? 0)}\n${tableText(rows)}${advice ? `\n  ${advice}` : ''}`;
		});
	return outages.join('\n');
}

/**
 * Forecasts what a recovery would do to a host's VMs. Returns nothing once Masakari has been
 * notified, because the timeline then shows the real result.
 */
async function readPlacementsText(
	host: string,
	world: World,
	{ diagnostics, config }: OperatorContext,
): Promise<string[]> {
	const name = nameInNova(host, world);
	if (!name || world.stored.incidents[host]?.value.state === 'notified') return [];
	const reading = await diagnostics?.readCapacity(name);
	return reading ? [placementsText(name, reading, config.vmDisks)] : [];
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		if: { type: 'string', multiple: true },
	});
	const name = requireOneArgument(positionals, 'HOST');
	const operator = await call.open(call, values);
	const assumedHealth = parseHealthVector(values.if ?? [], operator.settings);
	const world = await observeWithMasakari(operator);
	const faults = notifierFaults(masakariFindings(world, operator));
	const host = resolveOneHost(name, knownHosts(world));
	const [currentPlan, placements] = await Promise.all([
		readVmsIntoWorld(world, operator, world.vms, [host]).then(plan),
		readPlacementsText(host, world, operator),
	]);
	const outages = sectionText('Last outages:', outagesText(host, currentPlan.world.stored));
	const decision = decisionText(host, assumedHealth, currentPlan, faults, operator.config.kvPrefix);
	return { text: [decision, ...placements, ...outages].join('\n\n') };
}

/** Shows why a host is or is not recovered. */
export const explain: Command = {
	usage: ['HOST [--if NETWORK=HEALTH]...'],
	summary: 'show why a host is or is not evacuated, and its last outages',
	help: [
		'Lists each safety rule, and whether it holds the host, that is, prevents its evacuation. For a',
		'healthy host it shows what would happen if it failed now. It also queries Nova, and names each VM',
		'that would not run again. It changes nothing.',
		'',
		'  --if NETWORK=HEALTH  assume this state on that network: up, down, left or unknown',
	].join('\n'),
	run,
};
