/**
 * The keys of the process that waits for a slow OpenStack (`patient-cycles.ts`): one while it runs, and
 * one for each API that it has found slow. They are device locks, which end with their session. If one
 * is lost, the cycles ask that API themselves again.
 */

import { escapeForKey } from '../../model/names.ts';
import type { World } from '../../model/world.ts';

export type SlowApi = 'masakari' | 'nova';

export const patientLockPrefix = 'devices/patient-';

const suffixOf = (controller: string, api?: SlowApi) =>
	`${escapeForKey(controller)}${api ? `/${api}` : ''}`;

/** Returns the name of such a lock, in place of a device's. */
export const patientLock = (controller: string, api?: SlowApi): string =>
	`patient-${suffixOf(controller, api)}`;

/**
 * Whether this controller's process for a slow OpenStack is running. With `api`, whether that
 * process is waiting for this API.
 */
export const isPatientLockTaken = (
	{ stored, self }: Pick<World, 'stored' | 'self'>,
	api?: SlowApi,
): boolean => stored.patientLocks?.includes(`${patientLockPrefix}${suffixOf(self, api)}/`) === true;
