/**
 * Assembles the shell script that installs the agents of one host. The same input gives the
 * same bytes.
 */

import { shellQuote } from '#core/messages/text.ts';
import type { ConsulVersion } from './agent-config.ts';
import { readEmbeddedFiles } from './embedded.ts';

export interface FileToInstall {
	/** An absolute path. */
	readonly path: string;
	readonly content: string;
	/** The network whose agent reads it. */
	readonly network?: string;
	/**
	 * If the host's Consul has at least this version, this file replaces an earlier entry with the
	 * same path.
	 */
	readonly minConsulVersion?: ConsulVersion;
}

export interface AgentToInstall {
	readonly network: string;
	readonly httpAddr: string;
	readonly folder: string;
	readonly interface?: string | undefined;
	readonly ports: readonly number[];
}

export interface Installation {
	readonly host: string;
	readonly files: readonly FileToInstall[];
	readonly agents: readonly AgentToInstall[];
	readonly controllerCount: number;
	/**
	 * Only on controllers: Consul's management token, with which the script checks the other servers
	 * before a restart.
	 */
	readonly managementToken?: string;
}

/**
 * The files for which a reload is enough. A new CA needs a restart, because open connections would
 * outlive the old CA.
 */
const reloadableFiles = /\/(hostmonitor|certificates|reaches)\.json$|\/agent(-key)?\.pem$/;

/** Creates the user `consul`, which may be missing, depending on how Consul was installed. */
const createUserCommands = `getent group consul >/dev/null || [ "$CHECK" ] || groupadd --system consul
getent passwd consul >/dev/null || [ "$CHECK" ] ||
	useradd --system --gid consul --home-dir /var/lib/consul --no-create-home --shell /usr/sbin/nologin consul`;

/**
 * Returns a file's mode. A controller's `local.json` holds the management token, so the group
 * `consul` must not be able to read it.
 */
function fileModeOf(path: string): string {
	if (/\/(local|reaches)\.json$/.test(path)) return '0600';
	return /\.(service|pem)$/.test(path) && !path.endsWith('-key.pem') ? '0644' : '0640';
}

const quoteIfNeeded = (word: string) => (/^[\w/.:@-]+$/.test(word) ? word : shellQuote(word));

function putCommand({ path, content, network, minConsulVersion }: FileToInstall): string {
	const agentAction = network ? [network, reloadableFiles.test(path) ? 'reload' : 'restart'] : [];
	const text = content.endsWith('\n') ? content : `${content}\n`;
	const versionCondition = minConsulVersion
		? `is_before ${minConsulVersion.reduce((sum, part) => sum * 1000 + part)} || `
		: '';
	let delimiter = 'END-OF-FILE';
	while (text.includes(delimiter)) delimiter += '-';
	return `${versionCondition}${['put', fileModeOf(path), path, ...agentAction].map(quoteIfNeeded).join(' ')} <<'${delimiter}'\n${text}${delimiter}`;
}

const agentCommand = ({ network, httpAddr, folder, interface: name = '', ports }: AgentToInstall) =>
	['agent', network, httpAddr, folder, name, ports.join(' ')].map(quoteIfNeeded).join(' ');

/**
 * Returns the script. It needs root, systemd and `consul`, and on controllers also bash. It prints
 * each change that it makes.
 */
export function installerText({
	host,
	files,
	agents,
	controllerCount,
	managementToken,
}: Installation): string {
	return [
		'#!/bin/sh',
		`# Installs the Consul agents of ${host}. A second run changes nothing. With CHECK=yes it only prints what it would change.`,
		'set -eu',
		'umask 022',
		`CHECK=\${CHECK:-} HOST=${quoteIfNeeded(host)} SERVERS=${managementToken ? controllerCount : ''}`,
		// The caller's CONSUL_* variables may refer to another agent.
		'for name in $(env | grep -o \'^CONSUL_[A-Z_]*\'); do unset "$name"; done',
		...(managementToken ? [`export CONSUL_HTTP_TOKEN=${managementToken}`] : []),
		readEmbeddedFiles().installerSteps,
		...files.map(putCommand),
		...agents.map((agent) => `${agentCommand(agent)}; check_agent`),
		createUserCommands,
		'write',
		'[ "$CHECK" ] || systemctl daemon-reload',
		...agents.map((agent) => `${agentCommand(agent)}; apply`),
		'',
	].join('\n');
}
