/**
 * Declares for each finding what it means for the protection of hosts, and who can find it. From that
 * follow its event, and whether a command takes it from a check's output.
 */

import { type GateCode, gateCodes } from '#core/model/hold.ts';
import type { Code } from './finding.ts';

/**
 * - `cycle`: every process derives it from KV and the networks.
 * - `kv`: a check stores its facts in KV, or it is about KV. Consul's result may be minutes older.
 * - `openstack`: a check and the commands find it in OpenStack, which the events check does not read.
 * - `check`: only a check finds it.
 * - `command`: only a command does.
 */
type Source = 'cycle' | 'kv' | 'openstack' | 'check' | 'command';

/** `effect` is that on protection. An `outage` has the events of its host or link. */
type Traits = { readonly source: Source } & (
	| { readonly effect: 'ends' | 'foretells'; readonly graceSeconds: number }
	| { readonly effect: 'ends'; readonly sentAs: Code }
	| { readonly effect: 'outage' | 'chosen' | 'keeps' }
);

/** A controller's restart. Each of these durations is that of something which needs no event. */
const restartSeconds = 60;
export const apiRestartSeconds = 120;
const novaRestartSeconds = 300;
/** VMs come and go, and a host is drained for a reboot. */
const threeForecastsSeconds = 1800;
/** A host is added to Consul and to Masakari, or removed from both, one after the other. */
const installationSeconds = 300;
/** That check runs every 5 min, and one failed reading is common. */
const twoFencingChecksSeconds = 420;
/** A change reaches all controllers, and their checks read all BMCs. */
const rolloutSeconds = 1800;

const ends = (source: Source, graceSeconds = restartSeconds): Traits => ({
	effect: 'ends',
	source,
	graceSeconds,
});
const foretells = (source: Source, graceSeconds = restartSeconds): Traits => ({
	effect: 'foretells',
	source,
	graceSeconds,
});
const sentAs = (code: Code, source: Source): Traits => ({ effect: 'ends', source, sentAs: code });
const outage = (source: Source): Traits => ({ effect: 'outage', source });
const chosen = (source: Source): Traits => ({ effect: 'chosen', source });
const keeps = (source: Source): Traits => ({ effect: 'keeps', source });

const heldHosts = Object.fromEntries(
	gateCodes.map((gate) => [`held-by-${gate}`, outage('cycle')]),
) as Record<`held-by-${GateCode}`, Traits>;

