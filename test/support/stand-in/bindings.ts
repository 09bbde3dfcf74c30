/** Gives one VM of the stand-in a port in Neutron and a volume in Cinder, as fixed answers. */

import { randomUUID } from 'node:crypto';
import { catalogOf } from './keystone.ts';
import type { StandIn } from './openstack.ts';

export interface BoundHosts {
	/** Neutron leaves it out for a user who is no administrator. */
	readonly port: string | undefined;
	readonly vnicType?: string;
	/** Nova does not show which attachment it uses, as before Xena. Otherwise that is the first. */
	readonly isOldNova?: true;
	/** The host of each attachment. Without it there is no volume, and no Cinder. */
	readonly volume?: readonly string[];
}

/** The volume is also attached to another VM, on the port's host. */
export function setBindings(
	standIn: StandIn,
	vm: string,
	{ port, vnicType = 'normal', volume, isOldNova }: BoundHosts,
): void {
	const { origin } = new URL(standIn.novaUrl);
	const services = catalogOf({
		network: origin,
		...(volume && { volumev3: `${origin}/volume/v3` }),
	});
	standIn.keystone.catalog = [...standIn.keystone.catalog, ...services];
	const volumeId = randomUUID();
	const attachments = [
		{ server_id: randomUUID(), host_name: port },
		...(volume ?? []).map((host_name) => ({ server_id: vm, host_name })),
	].map((one) => ({ ...one, attachment_id: randomUUID() }));
	const used = isOldNova ? {} : { attachment_id: attachments[1]?.attachment_id ?? randomUUID() };
	const answers = {
		'/v2.0/ports': {
			ports: [{ id: randomUUID(), 'binding:host_id': port, 'binding:vnic_type': vnicType }],
		},
		[`/v2.1/servers/${vm}/os-volume_attachments`]: {
			volumeAttachments: volume ? [{ volumeId, ...used }] : [],
		},
		[`/volume/v3/volumes/${volumeId}`]: { volume: { attachments } },
	};
	for (const [path, json] of Object.entries(answers)) standIn.forcedResponses.set(path, { json });
}
