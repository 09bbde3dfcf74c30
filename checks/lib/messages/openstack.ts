/** Message templates for findings about Masakari and Nova. */

import { causeText } from '#core/messages/hold-causes.ts';
import {
	agentUnitsText,
	capitalize,
	clockOffsetText,
	fixes,
	nameListText,
	networksText,
	shellQuote,
	shorten,
	timeText,
} from '#core/messages/text.ts';
import type { OpenStackFindingFacts } from '../model/cloud-facts.ts';
import { forecastRemedyText, shortageText, unknownReasonText } from './capacity.ts';
import {
	clearOnMaintenanceText,
	onlyIf,
	renameStep,
	run,
	type Templates,
	validateAsAgent,
} from './parts.ts';
import { queueMessages } from './queues.ts';

/** The next step after a refused notification, by HTTP status. */
const refusalSteps: Readonly<Record<number, ReturnType<typeof run>>> = {
	401: run(
		'to see whether its access rules allow POST /v1/notifications',
		'openstack application credential show NAME',
	),
	403: run('to grant the role', 'openstack role add --user USER --project PROJECT admin'),
};

/** How to get an unmonitored host monitored, by what is missing. */
const monitoringSteps = {
	agents: 'install its Consul agents',
	include: 'add it to hosts.include on every controller',
	servers: 'it is a Consul server, so set hosts.servers to true on every controller',
};

const unprotected = 'It would not be evacuated if it failed now.';
const permissions = 'docs/openstack-settings.md#rights';

const renewCommands = {
	password: 'openstack user set --password-prompt USER',
	application_credential: 'openstack application credential create --role admin NAME',
};

/** By finding code. */
const cannotActOnVms =
	'start_vms and evacuate_vms cannot act on VMs, so you must run restart-vms after a failure.';
export const cinderRemedy = (type = "Cinder's type in Keystone's catalog") =>
	`in cinder.conf, set [keystone_authtoken] service_type to ${type}, and restart cinder-api.`;

const tokenFaultMessages = {
	'not-admin': {
		summary: 'the OpenStack credential lacks the role admin',
		outlook: cannotActOnVms,
		next: 'replace the credential, as docs/openstack-settings.md#a-dedicated-keystone-role describes.',
	},
	'cinder-refuses': {
		summary: 'Cinder refuses the OpenStack credential',
		outlook:
			'start_vms and evacuate_vms reboot and evacuate no VM, so you may have to run restart-vms after a failure.',
		next: cinderRemedy(),
	},
	'cinder-untested': {
		summary: 'the OpenStack credential lacks the access rule for Cinder',
		outlook:
			'If Cinder refuses the credential, hostmonitor cannot see that, and its evacuations fail halfway.',
		next: 'replace the credential, as docs/openstack-settings.md#give-the-credential-a-further-right describes.',
	},
};

