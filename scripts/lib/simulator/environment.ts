/** What a simulated process runs in: its controller, the systems that all processes share, and its observer. */

import type { Context } from '#core/context.ts';
import type { KvOperation, TransactionResult } from '#core/io/consul/kv.ts';
import type { HeldVms } from '#core/io/openstack/held-vms-file.ts';
import type { FencingJob } from '#core/model/fencing-job.ts';
import type { ReachChecks } from '#core/model/health.ts';
import type { BmcDistrust } from '#core/model/kv.ts';
import type { Settings } from '#core/model/settings.ts';
import type { RequestLimits } from '#core/model/time-limits.ts';
import type { Period, ProbeResult } from '#core/model/world.ts';
import type { Notification, PostResult } from '#core/protocol/masakari.ts';
import type { Agent } from './agent.ts';
import type { Networks } from './networks.ts';
import type { VirtualPower } from './power.ts';
import type { FaultRates, Process } from './process.ts';
import type { Timeline } from './timeline.ts';
import type { VirtualCeph } from './virtual-ceph.ts';
import type { VirtualCinder } from './virtual-cinder.ts';
import type { VirtualKv } from './virtual-kv.ts';
import type { VirtualMasakari } from './virtual-masakari.ts';
import type { VirtualNova } from './virtual-nova.ts';

/**
 * The state of one controller's machine. Its uptime counts from `bootedAt`, and so restarts at a reboot.
 */
export interface ControllerState {
	readonly name: string;
	bootedAt: number;
	settings: Settings;
	/** The digest of its settings. */
	digest: string;
	/** The error of its wall clock. */
	clockOffsetMs: number;
	reachesMasakari: boolean;
	/** What the product records on its disk while it cannot read the hub. */
	hubOutage: Period | null;
	heldVms?: HeldVms;
	hasReadNova?: true;
	/** The last known `distrustedBmcs`. A real cycle passes them on to its fencing processes. */
	distrustedBmcs?: ReadonlyMap<string, BmcDistrust>;
}

/** The simulated systems that all processes share. */
export interface Environment {
	readonly time: Timeline;
	readonly kv: VirtualKv;
	readonly networks: Networks;
	readonly masakari: VirtualMasakari;
	readonly power: VirtualPower;
	readonly ceph: VirtualCeph;
	readonly cinder: VirtualCinder;
	readonly nova: Pick<
		VirtualNova,
		| 'forecast'
		| 'controllersWithoutForecast'
		| 'countVms'
		| 'vmsOn'
		| 'openRabbitmq'
		| 'projectNames'
	>;
	readonly faults: () => FaultRates;
	/**
	 * The blocking KV queries: the function that wakes each one, and the prefix that it waits for.
	 */
	readonly blockingQueries: Map<() => void, string>;
	/** Called after a process has written a key, so that watches can fire. */
	onWritten(key: string): void;
	/** Starts the executable `fence-host` on a controller. */
	startFencingProcess(controller: string, job: FencingJob): Process;
	/** Starts the executable `listen-kdump` on a controller, unless it is running. */
	startKdumpListener?(controller: string): void;
	/** Starts `aggregate-hosts patient` on a controller. */
	startPatientCycles?(controller: string): void;
}

type FaultEvent =
	| 'KV writes applied after their timeout'
	| 'requests to a hub without a leader'
	| 'POSTs reset'
	| 'POSTs that arrived when their sender was dead'
	| 'POSTs refused';

/**
 * Receives the effects of one process as they happen, even if the process never gets the answer.
 */
export interface Observer {
	readonly log?: Context['log'];
	readAll?(): void;
	read?(key: string): void;
	/** `session` is given if the key was acquired with it. */
	wrote?(key: string, session?: string): void;
	transacted?(operations: readonly KvOperation[], result: TransactionResult): void;
	/** The process reads the networks. These are the agents that answer. */
	readNetworks?(agents: readonly Agent[]): void;
	readReachChecks?(network: string, reachChecks: ReachChecks | null): void;
	probed?(address: string, answer: ProbeResult): void;
	/** The process has waited for a KV change or for a connection to Masakari. */
	waited?(): void;
	lookedUp?(hostUuid: string): void;
	/**
	 * A POST has been written. The returned function is called with the result that the sender gets.
	 */
	posted?(body: Notification): (end: PostResult) => void;
	sawFault?(fault: FaultEvent): void;
}

export interface ProcessRun {
	readonly environment: Environment;
	readonly machine: ControllerState;
	readonly process: Process;
	readonly observer: Observer;
	readonly limits: RequestLimits;
	/** Only the fencing check uses a BMC that is known to be another host's, to notice a correction. */
	readonly isFencingCheck?: boolean;
}
