/**
 * The record of which VMs one outage of a host has stopped, and for how long. It is a lasting copy of
 * the host's list of VMs, which is deleted soon after they run again. Only `history` and its like read it.
 */

import * as shape from '#core/base/shape.ts';

export const downtimeLimits = {
	/** A quarter, and the time to report on it. */
	retentionMs: 100 * 86_400_000,
	/**
	 * Of all closed records together, at about 300 bytes for each VM and outage. Consul's servers keep them in
	 * memory. In 100 days, 500 hosts with 50 VMs each need about 7 MB at the simulated year's rate of failures,
	 * and as much again for each outage of all hosts, such as the restart of a core switch.
	 */
	maxBytes: 24_000_000,
};

/**
 * `user`: anybody but the VM's creator. `host`: Nova has logged no request, so its host has resumed it.
 * `unknown` with a user's id: that user may be Masakari's.
 */
export type Actor = shape.TypeOf<typeof actorShape>;
const actorShape = shape.oneOf(
	'masakari',
	'start_vms',
	'evacuate_vms',
	'owner',
	'user',
	'host',
	'unknown',
);

/** How a VM has ceased to count as down. */
export type DowntimeEnd = shape.TypeOf<typeof endShape>;
const endShape = shape.object({
	state: shape.oneOf('running', 'deleted', 'stopped-by-owner'),
	/** When the list first showed that state. Nova's action log then corrects the time. */
	at: shape.epochMs,
	/** Where it runs, if that is another host. */
	on: shape.optional(shape.name),
	/** Absent until the action log has been read. `user` is the id of who has sent the request. */
	by: shape.optional(actorShape),
	user: shape.optional(shape.text),
});

export type RecordedVm = shape.TypeOf<typeof recordedVmShape>;
const recordedVmShape = shape.object({
	id: shape.name,
	name: shape.text,
	project: shape.optional(shape.text),
	/** Nova or a BMC has shown that it did not run. Otherwise its host may only have been cut off. */
	has_stopped: shape.optional(shape.boolean),
	/** When it went down, if that was after its host's failure, which has then interrupted its migration. */
	down_at: shape.optional(shape.epochMs),
	/** When the cycles last asked Nova to start it. */
	tried_at: shape.optional(shape.epochMs),
	/** With `vm_disks: ask`: it has a disk that is no volume, and was evacuated. */
	may_have_lost_disk: shape.optional(shape.boolean),
	end: shape.optional(endShape),
});

/** KV `downtime/<time>-<host>/`. */
export type DowntimeRecord = shape.TypeOf<typeof downtimeRecordShape>;
export const downtimeRecordShape = shape.kvValue({
	host: shape.name,
	/** When Consul lost the host, and when the host was seen up again. */
	at: shape.epochMs,
	back_at: shape.optional(shape.epochMs),
	/** When the list was found deleted, or replaced by that of the host's next outage. */
	closed_at: shape.optional(shape.epochMs),
	/** It began with a clean shutdown or in a maintenance. The minutes after `planned_until` are not planned. */
	is_planned: shape.optional(shape.boolean),
	planned_until: shape.optional(shape.epochMs),
	/** The host may never have stopped. */
	is_doubtful: shape.optional(shape.boolean),
	/** It was up on one network, and down on one that its VMs need, such as that of their disks. That counts with `is_doubtful`. */
	lacked_network: shape.optional(shape.boolean),
	/** Masakari was notified. */
	is_reported: shape.optional(shape.boolean),
	/** Nova has not listed the VMs of this outage, so `vms` may lack some. */
	is_incomplete: shape.optional(shape.boolean),
	/**
	 * Present if the host ran all the time, but without these networks. `listed_at` is when Nova last listed
	 * its VMs. A VM's `down_at` is then when it came to the host, and its `end` when it left or stopped.
	 */
	cut_off: shape.optional(
		shape.object({ networks: shape.listOf(shape.name), listed_at: shape.optional(shape.epochMs) }),
	),
	vms: shape.listOf(recordedVmShape),
});

/** Records by their keys. */
export type DowntimeRecords = ReadonlyMap<string, DowntimeRecord>;

/** The closed records of the outages that began in one hour. `harmless_bytes` are of those that have stopped no VM. */
export type HourOfRecords = shape.TypeOf<typeof hourShape>;
const hourShape = shape.object({
	count: shape.count,
	bytes: shape.count,
	harmless_bytes: shape.count,
	/** When the last of them was closed. */
	closed_at: shape.epochMs,
});

/** KV `downtime/`: the folder's own key, so that it is deleted with the folder. `report/downtime/folder-index.ts` keeps it. */
export type DowntimeIndex = shape.TypeOf<typeof downtimeIndexShape>;
export const downtimeIndexShape = shape.kvValue({
	/** No downtime after this time is missing. */
	complete_from: shape.epochMs,
	/** The same without the uncertain and the cut-off minutes, whose records are deleted first. */
	stops_complete_from: shape.epochMs,
	/** The times in which no controller could observe the hosts, oldest first. Any VM may have been down in them. */
	unobserved: shape.optional(
		shape.listOf(shape.object({ since: shape.epochMs, until: shape.epochMs })),
	),
	/** When a controller last looked at the folder, to within an hour. */
	inspected_at: shape.epochMs,
	/** The names of the records that can still change. A name stands here before its record is first written. */
	open: shape.listOf(shape.text),
	/** The records of the outages that have ended last, for `status`. */
	last_ended: shape.listOf(shape.object({ name: shape.text, at: shape.epochMs })),
	/** By the start of their names, such as `20261122T12`. */
	hours: shape.recordOf(hourShape),
});
