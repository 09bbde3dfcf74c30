/** Reports the controllers that run no checks, and tells those that are down from the others. */

import { controllersWithoutView } from '#core/decide/host/vote.ts';
import type { World } from '#core/model/world.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

export function silentControllerFindings(world: World): Finding<'controller-silent'>[] {
	const hub = world.reads[world.settings.hub];
	return controllersWithoutView(world).map((controller) => {
		const isDown = hub?.ok && !hub.liveVoters.has(controller);
		return finding('controller-silent', levels.warning, {
			controller,
			...(isDown && { down: true }),
		});
	});
}
