/** The operator's own OpenStack credentials, for what the monitor's credentials may not do. */

import { ConfigError, UsageError } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { openAuthorize } from '#core/io/openstack/authorize.ts';
import { readPools } from '#core/io/openstack/cinder-client.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { type Nova, openNova } from '#core/io/openstack/nova-client.ts';
import { noTokenFile } from '#core/io/openstack/token-file.ts';
import type { Run } from '#core/process/run.ts';
import type { CloudConfig } from '#core/schema/files/clouds-file.ts';
import type { ReadBindings } from '#core/vms/restart/stray-bindings.ts';
import { openBindingsReader } from './vm-bindings.ts';

/** Loads the cloud that OS_CLOUD or the other OS_* variables name, as `openstack` does. */
export function loadOperatorCloud(env: Run['env']) {
	if (!env['OS_CLOUD'] && !env['OS_AUTH_URL']) {
		throw new UsageError(
			'the credentials of an OpenStack administrator are missing. Set OS_CLOUD, or source an openrc file. sudo drops those variables, so open a root shell with sudo -i, and set them there',
		);
	}
	return loadCloud(undefined, env, undefined, 'operator').cloud;
}

/**
 * The same, but variables do not change a cloud that is complete in its files. `protect` copies the
 * addresses into the monitor's clouds.yaml, and the playbook runs it in whatever shell it was given.
 * A cloud that the operator's files lack is looked for beside `configFile`.
 */
export const loadOperatorCloudPreferringFiles = (
	env: Run['env'],
	configFile?: string,
): CloudConfig =>
	orNullOnError(() => loadCloud(undefined, env).cloud) ??
	orNullOnError(() => loadOperatorCloud(env)) ??
	orNullOnError(() => loadCloud(undefined, env, configFile).cloud) ??
	loadOperatorCloud(env);

const regionOf = (cloud: CloudConfig | null) => (cloud?.nova ?? cloud)?.region;

function placeText(cloud: CloudConfig): string {
	const region = regionOf(cloud);
	return `${region ? `region ${region} of ` : ''}${new URL(cloud.authUrl).host}`;
}

export const otherCloudError = (own: CloudConfig, monitor: CloudConfig | null) =>
	new ConfigError(
		`your credentials are for another region or cloud: their Nova, in ${placeText(own)}, is not the one that hostmonitor uses${monitor ? `, in ${placeText(monitor)}` : ''}. Nothing was changed. Check OS_REGION_NAME, OS_CLOUD and OS_AUTH_URL`,
	);

/** Returns a client whose token is never written to the monitor's cache. */
export function openNovaOf(cloud: CloudConfig, signal: AbortSignal, timeoutMs = 60_000) {
	const requestOptions = { signal, timeoutMs, connectTimeoutMs: 3_000, now: Date.now };
	// Any address of Masakari spares its look-up, which fails if it lacks this interface or region.
	const authorize = openAuthorize(
		{ ...cloud, endpoint: cloud.authUrl },
		noTokenFile,
		requestOptions,
	);
	return { authorize, nova: openNova(authorize, requestOptions) };
}

/**
 * Whether two clients reach one Nova; null if that cannot be read. Addresses differ between
 * interfaces, and regions may have equal host names, but the uuids of services are unique. One in common
 * is enough, because a cell may be missing from either list.
 */
export async function isSameNova(own: Nova, monitor: Nova | null): Promise<boolean | null> {
	const expected = await monitor?.readServices();
	if (!expected?.ok || expected.value.length === 0) return null;
	const found = await own.readServices();
	if (!found.ok) return null;
	const hostsById = new Map(expected.value.map(({ id, host }) => [id, host]));
	return found.value.some(({ id, host }) => hostsById.get(id) === host);
}

/** Nova with the operator's rights, and the ports, volumes and pools of its region. */
export type OperatorNova = Nova & { readonly readBindings: ReadBindings } & Pick<
		Context,
		'readPools'
	>;

/** Logs in. If the credentials name no region, and the catalog has several, it takes the monitor's. */
async function logInToNova(
	cloud: CloudConfig,
	region: string | undefined,
	signal: AbortSignal,
): Promise<OperatorNova> {
	const { authorize, nova } = openNovaOf(cloud, signal);
	if ((await authorize()).nova)
		return {
			...nova,
			readBindings: openBindingsReader(cloud, signal),
			readPools: () => readPools(authorize, signal),
		};
	if (region && !cloud.region) return await logInToNova({ ...cloud, region }, region, signal);
	throw new ConfigError(
		`your credentials find no single Nova in ${placeText(cloud)}. Check OS_REGION_NAME, OS_INTERFACE and OS_PROJECT_NAME`,
	);
}

/**
 * Logs in, and throws if Keystone refuses, or if this is not the monitor's Nova: that would not know the
 * VMs, which would pass for deleted. Broken credentials of the monitor must not keep VMs down, so
 * without its Nova only the names of the regions are compared.
 */
export async function openOperatorNova(
	{ env, signal }: Pick<Run, 'env' | 'signal'>,
	monitor: { readonly nova: Nova | null; readonly cloud: CloudConfig | null },
	warn: (text: string) => void,
): Promise<OperatorNova> {
	const cloud = loadOperatorCloud(env);
	const [ownRegion, region] = [regionOf(cloud), regionOf(monitor.cloud)];
	const nova = await logInToNova(cloud, region, signal);
	const isSame = await isSameNova(nova, monitor.nova);
	if (isSame) return nova;
	if (isSame === false || (ownRegion && region && ownRegion !== region))
		throw otherCloudError(cloud, monitor.cloud);
	warn(
		`Your Nova, in ${placeText(cloud)}, could not be compared with hostmonitor's. In another region or cloud, the VMs would seem deleted.`,
	);
	return nova;
}
