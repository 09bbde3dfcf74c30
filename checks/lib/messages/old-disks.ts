/** What is said about the local disks that an evacuation has made anew, and about the old ones on their host. */

import { nameListText, vmNamesText } from '#core/messages/text.ts';
import { erasedDisksOf, keepsOldDisks, type VmList } from '#core/model/vm-list.ts';
import { sentences } from './parts.ts';

/** Names the VMs that may have lost a disk, and warns that a boot ends its last copy. Empty if there are none. */
export function erasedDisksText(lists: readonly (VmList | undefined)[]): string {
	const names = lists.flatMap(erasedDisksOf).map(({ name }) => name);
	const hosts = lists.flatMap((list) => (list && keepsOldDisks(list) ? list.name : []));
	return sentences(
		names.length > 0 && `VMs whose local disks may now be empty: ${vmNamesText(names)}.`,
		hosts.length > 0 &&
			`A boot of ${nameListText(hosts)}, or a start of nova-compute there, deletes their old disks, so first copy any that you need.`,
	);
}

/** The same, but only for as long as the host has the old disks. It goes with each step that may start that host. */
export const oldDisksWarning = (list: VmList | undefined): string =>
	keepsOldDisks(list) ? erasedDisksText([list]) : '';
