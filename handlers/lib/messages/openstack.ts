/** Message templates for findings about Masakari and Nova. */

import type { OpenStackFindingFacts } from '../model/finding.ts';
import { explainCommand, shortageText } from './capacity.ts';
import {
	ambiguousNameText,
	fixes,
	hostNameRuleText,
	type MessageTemplates,
	nameListText,
	shellQuote,
	shorten,
	timeText,
} from './text.ts';

/** Describes a clock that is `seconds` ahead of Masakari's, or behind it if that is negative. */
export function clockOffsetText(whose: string, seconds: number, fix: string | null): string {
	const offsetText = `${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'} Masakari's`;
	return `${whose} clock is ${offsetText}, so it notifies nobody: ${fix}`;
}

/** Returns the command that fixes a refused notification, by HTTP status, and the text after it. */
function refusalRemedy(status: number | undefined) {
	if (status === 401) {
		const after = ': its access rules must allow POST /v1/notifications';
		return { fix: 'openstack application credential show NAME', after };
	}
	return status === 403
		? { fix: 'openstack role add --user USER --project PROJECT admin', after: '' }
		: { fix: 'hostmonitor validate --online', after: ' asks again' };
}

/** How to get an unmonitored host monitored, by what is missing. */
const unmonitoredRemedies = {
	agents: 'install its agents',
	include: 'add it to hosts.include',
	servers: 'set hosts.servers to true',
};

/** By finding code. */
export const openStackMessages: MessageTemplates<OpenStackFindingFacts> = {
	'masakari-unreadable': {
		text: ({ error }) => `Masakari cannot be read, so nobody is notified: ${error}`,
	},
	'masakari-refuses': {
		fix: ({ status }) => refusalRemedy(status).fix,
		text: ({ status, error }, fix) =>
			`Masakari takes no notification from us: ${error}: ${fix}${refusalRemedy(status).after}`,
	},
	'credentials-end': {
		fix: () => 'openstack application credential create',
		text: ({ ends_at }, fix) =>
			`our credentials end at ${new Date(ends_at).toISOString().slice(0, 16)}Z, ` +
			`nobody is notified after that: ${fix}, or openstack user password set`,
	},
	'clock-wrong': {
		fix: () => 'chronyc makestep',
		text: ({ seconds }, fix) => clockOffsetText("this controller's", seconds, fix),
	},
	'clock-unknown': {
		text: () =>
			"nothing tells Masakari's time, since its answers have no Date: " +
			'in HAProxy, http-response set-header Date %[date,http_date]',
	},
	'notification-unknown': {
		fix: fixes.deleteKey,
		text: ({ name, uuid, foreign }, fix) => {
			const details = foreign
				? `its notification ${uuid} is of another host`
				: `Masakari knows no notification ${uuid}`;
			return `${name} counts as reported, but ${details}: if it is dead, ${fix}`;
		},
	},
	'out-of-service': {
		fix: fixes.return,
		text: ({ name }, fix) =>
			`${name}: up, but on maintenance in Masakari, so nobody evacuates it next time: ${fix}`,
	},
	'return-waits': {
		text: ({ name, error }) => `${name} does not return to service by itself: ${error}`,
	},
	'segment-disabled': {
		fix: fixes.enableSegment,
		text: ({ segment, names }, fix) =>
			`segment ${segment} is disabled, nobody recovers ${nameListText(names)}: ${fix}`,
	},
	'no-segment': {
		fix: fixes.addToSegment,
		text: ({ name }, fix) =>
			`${name} is in no failover segment of Masakari: ${fix}, or see hosts.exclude`,
	},
	'segment-host-server': {
		text: ({ name, segment }) =>
			`${name}: in segment ${segment}, and a Consul server: not monitored unless hosts.servers is true`,
	},
	'segment-host-unknown': {
		fix: ({ name, segment }) =>
			`openstack segment host delete ${shellQuote(segment)} ${shellQuote(name)}`,
		text: ({ name, segment }, fix) =>
			`${name}: in segment ${segment}, and no network knows it: start its agents, or ${fix}`,
	},
	'segment-host-unseen': {
		text: ({ name, segment, networks }) =>
			`${name}: in segment ${segment}, and not seen on ${networks.join(', ')}: start its agent there`,
	},
	'name-refused': {
		text: ({ name }) =>
			`${shorten(name, 60)}: Masakari takes no host of this name, only ${hostNameRuleText}: ` +
			'rename its node, or see node_names in hostmonitor.yaml',
	},
	'name-ambiguous': { text: (details) => `${details.name}: ${ambiguousNameText(details)}` },
	'host-unmonitored': {
		text: ({ name, lacks: missing }) =>
			`${name} is a compute host that nobody monitors: ${unmonitoredRemedies[missing]}, or name it in hosts.exclude`,
	},
	'other-monitor': {
		text: ({ of: host, at }) =>
			`somebody else told Masakari of ${host} at ${timeText(at)}: in mode act, Masakari's own host monitor ` +
			'has to be stopped: masakari-hostmonitor, masakari-host-monitor, or the container masakari_hostmonitor',
	},
	'no-room': {
		fix: explainCommand,
		text: (details, fix) => `${shortageText({ ...details, host: details.name })}: ${fix}`,
	},
	'nova-unlisted': {
		text: ({ error }) => `nobody can tell whether all compute hosts are monitored: ${error}`,
	},
	'nova-unreadable': { text: ({ error }) => `Nova: ${error}` },
	'nova-refuses': {
		text: ({ request, error }) =>
			`${request}: ${error}: VMs of a dead host wait for minutes: see Fencing in consul.d/README.md`,
	},
};
