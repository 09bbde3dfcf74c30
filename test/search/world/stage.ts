/** What all parts of the world share. */

import type { Cloud } from '../../../scripts/lib/simulator/cloud.ts';
import type { Random } from '../../../scripts/lib/simulator/random.ts';
import type { Feature, Setup } from '../story.ts';
import type { Action, Happening, History } from './history.ts';

export interface Stage {
	readonly setup: Setup;
	readonly hosts: readonly string[];
	readonly controllers: readonly string[];
	readonly cloud: Cloud;
	readonly history: History;
	/** Seconds of virtual time. */
	readonly now: number;
	has(feature: Feature): boolean;
	hasLink(machine: string, network: string): boolean;
	randomOf(part: string): Random;
	/** Derives all that follows from a change. It must be called after each. */
	refresh(): void;
	/** Schedules a change. */
	after(seconds: number, change: () => void): void;
	/** Announces an action of the product, before it takes effect. */
	onAction(action: Action, host: string, sentAt?: number): void;
	onHappening(happening: Happening, host: string): void;
}
