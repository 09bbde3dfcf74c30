/**
 * Fills the generated blocks of hand-written pages. A block stands between the lines
 * `<!-- generated: KIND ARGUMENT -->` and `<!-- end generated -->`.
 */

import { basename } from 'node:path';
import { findingLine } from '../../../handlers/lib/messages/findings.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { renderWatchesAndChecks } from '../install/agent-config.ts';
import { helpBlock } from './commands.ts';
import { examples } from './examples.ts';
import { code, codeBlock, requireDescriptions, table } from './markdown.ts';
import { minimalConfig, standardNetworks } from './settings.ts';

/** The parts of a rendered `hostmonitor.json` that the tables show. */
interface AgentFile {
	readonly watches: readonly { type: string; state?: string; prefix?: string; args: string[] }[];
	readonly services?: readonly { checks: { id: string; interval: string; timeout: string }[] }[];
}

function agentFileOf(network: string): AgentFile {
	const { settings, kvPrefix, file } = minimalConfig();
	const { content } = renderWatchesAndChecks({
		networks: settings.networks,
		hub: settings.hub,
		kvPrefix,
		configFile: file,
		network,
		hasFencingCheck: true,
		hasEventsCheck: true,
		hasCapacityCheck: true,
	});
	return JSON.parse(content);
}

function watchesTable(): string {
	const rows = standardNetworks.flatMap((network) =>
		agentFileOf(network).watches.map(({ type, state, prefix, args: [, handler = ''] }) => [
			network,
			code(`type=${type} ${state ? `state=${state}` : `prefix=${prefix}`}`),
			code(basename(handler, '.js')),
		]),
	);
	return table(['Agent', 'Watch', 'Handler'], rows);
}

const checkPurposes: Readonly<Record<string, string>> = {
	'hostmonitor-pipeline':
		'Repeats the work of both handlers, because Consul does not retry them. Reports failed and held hosts, and faults of controllers and networks.',
	'hostmonitor-masakari':
		"Checks that Masakari is reachable and would accept a notification, and that its failover segments match Consul's nodes.",
	'hostmonitor-fencing':
		"Reads the power state of each host's BMC, and with `fencing.block` Ceph's clients. Only with fencing.",
	'hostmonitor-events': 'Runs the program `events.run` for each event. Only if that is set.',
	'hostmonitor-room':
		"Forecasts whether each host's VMs would fit on the other hosts. It reads OpenStack every 10 min, and repeats its result in between. Only with Keystone.",
};

function checksTable(): string {
	const checks = agentFileOf(minimalConfig().settings.hub).services?.[0]?.checks ?? [];
	requireDescriptions(
		checks.map(({ id }) => id),
		Object.keys(checkPurposes),
		'scripts/lib/docs/blocks.ts',
	);
	return table(
		['Check', 'Interval', 'Timeout', 'Purpose'],
		checks.map(({ id, interval, timeout }) => [
			code(id),
			interval,
			timeout,
			checkPurposes[id] ?? '',
		]),
	);
}

function defaultMatrixTable(): string {
	const { sequence, actions } = minimalConfig().matrix;
	const rows = Object.entries(actions).map(([row, action]) => [
		...row.split('/'),
		action === 'recovery' ? '**recovery**' : action,
	]);
	return table([...sequence, 'Action'], rows);
}

/** Returns a block's Markdown, or undefined if its argument names nothing. */
type Block = (argument: string, samples: readonly Finding[]) => string | undefined;

const blocks: Readonly<Record<string, Block>> = {
	watches: watchesTable,
	checks: checksTable,
	'default-matrix': defaultMatrixTable,
	help: helpBlock,
	example: (name) => examples[name],
	finding: (findingCode, samples) => {
		const sample = samples.find((candidate) => candidate.code === findingCode);
		return sample && codeBlock('text', findingLine(sample));
	},
};

const endMarker = '<!-- end generated -->';

/** Returns a page with all of its blocks filled in. Throws if one is unknown or has no end. */
export function withBlocksFilled(file: string, text: string, samples: readonly Finding[]): string {
	// A block ends at the next marker, so that a missing end cannot swallow hand-written text.
	const block = /^(<!-- generated: (\S+) ?(.*?) -->)$(?:[\s\S]*?^(<!-- (?:end )?generated.*)$)?/gm;
	return text.replace(block, (_, start: string, kind: string, argument: string, end?: string) => {
		if (end !== endMarker) throw new Error(`${file}: ${start} is not followed by ${endMarker}`);
		const content = blocks[kind]?.(argument, samples);
		if (content === undefined) throw new Error(`${file}: ${start} names no known block`);
		return [start, content, end].join('\n\n');
	});
}
