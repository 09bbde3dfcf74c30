/** The built executables with `cache_dir` on a file system that is really full. */

import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { execa } from 'execa';
import { startLargeInstallation } from '#test/support/clusters/large-installation.ts';
import { eventually } from '#test/support/eventually.ts';
import { codesIn } from '#test/support/findings.ts';
import { slow } from '#test/support/suites/slow.ts';

test('a full disk is a finding, loses no page, and gets no files', slow, async (t) => {
	// This throws outside the suite's namespaces, so the mount is private.
	const cloud = await startLargeInstallation(5);
	const [disk, sent] = [cloud.file('cache'), cloud.file('events')];
	t.after(() => execa({ reject: false })`umount -l ${disk}`.then(cloud.close));
	await execa`mount -t tmpfs -o size=64k,mode=700 none ${disk}`;
	assert.throws(() => writeFileSync(`${disk}/filler`, Buffer.alloc(1 << 20)), { code: 'ENOSPC' });
	writeFileSync(sent, '');
	writeFileSync(cloud.file('send'), `#!/bin/sh\ncat >>${sent}\n`, { mode: 0o755 });
	cloud.configure({ confirm: '2s', events: { run: [cloud.file('send')] } });

	const until = (executables: readonly string[], what: string, holds: (text: string) => boolean) =>
		eventually(
			async () => {
				let text = '';
				for (const name of executables) text += (await cloud.run(`checks/${name}`)).text;
				return holds(text);
			},
			{ everyMs: 3000, what },
		);
	const countEvents = (text: string) => readFileSync(sent, 'utf8').split(text).length - 1;
	await until(['pipeline'], 'the finding', (text) => codesIn(text).includes('disk-full'));

	const [host = ''] = cloud.names;
	await cloud.crash([host]);
	await until(['pipeline', 'events'], 'the recovery and its event', () => {
		return cloud.openStack.masakari.notifications.length === 1 && countEvents(host) > 0;
	});

	await cloud.stopHub();
	assert.deepEqual(codesIn((await cloud.runCycle()).text), [
		'hub-silent',
		'disk-full',
		'no-metrics',
	]);
	const pages = () => countEvents('"hub-unreadable"');
	await until(['pipeline', 'events'], 'a page without any file', () => pages() > 0);
	const withoutFile = pages();
	mkdirSync(cloud.file('run'));
	cloud.env['RUNTIME_DIRECTORY'] = cloud.file('run');
	await until(['pipeline', 'events'], 'a page from the spare queue', () => pages() > withoutFile);

	const files = readdirSync(disk);
	t.diagnostic(files.join(' '));
	assert.deepEqual(
		files.filter((name) => /\.tmp$|\.\d+$/.test(name)),
		[],
	);
});
