/** `hostmonitor rehearse`: the failures that everybody fears, played on this cloud's hosts and settings. */

import { writeFile } from 'node:fs/promises';
import { ConfigError, InputError, messageOf, UsageError } from '../../../handlers/lib/errors.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { parseYaml } from '../../../handlers/lib/io/yaml.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { isSame } from '../../../handlers/lib/model/world.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { readStored } from '../../../handlers/lib/store.ts';
import { type Call, type Command, none } from '../cli/command.ts';
import { findHost } from '../cli/host-arguments.ts';
import { tableText } from '../cli/tables.ts';
import { cardText } from './card.ts';
import { storyOf } from './failure-report.ts';
import { type Failure, failuresOf } from './failures.ts';
import { allWell, invented, type Subject, subjectOf } from './input.ts';
import { readExport } from './kv-export.ts';
import { pageOf } from './page/html.ts';
import { type Row, reportOf } from './report.ts';
import { playFailure } from './run-failure.ts';

const options = {
	set: { type: 'string', multiple: true },
	failure: { type: 'string' },
	host: { type: 'string' },
	rack: { type: 'string' },
	'all-well': { type: 'boolean' },
	kv: { type: 'string' },
	hosts: { type: 'string' },
	html: { type: 'string' },
	json: { type: 'boolean' },
} as const;

type Values = ReturnType<typeof parseOptions<typeof options>>['values'];

function parseCount(option: string, text: string | undefined, most: number): number | undefined {
	if (text === undefined) return undefined;
	if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= most) return Number(text);
	throw new UsageError(`${option} ${text}: expected a number from 1 to ${most}`);
}

/** The value with another one at this path. A section keeps the keys that `to` does not name. */
function withValue(value: unknown, [key, ...rest]: readonly string[], to: unknown): unknown {
	const isSection = (one: unknown): one is object =>
		typeof one === 'object' && one !== null && !Array.isArray(one);
	const old = isSection(value) ? value : {};
	if (key === undefined) return isSection(to) ? { ...old, ...to } : to;
	return { ...old, [key]: withValue(Reflect.get(old, key), rest, to) };
}

function withSetting(value: unknown, setting: string): unknown {
	const [, path, text] = /^\s*([\w.-]+)\s*[=:]\s*(\S.*)$/.exec(setting) ?? [];
	if (!path || !text) throw new UsageError('--set: expected KEY=VALUE, such as confirm=30s');
	return withValue(value, path.split('.'), parseYaml('--set', text).value);
}

/** The settings with those of `--set`, checked as the file itself is. */
async function readChanged(config: Config, set: readonly string[]): Promise<Settings> {
	try {
		const { settings } = await loadConfig(config.file, (value) => set.reduce(withSetting, value));
		if (isSame(settings.networks, config.settings.networks)) return settings;
	} catch (cause) {
		if (!(cause instanceof ConfigError)) throw cause;
		// The file itself is right, so its line numbers would mislead.
		throw new UsageError(
			cause.message.replaceAll(config.file, '--set').replace(/^--set:\d+:\d+/gm, '--set'),
			{ cause },
		);
	}
	throw new UsageError('--set cannot change the networks: name another file with --config');
}

async function readSubject(config: Config, values: Values, call: Call): Promise<Subject> {
	const { settings, agents, kvPrefix } = config;
	const count = parseCount('--hosts', values.hosts, 5000);
	const size = parseCount('--rack', values.rack, 100);
	const now = Math.floor(Date.now() / 1000) * 1000;
	if (count !== undefined) {
		if (values.kv !== undefined) throw new UsageError('either --kv FILE or --hosts NUMBER');
		const stored = invented(settings, count, agents?.controllers ?? 3);
		// The configuration's lists name other hosts than the invented ones.
		const hosts = { include: ['*'], exclude: [], servers: false };
		return subjectOf({ ...settings, hosts }, stored, now, size);
	}
	const stored =
		values.kv === undefined
			? await readStored(await call.open(call, values))
			: await readExport(values.kv, kvPrefix, call.signal);
	const missing = settings.networks.find((network) => !stored.snapshots[network]);
	if (missing !== undefined) {
		const { error = 'is not there' } =
			stored.unreadable.find(({ key }) => key === `networks/${missing}`) ?? {};
		throw new InputError(`KV networks/${missing}: ${error}. --hosts 40 plays invented hosts`);
	}
	const today = subjectOf(settings, stored, now, size);
	const subject = values['all-well'] ? subjectOf(settings, allWell(today), now, size) : today;
	if (subject.hosts.length > 0 && subject.controllers.length > 0) return subject;
	throw new InputError(
		'KV lists no controller, or no host that is well: try --all-well, or --hosts 40',
	);
}

