/**
 * The data of the status page. Whoever can open the page can read all of it, so each field is chosen
 * here, and no object of the configuration or of KV is passed on whole.
 */

import type { DownVmCount, Level, Parts } from '#checks/model/finding.ts';
import type { Outage } from '#checks/report/history/outages.ts';
import type { Health } from '#core/model/health.ts';
import type { ListedVm } from '#core/model/vm-list.ts';

export interface StatusPage {
	/** The version of hostmonitor. An open page loads a file of another version with its script. */
	readonly release: string;
	/** By the controller's clock, in ms. */
	readonly writtenAt: number;
	/** Null unless `--watch` replaces the file. */
	readonly refreshSeconds: number | null;
	/** Why the last reading failed. `cloud` is then an earlier one, or null if none has succeeded. */
	readonly error: string | null;
	readonly cloud: PageCloud | null;
}

export interface PageCloud {
	/** When and by which controller the cloud was read. The time is ISO 8601 in UTC. */
	readonly readAt: string;
	readonly readBy: string;
	readonly headline: string;
	readonly networks: readonly string[];
	readonly controllers: readonly PageTile[];
	readonly racks: readonly PageRack[];
	/** The worst first. */
	readonly problems: readonly PageProblem[];
	readonly downVms: readonly PageVm[];
	readonly vmCount: DownVmCount;
	/** Each reason why VMs may be down that `downVms` lacks. */
	readonly vmGaps: readonly string[];
	/** The newest first, without their timelines. */
	readonly outages: readonly Omit<PageOutage, 'timeline' | 'advice'>[];
	/** Not all records of downtime were read, so an outage may be missing, or lack its true start. */
	readonly lacksOutages: boolean;
	readonly notes: readonly string[];
}

export interface PageRack {
	readonly name: string;
	readonly hosts: readonly PageHost[];
}

/** `waits`: for an operator. `unproven`: fencing fails. `excluded`: in maintenance, or shut down. */
export type TileKind =
	| 'waits'
	| 'unproven'
	| 'held'
	| 'suspect'
	| 'fencing'
	| 'reported'
	| 'disconnected'
	| 'notice'
	| 'excluded'
	| 'unprotected'
	| 'observed'
	| 'healthy';

export interface PageTile {
	readonly name: string;
	readonly kind: TileKind;
	/** The state in a word. Empty for a healthy host. */
	readonly label: string;
	/** In the order of `networks`. */
	readonly healths: readonly (Health | 'degraded')[];
}

export interface PageHost extends PageTile {
	/** The lower-cased name, by which the rest of the page refers to the host. */
	readonly id: string;
	readonly power: 'on' | 'off' | '?';
	/** What hostmonitor does about it now, or would do if it failed. */
	readonly explanation: readonly string[];
	readonly findings: readonly PageFinding[];
	/** The closed gates. */
	readonly holds: readonly { gate: string; text: string; advice: string | null }[];
	/** The newest first. */
	readonly outages: readonly PageOutage[];
}

export interface PageFinding extends Parts {
	readonly code: string;
	readonly level: Level;
	readonly fix: string | null;
}

export interface PageProblem extends PageFinding {
	/** The ids of the hosts that have it. */
	readonly hosts: readonly string[];
	/** The words before the list of `hosts`, such as their racks. It may be empty. */
	readonly lead: string;
	/** Names the others that have it, unless they are in `hosts`. */
	readonly others: string;
}

export interface PageVm {
	readonly id: string;
	/** With the id, if another VM has the same name. */
	readonly name: string;
	/** `name` is cut, and the search needs all of it. */
	readonly fullName: string;
	/** Its name, or else its id. */
	readonly project: string;
	readonly projectId: string;
	readonly state: ListedVm['state'];
	/** The id of the host whose outage has stopped it. */
	readonly host: string;
	readonly downFor: string;
	readonly why: string;
}

export interface PageOutage extends Pick<Outage, 'host' | 'timeline' | 'advice'> {
	readonly beganAt: string;
	readonly duration: string;
	readonly outcome: string;
}
