/**
 * Texts for failures that hostmonitor detects itself. They are used wherever an error message from
 * Consul, Masakari, Nova or a BMC could appear, also in KV. Like those they are only displayed, and
 * never parsed.
 */

import type { WrongBmcFacts } from '../model/kv.ts';
import type { SegmentHost } from '../model/openstack.ts';
import {
	countText,
	fixes,
	nameListText,
	networksText,
	shellQuote,
	vmFaultText,
	vmNamesText,
	vmNameText,
} from './text.ts';

const baselineUnknownText =
	'it is unknown whether an operator had disabled it before its evacuation';

export const reasons = {
	// Networks
	notRead: 'it was not queried',
	noProbeAnswered: 'no host answers a TCP probe there',
	trimmedByAcl: "the answer is incomplete, because the token's ACL policy hides some nodes",
	sharedAgent: (network: string, other: string) =>
		`the networks ${network} and ${other} are configured with the same Consul agent`,
	foreignAgent: (datacenter: string) => `its agent belongs to datacenter ${datacenter}`,
	noLongerFailed: (name: string, unreadable: readonly { network: string; error: string }[]) =>
		[
			`the final check no longer allowed the recovery of ${name}`,
			...unreadable.map(({ network, error }) => `cannot query the ${network} network: ${error}`),
		].join('; '),

	// BMCs
	noBmcEntry: 'no fence agent is configured for this host',
	bmcUnreadable: (error: string) => `its BMC cannot be queried (${error})`,
	bmcWrong: ({ owner, isOwn }: WrongBmcFacts = {}) =>
		owner === undefined
			? `its BMC reported power off while the host was running, so ${isOwn ? 'its power status is wrong' : "it is stuck, or another host's"}`
			: `its entry in fencing.yaml names the BMC of ${owner}`,
	bmcLongSilent:
		'its BMC reports power off, which confirms nothing: it had long been silent while the host ran, and has not reported power on since',
	deviceBusy: 'its BMC or PDU was in use by another login',
	outletOff: 'it is off while another outlet is on, so it may not feed this host',
	requestWithdrawn: 'not sent, because a new observation no longer allowed it',
	bmcTooSlow:
		'its BMC takes so long to give the power status that a power-off would not end within two minutes',
	outletsTooSlow: 'reading all its outlets takes over a minute, so it cannot be proven off',
	noIncident: 'Nova shows an evacuation that hostmonitor has no record of',
	bmcOn: 'its BMC reports power on',
	bmcOnAgain: 'its BMC reported power off, and then power on again',
	offButUp: (networks: readonly string[]) =>
		`its BMC reports power off, but the host is up on ${networksText(networks)}`,
	offButSendsHeartbeats: 'its BMC reports power off, but the host still sends heartbeats to Nova',

	// Blocks in Ceph
	cephUnreadable: (error: string) => `Ceph cannot be queried (${error})`,
	unknownCephClient: (address: string) =>
		`a block in Ceph would prove nothing, because VMs use Ceph from ${address}, which is no host's address`,
	noCephClient:
		"a block in Ceph would prove nothing, because Ceph has no VM's client at its address",
	poolNotCeph: (backends: readonly string[]) =>
		`a block in Ceph would prove nothing, because Cinder also has ${nameListText(backends)}`,
	poolsUnknown: (error: string) =>
		`a block in Ceph would prove nothing, because Cinder's pools are unknown (${error})`,
	noPoolListed: "Cinder's scheduler lists no pool",
	noPoolOf: (backends: readonly string[]) =>
		`its scheduler has never listed ${nameListText(backends)}`,
	blockWithdrawn: 'not blocked in Ceph, because a new observation no longer allowed it',
	blockNotListed: 'Ceph has accepted the block, but does not list it',
	stillEvacuating: 'it stays blocked in Ceph until its evacuation has ended.',
	oldCopiesUnknown: (address: string) =>
		`Ceph blocks it, and without Nova it is unknown whether duplicates of its VMs still run there. Only if virsh list there shows none, run this and repeat the command: ${fixes.unblock({ address })}`,
	clientsUnseen:
		'it stays blocked until it is up on the network of the block: without that link, Ceph cannot show a deleted VM that still runs there.',
	oldCopiesPossible:
		'it stays blocked while Ceph has a client at its address, which may be a deleted VM that still runs there. Reboot it.',
	blockDisabled:
		'Ceph may still block it, and fencing.block is no longer set. Restore that setting and the section "block" in fencing.yaml until the block is lifted.',
	notUnblocked: (error: string) => `its block in Ceph is not lifted yet: ${error}`,

	// Why a storm's hold does not end
	tooManyHostsDown: (down: number, total: number) =>
		`${down} of ${total} hosts are down, which is over a third`,
	novaDoesNotAnswer: 'Nova does not answer',
	novaHasNoHost: "Nova receives no other host's heartbeats",
	notDownInNova: 'Nova does not have it down',
	stillConnectedToCeph: 'its VMs are still connected to Ceph',
	cephQuorumYoung:
		"Ceph's monitors have just formed their quorum, and may not list all clients yet",
	cephNotQueried: 'the answer of Ceph is awaited',
	mayBeBooting: 'its power seems to have returned, so it may be booting',
	bmcNotRead: 'its BMC has not been tried lately',
	bmcSilent: 'its BMC does not answer',
	mayReachItsDisks: 'it still runs, and nothing confirms that its VMs have stopped writing',
	cephCannotWrite: (error: string) => `Ceph may be unable to write (${error})`,
	vmsWouldNotFit: 'its VMs would not fit on the other hosts',
	forecastAwaited:
		'no capacity forecast shows that its VMs fit elsewhere (hostmonitor status says why)',
	portsReturning: 'other hosts have just come back',
	failedDestinations: (names: readonly string[]) =>
		`Nova would send VMs to failed hosts, until you disable them there: ${nameListText(names)}`,

	// Masakari and Nova
	noNotification: (answer: string) => `the response contains no valid notification: ${answer}`,
	recentHeartbeat: 'its last heartbeat to Nova is too recent',
	rabbitmqIsSlow: 'RabbitMQ does not answer in time',
	vmSkipped: (vm: string) => `${vmNameText(vm)} (not moved)`,
	vmStoppedByMasakari: (vm: string) =>
		`${vmNameText(vm)} (Masakari has moved it, and then stopped it)`,
	vmRefused: (destination: string) => `${destination} has refused it for lack of a resource`,
	vmFailed: (vm: string, fault: string | null) =>
		`${vmNameText(vm)} (${vmFaultText(fault ?? 'Nova gives no reason')})`,

	// Powering off a fenced host that runs again during its evacuation
	neverProvenOff: 'it was evacuated without being powered off',
	evacuationOver: 'its evacuation has ended, or began over two hours ago',
	evacuationUnknown: 'Masakari does not report whether its evacuation has ended',
	requestIsLate:
		'OpenStack is so slow that the fencing confirmation has expired before the request',
	novaIsSlow: 'Nova is slow, and another process waits for its answer',
	noKeystone: 'without Keystone no VM can be listed',
	noForecast: 'the check hostmonitor-room has no current list of VMs',
	vmsOmitted: (host: string) =>
		`Nova has left VMs out of its list of ${host}. Check that its cells are up`,
	noHostIsUp: 'Nova has every nova-compute down, as when RabbitMQ is away',
	noServices: 'Nova lists no compute service. Check that its cells are up',
	serviceUnknown: 'Nova does not report whether it is still out of service',
	inServiceAgain: 'Nova may schedule VMs to it, or its forced_down was withdrawn',
	incidentClosed: 'its incident has been closed',
	modeSwitchesNothing: 'fencing.mode is not power-off',
	acknowledged: 'an operator has acknowledged the incident',
	poweredOffTooOften: (count: number) => `it was already tried ${count} times`,

	// Returning a host to service
	disabledByOthers: (reason: string | null) =>
		`it was disabled in Nova (${reason ?? 'no reason given'}), by an operator or by Masakari with a custom service_disable_reason.`,
	enableByHand: ({ name, segment }: Pick<SegmentHost, 'name' | 'segment'>) => {
		// Masakari comes first, so that the host gets no VMs while its failure would be ignored.
		const enable = `openstack segment host update --on_maintenance False ${shellQuote(segment)} ${shellQuote(name)} && openstack compute service set --enable ${shellQuote(name)} nova-compute`;
		return `To protect its VMs while it stays disabled, run only the first command below. Only if no operator objects, and virsh list --all there shows no duplicate of an evacuated VM, run: ${enable} && ${fixes.return({ name })}`;
	},
	enableInNova: ({ name }: Pick<SegmentHost, 'name'>) =>
		`Nothing else keeps it out of service. Only if no operator objects, run: openstack compute service set --enable ${shellQuote(name)} nova-compute`,
	baselineUnknown: `${baselineUnknownText}.`,
	enabledWithoutBaseline: (name: string) =>
		`${baselineUnknownText}. If it should stay disabled, run: openstack compute service set --disable ${shellQuote(name)} nova-compute`,
	partlyReturned: 'Masakari has it in service, but Nova still has it disabled or forced down.',
	computeUnlisted: 'Nova does not list its nova-compute service. Check that its cell is up.',
	noComputeHeartbeat:
		'its nova-compute sends no heartbeats to Nova. Check that it is running, and reaches RabbitMQ.',
	oldCopies: (count: number) =>
		`its nova-compute has yet to clean up after ${countText(count, 'evacuated VM')}. It does that when it starts: if this lasts, restart it.`,
	restartRemovesGuests: (names: readonly string[]) =>
		`Nova has unfinished evacuations of VMs that run there, so the next start of its nova-compute removes their guests, and can erase their local disks: ${vmNamesText(names)}.`,
	drainBeforeRestart: (host: { readonly name: string }) =>
		`To move them away, run: ${fixes.drain(host)}. Only once they have left, restart its nova-compute, run: ${fixes.clearMaintenance(host)}, and run this command again.`,
	stopBeforeRestart:
		'They cannot be migrated, because the host also has old copies of evacuated VMs. Save their local disks, if they have any. Only then restart its nova-compute, run this command again, and reboot those VMs hard.',
	segmentInUse:
		'Masakari changes no host of a segment while it is working on a notification of that segment.',
	changeNotShown: 'Nova has accepted the change, but does not show it yet.',
};