export const openStackMessages: Templates<OpenStackFindingFacts> = {
	...queueMessages,
	'masakari-unreadable': ({ rejected, found_by_check: isFoundByCheck }) => {
		const outlook = 'If that is so on every controller, no failed host is evacuated.';
		if (isFoundByCheck)
			return {
				summary: "This controller's checks cannot notify Masakari",
				outlook: `${outlook} A repair shows here within a minute.`,
				...run('to try it as their user', validateAsAgent),
			};
		return {
			summary: `This controller cannot ${rejected ? 'log in to' : 'query'} Masakari`,
			outlook,
			next: rejected
				? `renew the credentials with ${renewCommands[rejected]}. Then write them into each controller's clouds.yaml.`
				: 'check masakari-api and Keystone.',
		};
	},
	'masakari-refuses': ({ status }) => ({
		summary: "Masakari refuses hostmonitor's notifications",
		outlook: 'No failed host is evacuated.',
		...(refusalSteps[status ?? 0] ??
			run('fix that cause. To test it', 'hostmonitor validate --online')),
	}),
	'credentials-end': ({ ends_at }) => ({
		summary: `hostmonitor's OpenStack credentials expire at ${timeText(ends_at)}`,
		outlook: 'After that no failed host is evacuated.',
		next: 'put new ones into clouds.yaml on each controller.',
		fix: 'openstack application credential create',
		details: 'Set a new password, or run: openstack application credential create NAME',
	}),
	'clock-wrong': ({ seconds }) => ({
		summary: `This controller's clock is ${clockOffsetText(seconds)}`,
		outlook: 'It leaves failed hosts to the other controllers until the clocks agree.',
		...run('if chronyc tracking shows that this clock is the wrong one', 'chronyc makestep'),
	}),
	'clock-unknown': () => ({
		summary: "Masakari's responses have no Date header",
		outlook: 'A wrong clock on this controller would go unnoticed.',
		next: 'if HAProxy is in front of Masakari, configure: http-response set-header Date %[date,http_date]',
	}),
	'notification-unknown': ({ name, uuid, key, foreign }, situation) => ({
		summary: `${name} is recorded as reported, but its VMs may never have been evacuated`,
		evidence: `Notification ${uuid} is ${foreign ? 'for another host' : 'unknown to Masakari'}`,
		outlook: 'It is not reported again.',
		...run(
			`check openstack server list --all-projects --host ${shellQuote(name)}. Only if VMs are left, ${name} is powered off, and you accept an evacuation${situation.hasSharedDisks ? '' : ' that erases local disks'}, ${clearOnMaintenanceText} and, after that`,
			fixes.deleteKey({ key }),
		),
		details:
			'Unless masakari.retrying_engines is 1, this record can keep other failed hosts waiting. So delete that key also if no VM is left.',
	}),
	'out-of-service': ({ name }) => ({
		summary: `${name} is up, but Masakari still has it on maintenance`,
		outlook: 'It would not be evacuated if it failed now, even if Nova has it enabled.',
		...run('if it is fit to run VMs again', fixes.return({ name })),
	}),
	'forced-down': ({ name }) => ({
		summary: `Nova has ${name} forced down: its VMs cannot be started or stopped`,
		outlook: 'It gets no VMs until it is returned to service.',
		...run('if it is up and fit to run VMs', fixes.return({ name })),
	}),
	'return-waits': ({ name }) => ({
		summary: `${name} is back, but its return to service is not complete`,
		outlook: 'It gets no VMs until then.',
		...run('if it is fit to run VMs', fixes.return({ name })),
	}),
	'segment-disabled': ({ segment, names }) => ({
		summary: `The failover segment ${segment} is disabled in Masakari`,
		evidence: `Hosts: ${nameListText(names)}`,
		outlook: 'Its hosts would not be evacuated after a failure.',
		...run('unless that is intended', fixes.enableSegment({ segment })),
	}),
	'no-reserved-host': ({ segment, name }) => {
		if (name)
			return {
				summary: `The reserved host ${name} of the failover segment ${segment} is down`,
				outlook:
					'Masakari would still try it, which delays an evacuation, and can leave VMs stopped.',
				next: `repair ${name}, or clear its flag "reserved" in Masakari.`,
			};
		return {
			summary: `The failover segment ${segment} has no reserved host that is up`,
			outlook: 'Masakari would evacuate none of its hosts.',
			next: 'repair its reserved host, reserve an empty one, or use the recovery method rh_priority.',
			details:
				'After Masakari has given up, evacuate_vms: auto or hostmonitor restart-vms can move the VMs to any host that has capacity.',
		};
	},
	'no-segment': ({ name }, { isPartlyReachable, segments }) => ({
		summary: `${name} is in no failover segment of Masakari`,
		outlook: unprotected,
		...(isPartlyReachable === false
			? {
					outlook: 'Consul has it up on no network, and Masakari cannot evacuate it.',
					...run('only if it was retired', fixes.forget({ name })),
					details: `If Masakari should evacuate it instead, run: ${fixes.addToSegment({ name }, segments)}`,
				}
			: {
					...run('unless it belongs in hosts.exclude', fixes.addToSegment({ name }, segments)),
				}),
	}),
	'segment-host-server': ({ name, segment }) => ({
		summary: `${name} of segment ${segment} is not monitored, because it is a Consul server`,
		outlook: unprotected,
		next: 'set hosts.servers to true on every controller.',
	}),
	'segment-host-unknown': ({ name, segment, evacuated, forgotten }) => {
		const remove = `openstack segment host delete ${shellQuote(segment)} ${shellQuote(name)}`;
		if (forgotten)
			return {
				summary: `${name} was forgotten, but is still in the segment ${segment}`,
				outlook: 'It is no longer monitored.',
				...run('to complete its removal', remove),
			};
		return {
			summary: `${name} of segment ${segment} is unknown to Consul${evacuated ? '' : ': its VMs may be down'}`,
			outlook: evacuated ? 'It has been evacuated.' : 'hostmonitor cannot evacuate it.',
			next: evacuated
				? `repair ${name}.`
				: 'check its console. If it is running, start its Consul agents.',
			...onlyIf('Only if it was retired', remove),
		};
	},
	'segment-name-wrong': ({ name, service }) => ({
		summary: `Masakari would not find the VMs of ${name} in Nova`,
		evidence:
			service === null
				? 'Nova has no compute service of that name'
				: `The host also has the compute service ${service}, which runs or has VMs`,
		outlook: 'They would stay down if it failed now.',
		next: 'give its segment the name of the service that has its VMs, as openstack compute service list spells it.',
	}),
	'segment-host-unseen': ({ name, networks }) => ({
		summary: `Consul does not list ${name} on ${networksText(networks)}`,
		outlook: 'It is in a failover segment, but may not be evacuated if it fails.',
		next: `on ${name}, start ${agentUnitsText(networks)}.`,
	}),
	'name-refused': ({ name }) => ({
		summary: `Masakari refuses the host name "${shorten(name, 60)}"`,
		evidence: causeText({ kind: 'name-refused' }),
		outlook: unprotected,
		next: 'rename its Consul node, or map the name with networks.NAME.node_names.',
	}),
	'name-ambiguous': ({ name, names }) => ({
		summary: `The name ${name} does not identify one host in Masakari`,
		evidence: `Candidates: ${nameListText(names)}`,
		outlook: unprotected,
		next: renameStep,
	}),
	'host-unmonitored': ({ name, lacks, forgotten }) => ({
		summary: `The compute host ${name} is not monitored`,
		outlook: 'Its failure would go unnoticed.',
		next: `${forgotten ? 'it was forgotten, so delete its compute service in Nova' : monitoringSteps[lacks]}, unless it belongs in hosts.exclude.`,
	}),
	'other-monitor': ({ of: host, at }) => ({
		summary: `Another monitor or a person notified Masakari about ${host}`,
		evidence: `The last time was ${timeText(at)}`,
		outlook: "A second monitor bypasses hostmonitor's safety rules.",
		next: "if hostmonitor has mode: act, stop Masakari's own host monitor.",
	}),
	'no-room': (facts) =>
		'doubt' in facts
			? {
					summary: 'Without a capacity forecast, a failed rack would wait for you',
					evidence: capitalize(unknownReasonText(facts.doubt)),
					outlook:
						'storm.recover_after and fencing.block_after end no hold. Single hosts are still evacuated.',
					next: forecastRemedyText(facts.doubt),
				}
			: {
					summary: `The other hosts may lack the capacity for the VMs of ${facts.name}`,
					evidence: capitalize(shortageText({ ...facts, host: facts.name })),
					outlook: 'No VM is down, but some would stay down after a failure.',
					...run('free or add capacity. To see which VMs', fixes.explain(facts)),
				},
	'nova-unlisted': () => ({
		summary: "Nova's compute services cannot be listed",
		outlook: 'Unmonitored hosts go unnoticed, and heartbeats cannot stop a needless evacuation.',
		next: "check Nova's API, and that hostmonitor's credentials allow GET /os-services.",
	}),
	'nova-unreadable': () => ({
		summary: 'Nova cannot be queried',
		outlook:
			'VMs that are down may go unseen. Evacuations may start late or be held, and heartbeats cannot stop a needless one.',
		next: "check Keystone, Nova's API, cells and message bus, and hostmonitor's credentials.",
	}),
	'vms-unlisted': ({ of }) => ({
		summary: `Nova did not list the VMs of ${of}`,
		outlook:
			'While that fails, failed hosts can be held: always with vm_disks: ask, and with fencing after a server error or without the section rabbitmq.',
		next: `check Nova's speed, the permissions in ${permissions}, and Neutron's service_type in docs/openstack-settings.md#each-service-needs-its-service_type.`,
	}),
	'nova-refuses': ({ request, tokenFault, cinderType }) =>
		tokenFault
			? { ...tokenFaultMessages[tokenFault], ...(cinderType && { next: cinderRemedy(cinderType) }) }
			: {
					summary: `Nova refused ${request}`,
					outlook: request.includes('/servers/')
						? cannotActOnVms
						: `The evacuation of a fenced host would start minutes later${request.startsWith('GET') ? ', and heartbeats cannot stop a needless one' : ''}.`,
					next: `grant the permissions in ${permissions}.`,
				},
};
