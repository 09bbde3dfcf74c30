/**
 * How long each program may run, for the executables, the agents' files and the simulator. Seconds
 * count from the start of a run. A check that keeps running makes several runs in one process.
 */

import { timers, timersMs } from './timers.ts';

/** The limits within a run, which keep its deadline from interrupting a request. */
export interface RequestLimits {
	/** No POST begins later. */
	readonly requestStartSeconds: number;
	/** By then the run has ended its readings of BMCs, and starts no fencing round. */
	readonly fenceEndSeconds: number;
	readonly masakariGetMs: number;
	/**
	 * A POST hangs if Masakari's message broker is down. The notification is already stored by then, so
	 * a longer wait gains nothing, unless Masakari is slow.
	 */
	readonly masakariPostMs: number;
	/**
	 * The time for all of Masakari's lists together. They take one request for each page, and for
	 * every few segments.
	 */
	readonly masakariListsMs?: number;
}

interface TimeLimits extends RequestLimits {
	/** The run is aborted. */
	readonly deadlineSeconds: number;
	/** A process that repeats its work does not begin it again after this time. */
	readonly lifetimeSeconds?: number;
}

interface CheckLimits extends TimeLimits {
	/** As in the agent's file: how often Consul starts the process, and when it kills it. */
	readonly interval: string;
	readonly timeout: string;
}

/**
 * With these limits a run can neither notify nor fence. The operator's commands use them, with
 * deadlines of their own.
 */
export const defaultLimits: RequestLimits = {
	requestStartSeconds: 0,
	fenceEndSeconds: 0,
	masakariGetMs: 10_000,
	masakariPostMs: 15_000,
};

/** Consul gives a handler no timeout. */
export const handlerLimits = {
	snapshotNetwork: { ...defaultLimits, deadlineSeconds: 20 },
	aggregateHosts: {
		...defaultLimits,
		lifetimeSeconds: 60,
		requestStartSeconds: 60,
		fenceEndSeconds: 85,
		deadlineSeconds: 90,
		masakariListsMs: 20_000,
	},
	/**
	 * Its lifetime counts from its first plan, because the lists of a slow Masakari can take minutes.
	 * If they take more than about eight, no time is left for a notification.
	 */
	patientCycles: {
		lifetimeSeconds: 240,
		requestStartSeconds: 540,
		fenceEndSeconds: 580,
		deadlineSeconds: 600,
		masakariGetMs: timersMs.busyNovaResponse,
		masakariPostMs: timersMs.busyNovaResponse,
	},
	/** Enough to switch two slow outlets and two fallback outlets, and to read them. */
	fenceHost: {
		...defaultLimits,
		fenceEndSeconds: 880,
		deadlineSeconds: 900,
		masakariGetMs: timersMs.busyNovaResponse,
	},
	fenceCeph: { ...defaultLimits, deadlineSeconds: timers.cephTimeout },
	deleteQueues: { ...defaultLimits, deadlineSeconds: 60 },
	/** One round of `evacuate_vms: auto`. Whatever it leaves undone, the next one does. */
	evacuateVms: {
		...defaultLimits,
		deadlineSeconds: 3600,
		masakariGetMs: timersMs.busyNovaResponse,
	},
	/** Its lifetime is short, so that it follows a change of the configuration or an upgrade. */
	listenKdump: {
		...defaultLimits,
		lifetimeSeconds: 120,
		requestStartSeconds: 150,
		fenceEndSeconds: 175,
		deadlineSeconds: 180,
		masakariGetMs: 4000,
	},
} satisfies Record<string, TimeLimits>;

/** A check that runs every 10 s must report on time although Masakari is slow. */
const shortMasakariWaits = { ...defaultLimits, masakariGetMs: 4000, masakariListsMs: 12_000 };

/** By the check's public name. Further keys limit the steps that only this check has. */
export const checkLimits = {
	/** The outcome of its last POST is recorded in the last second, or in the 3 s after the deadline. */
	pipeline: {
		...shortMasakariWaits,
		requestStartSeconds: 9,
		fenceEndSeconds: 22,
		deadlineSeconds: 25,
		lifetimeSeconds: 50,
		/** After the cycle: how long requests begin for each folder of reports, and how long the check waits for both. */
		reportRequestSeconds: 1,
		reportSeconds: 3,
		interval: `${timers.checkInterval}s`,
		timeout: '90s',
	},
	masakari: {
		...defaultLimits,
		/** No further batch of requests about VMs begins. */
		vmRequestStartSeconds: 15,
		/** Steps that wait for Nova are given up. */
		novaStepsSeconds: 35,
		deadlineSeconds: 45,
		interval: '60s',
		timeout: '50s',
	},
	fencing: {
		...defaultLimits,
		fenceEndSeconds: 70,
		deadlineSeconds: 110,
		interval: '5m',
		timeout: '2m',
	},
	events: {
		...shortMasakariWaits,
		/** The event program is not started later, so that the deadline never interrupts it. */
		programStartSeconds: 40,
		deadlineSeconds: 80,
		lifetimeSeconds: 330,
		interval: '10s',
		timeout: '7m',
	},
	room: {
		...defaultLimits,
		/** For reading the cloud. The rest is for the forecast. */
		readingSeconds: 1500,
		deadlineSeconds: 1740,
		lifetimeSeconds: 300,
		interval: '40s',
		timeout: '35m',
	},
	links: {
		...defaultLimits,
		/** Measuring is given up, because the deadline would make the check critical on a busy controller. */
		measuringSeconds: 100,
		deadlineSeconds: 170,
		lifetimeSeconds: 270,
		interval: '15s',
		timeout: '10m',
	},
} satisfies Record<string, CheckLimits & Record<string, unknown>>;

export type CheckName = keyof typeof checkLimits;
