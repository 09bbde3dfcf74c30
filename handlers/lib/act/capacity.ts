/**
 * Reads how much room the cloud has, and keeps that in `cache_dir`. It shares nothing with a recovery: no key in KV, no
 * lock, and no token.
 */

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cloud, hostsLeftOut } from '../capacity/cloud.ts';
import { forecastCloud } from '../capacity/forecast.ts';
import type { CapacityReport, UnknownReason } from '../capacity/report.ts';
import { messageOf } from '../errors.ts';
import { codeOf } from '../io/connection.ts';
import { readCloud, type Start, unknownReasonOf } from '../io/openstack/capacity-client.ts';
import { loadCloud } from '../io/openstack/credentials.ts';
import { openSession } from '../io/openstack/keystone-client.ts';
import { cacheProblem, replaceFile } from '../io/openstack/token-file.ts';
import { currentReport, inDoubt } from '../report/capacity-check.ts';
import type { Run } from '../run.ts';
import {
	type Inventory,
	parseCapacityReport,
	parseInventory,
} from '../schema/answers/capacity-answers.ts';
import type { Config } from '../schema/files/config.ts';
import { type Parse, parseJson } from '../schema/parse.ts';

/** What a reading needs of the configuration, and of its run. */
type RoomConfig = Pick<Config, 'masakari' | 'file' | 'cacheDir' | 'room'>;
type Caller = Pick<Run, 'env' | 'signal'>;

export type CapacityReading =
	| { readonly ok: true; readonly cloud: Cloud }
	| { readonly ok: false; readonly doubt: UnknownReason };

const files = { report: 'room.json', inventory: 'room-inventory.json' };

/** How long a whole reading may take. */
export const patienceSeconds = { check: 1500, command: 15 };
/** Nova itself waits a minute for a silent cell. */
const limits = { timeoutMs: 90_000, connectTimeoutMs: 3000, now: Date.now };

const readKept = <T>({ cacheDir }: RoomConfig, name: string, parse: Parse<T>): T =>
	parse(parseJson(readFileSync(join(cacheDir, name), 'utf8'), name), name);

function readInventory(config: RoomConfig): Inventory | null {
	try {
		return readKept(config, files.inventory, parseInventory);
	} catch {
		return null;
	}
}

async function readWithin(
	seconds: number,
	config: RoomConfig,
	{ env, signal }: Caller,
	start: Pick<Start, 'mayRelist' | 'host'>,
): Promise<CapacityReading & { readonly inventory?: Inventory }> {
	const { masakari, file, room: settings } = config;
	if (masakari.auth === 'none') return { ok: false, doubt: { kind: 'unlisted', about: ['Nova'] } };
	const late = AbortSignal.timeout(seconds * 1000);
	const asking = { ...limits, signal: AbortSignal.any([signal, late]) };
	try {
		const session = await openSession(loadCloud(masakari.cloud, env, file).cloud, asking);
		const kept = readInventory(config);
		const { cloud, inventory } = await readCloud(session, asking, { ...start, settings, kept });
		const about = hostsLeftOut(cloud);
		if (about.length > 0) return { ok: false, doubt: { kind: 'left-out', about }, inventory };
		return { ok: true, cloud, inventory };
	} catch (error) {
		const doubt = unknownReasonOf(error);
		return { ok: false, doubt: late.aborted ? { ...doubt, kind: 'slow' } : doubt };
	}
}

/** The cloud now, for a command. Nothing is written: the check could not read a file of root's. */
export const readCapacity = (
	config: RoomConfig,
	run: Caller,
	host?: string,
): Promise<CapacityReading> =>
	readWithin(patienceSeconds.command, config, run, { mayRelist: false, host });

/** What the check does: it reads, forecasts, and keeps both. What goes wrong is a doubt in the report. */
export async function renewCapacityReport(
	config: RoomConfig,
	run: Caller,
): Promise<CapacityReport> {
	const { cacheDir } = config;
	const keep = (name: string, value: unknown) =>
		replaceFile(join(cacheDir, name), JSON.stringify(value));
	try {
		// Without a place for the inventory, each run would have Nova list all VMs.
		mkdirSync(cacheDir, { recursive: true, mode: 0o700 });
		const problem = cacheProblem(cacheDir);
		if (problem) throw new Error(`cache_dir ${cacheDir} ${problem}`);
		const reading = await readWithin(patienceSeconds.check, config, run, { mayRelist: true });
		const read_at = Date.now();
		if (reading.inventory) keep(files.inventory, reading.inventory);
		const report = reading.ok
			? { read_at, outlook: forecastCloud(reading.cloud), doubt: null }
			: inDoubt(reading.doubt, read_at);
		// An agent that stops says nothing about the cloud.
		if (!run.signal.aborted) keep(files.report, report);
		return report;
	} catch (error) {
		return inDoubt(unknownReasonOf(error), Date.now());
	}
}

/** What this controller's check last found; null without Keystone, where nobody says where Nova is. */
export function readCapacityReport(config: RoomConfig, now: number): CapacityReport | null {
	if (config.masakari.auth === 'none') return null;
	try {
		return currentReport(readKept(config, files.report, parseCapacityReport), now);
	} catch (error) {
		if (codeOf(error) === 'ENOENT') return inDoubt({ kind: 'not-read', about: [] }, null);
		return inDoubt({ kind: 'unreadable', about: [messageOf(error)] }, null);
	}
}
