/** The texts by which the page shows host states and the sources of events. */

/** The texts for each kind of host tile: short on the tile, long for its tooltip and the legend. */
export const tileTexts = {
	disconnected: { short: 'down', long: 'network down' },
	suspect: { short: 'failed', long: 'failure detected' },
	held: { short: 'held', long: 'held, not evacuated' },
	waits: { short: 'held', long: 'down, needs an operator' },
	fencing: { short: 'fencing', long: 'being fenced' },
	unproven: { short: 'unfenced', long: 'power-off not confirmed' },
	reported: { short: 'reported', long: 'reported to Masakari' },
	excluded: { short: '', long: 'in maintenance, or already unhealthy' },
	healthy: { short: '', long: 'healthy' },
} as const;

export const sourceTexts = {
	cloud: 'cloud',
	hostmonitor: 'hostmonitor',
	check: 'health check',
	you: 'operator',
} as const;

export type TileKind = keyof typeof tileTexts;
