/**
 * What a check tells Consul: a verdict, then `LEVEL: SENTENCE [code]` for each finding. The sentences stand under their
 * codes in hosts.ts, controllers.ts and openstack.ts.
 */

import type { CapacityReport } from '../capacity/report.ts';
import { findingLine, levelNames } from '../messages/findings.ts';
import type { Finding } from '../model/finding.ts';
import type { Watched } from './pipeline-check.ts';

/** Consul keeps the last 4 KB of a check's output. */
const maxBytes = 3500;

/**
 * A check's text: the verdict in one line under 80 characters, then what fits of the findings; `rest` is
 * the command that lists them all.
 */
export function reportText(
	findings: readonly Finding[],
	well: string,
	rest?: string,
): { exit: 0 | 1 | 2; text: string } {
	if (findings.length === 0) return { exit: 0, text: well.slice(0, 79) };
	const critical = findings.filter(({ level }) => level === 2).length;
	const exit = critical > 0 ? 2 : 1;
	const verdict = `${levelNames[exit]}: ${critical} critical, ${findings.length - critical} warning`;
	const lines = findings.map((found) => findingLine(found, 300));
	return { exit, text: [verdict, ...capLines(lines, rest)].join('\n') };
}

/** What fits of these lines below a check's first one. */
export function capLines(lines: readonly string[], rest = 'hostmonitor status'): string[] {
	let bytes = 0;
	const fits = lines.findIndex((line) => {
		bytes += Buffer.byteLength(line) + 1;
		return bytes > maxBytes;
	});
	if (fits < 0) return [...lines];
	return [...lines.slice(0, fits), `and ${lines.length - fits} more: ${rest}`];
}

/** By check, what it says if it has found nothing. */
export const wellTexts = {
	pipeline: ({ hosts, networks, inMaintenance, isActing }: Watched) => {
		const parts = [
			...(inMaintenance > 0 ? [`${inMaintenance} in maintenance`] : []),
			...(isActing ? [] : ['mode: observe']),
		];
		return `${hosts} hosts on ${networks} networks${parts.length > 0 ? ` (${parts.join(', ')})` : ''}`;
	},
	masakari: (hosts: number, segments: number, isActing: boolean) =>
		`${hosts} hosts in ${segments} segments${isActing ? '' : ' (mode: observe, no POST tried)'}`,
	fencing: ({ total, left }: { readonly total: number; readonly left: number }) =>
		`${total - left} BMCs answer${left > 0 ? `, ${left} left to later runs` : ''}`,
	room: ({ outlook }: CapacityReport) =>
		outlook ? `${outlook.vms} VMs on ${outlook.hosts} hosts` : 'no forecast; recoveries need none',
	events: 'no event has failed',
	noEvents: 'events are off',
	noFencing: 'fencing is off',
};