function findWell(word: string, { hosts, unwell }: Subject): string {
	const host = findHost(word, new Set([...hosts, ...unwell]));
	if (unwell.includes(host)) throw new InputError(`${host} is not well now: add --all-well`);
	return host;
}

/** The failure of this id or name, or else all that have these words. */
function findFailures(typed: string, all: readonly Failure[]): readonly Failure[] {
	const messageFor = (text: string): string[] => text.toLowerCase().match(/[\p{L}\d]+/gu) ?? [];
	const words = messageFor(typed);
	const exact = all.filter(({ id, name }) =>
		[id, name].some((one) => isSame(messageFor(one), words)),
	);
	const near = all.filter(({ name }) => words.every((word) => name.toLowerCase().includes(word)));
	if (exact.length > 0) return exact;
	if (near.length > 0 && words.length > 0) return near;
	const list = tableText(all.map(({ id, name }) => [id, name]));
	throw new UsageError(
		`--failure ${typed}: expected words of one of these, or its short name:\n${list}`,
	);
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, options);
	none(positionals, 'name a failure with --failure "WORDS", and a host with --host');
	const { set = [], html } = values;
	const config = await loadConfig(configPath(values.config, call.env));
	const settings = set.length > 0 ? await readChanged(config, set) : null;
	const subject = await readSubject(config, values, call);
	const { hosts } = settings && values.hosts === undefined ? settings : subject.settings;
	const all = failuresOf(
		subject,
		values.host === undefined ? undefined : findWell(values.host, subject),
	);
	const rows: Row[] = [];
	for (const failure of values.failure === undefined ? all : findFailures(values.failure, all)) {
		const tell = async (one: Subject) => storyOf(await playFailure(failure, one, call.signal));
		const now = await tell(subject);
		const changed = settings && (await tell({ ...subject, settings: { ...settings, hosts } }));
		rows.push({ id: failure.id, name: failure.name, now, changed });
	}
	const report = reportOf(subject, rows, set, rows.length === all.length);
	const text = values.json ? JSON.stringify(report) : cardText(report);
	if (html === undefined) return { text };
	if (html === '-') return { text: pageOf(report) };
	try {
		await writeFile(html, pageOf(report), { signal: call.signal });
	} catch (error) {
		return {
			text,
			error: new InputError(
				`--html ${html}: cannot be written: ${messageOf(error).split(', ')[0]}`,
			),
		};
	}
	call.tell(`The page is in ${html}.`);
	return { text };
}

export const rehearse: Command = {
	usage: [
		'[--set KEY=VALUE]... [--failure WORDS] [--html FILE] [--json]',
		'[--kv FILE] [--host NAME] [--rack NUMBER] [--all-well]',
		'--hosts NUMBER',
	],
	summary: 'play what happens if a host, a rack or a switch dies',
	help: [
		"Plays up to 17 failures on this cloud's hosts and settings, in virtual time, by the code that runs on",
		'the controllers. It reads the configuration and KV, and changes nothing.',
		'',
		'  --set KEY=VALUE  also play with this setting: confirm=30s, storm.at_once=3',
		'  --failure WORDS  only failures with these words; a single one is told by the second',
		'  --html FILE      also write a page that shows each failure, and needs no network',
		'  --json           all of it, for other tools',
		'  --kv FILE        read what consul kv export hostmonitor/ wrote, and ask no Consul; - is stdin',
		'  --host NAME      the host that fails, and so the rack; default: one in the largest rack',
		'  --rack NUMBER    this many hosts in a row are a rack; default: by their names, or else 10',
		"  --all-well       without today's pauses, maintenance, incidents and broken BMCs",
		'  --hosts NUMBER   invent this many hosts, and read no KV',
	].join('\n'),
	run,
};
