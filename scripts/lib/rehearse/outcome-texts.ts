/** Says what became of the hosts in a simulated failure, and why. */

import { countText } from '#core/messages/text.ts';
import { isFencedInStorm, type NonPowerProof, nonPowerProofOf } from '#core/model/incident.ts';
import type { Settings } from '#core/model/settings.ts';
import { timers } from '#core/model/timers.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { gracePeriodsOf } from './grace-periods.ts';
import { namesText, reportTimesText, roughDurationText } from './phrases.ts';
import type { FinishedRun, HostOutcome } from './run-failure.ts';

type TextByCause = Partial<Record<NonNullable<HostOutcome['cause']>, string>>;

const notEvacuatedReasons: TextByCause = {
	matrix: 'no action in the matrix',
	left: 'clean shutdown',
	unmonitored: 'not monitored',
	paused: 'recoveries are paused',
	maintenance: 'in maintenance',
	'consul-maint': 'in maintenance',
};

const outcomeTexts: Readonly<
	Record<HostOutcome['kind'], (outcomes: readonly HostOutcome[]) => string>
> = {
	needless: (outcomes) => reportTimesText(outcomes, 'REPORTED NEEDLESSLY'),
	reported: (outcomes) => {
		const { length } = outcomes.filter(({ needs_power_off }) => needs_power_off);
		const which = length === outcomes.length ? 'but' : `${length} of them`;
		return `${reportTimesText(outcomes)}${length > 0 ? `, ${which} NOT EVACUATED without a power-off` : ''}`;
	},
	waits: ({ length }) => `${countText(length, 'host NEEDS', 'hosts NEED')} AN OPERATOR`,
	repair: ({ length }) => `${countText(length, 'host needs', 'hosts need')} a network repair`,
	alone: (outcomes) => {
		const causes = new Set(
			outcomes.map(({ cause }) => (cause && notEvacuatedReasons[cause]) ?? cause),
		);
		return `${countText(outcomes.length, 'host')} not evacuated: ${[...causes].join(', ')}`;
	},
	back: ({ length }) => `${countText(length, 'host')} back without evacuation`,
};

/** Returns the parts of the one-line result, one for each kind of outcome. */
export function resultOf(outcomes: readonly HostOutcome[]) {
	return Object.entries(outcomeTexts).flatMap(([kind, describe]) => {
		const ofKind = outcomes.filter((outcome) => outcome.kind === kind);
		const isStuck = kind === 'reported' && ofKind.some(({ needs_power_off }) => needs_power_off);
		// The kind selects the mark, and VMs that stay down are no success.
		return ofKind[0] ? [{ kind: isStuck ? 'waits' : ofKind[0].kind, text: describe(ofKind) }] : [];
	});
}

const maintenanceExplanation = 'A host in maintenance is not reported to Masakari.';

const causeExplanations = ({ storm, fencing, hub }: Settings): TextByCause => ({
	'fell-together': `Hosts that fail at the same time are held (storm.at_once: ${storm.atOnce}), because they may still be running behind a failed switch.${fencing.mode === 'none' ? '' : ` A held host is reported once its BMC has shown power off for ${roughDurationText(timers.stormPowerOffProof)}.`}`,
	'per-hour': `hostmonitor reports at most ${countText(storm.perHour, 'host')} per hour (storm.per_hour), so that one fault cannot take down host after host.`,
	unproven:
		'Masakari is not notified until the BMC confirms that the power is off. Otherwise a VM could run twice and corrupt its disk.',
	'after-total-outage': `After an outage of everything, a host that is late is held for ${roughDurationText(timers.stormCooldown)}, because ports and hosts come back one by one.`,
	'sends-heartbeats':
		'A host whose heartbeats still reach Nova is running, whatever Consul reports, so it is not evacuated.',
	'needed-for-quorum':
		'A Consul server is not powered off if the others would lose their quorum, because Masakari could not be notified then.',
	'bmc-foreign':
		"The fence agent is configured with another host's BMC, so it cannot confirm that this host is off.",
	'masakari-unreadable':
		'The controllers keep the failure on record, and notify Masakari once it is available again.',
	'serves-volumes':
		'A host that serves volumes waits for an operator, because VMs on all hosts would lack those while it is off.',
	'queue-unknown':
		'Without the section rabbitmq, a host waits for an operator unless Nova shows that all its VMs run.',
	'waits-for-turn':
		'Unless masakari.retrying_engines is 1, a host is reported only once Masakari has finished with the previous one.',
	'local-disks':
		'An evacuation erases local VM disks, so with vm_disks: ask an operator must approve it. In this simulation every host has one VM with a local disk.',
	left: 'A host whose Consul agents left gracefully is not evacuated, because the shutdown was probably planned. VMs that were still on it stay down.',
	matrix:
		'The matrix has no recovery action for the loss of this network. The VMs stay on the host, without that network.',
	unmonitored: 'The setting hosts excludes this host from monitoring.',
	'no-hub': `Without a majority of the controllers, the Consul cluster on the ${hub} network has no quorum, and no host can be reported.`,
	blind:
		'If no host answers on a network, its state counts as unknown, not as down. No host is reported for losing that network, not even one that has crashed.',
	paused: 'No host is reported while recoveries are paused.',
	maintenance: maintenanceExplanation,
	'consul-maint': maintenanceExplanation,
	overdue:
		'A host that is down when its maintenance ends stays held, because it may still be under repair.',
});

