/**
 * `hostmonitor validate`: checks the configuration and prints it with its defaults. With `--online`
 * it also tests the services that the configuration refers to.
 */

import { accessSync, constants } from 'node:fs';
import { ConsulError } from '../../../handlers/lib/errors.ts';
import { codeOf } from '../../../handlers/lib/io/connection.ts';
import { configPath, loadConfig, loadFencing } from '../../../handlers/lib/io/load-config.ts';
import { type Env, loadCloud } from '../../../handlers/lib/io/openstack/credentials.ts';
import { cacheDirProblem } from '../../../handlers/lib/io/openstack/token-file.ts';
import { diskTexts } from '../../../handlers/lib/messages/capacity.ts';
import { findingLine, textWithCode } from '../../../handlers/lib/messages/findings.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { type Call, type Command, rejectArguments } from '../cli/command.ts';
import { durationText, sectionText, tableText } from '../cli/tables.ts';
import { runOnlineChecks } from './online-checks.ts';

/**
 * Summarizes the fencing settings. It loads the file of fence agents, and throws a ConfigError if
 * that is unusable.
 */
function fencingLine({ settings: { fencing }, fencingFile }: Config): string {
	if (fencing.mode === 'none' || fencingFile === undefined) return fencing.mode;
	const { mode, readings, timeoutMs, forceDown } = fencing;
	const agents = loadFencing(fencingFile);
	const readingsText = `${readings} readings, ${durationText(timeoutMs)} each`;
	const forceDownText = forceDown ? ', then Nova is told' : '';
	return `${mode}, ${readingsText}, ${agents.size} hosts in ${fencingFile}${forceDownText}`;
}

/** The Masakari settings, formatted for the output. */
interface MasakariSummary {
	readonly rows: readonly (readonly [string, string])[];
	readonly warnings: readonly string[];
}

/**
 * Summarizes the Masakari settings. It loads the cloud's credentials, and throws a ConfigError,
 * without any secret, if they are unusable.
 */
function loadMasakariSummary({ masakari, cacheDir, file }: Config, env: Env): MasakariSummary {
	if (masakari.auth === 'none') return { rows: [['masakari', masakari.endpoint]], warnings: [] };
	const { cloud, warnings, deprecationNotes } = loadCloud(masakari.cloud, env, file);
	const regionAndInterface = [cloud.region, cloud.interface]
		.flat()
		.filter((part) => part !== undefined)
		.join(', ');
	const problem = cacheDirProblem(cacheDir);
	const consequence = 'until that is mended every run asks Keystone for a token';
	return {
		rows: [
			['masakari', cloud.description],
			['keystone', `${cloud.authUrl}, by ${cloud.identity.method.replaceAll('_', ' ')}`],
			['endpoint', cloud.endpoint ?? `of the catalog, ${regionAndInterface}`],
			['cache_dir', cacheDir],
		],
		warnings: [
			...warnings,
			...deprecationNotes,
			...(problem === null ? [] : [`cache_dir: ${cacheDir} ${problem}; ${consequence}`]),
		],
	};
}

function settingsText(config: Config, masakari: MasakariSummary): string {
	const { kvPrefix, settings, digest } = config;
	const { hosts, storm } = settings;
	const exclude = hosts.exclude.length > 0 ? `, without ${hosts.exclude.join(' ')}` : '';
	return tableText([
		['mode', settings.mode],
		['confirm', durationText(settings.confirmMs)],
		['hosts', `${hosts.include.join(' ')}${exclude}`],
		['servers', hosts.servers ? 'monitored' : 'not monitored'],
		['storm', `at most ${storm.atOnce} at once, ${storm.perHour} an hour`],
		['agent_probe', String(settings.agentProbe)],
		['fencing', fencingLine(config)],
		['vm_disks', diskTexts[config.vmDisks ?? 'unset']],
		...masakari.rows,
		...(config.eventProgram ? [['events', config.eventProgram[0] ?? '']] : []),
		['kv_prefix', kvPrefix],
		['digest', `${digest} (the same on every controller)`],
	]);
}

