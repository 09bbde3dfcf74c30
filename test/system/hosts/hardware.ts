/** The DMI data and the BMC that a test host appears to have, through `fake_hardware.py`. */

import { join } from 'node:path';
import type { Hosts } from './hosts.ts';

export interface Hardware {
	readonly uuid?: string;
	readonly serial?: string;
	/**
	 * The BMC's channels by number: an address, which `dhcp`, `other-lan` or `disabled` may follow,
	 * `serial` or `busy`. Without
	 * this key the host has no /dev/ipmi0.
	 */
	readonly channels?: Readonly<Record<number, string>>;
}

export const fakeHardwareFile = join(import.meta.dirname, 'fake_hardware.py');

/** Returns the identity of the test host with this number. */
export const identityOf = (number: number) => ({
	uuid: `4c4c4544-004${number}-3510-8052-b4c04f4e333${number}`,
	serial: `7XK5QN${number}`,
});

export async function setHardware(hosts: Hosts, host: string, hardware: Hardware): Promise<void> {
	await hosts.sh(host, 'cat >/srv/hardware.json', { input: JSON.stringify(hardware) });
	await hosts.copy(host, fakeHardwareFile, '$(echo /etc/python3.*)/sitecustomize.py');
}
