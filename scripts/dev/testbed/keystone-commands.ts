/** The `openstack` commands for Keystone, in the exercises and the demo. */

import { randomUUID } from 'node:crypto';
import { tableText } from '#cli/cli/tables.ts';
import { monitorUser, type StandIn } from '#test/support/stand-in/openstack.ts';

/** The usage text, the pattern that recognises the command, and its handler. */
export type OpenstackCommand = readonly [
	usage: string,
	pattern: RegExp,
	handler: (openstack: StandIn, args: Readonly<Record<string, string>>) => string,
];

export const keystoneCommands: readonly OpenstackCommand[] = [
	[
		'user set --password-prompt USER',
		/^user set (?=.*--password (?<password>\S+)).*hostmonitor/,
		({ keystone }, { password = '' }) => {
			keystone.setPassword(monitorUser.name, password);
			return '';
		},
	],
	[
		'application credential create [--role ROLE] NAME',
		/^application credential create (--role \S+ )?(?<name>\S+)$/,
		({ keystone }, { name = '' }) => {
			const fields = { id: randomUUID(), name, secret: randomUUID() };
			keystone.credentials.push({ ...fields, user: keystone.user(monitorUser.name) });
			return tableText(Object.entries(fields));
		},
	],
	[
		'application credential show|delete NAME',
		/^application credential (?<verb>show|delete) (?<name>\S+)$/,
		({ keystone: { credentials } }, { verb, name }) => {
			const found = credentials.find((one) => one.name === name || one.id === name);
			if (!found)
				throw new Error(`No applicationcredential with a name or ID of '${name}' exists.`);
			if (verb === 'show') return tableText(Object.entries({ id: found.id, name: found.name }));
			credentials.splice(credentials.indexOf(found), 1);
			return '';
		},
	],
	// The cloud has one project, in which each user has the role admin already.
	[
		'role add --user USER --project PROJECT admin',
		/^role add --user \S+ --project \S+ admin$/,
		() => '',
	],
	['project show -f value -c id NAME', /^project show -f value -c id \S+$/, () => 'service'],
	[
		'token issue -f value -c id',
		/^token issue -f value -c id$/,
		({ keystone }) => keystone.issueToken(monitorUser.name),
	],
];
