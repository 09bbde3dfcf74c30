import * as shape from '../shape.ts';
import type { NotificationStatus } from './incident.ts';

/** The VMs that Nova has on a host. */
export type VmsOnHost =
	| { readonly ok: true; readonly value: readonly Vm[] }
	| { readonly ok: false; readonly error: string };

/** A VM as Nova has it. */
export interface Vm {
	readonly id: string;
	readonly name: string;
	/** `ACTIVE`, `SHUTOFF`, `ERROR` and more. */
	readonly status: string;
	/** Why it is in error, e.g. `No valid host was found.` */
	readonly fault: string | null;
	/** The id of its project. */
	readonly project?: string;
	/** It has no image, so it keeps its disk wherever it is moved. */
	readonly bootsFromVolume?: true;
}

/** A COMPUTE_HOST event as Masakari's payload spells it. */
export type HostEvent = 'STOPPED' | 'STARTED';

/** One row of `GET /v1/notifications`, only what decisions need. */
export interface NotificationRow {
	readonly uuid: string;
	readonly source_host_uuid: string;
	/** Whole seconds, UTC, `YYYY-MM-DDTHH:MM:SSZ`, whatever spelling Masakari used. */
	readonly generated_time: string;
	readonly event: HostEvent | null;
	readonly host_status: string | null;
	readonly status: NotificationStatus;
}

/** A host of a failover segment. */
export interface SegmentHost {
	readonly uuid: string;
	/** As Masakari spells it; it is compared with case. */
	readonly name: string;
	readonly on_maintenance: boolean;
	readonly segment: string;
	readonly segment_enabled: boolean;
}

/** What Masakari knew when it was read, or why it could not be. */
export type MasakariFacts =
	| {
			readonly ok: true;
			/** Its wall clock at the last answer, or ours if nothing tells it, ms since the epoch. */
			readonly date: number;
			/**
			 * By how much our wall clock is ahead of its, ms, by the median of its answers; they tell whole seconds. Null if
			 * nothing tells it.
			 */
			readonly offsetMs: number | null;
			/** By lower-cased name. */
			readonly hosts: ReadonlyMap<string, SegmentHost>;
			/** COMPUTE_HOST rows generated in the last hour, and all that the engine has yet to take; newest first. */
			readonly rows: readonly NotificationRow[];
	  }
	| { readonly ok: false; readonly error: string };

/** Why Masakari takes no notification from us. Without `status` nobody answered. */
export type Refusal = shape.TypeOf<typeof refusalShape>;

export const refusalShape = shape.object({
	status: shape.optional(shape.count),
	error: shape.text,
});

/** What is remembered of one question for the right to notify. */
export type KnownPermission = shape.TypeOf<typeof knownPermissionShape>;
const knownPermissionShape = shape.object({
	/** Wall ms. */
	asked_at: shape.time,
	/** Null: Masakari takes notifications. Absent while a controller of release 0.2.0 asks. */
	refusal: shape.optional(shape.orNull(refusalShape)),
	/** When the credentials end, wall ms; null: never, or Keystone does not say. */
	ends_at: shape.orNull(shape.time),
});

/** KV `right-to-notify`: by a digest of who asks which Masakari, what the last answer was. */
export type NotifyPermissions = shape.TypeOf<typeof notifyPermissionsShape>;

export const notifyPermissionsShape = shape.kvValue({
	answers: shape.recordOf(knownPermissionShape),
});
