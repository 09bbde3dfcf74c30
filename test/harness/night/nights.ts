/** Five nights that went wrong, each as the person on call finds it. */

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseYaml } from '../../../handlers/lib/io/yaml.ts';
import { linePattern } from '../../../handlers/lib/messages/findings.ts';
import type { Code } from '../../../handlers/lib/model/finding.ts';
import { eventually } from '../eventually.ts';
import { masakarisReason } from './fake-openstack.ts';
import type { Stage } from './testbed.ts';

/** One night. */
interface Night {
	/** The alert that it fires, without `Hostmonitor`. */
	readonly alert: string;
	/** Breaks a cloud that is well. Resolves when the controllers have noticed. */
	readonly stage: (stage: Stage) => Promise<void>;
}

/** Resolves when a check has this critical finding on each of these controllers. */
async function untilSaid(
	{ cloud, check }: Stage,
	name: 'pipeline' | 'masakari',
	code: Code,
	controllers = cloud.controllers,
): Promise<void> {
	let said: string[] = [];
	const isSaid = async () => {
		said = await Promise.all(controllers.map((one) => check(one, name)));
		return said.every((text) => linePattern(code, 2).test(text));
	};
	await eventually(isSaid, { timeoutMs: 180_000, everyMs: 1000 }).catch((cause: unknown) => {
		throw new Error(`${name} never said ${code}, but:\n${said.join('\n')}`, { cause });
	});
}

/** By what `npm run night` calls them. */
export const nights: Readonly<Record<string, Night>> = {
	'storage-switch': {
		alert: 'HostNotRecovered',
		stage: async (stage) => {
			stage.setSwitch(false);
			await untilSaid(stage, 'pipeline', 'held-by-together');
		},
	},
	'password-expired': {
		alert: 'NobodyWorks',
		stage: async (stage) => {
			stage.openstack.setPassword('summer');
			await untilSaid(stage, 'masakari', 'masakari-unreadable');
		},
	},
	'wrong-clock': {
		alert: 'ClockDrifts',
		stage: async (stage) => {
			const last = stage.cloud.controllers.slice(-1);
			for (const { name } of last) stage.setClock(name, 95);
			await untilSaid(stage, 'masakari', 'clock-wrong', last);
		},
	},
	'recovery-refused': {
		alert: 'RecoveryFailed',
		stage: async (stage) => {
			const [first, second, third] = stage.cloud.computes.map(({ name }) => name);
			const { nova, masakari } = stage.openstack;
			// Forgotten after an earlier recovery, and disabled on purpose.
			nova.service(second ?? '').disabled = masakarisReason;
			nova.service(third ?? '').disabled = 'ann: new disks on Monday, no VMs until then';
			masakari.setOutcome(first ?? '', 'failed');
			await stage.cloud.computes[0]?.kill();
			await untilSaid(stage, 'pipeline', 'recovery-failed');
		},
	},
	'neighbour-fell': {
		alert: 'HostNotRecovered',
		stage: async (stage) => {
			await Promise.all(stage.rack.map((host) => host.kill()));
			await untilSaid(stage, 'pipeline', 'held-by-together');
		},
	},
};

const root = resolve(import.meta.dirname, '../../..');

interface Alerts {
	readonly groups: readonly {
		readonly rules: readonly {
			readonly alert?: string;
			readonly annotations?: Readonly<Record<string, string>>;
		}[];
	}[];
}

const runbook = resolve(root, 'checks/README.md');

/** How to open the runbook at the section that a link names. */
function runbookAt(url: string): string {
	const anchor = url.split('#')[1];
	const lines = readFileSync(runbook, 'utf8').split('\n');
	const at = lines.findIndex((line) => line.startsWith('#') && anchorOf(line) === anchor);
	return `less +${at + 1} ${runbook}`;
}

/** By what a heading is linked. */
export const anchorOf = (heading: string): string =>
	heading
		.replace(/^#+ /, '')
		.toLowerCase()
		.replace(/[^\w\s-]/g, '')
		.replace(/\s/g, '-');

/** What a pager says of an alert about this host: its own words, and how to open the runbook where it links to. */
export function pagerText(alert: string, host: string): string {
	const file = resolve(root, 'consul.d/monitoring/alerts.yaml');
	const { value } = parseYaml(file, readFileSync(file, 'utf8'));
	const rules = (value as Alerts).groups.flatMap((group) => group.rules);
	const rule = rules.find((one) => one.alert === `Hostmonitor${alert}`);
	if (!rule?.annotations) throw new Error(`${file} has no alert ${alert}`);
	const { summary, description, runbook_url: url = '' } = rule.annotations;
	return [summary, description, runbookAt(url)]
		.join('\n')
		.replaceAll('{{ $labels.host }}', host)
		.replace(/{{ printf .*?}}/, '95')
		.replace(/{{ range .*{{ end }}/, 'controller-3');
}
