/**
 * Collects one cloud's keys from clouds.yaml and the OS_* variables, by the rules of openstacksdk.
 * `clouds-file.ts` interprets them.
 */

import { pointerTo, valueAt } from '../validate.ts';

/**
 * The settings of one cloud, with the keys of `auth` merged into the top level. No value is null or
 * empty.
 */
export type CloudKeys = Readonly<Record<string, unknown>>;

/** Maps current key names to the deprecated names that openstacksdk still accepts. */
export const deprecatedNames: Readonly<Record<string, string>> = {
	project_id: 'tenant_id',
	project_name: 'tenant_name',
	username: 'user_name',
};

/** Returns each deprecated name that is in effect among these keys, with its current name. */
export const deprecatedNamesIn = (
	keys: CloudKeys,
): (readonly [deprecated: string, current: string])[] =>
	Object.entries(deprecatedNames).flatMap(([current, deprecated]) =>
		deprecated in keys && !(current in keys) ? [[deprecated, current] as const] : [],
	);

/**
 * Returns an object's non-empty entries, with `-` in keys replaced by `_` as in openstacksdk. A
 * non-object gives no entries.
 */
const normalizeKeys = (value: unknown): CloudKeys =>
	Object.fromEntries(
		Object.entries(typeof value === 'object' && value !== null ? value : {})
			.filter(([, entry]) => entry !== null && entry !== '')
			.map(([key, entry]) => [key.replaceAll('-', '_'), entry]),
	);

const flattenAuth = (cloud: unknown): CloudKeys => ({
	...normalizeKeys(cloud),
	...normalizeKeys(valueAt(cloud, '/auth')),
});

/**
 * Returns the settings of one cloud in a parsed file, or undefined if the file does not define it.
 */
export function cloudKeys(file: unknown, name: string, section = 'clouds'): CloudKeys | undefined {
	const cloud = valueAt(file, pointerTo(section, name));
	return cloud === undefined ? undefined : flattenAuth(cloud);
}

/**
 * Selects the cloud's region: the first of `region_name`, or else of `regions`. The region's own
 * `values`, if any, override the other keys.
 */
export function applyRegion(keys: CloudKeys): CloudKeys {
	const nameOf = (region: unknown) => valueAt(region, '/name') ?? region;
	const regions = [keys['regions']].flat();
	const regionName = keys['region_name'];
	const [first = regions[0]] =
		typeof regionName === 'string' ? regionName.split(',') : [regionName].flat();
	const selectedRegion = regions.find((region) => nameOf(region) === nameOf(first));
	return {
		...keys,
		...flattenAuth(valueAt(selectedRegion, '/values')),
		region_name: nameOf(first) ?? undefined,
	};
}

/** Returns the OS_* variables under their key names in clouds.yaml. */
export function environmentKeys(env: Readonly<Record<string, string | undefined>>): CloudKeys {
	const variables = Object.entries(env).filter(
		// OS_CLOUD names a cloud; in clouds.yaml, `cloud` names a vendor profile.
		([variable, value]) => value && variable.startsWith('OS_') && variable !== 'OS_CLOUD',
	);
	return Object.fromEntries(variables.map(([name, value]) => [name.slice(3).toLowerCase(), value]));
}

/**
 * Beside OS_CLOUD, `openstack` prefers these variables to the file, and ignores all others. Its older
 * releases, such as 6.0, preferred the file's project, domains and token.
 */
const overridingKeys = [
	/^(auth_(url|type)|username|user_id|password|token|application_credential_\w+)$/,
	/^((project|(user_|project_|default_)?domain)_(id|name)|default_domain)$/,
	/^(region_name|interface|cacert|cert|key)$/,
];

/** Returns the variables that take effect beside a file, by the rules of osc-lib and openstacksdk. */
export function variablesBesideFile(variables: CloudKeys): CloudKeys {
	const { tenant_id, tenant_name } = variables;
	const withProject = { project_id: tenant_id, project_name: tenant_name, ...variables };
	return Object.fromEntries(
		Object.entries(withProject).filter(
			([key, value]) => value !== undefined && overridingKeys.some((keys) => keys.test(key)),
		),
	);
}
