/** Where the seconds between a host's death and its VM's new start went, over all deaths of one demo. */

import { systemClock } from '../../../handlers/lib/io/clock.ts';
import type { Lane, Teller } from './terminal.ts';

/** By event of a lane, the heading of its column. */
const columns = {
	detected: 'Consul has noticed',
	proven_off: 'proven off',
	accepted: 'Masakari is told',
	vm_active: 'the VM is ACTIVE',
};

/** By event, the seconds since one death. */
export type Seconds = Map<string, number>;

/** The same lane, which also writes down when it told what. */
export function timed(lane: Lane, seconds: Seconds): Lane {
	const tell: Lane['tell'] = (event, text, fields, at = systemClock.uptime()) => {
		seconds.set(event, at - lane.began);
		lane.tell(event, text, fields, at);
	};
	return { ...lane, tell };
}

function spreadOf(deaths: readonly Seconds[], event: string) {
	const all = deaths.flatMap((seconds) => seconds.get(event) ?? []).sort((a, b) => a - b);
	const at = (index: number) => all.at(index) ?? Number.NaN;
	const median = (at((all.length - 1) >> 1) + at(all.length >> 1)) / 2;
	return [at(0), median, at(-1)].map((seconds) => seconds.toFixed(1));
}

/** One line for each way to die: the shortest, the median and the longest time until each station. */
export function tellSeconds(teller: Teller, deaths: ReadonlyMap<string, readonly Seconds[]>): void {
	const lineOf = (cells: readonly string[]) =>
		`  ${cells.map((cell) => cell.padEnd(21)).join('')}`.trimEnd();
	teller.heading('Seconds since the death: shortest / median / longest');
	teller.heading(lineOf(['', ...Object.values(columns)]));
	for (const [how, all] of deaths) {
		const spreads = Object.keys(columns).map((event) => [event, spreadOf(all, event)] as const);
		const cells = spreads.map(([, spread]) => spread.join(' / '));
		const numbers = spreads.map(([event, spread]) => [event, spread.map(Number)]);
		const fields = { how, deaths: all.length, ...Object.fromEntries(numbers) };
		teller.note('seconds', lineOf([`${how} (${all.length})`, ...cells]), fields);
	}
}