function networksText({ networks, settings, sameAs }: Config): string {
	return tableText([
		...settings.networks.map((network) => [
			network,
			networks[network]?.httpAddr ?? '',
			network === settings.hub ? 'hub' : '',
		]),
		...Object.entries(sameAs).map(([network, other]) => [network, `the same as ${other}`, '']),
	]);
}

function matrixText({ settings: { matrix } }: Config): string {
	const rows = Object.entries(matrix.actions).map(([row, action]) => [...row.split('/'), action]);
	return tableText([[...matrix.sequence, 'action'], ...rows]);
}

/**
 * Gossip can take 25 s to notice that a link is back. Without probes, only a longer `confirm`
 * prevents a false recovery in that time.
 */
function confirmWarnings({ settings: { agentProbe, confirmMs } }: Config): string[] {
	if (agentProbe || confirmMs >= 30_000) return [];
	const why = 'a host whose link comes back may be recovered all the same';
	return [
		`confirm: ${durationText(confirmMs)}, should be 30s or more with agent_probe: false: ${why}`,
	];
}

/**
 * Warns if the matrix does not recover a host that is down on all networks. A missing row means no
 * action, so a forgotten row causes no error.
 */
function matrixWarnings({ settings: { matrix } }: Config): string[] {
	const allDownRow = matrix.sequence.map(() => 'down').join('/');
	if (matrix.actions[allDownRow] === 'recovery') return [];
	return [
		`matrix: has no recovery for ${allDownRow}: a host that loses its power is not recovered`,
	];
}

/**
 * Warns if the event program is not executable. A bare name cannot be tested, because it is looked
 * up in the agent's PATH, which differs from this command's.
 */
function eventWarnings({ eventProgram: [program = ''] = [] }: Config): string[] {
	try {
		if (program.includes('/')) accessSync(program, constants.X_OK);
		return [];
	} catch (error) {
		return [`events.run: ${program} cannot be run, so nobody is woken: ${codeOf(error)}`];
	}
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, { online: { type: 'boolean' } });
	rejectArguments(positionals, 'a file is named by --config FILE');
	const config = await loadConfig(configPath(values.config, call.env));
	const masakari = loadMasakariSummary(config, call.env);
	const warnings = [
		...config.deprecationNotes,
		...confirmWarnings(config),
		...matrixWarnings(config),
		...eventWarnings(config),
		...masakari.warnings,
	];
	const offline = [
		...sectionText(`${config.file} is valid`, settingsText(config, masakari)),
		...sectionText('networks', networksText(config)),
		...sectionText('matrix', matrixText(config)),
		...sectionText('warnings', warnings.map((text) => `  ${text}`).join('\n')),
	];
	if (!values.online) return { text: offline.join('\n\n') };
	const online = await runOnlineChecks(config, call);
	const failures = online.findings.filter(({ level }) => level === 2).map(textWithCode);
	const onlineWarnings = online.findings.filter(({ level }) => level === 1);
	const lines = [...online.passed, ...onlineWarnings.map((warning) => findingLine(warning))];
	const onlineSection = sectionText('online', lines.map((line) => `  ${line}`).join('\n'));
	return {
		text: [...offline, ...onlineSection].join('\n\n'),
		...(failures.length > 0 && { error: new ConsulError(failures.join('\n')) }),
	};
}

/** Prints the effective configuration, or its errors. */
export const validate: Command = {
	usage: ['[--online] [--config FILE]'],
	summary: 'check the configuration and show what it comes to',
	help: [
		'Checks the configuration, its matrix and its cloud, and shows them with all defaults. What is wrong',
		'is named with file and line, and the exit code is 78. Run it as the user of the agents: theirs are',
		'the environment and the home directory in which a cloud is looked for.',
		'',
		'  --online  also reads every network, the KV and Masakari as the controllers do, with a new token,',
		'            and asks whether Masakari would take a notification (none is made, in mode observe',
		'            neither), and whether Nova would be told of a dead host. It tries a session, the rights',
		"            to write, each agent's address and the BMCs, and names hosts that nobody monitors, and",
		'            notifications of another monitor. Exit code 69 where nobody would be recovered from here;',
		'            what concerns single hosts is a warning',
	].join('\n'),
	run,
};