const fencingExplanations: Readonly<Record<Settings['fencing']['mode'], string>> = {
	none: 'Fencing is disabled, so the host is not powered off first.',
	verify: 'Its BMC must confirm that the power is off before Masakari is notified.',
	'power-off': 'It is powered off through its BMC before Masakari is notified.',
};

/** Explains how a host that no gate holds comes to be reported. */
function reportExplanations(
	settings: Settings,
	{ isPartlyReachable }: { readonly isPartlyReachable: boolean },
): string[] {
	const { unreachableSeconds, partlyReachableSeconds } = gracePeriodsOf(settings);
	const gracePeriod = isPartlyReachable
		? `A host that is still up on another network has a grace period of ${partlyReachableSeconds} s, because its link may come back.`
		: `A host that fails alone and is down on all networks has a grace period of ${unreachableSeconds} s.`;
	return [
		`${gracePeriod} It is then reported if the controllers agree.`,
		fencingExplanations[settings.fencing.mode],
	];
}

const stillInUseExplanation =
	"Its nova-compute still sends heartbeats, so Nova refuses to move its VMs. An operator must power it off before Masakari's wait is over, or else power it off and evacuate them by hand.";

const timedEndExplanation =
	'The hold ends after storm.recover_after or fencing.block_after, so the hosts are powered off or blocked in Ceph, and reported. The simulation assumes that Ceph can write, and that their VMs fit elsewhere.';

const proofExplanations: Readonly<Record<NonPowerProof, string>> = {
	'crash-kernel':
		'Its crash kernel proves that its VMs are gone, so it is reported at once and keeps its power. The simulation assumes a first message after 20 s.',
	block:
		'Its BMC does not answer after the grace period, so its address is blocked in Ceph before Masakari is notified.',
};

function explainOutcomes({ outcomes, recorder, testbed }: FinishedRun): string[] {
	const { input, cloud } = testbed;
	const { entries, index } = cloud.kv.readAll();
	const { incidents } = parseStored(entries, index);
	const { settings } = input;
	const byCause = causeExplanations(settings);
	const sentences = outcomes.flatMap(({ host, kind, cause, needs_power_off }) => {
		if (needs_power_off)
			return [...reportExplanations(settings, { isPartlyReachable: true }), stillInUseExplanation];
		if (isFencedInStorm(incidents[host]?.value)) return timedEndExplanation;
		if (kind === 'needless')
			return 'The outage was temporary, but it outlasted the grace period, and storm.at_once allows this many hosts to fail at the same time.';
		if (cause) return byCause[cause] ?? [];
		if (kind !== 'reported') return [];
		const proof = nonPowerProofOf(incidents[host]?.value ?? {});
		if (proof) return proofExplanations[proof];
		const lost = recorder.lostNetworks.changes.find(({ hosts }) => hosts.includes(host))?.is ?? [];
		return reportExplanations(settings, {
			isPartlyReachable: lost.length < settings.networks.length,
		});
	});
	return [...new Set(sentences)];
}

/**
 * Explains how to tell dead hosts from those that only wait for a repair, and whether the repair
 * alone gets the dead ones reported.
 */
function explainDeadHosts({ outcomes, repairOnly }: FinishedRun): string[] {
	const dead = outcomes.flatMap(({ host, kind }) => (kind === 'waits' ? [host] : []));
	if (dead.length === 0 || !outcomes.some(({ kind }) => kind === 'repair')) return [];
	const sign = `All networks of ${namesText(dead)} are down, while the other hosts are still up on at least one.`;
	if (!repairOnly) return [sign];
	const { reported } = repairOnly;
	return [
		sign,
		`Result of the repair alone, without any command: ${reported.length > 0 ? reportTimesText(reported) : 'no host is reported'}.`,
	];
}

export const leavesStoppedVms = ({ failure, vms, outcomes }: FinishedRun): boolean =>
	!!failure.reboots && vms.last_after === null && outcomes.every(({ kind }) => kind !== 'waits');

const stoppedVmsExplanation =
	'The host is back before its VMs are moved, and they stay stopped until an operator runs hostmonitor restart-vms. With start_vms: auto, hostmonitor starts them.';

export const explanationsOf = (run: FinishedRun): string[] => [
	...explainOutcomes(run),
	...explainDeadHosts(run),
	...(leavesStoppedVms(run) ? [stoppedVmsExplanation] : []),
];
