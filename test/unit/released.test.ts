/**
 * What released versions have stored, and how they were called: every later one has to take it. If a test here is red,
 * mend the code. A folder of `fixtures/released` is never edited, and `npm run capture` adds the next.
 */

import assert from 'node:assert/strict';
import {
	chmodSync,
	cpSync,
	existsSync,
	mkdtempSync,
	readdirSync,
	readFileSync,
	rmSync,
	writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, test } from 'node:test';
import { InputError, messageOf } from '../../handlers/lib/errors.ts';
import { loadConfig } from '../../handlers/lib/io/load-config.ts';
import { ownKeys } from '../../handlers/lib/schema/kv/stored-keys.ts';
import { pointerTo, valueAt } from '../../handlers/lib/schema/validate.ts';
import manifest from '../../package.json' with { type: 'json' };
import { createSandbox, put, type Sandbox, storedIn } from '../fixtures/memory/effects.ts';
import { operate } from '../fixtures/memory/operator.ts';
import { quiet } from '../fixtures/memory/world.ts';
import {
	fileShapes,
	filesBelow,
	hubPlugins,
	type KvLine,
	readDigests,
	readGiven,
	readSums,
	released,
	storedShapes,
	strictRelease,
} from '../releases/release.ts';

const root = resolve(import.meta.dirname, '../..');
// A copy, since files with passwords need a mode that git does not keep.
const work = mkdtempSync(join(tmpdir(), 'hostmonitor-released-'));
cpSync(released, work, { recursive: true });
for (const file of filesBelow(work)) chmodSync(file, 0o600);
after(() => rmSync(work, { recursive: true, force: true }));

const textOf = (...path: string[]) => readFileSync(resolve(work, ...path), 'utf8');
const linesOf = (...path: string[]) =>
	textOf(...path)
		.split('\n')
		.filter(Boolean);
const kvOf = (...path: string[]): KvLine[] => linesOf(...path).map((line) => JSON.parse(line));
const keyOf = ({ key }: KvLine) => key.replace('hostmonitor/', '');

function sceneOf(lines: readonly KvLine[]): Sandbox {
	const scene = createSandbox({});
	for (const line of lines) put(scene, keyOf(line), line.value);
	return scene;
}

/** All that was said before is said now. What was added since is nobody's loss. */
function assertHolds(now: unknown, before: unknown, path: string): void {
	if (typeof before !== 'object' || before === null || Array.isArray(before)) {
		assert.deepEqual(
			now,
			before,
			`${path} was ${JSON.stringify(before)}, and is ${JSON.stringify(now)}`,
		);
		return;
	}
	assert.ok(typeof now === 'object' && now !== null, `${path} is gone`);
	for (const [key, value] of Object.entries(before)) {
		assertHolds(valueAt(now, pointerTo(key)), value, `${path}/${key}`);
	}
}

function assertAllIn(lines: readonly string[], others: readonly string[], otherwise: string): void {
	const missing = lines.filter((line) => !others.includes(line));
	assert.deepEqual(missing, [], `${otherwise}:\n${missing.join('\n')}`);
}

const sourceOf = (...folders: string[]) =>
	folders
		.flatMap((folder) => filesBelow(join(root, folder)))
		.flatMap((file) => (file.endsWith('.md') ? [] : [textOf(file)]))
		.join('\n');

/** Whether a line of `names.txt` still stands where that kind of name is defined, or in what `metrics` printed. */
function isDefined(line: string, metrics: string): boolean {
	const [, kind, name = ''] = /^(\w+).* (\S+)$/.exec(line) ?? [];
	const isIn = (text: string, word = name) => new RegExp(`(?<![\\w-])${word}(?![\\w-])`).test(text);
	const [, executable] = /^\/usr\/lib\/hostmonitor\/(.+)\.js$/.exec(name) ?? [];
	if (executable) return existsSync(join(root, `${executable}.ts`));
	if (kind === 'check') return isIn(hubPlugins);
	if (kind === 'npm') return name in manifest.scripts;
	if (kind === 'ansible') return isIn(sourceOf('scripts/ansible'));
	if (kind === 'metric')
		return isIn(metrics) || isIn(sourceOf('handlers'), `'${name.replace('hostmonitor_', '')}'`);
	return isIn(sourceOf('handlers', 'scripts/lib', 'scripts/package', 'consul.d'));
}

/** Names that the code puts together. `credentials.test.ts` and `config.test.ts` try them. */
const composed = /^env OS_|^path \/etc\/hostmonitor\/(?!hostmonitor)|NETWORK/;

