/** The releases from which an upgrade is tested on real Consul. */

export interface UpgradeSource {
	readonly version: string;
	readonly commit: string;
}

/** Only this one has to run beside the current code: in a rolling upgrade, and in a rollback. */
export const previousRelease: UpgradeSource = { version: '0.10.0', commit: '3d174ed' };

/** These are upgraded under a pause. Oldest first. */
export const olderReleases: readonly UpgradeSource[] = [
	{ version: '0.2.0', commit: 'd61f630' },
	{ version: '0.3.0', commit: '01cac0f' },
	{ version: '0.4.0', commit: '13f3a11' },
	{ version: '0.5.0', commit: '784e7ca' },
	{ version: '0.6.0', commit: '712300b' },
	{ version: '0.7.0', commit: '8be31ec' },
	{ version: '0.8.0', commit: 'd845187' },
	{ version: '0.9.0', commit: '630a102' },
];
