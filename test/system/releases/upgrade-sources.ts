/** The releases whose rolling upgrade is tested, oldest first. CI tests the last. */

/** A release from which a cloud can be upgraded controller by controller, and rolled back to. */
export interface UpgradeSource {
	readonly version: string;
	readonly commit: string;
	/** The module of that commit which exports `parseStored`. */
	readonly kvParser: string;
}

export const upgradeSources: readonly UpgradeSource[] = [
	{ version: '0.2.0', commit: 'd61f630', kvParser: 'handlers/lib/schema/stored.ts' },
	{ version: '0.3.0', commit: '01cac0f', kvParser: 'handlers/lib/schema/kv/stored.ts' },
	{ version: '0.4.0', commit: '13f3a11', kvParser: 'handlers/lib/schema/kv/stored.ts' },
	{ version: '0.5.0', commit: '784e7ca', kvParser: 'handlers/lib/schema/kv/stored.ts' },
];
