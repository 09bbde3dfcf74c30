/** Message templates for findings about Masakari and Nova. */

import type { OpenStackFindingFacts } from '../model/finding.ts';
import { shortageText } from './capacity.ts';
import {
	agentUnitsText,
	ambiguousName,
	capitalize,
	clearOnMaintenanceText,
	clockOffsetText,
	evacuateByHandText,
	fixes,
	type MessageTemplates,
	nameListText,
	networksText,
	refusedName,
	shellQuote,
	shorten,
	timeText,
} from './text.ts';

/** Returns the command for a refused notification, by HTTP status, and the advice before it. */
function refusalRemedy(status: number | undefined) {
	if (status === 401) {
		const lead = "The credential's access rules must allow POST /v1/notifications. To see them";
		return { lead, fix: 'openstack application credential show NAME' };
	}
	return status === 403
		? {
				lead: "To give hostmonitor's user the role that Masakari's default policy requires",
				fix: 'openstack role add --user USER --project PROJECT admin',
			}
		: { lead: 'Fix that error. Then, to test again', fix: 'hostmonitor validate --online' };
}

/** How to get an unmonitored host monitored, by what is missing. */
const unmonitoredRemedies = {
	agents: 'Install its Consul agents',
	include: 'Add it to hosts.include on every controller',
	servers: 'It is a Consul server, so set hosts.servers to true on every controller',
};

const noHeartbeats =
	'Meanwhile Nova heartbeats cannot stop the evacuation of a running host that Consul has as down.';
const unprotected = 'It would not be evacuated if it failed now.';

