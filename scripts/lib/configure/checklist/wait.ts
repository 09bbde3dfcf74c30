/** The point of the checklist about Masakari's wait: long enough for Nova and NFS, and no longer. */

import type { Config } from '#core/schema/files/config.ts';
import { durationText } from '../../cli/tables.ts';
import { type ChecklistFacts, note, ok, open, type Point } from './point.ts';

const option = 'wait_period_after_service_update';
/** Nova's `service_down_time`, and Masakari's wait. No API shows either. */
const defaultMs = { serviceDown: 60_000, wait: 180_000 };
/** A dead client's locks last for Linux's lease of 90 s, and until the server has noticed its end. */
export const nfsWaitMs = 120_000;
/** A wait that is longer than needed by less than this is not worth a note. */
const minWasteMs = 60_000;

const secondsText = (ms: number) => (ms === 0 ? '0s' : durationText(ms));

function setWaitText(ms: number): string {
	const seconds = ms / 1000;
	// With a shorter wait, Masakari's retry can overtake a rebuild that it has given up.
	const patience = ms < defaultMs.wait ? ', wait_period_after_evacuation to 360' : '';
	return `set ${option} to ${seconds}${patience}, and masakari.wait to ${seconds}s`;
}

/** The playbook adds the version to the name of an export whose locks the server keeps. */
export const hasDisksOnNfs = ({ declared }: Config, version: 3 | 4): boolean =>
	(declared.nova.diskStores ?? []).some((store) => store.endsWith(`(NFS ${version})`));

function isForcingDown({ config, findings }: ChecklistFacts): boolean {
	const { fencing } = config.settings;
	const isRefused = findings.some(
		({ code, why }) =>
			code === 'nova-unreadable' || (code === 'nova-refuses' && !why.request.includes('/servers/')),
	);
	return fencing.mode !== 'none' && !!fencing.forceDown && !isRefused;
}

/** Minutes that are wasted are only ever a note. */
function pointWithForceDown(waitMs: number, isShortForNova: boolean, config: Config): Point {
	const { mode, fencing } = config.settings;
	const wait = secondsText(waitMs);
	const neededMs = hasDisksOnNfs(config, 4) ? nfsWaitMs : 0;
	if (mode !== 'act')
		return isShortForNova
			? note(`${wait}: safe in mode act, but too short for Masakari's own host monitor`)
			: ok(
					`${wait}: safe. In mode act, ${option} may be ${neededMs / 1000}: see docs/fencing.md#shorten-masakaris-wait`,
				);
	if (fencing.mode === 'power-off' && waitMs - neededMs >= minWasteMs)
		return note(
			`${wait}: safe, but a fenced host's VMs are down for ${secondsText(waitMs - neededMs)} longer than needed`,
			`if the conditions in docs/fencing.md#shorten-masakaris-wait hold, such as ${neededMs > 0 ? 'an NFS lease of at most 90s' : 'no disk or volume on NFS'}, ${setWaitText(neededMs)}`,
		);
	const limit = waitMs < nfsWaitMs ? '. It is too short for any volume on NFS' : '';
	return ok(`${wait}: safe, because hosts are forced down in Nova${limit}`);
}

/** Without `forced_down`, Nova refuses an evacuation until its `service_down_time` is over. */
function pointForNova(facts: ChecklistFacts): Point {
	const { declared } = facts.config;
	const [{ waitMs }, { serviceDownTimeMs }] = [declared.masakari, declared.nova];
	const forcesDown = isForcingDown(facts);
	const downMs = serviceDownTimeMs ?? defaultMs.serviceDown;
	const isShort = (waitMs ?? defaultMs.wait) <= downMs;
	const downTime = `Nova's service_down_time of ${secondsText(downMs)}`;
	if (waitMs === undefined) {
		const next = `set masakari.wait to its ${option}`;
		return isShort && !forcesDown
			? open(`unknown, and Masakari's default is too short for ${downTime}`, next)
			: note("unknown. Masakari's default is safe with Nova's", next);
	}
	if (forcesDown) return pointWithForceDown(waitMs, isShort, facts.config);
	const wait = secondsText(waitMs);
	if (isShort)
		return open(
			`${wait}: too short for ${downTime}, so evacuations fail unless a host is forced down`,
			setWaitText(Math.max(defaultMs.wait, downMs + 60_000)),
		);
	return serviceDownTimeMs === undefined
		? note(
				`${wait}: safe only if Nova's service_down_time is shorter. It is 60s by default, and 120s with openstack-ansible`,
				'set nova.service_down_time',
			)
		: ok(`${wait}: longer than ${downTime}`);
}

/** QEMU refuses a disk file that the dead host still has locked. */
export function waitPoint(facts: ChecklistFacts): Point {
	const { config } = facts;
	const { waitMs = defaultMs.wait } = config.declared.masakari;
	const forNova = pointForNova(facts);
	if (forNova.state === 'open') return forNova;
	if (hasDisksOnNfs(config, 3))
		return open(
			"no wait is long enough: on NFS 3 a dead host's locks last until it returns, so its VMs cannot start",
			"mount Nova's instances with NFS 4",
		);
	if (hasDisksOnNfs(config, 4) && waitMs < nfsWaitMs)
		return open(
			`${secondsText(waitMs)}: too short for disks on NFS, where a dead host's locks keep its VMs from starting`,
			setWaitText(isForcingDown(facts) ? nfsWaitMs : defaultMs.wait),
		);
	return forNova;
}
