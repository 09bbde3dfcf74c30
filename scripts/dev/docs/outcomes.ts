/** Generates the table of the outcomes in `history --json`. The compiler demands a meaning for each. */

import type { OutageOutcome } from '#checks/report/history/outages.ts';
import { code, table } from './markdown.ts';

const meanings: Readonly<Record<OutageOutcome, string>> = {
	'cut-off': 'The host ran, but lacked a network that its VMs need',
	unreported:
		'The outage has stopped VMs, but the host was back within its grace period, or that period is still running',
	reported: 'Masakari was notified. The outage is so old that only the record of its VMs is left',
	held: 'The host failed, but a [safety rule](../failure-handling.md#safety-rules) prevented its evacuation',
	recovering: 'hostmonitor has begun the recovery, but has not yet notified Masakari',
	'not-notified':
		'hostmonitor had begun the recovery, but the outage ended before Masakari was notified',
	evacuating: 'Masakari is evacuating the host',
	evacuated: 'The evacuation has succeeded',
	'vms-stayed':
		'Masakari was notified, but the host came back. All its VMs run, some or all of them on that same host',
	'disks-kept':
		'Only VMs on volumes were moved, if any. [Those with local disks](../storage.md#hosts-with-both-kinds-of-vm) have stayed',
	'evacuation-failed': 'See [`recovery-failed`](../runbook.md#recovery-failed)',
	'evacuation-stalled': 'See [`recovery-stalled`](../runbook.md#recovery-stalled)',
};

export const outcomesTable = (): string =>
	table(
		[code('outcome'), 'Meaning'],
		Object.entries(meanings).map(([outcome, meaning]) => [code(outcome), meaning]),
	);
