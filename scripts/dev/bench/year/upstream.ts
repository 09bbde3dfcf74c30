/**
 * A model of the rule in masakari-monitors' Consul driver (`consul_check/manager.py`), with its
 * default matrix: a host is reported if it is down on the storage network.
 */

/** Whether a host is up on the management, tenant and storage network. */
export type Health = readonly boolean[];

const allUp: Health = [true, true, true];
const storageIndex = 2;

/**
 * Returns a function that takes each poll of one host, and tells whether to notify Masakari. It
 * does when the last `sampleCount` polls agree, storage is down, and the result has changed.
 */
export function openUpstreamMonitor(sampleCount: number): (health: Health) => boolean {
	let history: readonly Health[] = Array.from({ length: sampleCount }, () => allUp);
	let previous = allUp.join();
	return (health) => {
		history = [...history.slice(1), health];
		const stable = health.map((isUp, i) => (history.every((old) => old[i] === isUp) ? isUp : null));
		const hasChanged = stable.join() !== previous;
		previous = stable.join();
		return hasChanged && !stable.includes(null) && stable[storageIndex] === false;
	};
}
