/** Generates docs/reference/ansible.md from the comments in the role's defaults/main.yml. */

import { parse } from 'yaml';
import { code, page, requireDescriptions, table } from './markdown.ts';
import { readRepositoryFile } from './repository.ts';

const defaultsFile = 'scripts/ansible/roles/hostmonitor/defaults/main.yml';

/**
 * Returns a row for each variable. Its description is the comment directly above it, in Markdown. A
 * variable that is commented out is listed too: the tasks supply its default.
 */
export function variableRows(text: string): string[][] {
	const variable =
		/((?:^# (?!hostmonitor_\w+:).*\n)+)^(?:# )?(hostmonitor_\w+): (?:>-)?(.*(?:\n {2}.*)*)/gm;
	const found = [...text.matchAll(variable)];
	const described = found.flatMap(([whole, , name = '']) =>
		whole.includes(`# ${name}:`) ? [] : name,
	);
	requireDescriptions(Object.keys(parse(text)), described, defaultsFile);
	return found.map(([, comment = '', name = '', value = '']) => [
		code(name),
		code(value.trim()),
		comment.replace(/^# /gm, '').trim(),
	]);
}

export const ansiblePage = (): string =>
	page('Ansible variables', defaultsFile, [
		'Set these in the inventory or with `-e`. [Install with Ansible](../install-ansible.md) shows a complete inventory. The control node is the machine on which you run `ansible-playbook`.',
		"The playbook takes the controllers from the group `control`, and the compute hosts from `compute`. It also accepts openstack-ansible's groups `shared_infra_hosts` (or `shared-infra_hosts`) and `compute_hosts`.",
		table(['Variable', 'Default', 'Meaning'], variableRows(readRepositoryFile(defaultsFile))),
	]);
