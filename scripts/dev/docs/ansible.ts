/** Generates the table of variables and argument_specs.yml from the role's defaults/main.yml. */

import { parse, stringify } from 'yaml';
import { readRepositoryFile } from '#cli/repository.ts';
import { code, requireDescriptions, table } from './markdown.ts';

const defaultsFile = 'scripts/ansible/roles/hostmonitor/defaults/main.yml';

/**
 * Returns each variable with its description, which is the comment directly above it, in Markdown.
 * A variable that is commented out is listed too: the tasks supply its default.
 */
function variablesOf(text: string) {
	const variable =
		/((?:^# (?!hostmonitor_\w+:).*\n)+)^(?:# )?(hostmonitor_\w+): (?:>-)?(.*(?:\n {2}.*)*)/gm;
	const found = [...text.matchAll(variable)];
	const described = found.flatMap(([whole, , name = '']) =>
		whole.includes(`# ${name}:`) ? [] : name,
	);
	requireDescriptions(Object.keys(parse(text)), described, defaultsFile);
	return found.map(([, comment = '', name = '', value = '']) => ({
		name,
		value: value.trim(),
		description: comment.replace(/^# /gm, '').trim(),
	}));
}

export const variableRows = (text: string): string[][] =>
	variablesOf(text).map(({ name, value, description }) => [code(name), code(value), description]);

/** What a variable's default does not show. */
const specDetails: Readonly<Record<string, object>> = {
	hostmonitor_state: { choices: ['present', 'absent'] },
	hostmonitor_mode: { choices: ['act', 'observe'] },
	hostmonitor_recommended: { choices: ['', 'ceph', 'block', 'nfs'] },
	hostmonitor_rotate: { choices: ['', 'keys', 'certificates', 'ca'] },
	hostmonitor_controllers: { type: 'list' },
	hostmonitor_computes: { type: 'list' },
	hostmonitor_fence_packages: { type: 'list' },
	hostmonitor_bmc: { type: 'raw' },
	hostmonitor_rabbitmq: { type: 'raw' },
	// The role checks it, with a message that explains `off`.
	hostmonitor_fencing: { type: 'raw' },
};

/**
 * Returns the entry point that lists a variable. Ansible evaluates the options of `main` on every host,
 * and quotes one that fails. The others may hold secrets, so the role checks them itself. Those for
 * fencing.yaml may also use variables that only compute hosts have, or a vault that only fencing needs.
 */
function entryPointOf(name: string) {
	if (/^hostmonitor_(bmc|block$)/.test(name)) return 'fencing-file';
	return /^hostmonitor_(events_curl|events_apprise|repository)$/.test(name)
		? 'secret-files'
		: 'main';
}

function ansibleTypeOf(value: unknown): string {
	if (typeof value === 'boolean') return 'bool';
	if (typeof value === 'number') return 'int';
	if (typeof value === 'string') return 'str';
	return Array.isArray(value) ? 'list' : 'dict';
}

/** Returns the role's meta/argument_specs.yml. */
export function argumentSpecs(): string {
	const options = variablesOf(readRepositoryFile(defaultsFile)).map((variable) => {
		const value: unknown = parse(variable.value.startsWith('{{') ? '"{{"' : variable.value);
		const description = variable.description.replaceAll('\n', ' ').replaceAll(/`(.+?)`/g, 'C($1)');
		// Ansible would evaluate a default that is a template. An empty one may also be given as null.
		const isShown = !/^(""|\[]|{})$|{{/.test(variable.value);
		const spec = { description, type: ansibleTypeOf(value), ...(isShown && { default: value }) };
		return [variable.name, { ...spec, ...specDetails[variable.name] }] as const;
	});
	const optionsOf = (entryPoint: ReturnType<typeof entryPointOf>) =>
		Object.fromEntries(options.filter(([name]) => entryPointOf(name) === entryPoint));
	const argument_specs = {
		main: {
			short_description: 'Install, update or remove hostmonitor and its Consul agents',
			options: optionsOf('main'),
		},
		'fencing-file': {
			short_description: 'The BMCs, which main reads if fencing is enabled',
			options: optionsOf('fencing-file'),
		},
		'secret-files': {
			short_description: 'The texts of other files that may hold secrets, which main reads',
			options: optionsOf('secret-files'),
		},
	};
	return `# Generated from defaults/main.yml by \`npm run docs\`.\n${stringify({ argument_specs }, { lineWidth: 120 })}`;
}

export const variablesTable = (): string =>
	table(['Variable', 'Default', 'Meaning'], variableRows(readRepositoryFile(defaultsFile)));