/** By finding code. */
export const openStackMessages: MessageTemplates<OpenStackFindingFacts> = {
	'masakari-unreadable': {
		text: ({ error }) =>
			`This controller cannot query Masakari (${error}). It cannot report failed hosts until that works, but other controllers may. Check masakari-api, Keystone and hostmonitor's credentials.`,
	},
	'masakari-refuses': {
		fix: ({ status }) => refusalRemedy(status).fix,
		text: ({ status, error }, fix) =>
			`Masakari refuses hostmonitor's notifications (${error}). Failed hosts cannot be evacuated. ${refusalRemedy(status).lead}, run: ${fix}`,
	},
	'credentials-end': {
		fix: () => 'openstack application credential create',
		text: ({ ends_at }, fix) =>
			`hostmonitor's OpenStack credentials expire at ${timeText(ends_at)}. After that no failed host is evacuated. Put new ones into clouds.yaml on each controller: set a new password, or run: ${fix} NAME`,
	},
	'clock-wrong': {
		fix: () => 'chronyc makestep',
		text: ({ seconds }, fix) =>
			`This controller's clock is ${clockOffsetText(seconds)}. It reports no failed host until they agree. If Masakari's clock is the correct one, on this controller run: ${fix}`,
	},
	'clock-unknown': {
		text: () =>
			"Masakari's responses have no Date header, so a wrong clock on this controller would go unnoticed. If HAProxy is in front of Masakari, add to its configuration: http-response set-header Date %[date,http_date]",
	},
	'notification-unknown': {
		fix: fixes.deleteKey,
		text: ({ name, uuid, foreign }, fix) => {
			const details = foreign
				? `its notification ${uuid} is for another host`
				: `Masakari has no notification ${uuid}`;
			return `KV records ${name} as reported, but ${details}. Its VMs may never have been evacuated. Only if ${name} is powered off, and you accept an evacuation that erases local disks, ${clearOnMaintenanceText} and, after that, run: ${fix}`;
		},
	},
	'out-of-service': {
		fix: fixes.return,
		text: ({ name }, fix) =>
			`${name} is up, but Masakari still has it on maintenance. ${unprotected} If it is fit to run VMs again, run: ${fix}`,
	},
	'forced-down': {
		fix: fixes.return,
		text: ({ name }, fix) =>
			`Nova has ${name} forced down, so it gets no VMs, and those on it cannot be started or stopped. If it is up and fit to run VMs, run: ${fix}`,
	},
	'return-waits': {
		text: ({ name, error }) =>
			`${name} is back, but gets no VMs yet. Its return to service is not complete: ${error}`,
	},
	'segment-disabled': {
		fix: fixes.enableSegment,
		text: ({ segment, names }, fix) =>
			`The failover segment ${segment} is disabled in Masakari, so ${nameListText(names)} would not be evacuated after a failure. Unless that is intended, run: ${fix}`,
	},
	'no-segment': {
		fix: fixes.addToSegment,
		text: ({ name }, fix) =>
			`${name} is in no failover segment of Masakari. ${unprotected} If that is intended, add it to hosts.exclude on every controller. Otherwise run: ${fix}`,
	},
	'segment-host-server': {
		text: ({ name, segment }) =>
			`${name} is in the failover segment ${segment}, but is not monitored, because it is a Consul server. ${unprotected} To monitor it, set hosts.servers to true on every controller.`,
	},
	'segment-host-unknown': {
		fix: ({ name, segment }) =>
			`openstack segment host delete ${shellQuote(segment)} ${shellQuote(name)}`,
		text: ({ name, segment }, fix) =>
			`${name} is in the failover segment ${segment}, but Consul lists it on no network. It may already be down, and is not evacuated. If it is running, start its Consul agents. ${evacuateByHandText(name)} Only if it was retired, run: ${fix}`,
	},
	'segment-host-unseen': {
		text: ({ name, segment, networks }) =>
			`${name} is in the failover segment ${segment}, but Consul does not list it on ${networksText(networks)}. It may not be evacuated if it fails. On ${name}, start ${agentUnitsText(networks)}.`,
	},
	'name-refused': {
		text: ({ name }) =>
			`The host "${shorten(name, 60)}" would not be evacuated: ${refusedName.cause}. ${refusedName.advice}`,
	},
	'name-ambiguous': {
		text: (facts) =>
			`${facts.name} would not be evacuated: ${ambiguousName.cause(facts)}. ${ambiguousName.advice}`,
	},
	'host-unmonitored': {
		text: ({ name, lacks: missing }) =>
			`The compute host ${name} is not monitored. Its failure would go unnoticed. ${unmonitoredRemedies[missing]}. If it needs no monitoring, add it to hosts.exclude on every controller.`,
	},
	'other-monitor': {
		text: ({ of: host, at }) =>
			`Another monitor or a person notified Masakari about ${host} at ${timeText(at)}. A second monitor bypasses hostmonitor's safety rules. With mode: act, stop Masakari's own: the service masakari-hostmonitor or masakari-host-monitor, or the container masakari_hostmonitor.`,
	},
	'no-room': {
		fix: fixes.explain,
		text: (details, fix) =>
			`${capitalize(shortageText({ ...details, host: details.name }))}. No VM is down because of this. Free or add capacity. To see which VMs, run: ${fix}`,
	},
	'nova-unlisted': {
		text: ({ error }) =>
			`Cannot list Nova's compute services (${error}). A compute host that is not monitored could go unnoticed. ${noHeartbeats} Check Nova's API, and that hostmonitor's credentials allow GET /os-services.`,
	},
	'nova-unreadable': {
		text: ({ error }) =>
			`Cannot query Nova (${error}). A fenced host cannot be marked down there, so its evacuation would start minutes later, and with vm_disks: ask not at all. ${noHeartbeats} Check Nova's API and hostmonitor's credentials.`,
	},
	'vms-unlisted': {
		text: ({ of, error }) =>
			`Nova did not list the VMs of ${of} (${error}). While that fails, vm_disks: ask holds every failed host. Check Nova's speed and permissions, and that Neutron has service_type = network: see docs/requirements.md#openstack-credentials.`,
	},
	'nova-refuses': {
		text: ({ request, error }) =>
			`Nova refused ${request} (${error}). A fenced host cannot be marked down there, so its evacuation would start minutes later.${request.startsWith('GET') ? ` ${noHeartbeats}` : ''} Grant the permissions in docs/requirements.md#openstack-credentials.`,
	},
};
