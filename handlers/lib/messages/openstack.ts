/** What is said of Masakari and Nova. */

import type { OpenStackFindingFacts } from '../model/finding.ts';
import { explainFix, shortageText } from './capacity.ts';
import {
	ambiguousText,
	firstNames,
	fixes,
	notifiable,
	shellWord,
	shorten,
	timeText,
	type Wordings,
} from './text.ts';

/** A clock that is `seconds` ahead. */
export function clockText(whose: string, seconds: number, fix: string | null): string {
	const differs = `${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'} Masakari's`;
	return `${whose} clock is ${differs}, so it notifies nobody: ${fix}`;
}

/** What mends a refusal, by its status. */
function remedyOf(status: number | undefined) {
	if (status === 401) {
		const after = ': its access rules must allow POST /v1/notifications';
		return { fix: 'openstack application credential show NAME', after };
	}
	return status === 403
		? { fix: 'openstack role add --user USER --project PROJECT admin', after: '' }
		: { fix: 'hostmonitor validate --online', after: ' asks again' };
}

/** What a host lacks to be monitored. */
const remedies = {
	agents: 'install its agents',
	include: 'add it to hosts.include',
	servers: 'set hosts.servers to true',
};

/** By code. */
export const openStackMessages: Wordings<OpenStackFindingFacts> = {
	'masakari-unreadable': {
		text: ({ error }) => `Masakari cannot be read, so nobody is notified: ${error}`,
	},
	'masakari-refuses': {
		fix: ({ status }) => remedyOf(status).fix,
		text: ({ status, error }, fix) =>
			`Masakari takes no notification from us: ${error}: ${fix}${remedyOf(status).after}`,
	},
	'credentials-end': {
		fix: () => 'openstack application credential create',
		text: ({ ends_at }, fix) =>
			`our credentials end at ${new Date(ends_at).toISOString().slice(0, 16)}Z, ` +
			`nobody is notified after that: ${fix}, or openstack user password set`,
	},
	'clock-wrong': {
		fix: () => 'chronyc makestep',
		text: ({ seconds }, fix) => clockText("this controller's", seconds, fix),
	},
	'clock-unknown': {
		text: () =>
			"nothing tells Masakari's time, since its answers have no Date: " +
			'in HAProxy, http-response set-header Date %[date,http_date]',
	},
	'notification-unknown': {
		fix: fixes.deleteKey,
		text: ({ name, uuid, foreign }, fix) => {
			const why = foreign
				? `its notification ${uuid} is of another host`
				: `Masakari knows no notification ${uuid}`;
			return `${name} counts as reported, but ${why}: if it is dead, ${fix}`;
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
			`segment ${segment} is disabled, nobody recovers ${firstNames(names)}: ${fix}`,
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
			`openstack segment host delete ${shellWord(segment)} ${shellWord(name)}`,
		text: ({ name, segment }, fix) =>
			`${name}: in segment ${segment}, and no network knows it: start its agents, or ${fix}`,
	},
	'segment-host-unseen': {
		text: ({ name, segment, networks }) =>
			`${name}: in segment ${segment}, and not seen on ${networks.join(', ')}: start its agent there`,
	},
	'name-refused': {
		text: ({ name }) =>
			`${shorten(name, 60)}: Masakari takes no host of this name, only ${notifiable}: ` +
			'rename its node, or see node_names in hostmonitor.yaml',
	},
	'name-ambiguous': { text: (why) => `${why.name}: ${ambiguousText(why)}` },
	'host-unmonitored': {
		text: ({ name, lacks }) =>
			`${name} is a compute host that nobody monitors: ${remedies[lacks]}, or name it in hosts.exclude`,
	},
	'other-monitor': {
		text: ({ of, at }) =>
			`somebody else told Masakari of ${of} at ${timeText(at)}: in mode act, Masakari's own host monitor ` +
			'has to be stopped: masakari-hostmonitor, masakari-host-monitor, or the container masakari_hostmonitor',
	},
	'no-room': {
		fix: explainFix,
		text: (why, fix) => `${shortageText({ ...why, host: why.name })}: ${fix}`,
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
