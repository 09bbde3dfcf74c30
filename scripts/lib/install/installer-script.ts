/** A shell script that installs the agents of one host: pure, the same input gives the same bytes. */

import { shellWord } from '../../../handlers/lib/messages/text.ts';
import type { ConsulVersion } from './agent-config.ts';
import { installerSteps } from './installer-steps.ts';

/** One file on that host. */
export interface InstalledFile {
	/** Absolute. */
	readonly path: string;
	readonly content: string;
	/** The network whose agent reads it. */
	readonly network?: string;
	/** From this version of the host's Consul on, it takes the place of an earlier file with the same path. */
	readonly since?: ConsulVersion;
}

/** One agent on that host. */
export interface InstalledAgent {
	readonly network: string;
	readonly httpAddr: string;
	readonly folder: string;
	readonly interface?: string | undefined;
	/** The TCP ports that it opens. */
	readonly ports: readonly number[];
}

/** What a host gets. */
export interface Installation {
	readonly host: string;
	readonly files: readonly InstalledFile[];
	readonly agents: readonly InstalledAgent[];
	readonly controllers: number;
	/** On controllers: Consul's management token, by which the script looks after the other servers. */
	readonly management?: string;
}

/** For these files a reload is enough. A new CA needs a restart, since connections that are open would outlive the old one. */
const reloaded = /\/(hostmonitor|certificates|reaches)\.json$|\/agent(-key)?\.pem$/;

/** The consul that runs the agents may come from anywhere, so its user may be missing. */
const user = `getent group consul >/dev/null || [ "$CHECK" ] || groupadd --system consul
getent passwd consul >/dev/null || [ "$CHECK" ] ||
	useradd --system --gid consul --home-dir /var/lib/consul --no-create-home --shell /usr/sbin/nologin consul`;

/** `local.json` of a controller holds the management token, which the group `consul` must not have. */
function modeOf(path: string): string {
	if (/\/(local|reaches)\.json$/.test(path)) return '0600';
	return /\.(service|pem)$/.test(path) && !path.endsWith('-key.pem') ? '0644' : '0640';
}

const quoted = (word: string) => (/^[\w/.:@-]+$/.test(word) ? word : shellWord(word));

function putText({ path, content, network, since }: InstalledFile): string {
	const how = network ? [network, reloaded.test(path) ? 'reload' : 'restart'] : [];
	const text = content.endsWith('\n') ? content : `${content}\n`;
	const unless = since ? `is_before ${since.reduce((sum, part) => sum * 1000 + part)} || ` : '';
	let end = 'END-OF-FILE';
	while (text.includes(end)) end += '-';
	return `${unless}${['put', modeOf(path), path, ...how].map(quoted).join(' ')} <<'${end}'\n${text}${end}`;
}

const agentText = ({ network, httpAddr, folder, interface: name = '', ports }: InstalledAgent) =>
	['agent', network, httpAddr, folder, name, ports.join(' ')].map(quoted).join(' ');

/** The script. It needs root, systemd and `consul`, on controllers also bash, and says what it changes. */
export function installerText({
	host,
	files,
	agents,
	controllers,
	management,
}: Installation): string {
	return [
		'#!/bin/sh',
		`# Installs the Consul agents of ${host}. A second run changes nothing. With CHECK=yes it only says what it would do.`,
		'set -eu',
		'umask 022',
		`CHECK=\${CHECK:-} HOST=${quoted(host)} SERVERS=${management ? controllers : ''}`,
		// The caller's own settings may be for another agent.
		'for name in $(env | grep -o \'^CONSUL_[A-Z_]*\'); do unset "$name"; done',
		...(management ? [`export CONSUL_HTTP_TOKEN=${management}`] : []),
		installerSteps,
		...files.map(putText),
		...agents.map((agent) => `${agentText(agent)}; look`),
		user,
		'write',
		'[ "$CHECK" ] || systemctl daemon-reload',
		...agents.map((agent) => `${agentText(agent)}; apply`),
		'',
	].join('\n');
}
