/**
 * Keeps secrets out of the arguments of the programs that fence agents start (I7).
 *
 * The agents for IPMI and SNMP put the secrets from their stdin into the arguments of ipmitool or of
 * net-snmp's tools, which every local user can read. So these agents get no secret. Their options for
 * those programs' paths name our scripts in `wrappers/`, which find the secrets in the environment.
 */

import { existsSync } from 'node:fs';
import {
	type FenceAgent,
	kgKeyOf,
	optionOf,
	snmpPathWithSudoOf,
} from '../../schema/files/fence-options.ts';
import { knownAgentAt } from '../../schema/files/known-agents.ts';
import { lastOptionOf, optionsWithout, passwordOptions } from './login.ts';
import type { Program } from './run-in-group.ts';
import { wrappersFolder } from './wrappers-folder.ts';

/**
 * An agent with a wrapper runs in the wrappers' folder. It could not be given their absolute paths:
 * fence_ipmilan splits a path at a space, and does not find one that is quoted.
 */
export type AgentInput = Pick<FenceAgent, 'options'> & Pick<Program, 'env' | 'cwd'>;

const usualIpmitools = ['/usr/bin/ipmitool', '/usr/local/bin/ipmitool'];

function forIpmi(agent: FenceAgent): AgentInput {
	const password = lastOptionOf(agent, passwordOptions) ?? '';
	const key = kgKeyOf(agent);
	const keyBytes = 'bytes' in key ? key.bytes : [];
	if (password === '' && keyBytes.length === 0) return { options: agent.options };
	const usesSudo = optionOf(agent, 'use_sudo') !== undefined;
	const hidden = [passwordOptions, ...('bytes' in key ? [/^hexadecimal_kg$/] : [])];
	const ownPath = optionOf(agent, 'ipmitool_path');
	const ipmitool = (ownPath ? [ownPath] : usualIpmitools).find(existsSync);
	// The agent itself reports a missing ipmitool. It would not pass on what the wrapper says.
	if (!ipmitool) return { options: optionsWithout(agent, ...hidden) };
	return {
		// The wrapper runs sudo, so that a rule in sudoers still sees the program that it names.
		options: {
			...optionsWithout(agent, ...hidden, /^(use_sudo|sudo_path|ipmitool_path)$/),
			ipmitool_path: './ipmitool',
		},
		env: {
			HOSTMONITOR_IPMITOOL: ipmitool,
			HOSTMONITOR_SUDO: usesSudo ? (optionOf(agent, 'sudo_path') ?? 'sudo') : '',
			HOSTMONITOR_KG: keyBytes.map((byte) => `\\0${byte.toString(8)}`).join(''),
			IPMI_PASSWORD: password,
		},
		cwd: wrappersFolder,
	};
}

const snmpSecrets = [
	{ name: 'community', options: /^community$/, directive: 'defCommunity' },
	{ name: 'password', options: passwordOptions, directive: 'defAuthPassphrase' },
	{ name: 'snmp_priv_passwd', options: /^snmp_priv_passwd$/, directive: 'defPrivPassphrase' },
];

/** An agent chooses the version and the security level by the options that it has, so each one stays. */
const snmpPlaceholder = 'in-snmp.conf';

function forSnmp(agent: FenceAgent): AgentInput {
	const secrets = snmpSecrets.flatMap((secret) => {
		const value = lastOptionOf(agent, secret.options);
		return value ? [{ ...secret, value }] : [];
	});
	if (secrets.length === 0 || snmpPathWithSudoOf(agent)) return { options: agent.options };
	const paths = ['snmpget', 'snmpset', 'snmpwalk'].map((tool) => [
		`${tool}_path`,
		`./net-snmp ${optionOf(agent, `${tool}_path`) ?? tool}`,
	]);
	const lines = secrets.map(
		({ directive, value }) => `${directive} "${value.replace(/["\\]/g, '\\$&')}"`,
	);
	return {
		options: {
			...optionsWithout(agent, ...secrets.map(({ options }) => options), /^snmp\w+_path$/),
			...Object.fromEntries([...secrets.map(({ name }) => [name, snmpPlaceholder]), ...paths]),
		},
		env: { HOSTMONITOR_SNMP_CONF: lines.join('\n') },
		cwd: wrappersFolder,
	};
}

const wrappers = new Map([
	['ipmitool', forIpmi],
	['net-snmp', forSnmp],
]);

const wrapperOf = ({ agent }: FenceAgent) =>
	wrappers.get(knownAgentAt(agent)?.passesSecretsTo ?? '');

export const hasWrapper = (agent: FenceAgent): boolean => wrapperOf(agent) !== undefined;

/** Returns what to start an agent with. The scripts of its secrets must have been run. */
export const withHiddenSecrets = (agent: FenceAgent): AgentInput =>
	wrapperOf(agent)?.(agent) ?? { options: agent.options };
