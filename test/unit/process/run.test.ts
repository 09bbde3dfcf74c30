/**
 * Tests the runtime of the executables: options, stdin, exit codes, deadlines and metrics files.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import {
	ConfigError,
	ConsulError,
	DeadlineError,
	InputError,
	MasakariError,
	messageOf,
	UsageError,
	WriteError,
} from '#core/base/errors.ts';
import { exitCodeOf, parseOptions, readStdinJson } from '#core/process/run.ts';
import { slow } from '#test/support/suites/slow.ts';

const options = { reason: { type: 'string' }, json: { type: 'boolean' } } as const;

for (const [argv, message] of [
	[['--config'], '--config needs a value'],
	[['--config', '--json'], "--config needs a value (if it begins with a dash: --config='-…')"],
	[['--reason', '-x'], "--reason needs a value (if it begins with a dash: --reason='-…')"],
	[['--yaml'], "Unknown option '--yaml'"],
	[['--json=no'], "Option '--json' does not take an argument"],
] as const) {
	test(`I8: ${argv.join(' ')} is a usage error: ${message}`, () => {
		assert.throws(() => parseOptions(argv, options), new UsageError(message));
	});
}

test('a value that begins with a dash is given with =, and everything after -- is an argument', () => {
	const { values, positionals } = parseOptions(['--reason=-x', 'n1', '--', '--json'], options);
	assert.deepEqual([{ ...values }, positionals], [{ reason: '-x' }, ['n1', '--json']]);
});

test('every error has the exit code of its class, and anything else is a bug', () => {
	const codes = [UsageError, InputError, ConsulError, MasakariError, WriteError, ConfigError].map(
		(Kind: new (message: string) => Error) => exitCodeOf(new Kind('x')),
	);
	assert.deepEqual(codes, [64, 65, 69, 69, 75, 78]);
	assert.equal(exitCodeOf(new DeadlineError('x')), 75);
	assert.equal(exitCodeOf(new Error('x')), 70);
	assert.equal(messageOf(new Error('two\n  lines')), 'two; lines');
	assert.equal(messageOf('text'), 'text');
});

/** Passes this text to `readStdinJson`. */
const drain = (text: string, { isTTY = false } = {}): Promise<unknown> =>
	readStdinJson(Object.assign(Readable.from([Buffer.from(text)]), { isTTY }));
for (const [text, expected] of [
	['', null],
	[' null\n', null],
	['[{"Key": "x"}]', [{ Key: 'x' }]],
] as const) {
	test(`the stdin ${JSON.stringify(text)} is accepted`, async () => {
		assert.deepEqual(await drain(text), expected);
	});
}
for (const [what, text, message] of [
	['not JSON', 'secret', 'stdin: not JSON (6 bytes)'],
	['too deep', '['.repeat(99), 'stdin: nested deeper than 64 levels (99 bytes)'],
	['too large', ' '.repeat(2 ** 24 + 1), 'stdin: more than 16777216 bytes'],
] as const) {
	test(`stdin that is ${what} is rejected, and not quoted in the error (I7, I8)`, async () => {
		await assert.rejects(drain(text), new InputError(message));
	});
}
test('stdin is not read from a terminal', async () => {
	assert.equal(await drain('x', { isTTY: true }), null);
});

const executable = fromRoot('test/support/executable.ts');
const logLine = (level: string, message: string) =>
	new RegExp(`^\\{"level":"${level}","message":"${message}"`);
const cases: readonly (readonly [what: string, exit: number, out: RegExp, error: RegExp])[] = [
	['handler well', 0, /^$/, logLine('info', 'done')],
	['handler error', 78, /^$/, logLine('error', 'x: /x.yaml:1:1: first; /x.yaml:2:1: second')],
	['handler deaf', 75, /^$/, logLine('error', 'x: did not shut down in time')],
	[
		'check error',
		3,
		/^.{1,79}\n.* \[check-failed\]\n\/x.yaml:1:1: first\n\/x.yaml:2:1: second$/,
		/^$/,
	],
	['check hangs', 3, /^.{1,79}\n.* \[check-failed\]\ntimed out after 1 s$/, /^$/],
	['command error', 78, /^$/, /^x: \/x.yaml:1:1: first\n\/x.yaml:2:1: second$/],
];
test(
	'each kind of executable ends in time, with the exit code and output that its caller expects',
	slow,
	async () => {
		const runs = cases.map(async ([what, exit, out, error]) => {
			const argv = ['--import', 'tsx', executable, ...what.split(' ')];
			const result = await execa(process.execPath, argv, { reject: false });
			assert.equal(result.exitCode, exit, `${what}: ${result.stderr}`);
			assert.match(result.stdout, out, what);
			assert.match(result.stderr, error, what);
		});
		await Promise.all(runs);
	},
);

test('a check writes its metrics to metrics_dir, and reports if it cannot', slow, async (t) => {
	const directory = mkdtempSync(join(tmpdir(), 'metrics-'));
	t.after(() => rmSync(directory, { recursive: true }));
	const HOSTMONITOR_CONFIG = join(directory, 'hostmonitor.yaml');
	const check = async (metrics: string) => {
		const networks = ['management', 'tenant', 'storage'].map((name, i) => {
			return `${name}: { http_addr: "http://127.0.0.1:${i + 1}" }`;
		});
		const text = `networks: { ${networks.join(', ')} }\nmasakari: {}\nmetrics_dir: ${metrics}\n`;
		writeFileSync(HOSTMONITOR_CONFIG, text);
		const argv = ['--import', 'tsx', executable, 'check', 'ends', '--its-own', 'option'];
		return execa(process.execPath, argv, { reject: false, env: { HOSTMONITOR_CONFIG } });
	};
	assert.equal((await check('.')).stdout, 'done');
	const text = readFileSync(join(directory, 'hostmonitor-x.prom'), 'utf8');
	assert.match(text, /^hostmonitor_check_status{check="x"} 1$/m);
	assert.deepEqual(readdirSync(directory).sort(), ['hostmonitor-x.prom', 'hostmonitor.yaml']);
	const { stdout, exitCode } = await check('nowhere');
	assert.match(stdout, /^done\n.*ENOENT.* \[no-metrics\]$/);
	assert.equal(exitCode, 1);
});
