import { valueAt } from '#core/schema/validate.ts';

/**
 * The two settings with which the matrix alone leads to a notification, as in the specification. Test
 * clouds have them unless a test is about fencing or disks.
 */
export const waivers = { fencing: { mode: 'none' }, vm_disks: 'shared' } as const;

/** The same as lines of hostmonitor.yaml. */
export const waiverLines = 'fencing: { mode: none }\nvm_disks: shared\n';

/**
 * Returns the settings of a test cloud, with the waivers. With fencing, it also gets `rabbitmq: none` and one
 * engine that retries, unless it has these keys. `undefined` selects the product's default.
 */
export function withWaivers(settings: Readonly<Record<string, unknown>>): object {
	if (valueAt({ ...waivers, ...settings }, '/fencing/mode') === 'none')
		return { ...waivers, ...settings };
	const masakari = { retrying_engines: 1, ...(settings['masakari'] as object | undefined) };
	return { ...waivers, rabbitmq: 'none', ...settings, masakari };
}
