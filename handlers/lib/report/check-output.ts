/**
 * Formats the output of a Consul check: a summary line, then `LEVEL: MESSAGE [code]` for each
 * finding. The messages are defined by code in messages/hosts.ts, controllers.ts and openstack.ts.
 */

import type { CapacityReport } from '../capacity/report.ts';
import { findingLine, levelNames } from '../messages/findings.ts';
import type { Finding } from '../model/finding.ts';
import type { MonitoredCounts } from './pipeline-check.ts';

/** Consul keeps only the last 4 KB of a check's output. */
const maxFindingsBytes = 3500;

/**
 * Returns a check's exit code and output: a summary under 80 characters, then as many findings as
 * fit. `passingText` is the output if there are no findings. `listAllCommand` is suggested if some
 * do not fit.
 */
export function checkOutput(
	findings: readonly Finding[],
	passingText: string,
	listAllCommand?: string,
): { exit: 0 | 1 | 2; text: string } {
	if (findings.length === 0) return { exit: 0, text: passingText.slice(0, 79) };
	const criticalCount = findings.filter(({ level }) => level === 2).length;
	const exit = criticalCount > 0 ? 2 : 1;
	const summary = `${levelNames[exit]}: ${criticalCount} critical, ${findings.length - criticalCount} warning`;
	const lines = findings.map((found) => findingLine(found, 300));
	return { exit, text: [summary, ...fitLinesToOutputLimit(lines, listAllCommand)].join('\n') };
}

/** Returns the lines that fit below the summary, and a last line that counts those left out. */
export function fitLinesToOutputLimit(
	lines: readonly string[],
	listAllCommand = 'hostmonitor status',
): string[] {
	let bytes = 0;
	const fittingCount = lines.findIndex((line) => {
		bytes += Buffer.byteLength(line) + 1;
		return bytes > maxFindingsBytes;
	});
	if (fittingCount < 0) return [...lines];
	return [
		...lines.slice(0, fittingCount),
		`and ${lines.length - fittingCount} more: ${listAllCommand}`,
	];
}

/** The output of each check if it has no findings. */
export const passingTexts = {
	pipeline: ({ hosts, networks, inMaintenance, isActing }: MonitoredCounts) => {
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
	room: ({ outlook: forecast }: CapacityReport) =>
		forecast
			? `${forecast.vms} VMs on ${forecast.hosts} hosts`
			: 'no forecast; recoveries need none',
	events: 'no event has failed',
	eventsOff: 'events are off',
	fencingOff: 'fencing is off',
};
