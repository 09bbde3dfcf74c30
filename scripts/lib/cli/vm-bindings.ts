/** Reads for which hosts Neutron has bound a VM's ports, and Cinder has attached its volumes. */

import { messageOf } from '#core/base/errors.ts';
import * as shape from '#core/base/shape.ts';
import { requestWithRetries } from '#core/io/http/retry.ts';
import { describeResponse, type RequestOptions } from '#core/io/openstack/api-request.ts';
import { openKeystoneSession } from '#core/io/openstack/keystone-client.ts';
import { selectEndpoint, versionedEndpoint } from '#core/schema/answers/keystone-answers.ts';
import type { CloudConfig } from '#core/schema/files/clouds-file.ts';
import { type Parse, parserOf } from '#core/schema/parse.ts';
import { uuid } from '#core/schema/primitives.ts';
import type { Binding, ReadBindings } from '#core/vms/restart/stray-bindings.ts';

const { object, listOf } = shape;
const textOrNull = shape.orNull(shape.text);
const port = object({
	id: uuid,
	'binding:host_id': textOrNull,
	'binding:vnic_type': shape.optional(textOrNull),
});
const parsePorts = parserOf('neutron-ports', object({ ports: listOf(port) }));
/** Nova's `VNIC_TYPES_SRIOV` and `VNIC_TYPES_ACCELERATOR`, for which it writes a `pci_slot` into the port. */
const vnicTypesWithPciAddress =
	/^((accelerator-)?direct(-physical)?|macvtap|virtio-forwarder|vdpa|remote-managed)$/;
const parseVolumesOfVm = parserOf(
	'nova-volume-attachments',
	object({
		volumeAttachments: listOf(
			object({ volumeId: uuid, attachment_id: shape.optional(textOrNull) }),
		),
	}),
);
const attachment = object({ attachment_id: uuid, server_id: textOrNull, host_name: textOrNull });
const parseVolume = parserOf(
	'cinder-volume',
	object({ volume: object({ attachments: listOf(attachment) }) }),
);

const services = {
	Nova: ['compute', 'v2.1'],
	Neutron: ['network', 'v2.0'],
	Cinder: ['block-storage', 'v3'],
} as const;

/** Nova names the attachment that it uses from 2.89 on (Nova 24, Xena). An older one would refuse that number. */
const newestNova = { 'OpenStack-API-Version': 'compute latest' };

/** Logs in, and returns a function that sends a GET. Its errors name the service. */
async function logIn(cloud: CloudConfig, requestOptions: RequestOptions) {
	const { endpoint: _, ...place } = cloud;
	// Any address of Masakari spares its look-up.
	const login = { ...cloud, endpoint: cloud.authUrl };
	const { token, tls, catalog } = await openKeystoneSession(login, requestOptions);
	const headers = { Accept: 'application/json', 'X-Auth-Token': token };
	return async <T>(service: keyof typeof services, path: string, parse: Parse<T>) => {
		try {
			const [type, version] = services[service];
			const found = selectEndpoint(catalog, (service === 'Nova' && cloud.nova) || place, type);
			if (!found.ok) throw new Error(found.error);
			const url = `${versionedEndpoint(found.url, version)}${path}`;
			const response = await requestWithRetries({
				url,
				method: 'GET',
				headers: service === 'Nova' ? { ...headers, ...newestNova } : headers,
				tls,
				...requestOptions,
			});
			if (response.status !== 200) throw new Error(describeResponse(response));
			return parse(response.json(), `GET ${path}`);
		} catch (cause) {
			throw new Error(`${service}: ${messageOf(cause)}`, { cause });
		}
	};
}

/** Only an administrator is shown those hosts. Each reading logs in, because a command may outlast a token. */
export function openBindingsReader(cloud: CloudConfig, signal: AbortSignal): ReadBindings {
	const requestOptions = { signal, timeoutMs: 20_000, connectTimeoutMs: 3_000, now: Date.now };
	return async (vm) => {
		try {
			const get = await logIn(cloud, requestOptions);
			const [{ ports }, { volumeAttachments }] = await Promise.all([
				get('Neutron', `/ports?device_id=${vm}`, parsePorts),
				get('Nova', `/servers/${vm}/os-volume_attachments`, parseVolumesOfVm),
			]);
			const bindings = ports.map(
				({ id, 'binding:host_id': host, 'binding:vnic_type': vnicType }): Binding => ({
					kind: 'port',
					id,
					hosts: host ? [host] : [],
					...(vnicTypesWithPciAddress.test(vnicType ?? '') && { hasPciAddress: true }),
				}),
			);
			for (const { volumeId: id, attachment_id: usedId } of volumeAttachments) {
				const { volume } = await get('Cinder', `/volumes/${id}`, parseVolume);
				const own = volume.attachments.filter(({ server_id }) => server_id === vm);
				const unused = usedId ? own.filter(({ attachment_id }) => attachment_id !== usedId) : [];
				const hostsOf = (some: typeof own) => some.flatMap(({ host_name }) => host_name || []);
				bindings.push({
					kind: 'volume',
					id,
					hosts: hostsOf(own.filter((one) => !unused.includes(one))),
				});
				for (const one of unused)
					bindings.push({
						kind: 'unused-attachment',
						id: one.attachment_id,
						hosts: hostsOf([one]),
					});
			}
			return { ok: true, value: bindings };
		} catch (error) {
			return { ok: false, error: messageOf(error) };
		}
	};
}
