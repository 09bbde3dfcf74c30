import {
	bounds,
	expectedDuration,
	expectedEndpoint,
	expectedOrigin,
	parseDuration,
	parseEndpoint,
	parseOrigin,
	within,
} from '../parts.ts';
import { cut, type Problem, pointerTo, quote, valueAt } from '../validate.ts';
import { expectedMasakari } from './config-file.ts';
import type { OperatorFile } from './operator-file.ts';

/** Text at a pointer; anything else there is the schema's business. */
function textAt(source: OperatorFile, path: string): string | undefined {
	const value = valueAt(source.value, path);
	return typeof value === 'string' ? value : undefined;
}

function* durations(source: OperatorFile): Generator<Problem> {
	const limits = [
		['/confirm', bounds.confirm],
		['/fencing/timeout', bounds.fencing],
	] as const;
	for (const [path, limit] of limits) {
		const text = textAt(source, path);
		if (text !== undefined && !within(parseDuration(text) ?? 0, limit)) {
			yield { path, message: `expected ${expectedDuration(limit)}` };
		}
	}
}

/** A network has an agent, or is the same as one that has. */
function* sharedNetworks(source: OperatorFile, networks: readonly string[]): Generator<Problem> {
	const otherOf = (network: string) => textAt(source, pointerTo('networks', network, 'same_as'));
	for (const network of networks) {
		const path = pointerTo('networks', network);
		const keys = source.keysAt(path);
		const other = otherOf(network);
		if (other === undefined) {
			if (keys.includes('http_addr') || keys.includes('same_as')) continue;
			yield { path, message: 'has no http_addr, expected its agent, or same_as: NETWORK' };
		} else if (keys.length > 1) {
			yield { path, message: 'has other keys beside same_as, expected it alone' };
		} else if (other === network || !networks.includes(other) || otherOf(other) !== undefined) {
			const message = `${quote(other)} has no agent of its own, expected a network with http_addr`;
			yield { path: `${path}/same_as`, message: cut(message, 300) };
		}
	}
}

/** Two networks behind one agent would be one network that is believed twice. */
function* agents(source: OperatorFile, networks: readonly string[]): Generator<Problem> {
	const seen = new Map<string, string>();
	for (const network of networks) {
		const path = pointerTo('networks', network, 'http_addr');
		const text = textAt(source, path);
		if (text === undefined || text === '') continue;
		const address = parseOrigin(text);
		if (address === undefined) {
			yield { path, message: `expected ${expectedOrigin}` };
			continue;
		}
		const first = seen.get(address);
		if (first !== undefined) {
			const message = `is the agent of ${first}: if they are one network, expected same_as: ${first}`;
			yield { path, message };
		}
		seen.set(address, network);
	}
}

function* masakari(source: OperatorFile): Generator<Problem> {
	const keys = source.keysAt('/masakari');
	// Nothing at all is the cloud of OS_CLOUD, or of the OS_* variables.
	const isCloud = keys.every((key) => key === 'cloud');
	const isPlain = keys.includes('endpoint') && keys.includes('auth') && !keys.includes('cloud');
	if (!isCloud && !isPlain) {
		yield { path: '/masakari', message: `expected ${expectedMasakari}` };
	}
	if (isPlain && textAt(source, '/vm_disks') === 'ask') {
		const message = 'ask needs Nova, and only Keystone says where that is';
		yield { path: '/vm_disks', message: `${message}: expected masakari: { cloud: NAME }` };
	}
	const text = textAt(source, '/masakari/endpoint');
	if (text !== undefined && text !== '' && parseEndpoint(text) === undefined) {
		yield { path: '/masakari/endpoint', message: `expected ${expectedEndpoint}` };
	}
}

/** What is wrong with a configuration beyond its shape; says nothing of what is not there. */
export function* configProblems(source: OperatorFile): Generator<Problem> {
	const networks = source.keysAt('/networks');
	yield* sharedNetworks(source, networks);
	yield* agents(source, networks);
	const hub = textAt(source, '/hub');
	if (hub !== undefined && hub !== '' && networks.length > 0 && !networks.includes(hub)) {
		const message = `${quote(hub)} is no network, expected one of: ${networks.join(', ')}`;
		yield { path: '/hub', message: cut(message, 300) };
	}
	const hasMatrix = valueAt(source.value, '/matrix_file') !== undefined;
	if (networks.length > 0 && !networks.includes('storage') && !hasMatrix) {
		const message = 'has no network storage, on which the default matrix rests';
		yield { path: '/networks', message: `${message}: expected one, or a matrix_file` };
	}
	for (const network of source.keysAt('/agents/networks')) {
		const other = textAt(source, pointerTo('networks', network, 'same_as'));
		if (networks.includes(network) && other === undefined) continue;
		const message = other
			? `has no agent of its own, expected its settings at ${other}`
			: `is no network, expected one of: ${networks.join(', ')}`;
		yield { path: pointerTo('agents', 'networks', network), message: cut(message, 300) };
	}
	yield* durations(source);
	yield* masakari(source);
}