export const findingTraits: Readonly<Record<Code, Traits>> = {
	// Protection has ended.
	'no-controller-works': ends('cycle'),
	'controller-silent': ends('cycle'),
	'key-unreadable': ends('cycle'),
	'key-too-new': ends('cycle'),
	'lock-stuck': ends('cycle'),
	'twin-nodes': ends('cycle', installationSeconds),
	'address-changed': ends('cycle', installationSeconds),
	'hub-unreadable': ends('kv'),
	'network-unreadable': ends('kv'),
	'no-reserved-host': ends('kv'),
	'bmc-foreign': ends('kv'),
	'controller-cannot-notify': ends('kv', apiRestartSeconds),
	'bmc-unreadable': ends('kv', twoFencingChecksSeconds),
	'ceph-unreadable': ends('check', twoFencingChecksSeconds),
	'ceph-caps-missing': ends('check', twoFencingChecksSeconds),
	'block-unsafe': ends('check', twoFencingChecksSeconds),
	'bmcs-unread': ends('check', rolloutSeconds),
	'nova-refuses': ends('check', rolloutSeconds),
	'segment-disabled': ends('openstack'),
	'out-of-service': ends('openstack', installationSeconds),
	'no-segment': ends('openstack', installationSeconds),
	'name-refused': ends('openstack', installationSeconds),
	'name-ambiguous': ends('openstack', installationSeconds),
	'segment-host-server': ends('openstack', installationSeconds),
	'segment-host-unknown': ends('openstack', installationSeconds),
	'segment-host-unseen': ends('openstack', installationSeconds),
	'segment-name-wrong': ends('openstack', installationSeconds),
	'nova-unreadable': ends('openstack', novaRestartSeconds),
	'host-unmonitored': ends('openstack', rolloutSeconds),
	'no-room': ends('openstack', threeForecastsSeconds),

	// Protection is about to end.
	'ca-ends': foretells('check'),
	'certificate-ends': foretells('check'),
	'certificate-unreadable': foretells('check'),
	'credentials-end': foretells('check'),
	'queues-unseen': foretells('check', apiRestartSeconds),
	'queues-undeleted': foretells('check', apiRestartSeconds),
	'failure-series': foretells('cycle'),
	'disk-full': foretells('kv'),
	'configuration-differs': foretells('cycle', rolloutSeconds),

	// Another finding has the same cause, and sends the event.
	'masakari-unreadable': sentAs('controller-cannot-notify', 'kv'),
	'masakari-refuses': sentAs('controller-cannot-notify', 'kv'),
	'clock-wrong': sentAs('controller-cannot-notify', 'kv'),
	'hub-silent': sentAs('hub-unreadable', 'kv'),
	'networks-lost': sentAs('network-unreadable', 'command'),
	'host-unseen': sentAs('segment-host-unseen', 'command'),
	'session-refused': sentAs('controller-silent', 'command'),
	'write-refused': sentAs('controller-silent', 'command'),

	// Of the checks, only `pipeline` is needed for a recovery. Without it a controller loses its view.
	'check-failed': sentAs('controller-silent', 'cycle'),
	'check-late': sentAs('controller-silent', 'cycle'),

	// No check looks for these, so nothing can send their event.
	'vms-unlisted': ends('command'),
	'agent-names-differ': ends('command'),
	'entry-ambiguous': ends('command'),
	'address-stray': ends('command'),
	'interface-missing': ends('command'),
	'autopilot-cleans': ends('command'),

	// A host or a link has failed.
	...heldHosts,
	'maintenance-ends': outage('cycle'),
	'pause-ends': outage('cycle'),
	'to-be-reported': outage('cycle'),
	'not-reported-yet': outage('cycle'),
	'host-lost': outage('cycle'),
	'address-taken': outage('cycle'),
	'host-undecided': outage('cycle'),
	'host-cut-off': outage('cycle'),
	'host-flapping': outage('cycle'),
	'died-again': outage('cycle'),
	'host-reported': outage('cycle'),
	'needs-power-off': outage('cycle'),
	'recovery-failed': outage('cycle'),
	'recovery-stalled': outage('cycle'),
	'vms-run-twice': outage('cycle'),
	'evacuated-twice': outage('cycle'),
	'migration-interrupted': outage('cycle'),
	'coming-back': outage('cycle'),
	'vms-stopped': outage('cycle'),
	'vms-down': outage('cycle'),
	'agent-dead': outage('cycle'),
	'only-kernel-runs': outage('cycle'),
	'left-alone': outage('cycle'),
	'link-degraded': outage('cycle'),
	'limit-reached': outage('cycle'),
	'block-missing': outage('cycle'),
	'host-blocked': outage('kv'),
	'forced-down': outage('check'),
	'return-waits': outage('check'),
	'notification-unknown': outage('openstack'),
	'host-dead': outage('command'),
	'storm-limit': outage('command'),

	// An operator wants it so. `events/decide/reminders.ts` recalls a pause that has no end.
	paused: chosen('cycle'),
	'never-recovered': chosen('command'),

	// A failed host would still be reported.
	'stands-back': keeps('cycle'),
	'recover-ignored': keeps('cycle'),
	'watch-dead': keeps('cycle'),
	'entry-invalid': keeps('cycle'),
	'bmcs-left': keeps('kv'),
	'bmc-slow': keeps('check'),
	'bmc-without-host': keeps('check'),
	'step-failed': keeps('check'),
	'no-metrics': keeps('check'),
	'no-tls': keeps('check'),
	'agent-port-open': keeps('check'),
	'consul-vulnerable': keeps('check'),
	'event-unsent': keeps('check'),
	'events-not-executable': keeps('check'),
	'clock-unknown': keeps('openstack'),
	'kdump-port-unusable': keeps('command'),
	'cloud-near-limit': keeps('command'),
	'datacenter-shared': keeps('command'),
	'keys-unknown': keeps('command'),
	'entry-fits-nobody': keeps('command'),
	'doors-silent': keeps('command'),
	'reaches-missing': keeps('command'),
	'events-not-loaded': keeps('command'),
	'raft-refused': keeps('command'),
	'autopilot-unknown': keeps('command'),
	'other-monitor': keeps('command'),
	'nova-unlisted': keeps('command'),

	// These only quote another finding.
	'check-critical': keeps('command'),
	'check-warning': keeps('command'),
};

const isCode = (code: string): code is Code => Object.hasOwn(findingTraits, code);

/** A code that this release does not know is from the check of a newer one. */
export const sourceOf = (code: string): Source =>
	isCode(code) ? findingTraits[code].source : 'check';

/** Returns how long a finding must last to send `controller-fails`, or null if it sends none. */
export function eventGraceMs(code: Code): number | null {
	const traits = findingTraits[code];
	return 'graceSeconds' in traits && traits.source !== 'command'
		? traits.graceSeconds * 1000
		: null;
}

/** The findings that send `controller-fails` if they last, and `controller-back` when they end. */
export const alertCodes: readonly Code[] = Object.keys(findingTraits)
	.filter(isCode)
	.filter((code) => eventGraceMs(code) !== null);

/** Whether this alarm about a host says that it may run old copies of its VMs. */
export const isAboutOldCopies = (code: string | null): boolean =>
	code === 'host-blocked' || code === 'block-missing' || code === 'vms-run-twice';

/** Whether this alarm says that VMs may run twice, on their old host or on a destination. */
export const isAboutSecondGuests = (code: string | null): boolean =>
	isAboutOldCopies(code) || code === 'evacuated-twice';

/** Whether this alarm about a host says that its VMs run. It then cannot stand in for one about down VMs. */
export const saysThatVmsRun = (code: string | null): boolean =>
	code === 'left-alone' || code === 'held-by-heartbeat' || code === 'agent-dead';
