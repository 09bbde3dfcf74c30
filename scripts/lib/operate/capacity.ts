/** What `status`, `explain` and `maintenance` say of room for VMs. */

import type { CapacityReading } from '../../../handlers/lib/act/capacity.ts';
import type { Cloud, PlacedVm } from '../../../handlers/lib/capacity/cloud.ts';
import {
	forecastHost,
	forecastWithout,
	isZoneInDoubt,
	type Placement,
	type Stay,
} from '../../../handlers/lib/capacity/forecast.ts';
import type { CapacityReport } from '../../../handlers/lib/capacity/report.ts';
import type { Refusal } from '../../../handlers/lib/capacity/scheduler.ts';
import { searchIn } from '../../../handlers/lib/decide/network/host-match.ts';
import { hasRun } from '../../../handlers/lib/decide/recovery/baseline.ts';
import {
	awayText,
	capacityText,
	diskTexts,
	unknownReasonText,
	vmCount,
} from '../../../handlers/lib/messages/capacity.ts';
import { firstNames, shorten } from '../../../handlers/lib/messages/text.ts';
import { hostOf } from '../../../handlers/lib/model/names.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { tableText } from '../cli/tables.ts';

type Disks = Config['vmDisks'];

/** What a recovery does to disks, where it loses them. */
export const diskLines = (disks: Disks): string[] =>
	disks === 'local' || disks === 'ask' ? [`vm_disks: ${diskTexts[disks]}`] : [];

/** The lines of `status`. */
export function roomLines(report: CapacityReport | null, disks: Disks, now: number): string[] {
	if (report === null) return diskLines(disks);
	const { read_at, outlook } = report;
	const age =
		read_at === null ? '' : ` (read ${Math.max(0, Math.round((now - read_at) / 60_000))} min ago)`;
	const unmoved = outlook?.vms_never_moved;
	return [
		`room: ${capacityText(report)}${age}`,
		...(unmoved
			? [`never moved, whatever the room: ${vmCount(unmoved)}; hostmonitor explain HOST says why`]
			: []),
		...diskLines(disks),
	];
}

/** An owner chose this name. It must not move the cursor, begin a line, or turn the direction of writing. */
const nameOf = ({ name }: PlacedVm) => shorten(name.replace(/\p{Bidi_Control}/gu, ''), 40);

const units: Readonly<Record<string, string>> = {
	MEMORY_MB: 'MB of memory',
	DISK_GB: 'GB of disk',
	VCPU: 'vCPUs',
	PCPU: 'dedicated CPUs',
};

function refusalText(why: Refusal): string {
	switch (why.kind) {
		case 'no-host':
			return 'room: no other host is up and enabled';
		case 'no-reserved-host':
			return 'room: its segment has no reserved host that is up';
		case 'room':
			return `room: no host that may take it has ${why.amount} ${units[why.resource] ?? why.resource} left`;
		case 'zone':
			return `zone: no other host of ${why.zone} can take it`;
		case 'group':
			return 'group: its server group allows it on no other host';
		case 'trait': {
			const traits = Object.entries(why.traits).map(
				([trait, isWanted]) => `${isWanted ? 'has' : 'lacks'} ${trait}`,
			);
			return `trait: no other host ${traits.join(' and ')}`;
		}
	}
}

const stayTexts = ({ settings }: Cloud): Record<Stay, string> => ({
	affinity: 'affinity: Nova evacuates no server group of that policy; soft-affinity would move',
	'in-error': 'left alone: it is in ERROR, and ignore_instances_in_error_state is true',
	unmarked: `left alone: it lacks ${settings.ha_enabled_instance_metadata_key}=True, and evacuate_all_instances is false`,
});

/** Why a VM would not run again; null if it would. */
function fateText(fate: Placement, cloud: Cloud): string | null {
	if (fate.kind === 'refused') return refusalText(fate.why);
	if (fate.kind === 'stays') return stayTexts(cloud)[fate.why];
	const { status } = fate.vm;
	if (status === 'ERROR')
		return 'moved, and in ERROR again; ignore_instances_in_error_state would leave it';
	return hasRun(fate.vm) ? null : `moved, and then off: it is ${status} now`;
}

/** What else an operator should know of the VMs that are moved. */
function remarksOn(moved: readonly PlacedVm[], cloud: Cloud, disks: Disks): string[] {
	const { host_failure_recovery_threads: atOnce, ha_enabled_instance_metadata_key: key } =
		cloud.settings;
	const about = (vms: readonly PlacedVm[], text: string) =>
		vms.length > 0 ? [`${text}: ${firstNames(vms.map(nameOf))}`] : [];
	const order = cloud.movesMarkedLast
		? `since release 15, ${key} last`
		: `up to release 14, ${key} first`;
	const erased = disks
		? `Lose what they wrote to local disks (vm_disks: ${disks})`
		: 'Lose what they wrote, if their disks are local (vm_disks is not set)';
	return [
		...about(disks === 'shared' ? [] : moved.filter(({ hasOwnDisk }) => hasOwnDisk), erased),
		...about(
			moved.filter(({ hasVolumes }) => hasVolumes),
			"Fail if a volume is encrypted, unless Barbican's policy gives Masakari the key",
		),
		...about(
			moved.slice(atOnce),
			`Wait, since Masakari moves ${atOnce} at a time (host_failure_recovery_threads; ${order})`,
		),
	];
}

/** What a recovery would do to the VMs of a host, for `explain`. Each VM that would not run again has a line. */
export function fatesText(host: string, reading: CapacityReading, disks: Disks): string {
	if (!reading.ok)
		return [`Its VMs: ${unknownReasonText(reading.doubt)}`, ...diskLines(disks)].join('\n');
	const { cloud } = reading;
	if (!cloud.hosts.some(({ name }) => name === host))
		return `Nova has no host called ${host}, so Masakari would move none of its VMs.`;
	const { fates, at_least, at_most } = forecastHost(host, cloud);
	if (fates.length === 0) return 'It has no VMs.';
	const rows = fates.flatMap((fate) => {
		const text = fateText(fate, cloud);
		return text === null ? [] : [[nameOf(fate.vm), fate.vm.id, shorten(text, 200)]];
	});
	const moved = fates.filter(({ kind }) => kind === 'moves').map(({ vm }) => vm);
	const zones = isZoneInDoubt(cloud) ? ', and on which are pinned to their zone (room.zones)' : '';
	return [
		`In a recovery now, ${fates.length - rows.length} of ${vmCount(fates.length)} would run again.`,
		...(rows.length > 0 ? [tableText(rows)] : []),
		...(at_least < at_most
			? [`${at_least} to ${at_most} find no room: it depends on which come first${zones}.`]
			: []),
		...remarksOn(moved, cloud, disks),
		"Not counted: PCI devices, GPUs, NUMA, huge pages, cells, and filters that are not Nova's default.",
	].join('\n');
}

/** What is left while these hosts are away, for `maintenance`. They are spelled as Consul spells them. */
export function awayLines(hosts: readonly string[], reading: CapacityReading): string[] {
	if (!reading.ok) return [`Room meanwhile: ${unknownReasonText(reading.doubt)}`];
	const names = reading.cloud.hosts.map(({ name }) => name);
	const meant = new Set(hosts.flatMap(searchIn(new Set(names.map(hostOf)))));
	const away = names.filter((name) => meant.has(hostOf(name))).sort();
	return away.length > 0 ? [awayText(away, forecastWithout(new Set(away), reading.cloud))] : [];
}
