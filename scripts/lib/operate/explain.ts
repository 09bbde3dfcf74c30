/** `hostmonitor explain`: why a host is recovered, or not, and what became of its last outages. */

import { nameInNova } from '../../../handlers/lib/decide/gates/disks.ts';
import { gates } from '../../../handlers/lib/decide/gates/gates.ts';
import { answeringAddress } from '../../../handlers/lib/decide/host/address.ts';
import { evaluateHost } from '../../../handlers/lib/decide/host/evaluate.ts';
import { gracePeriodMs } from '../../../handlers/lib/decide/host/outage.ts';
import { hasRecoverOverride } from '../../../handlers/lib/decide/host/recover-override.ts';
import { emptyState, lastOutageStart } from '../../../handlers/lib/decide/host/state.ts';
import { otherViews, votesOnRecovery } from '../../../handlers/lib/decide/host/vote.ts';
import { holdsOn, type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { enoughWaitSeconds } from '../../../handlers/lib/decide/recovery/vms.ts';
import { vectorAfterCrash, type WhatIf, whatIf } from '../../../handlers/lib/decide/what-if.ts';
import { UsageError } from '../../../handlers/lib/errors.ts';
import { codedText } from '../../../handlers/lib/messages/findings.ts';
import { holdText, openText, wayOutOf, whatIfText } from '../../../handlers/lib/messages/holds.ts';
import { vmsText, waitAdvice } from '../../../handlers/lib/messages/hosts.ts';
import { fixes, healthText, timeText } from '../../../handlers/lib/messages/text.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { type Health, isUnreachable, type Vector } from '../../../handlers/lib/model/health.ts';
import { gateNames } from '../../../handlers/lib/model/hold.ts';
import type {
	ClosedIncident,
	HeldOutage,
	Incident,
	Statement,
} from '../../../handlers/lib/model/incident.ts';
import { hostOfRecord } from '../../../handlers/lib/model/incident.ts';
import type { HostState } from '../../../handlers/lib/model/kv.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { HostFacts, PlanContext, Stored, World } from '../../../handlers/lib/model/world.ts';
import { observeAll, withVms } from '../../../handlers/lib/observe.ts';
import { heldHost } from '../../../handlers/lib/report/host-findings.ts';
import { notifierFaults } from '../../../handlers/lib/report/masakari-check.ts';
import { decideFindings, isUnrecovered } from '../../../handlers/lib/report/pipeline-check.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, onlyOne } from '../cli/command.ts';
import { findHost, hostsIn } from '../cli/host-arguments.ts';
import { findMasakari, type Operator } from '../cli/operator.ts';
import { durationText, sectionText, tableText } from '../cli/tables.ts';
import { fatesText } from './capacity.ts';

const healths: readonly Health[] = ['up', 'down', 'left', 'unknown'];

/** `network=health` words, by the configuration's spelling of the network. */
export function parseVector(words: readonly string[], { networks }: Settings): Vector {
	const pairs = words.map((word): [string, Health] => {
		const [name = '', value = ''] = word.split('=');
		const network = networks.find((one) => one.toLowerCase() === name.toLowerCase());
		if (network === undefined) {
			throw new UsageError(`--if ${word}: expected NETWORK=HEALTH, one of ${networks.join(', ')}`);
		}
		const health = healths.find((one) => one === value);
		if (health === undefined) {
			throw new UsageError(`--if ${word}: expected ${network}= one of ${healths.join(', ')}`);
		}
		return [network, health];
	});
	return Object.fromEntries(pairs);
}

/** Why the other controllers vote against a host that another gate holds here: most often it holds the host there, too. */
function outvotedText(host: string, why: string, first: string, seen: PlanContext): string {
	const isSame = otherViews(seen).every(([, { hosts }]) => hosts[host]?.held[first] !== undefined);
	return isSame ? `the other controllers hold it for the same reason: ${first}` : why;
}

/** Every gate in its order, and the reason why it is open or closed. */
function gatesText({ facts, holds, seen }: WhatIf, isSupposed: boolean): string {
	const { host } = facts;
	const isRecovered = hasRecoverOverride(seen, host);
	const closed = isSupposed ? 'WOULD HOLD' : 'HOLDS';
	const first = holds[0]?.gate ?? '';
	const masakari = seen.masakari?.ok ? seen.masakari : null;
	const open = {
		voters: votesOnRecovery(host, seen).yes,
		offsetMs: masakari?.offsetMs ?? null,
		segment: masakari?.hosts.get(host)?.segment,
	};
	const rows = gateNames.flatMap((gate) => {
		const { recover } = gates[gate];
		const hold = holds.find((one) => one.gate === gate);
		if (hold === undefined) {
			const isOpened = recover && isRecovered;
			return [
				[gate, 'open', isOpened ? 'hostmonitor recover has opened it' : openText(gate, open)],
			];
		}
		if (gate === 'outvoted' && first !== gate) {
			return [[gate, closed, outvotedText(host, holdText(hold), first, seen)]];
		}
		if (isSupposed && recover) return [[gate, closed, whatIfText(hold)]];
		const { text } = wayOutOf(heldHost(facts, seen), hold);
		return [[gate, closed, holdText(hold)], ...(text ? [['', '', text]] : [])];
	});
	return tableText(rows);
}

/**
 * What comes of a host, and by which gates; `soon` says what comes of it if none holds it. Of a host that is only supposed
 * to be dead nobody is told to say `recover`.
 */
function outcomeText(supposed: WhatIf, soon: string, isSupposed = true): string {
	const { name, verdict, vector } = supposed.facts;
	if (verdict === 'none') return 'left alone, so says the matrix.';
	if (verdict === 'undecided') {
		const unknown = Object.keys(vector).filter((network) => vector[network] === 'unknown');
		const why =
			unknown.length > 0
				? `nobody can tell while ${unknown.join(', ')} is unknown`
				: 'a node of another name has its address';
		const mayLive = !isUnreachable(vector) || answeringAddress(supposed.facts, supposed.seen);
		const wayOut = isSupposed || mayLive ? '' : ` If it is dead: ${fixes.recover({ name })}`;
		return `left alone, since ${why}.${wayOut}`;
	}
	const isHeld = supposed.holds.length > 0;
	return `${isHeld ? 'held.' : soon}\n${gatesText(supposed, isSupposed)}`;
}

/** The host as it is now. */
function nowText(
	{ name, vector, agentless, verdict }: HostFacts,
	state: HostState,
	{ uptime }: World,
) {
	const began = lastOutageStart(state);
	const isDead = verdict === 'recovery' && began !== null;
	const since = isDead ? ` It has been so for ${Math.round(uptime - began)} s.` : '';
	return `${name}: ${healthText(vector, agentless)}.${since}`;
}

/**
 * What is decided of a host: of a dead one as it is, of a living one as if it died now, or as if its networks were what
 * an operator supposes. `faults` are what keeps this controller from telling Masakari.
 */
export function decisionText(
	host: string,
	changes: Vector,
	planned: Plan,
	faults: readonly Finding[] = [],
	kvPrefix?: string,
): string {
	const { world, view } = planned;
	const facts = evaluateHost(host, world);
	const opinion = view.hosts[host] ?? emptyState;
	const seen = { ...world, states: new Map(Object.entries(view.hosts)) };
	const now = nowText(facts, opinion, world);
	const { incident } = facts;
	const soon = (supposed: Vector) =>
		`recovered after ${durationText(gracePeriodMs({ ...facts.vector, ...supposed }, world.settings))}.`;
	if (Object.keys(changes).length > 0) {
		const outcome = outcomeText(whatIf(host, changes, seen), soon(changes));
		return `${now}\nWith ${healthText(changes)}: ${outcome}`;
	}
	if (incident?.state === 'notified') {
		const { masakari_status = 'new', uuid } = incident;
		return `${now}\nMasakari has been told. Status of the recovery: ${masakari_status} (${uuid}).`;
	}
	if (facts.verdict === 'none') {
		const died = vectorAfterCrash(host, world);
		const lack = decideProtection(planned, faults, kvPrefix).get(host);
		const outcome = lack ? `not recovered: ${codedText(lack)}` : soon(died);
		return `${now}\nIf it died now: ${outcomeText(whatIf(host, died, seen), outcome)}`;
	}
	const finding = decideFindings(planned).find(
		(found) => found.host === host && isUnrecovered(found),
	);
	const outcome = finding ? codedText(finding) : soon({});
	return `${now}\nNow: ${outcomeText({ facts, holds: holdsOn(host, planned), seen }, outcome, false)}`;
}

type Event = readonly [at: number | undefined, text: string];

const statementEvent = (what: string, said: Statement | undefined): Event => [
	said?.at,
	`${what} by ${said?.who}${said?.why ? `: ${said.why}` : ''}`,
];

/** What happened to a host in one outage, as far as KV has it; times in wall ms. */
function eventsOf(record: Incident | ClosedIncident | HeldOutage): Event[] {
	if (!('attempt' in record)) {
		const gatesThatHeld = Object.entries(record.held).map(([gate, why]) => `${gate} (${why})`);
		return [
			[record.fell_at, `dead, held by ${gatesThatHeld.join(', ')}`],
			[record.closed_at, 'back'],
		];
	}
	const { fencing, nova, vms, attempt, masakari_status, uuid } = record;
	const tries = attempt.number > 1 ? `, attempt ${attempt.number}` : '';
	const failedAt = attempt.number > 0 ? attempt.committed_at : undefined;
	return [
		[record.seen_at, 'last seen'],
		[record.fell_at, record.outages ? `down on ${Object.keys(record.outages).join(', ')}` : 'down'],
		[record.opened_at, `confirmed: ${healthText(record.vector)}`],
		statementEvent('said to be dead', record.recover),
		// Nova's turn begins only after a proof. One that has grown old is replaced by a power-off, and its time is lost.
		[nova && nova.since < (fencing?.off_at ?? 0) ? nova.since : undefined, 'found off'],
		[fencing?.off_at, 'powered off'],
		[
			fencing?.proven_at,
			fencing?.readings === 0 && record.recover ? 'said to be off' : 'proven to be off',
		],
		[nova?.down_at, 'Nova has it down'],
		record.notified_at === undefined
			? [failedAt, `not accepted by Masakari${tries}: ${attempt.error ?? 'no answer'}`]
			: [record.notified_at, `accepted by Masakari${tries} (${uuid})`],
		[vms?.first_at, 'the first VM runs again'],
		[vms?.last_at, vms ? vmsText(vms) : ''],
		[record.status_at, `recovery ${masakari_status}`],
		statementEvent('acknowledged', record.acknowledged),
		statementEvent('forgotten', record.forgotten),
		'closed_at' in record
			? [record.closed_at, record.reason === 'returned' ? 'back' : 'closed']
			: [undefined, ''],
		['closed_at' in record ? record.served_at : undefined, 'returned to service'],
	];
}

/** The last outages of a host, the newest first, each with its seconds since it began. */
export function outagesText(host: string, { history, held, incidents }: Stored): string {
	const past = [...Object.entries(history), ...Object.entries(held)];
	const own = past.flatMap(([key, { value }]) =>
		hostOfRecord(key, value) === host ? [value] : [],
	);
	const newest = own.sort((a, b) => b.closed_at - a.closed_at);
	const open = incidents[host]?.value;
	const outages = [...(open ? [open] : []), ...newest].slice(0, 3).map((record) => {
		const events = eventsOf(record).flatMap(([at, text]) =>
			at === undefined ? [] : [{ at, text }],
		);
		events.sort((a, b) => a.at - b.at);
		const [first] = events;
		const rows = events.map(({ at, text }) => {
			return [`+${Math.round((at - (first?.at ?? at)) / 1000)} s`, text];
		});
		const seconds = 'attempt' in record ? enoughWaitSeconds(record) : null;
		const advice = seconds === null ? null : waitAdvice(seconds);
		return `${timeText(first?.at ?? 0)}\n${tableText(rows)}${advice ? `\n  ${advice}` : ''}`;
	});
	return outages.join('\n');
}

/** What a recovery would do to a host's VMs. Once it has begun, the outage says what it did. */
async function readFates(
	host: string,
	world: World,
	{ survey, config }: Operator,
): Promise<string[]> {
	const name = nameInNova(host, world);
	if (!name || world.stored.incidents[host]?.value.state === 'notified') return [];
	const reading = await survey?.readRoom(name);
	return reading ? [fatesText(name, reading, config.vmDisks)] : [];
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		if: { type: 'string', multiple: true },
	});
	const name = onlyOne(positionals, 'HOST');
	const operator = await call.open(call, values);
	const changes = parseVector(values.if ?? [], operator.settings);
	const world = await observeAll(operator);
	const faults = notifierFaults(findMasakari(world, operator));
	const host = findHost(name, hostsIn(world));
	const [planned, fates] = await Promise.all([
		withVms(world, operator, world.vms, [host]).then(plan),
		readFates(host, world, operator),
	]);
	const outages = sectionText('Last outages:', outagesText(host, planned.world.stored));
	const decision = decisionText(host, changes, planned, faults, operator.config.kvPrefix);
	return { text: [decision, ...fates, ...outages].join('\n\n') };
}

/** Why a host is recovered, or not. */
export const explain: Command = {
	usage: ['HOST [--if NETWORK=HEALTH]...'],
	summary: 'why a host is recovered, or not, and its last outages',
	help: [
		'Shows every gate in its order, and why it is open or holds the host. Of a host that lives it says',
		'what would be if it died now. It asks Nova, and names each VM that would not run again. Nothing is written.',
		'',
		'  --if NETWORK=HEALTH  suppose this: up, down, left or unknown',
	].join('\n'),
	run,
};
