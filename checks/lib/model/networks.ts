/** Which networks a host's VMs can do without. */

import type { Settings } from '#core/model/settings.ts';
import { isRedundantPath, singleStoragePath } from '#core/model/storage-paths.ts';
import type { Situation } from './finding.ts';

/** A network that is `same_as` another is not among `networks`. Other names do not show what they carry. */
export function networkWithoutVms(settings: Settings) {
	const { networks, heartbeatNetwork, storagePaths = singleStoragePath } = settings;
	const isOwn = (network: string) => networks.includes(network) && network !== heartbeatNetwork;
	return ['tenant', ...storagePaths.all].every(isOwn) ? heartbeatNetwork : undefined;
}

/** Whether a host's VMs need none of these networks. */
export const sparesVms = (
	networks: readonly string[],
	{ networkWithoutVms, storagePaths }: Situation,
): boolean =>
	networks.length > 0 &&
	networks.every((n) => n === networkWithoutVms || isRedundantPath(n, networks, storagePaths));