for (const release of readdirSync(released)) {
	const path = (file: string) => join(work, release, file);
	const json = (file: string) => JSON.parse(textOf(release, file));
	/** A test of what only some releases had. */
	const testWith = (file: string, title: string, body: () => void | Promise<void>) => {
		if (existsSync(path(file))) void test(`${release}: ${title}`, body);
	};

	test(`${release}: nobody has edited what was captured`, () => {
		assert.deepEqual(readSums(join(released, release)), linesOf(release, 'SHA256SUMS'));
	});

	test(`${release}: every value that it has stored opens`, () => {
		const files = readdirSync(path('.')).filter((file) => file.endsWith('.jsonl'));
		for (const line of files.flatMap((file) => kvOf(release, file))) {
			const scene = sceneOf([line]);
			const { unreadable, ...stored } = storedIn(scene);
			assert.deepEqual(unreadable, [], `${line.key}: ${unreadable[0]?.error}`);
			// The lock has no value while it is free, and an approval of 0.1.0 ended within 15 minutes.
			if (/^(lock|approved)/.test(keyOf(line))) continue;
			const entry = `,"index":${scene.kv.read(keyOf(line))?.ModifyIndex}}`;
			assert.ok(JSON.stringify(stored).includes(entry), `${line.key} is passed over`);
		}
	});

	test(`${release}: status --json says of its KV what it said`, async () => {
		const now = JSON.parse(
			await operate(sceneOf(kvOf(release, 'kv-end.jsonl')), 'status', '--json'),
		);
		const { protection, networks, hosts, paused, controllers } = json('status.json');
		assertHolds(now.networks, networks, 'networks');
		for (const [host, { vector, incident }] of Object.entries<Record<string, unknown>>(hosts)) {
			assertHolds(now.hosts[host], { vector, incident }, `hosts/${host}`);
		}
		// The rest has had today's shape since `protection` is there.
		if (protection) assertHolds(now, { protection: {}, hosts, paused, controllers }, 'status');
		else assertHolds({ version: 1, ...now.paused.root }, paused, 'paused');
	});

	test(`${release}: its configuration with every key is valid`, async () => {
		await assert.doesNotReject(
			operate(createSandbox({}), 'validate', '--config', path('etc/hostmonitor.yaml')),
		);
	});

	testWith('etc/means.json', 'its configuration means the same', async () => {
		assertHolds(await loadConfig(path('etc/hostmonitor.yaml')), json('etc/means.json'), 'config');
	});

	testWith('etc/digests.json', 'an unchanged configuration keeps its digest', async () => {
		const before = json('etc/digests.json');
		const now = await readDigests(path('etc'), Object.keys(before));
		assertHolds(
			now,
			before,
			'old and new controllers would vote against each other (see Settings): digest',
		);
	});

	testWith('shapes.txt', 'every key of its values and files is still known', () => {
		assertAllIn(
			linesOf(release, 'shapes.txt'),
			[...storedShapes(), ...fileShapes()],
			'no longer known',
		);
	});

	testWith('keys', 'its secret gives the tokens and keys that the hosts have', async () => {
		const now = Object.entries(await readGiven(path('keys')));
		for (const [i, before] of json('keys/gives.json').entries()) {
			assert.equal(now[i]?.[1], before, `secrets.ts gives another value for ${now[i]?.[0]}`);
		}
	});

	test(`${release}: every option in its help is still taken`, async () => {
		const usages = textOf(release, 'help.txt').matchAll(
			/^usage: hostmonitor ([\w-]+)(.*(\n .*)*)/gm,
		);
		for (const [, command = '', rest = ''] of usages) {
			for (const option of [...(rest.match(/--[\w-]+/g) ?? []), '--config']) {
				// The first unknown option is refused, so the command does not run.
				const said = await operate(createSandbox({}), command, option, 'x', '--last').catch(
					messageOf,
				);
				assert.match(said, /--last/, `hostmonitor ${command} ${option}: ${said}`);
			}
		}
	});

	test(`${release}: every way to call a command still works`, async () => {
		// `render` asks the hub's agent, which must not be one of this machine.
		const config = path('own-sockets.yaml');
		writeFileSync(
			config,
			textOf(strictRelease, 'etc/plain.yaml').replaceAll(/\/run\/consul|\/etc\/hostmonitor/g, work),
		);
		for (const line of linesOf(release, 'commands.txt')) {
			const words = line
				.split(' ')
				.map((word) => word.replaceAll("'", '').replace('OUT', path('out')));
			await operate(createSandbox(quiet), ...words, '--config', config).catch((error: unknown) => {
				// All hosts are well here, so none can be recovered or forgotten.
				assert.ok(error instanceof InputError, `hostmonitor ${line}: ${messageOf(error)}`);
			});
		}
	});

	testWith(
		'names.txt',
		'its scripts, variables, metrics, alerts and paths keep their names',
		async () => {
			const metrics = await operate(sceneOf(kvOf(release, 'kv-end.jsonl')), 'metrics');
			const names = linesOf(release, 'names.txt').filter((line) => !composed.test(line));
			assertAllIn(
				names,
				names.filter((line) => isDefined(line, metrics)),
				'gone',
			);
		},
	);
}

test('nothing is stored that 0.2.0 would refuse', () => {
	const rule = '0.2.0 would hold hosts for this (see the first lines of schema/kv/stored.ts)';
	assertAllIn(storedShapes(), linesOf(strictRelease, 'shapes.txt'), rule);
	const keys = kvOf(strictRelease, 'kv.jsonl').map((line) => keyOf(line).replace(/\/.*/, ''));
	assertAllIn(ownKeys, keys, rule);
});
