import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isRedundantPath, losesDisks, storagePathsOf } from '#core/model/storage-paths.ts';

/** Parses networks such as `storage=tenant`, which is `same_as` tenant. */
const pathsOf = (text: string) =>
	storagePathsOf(
		Object.fromEntries(
			text.split(' ').map((entry) => [entry.split('=')[0], { sameAs: entry.split('=')[1] }]),
		),
	);

for (const [networks, lost, expected] of [
	['management tenant storage', 'storage', 'lose their disks'],
	['management tenant storage storage2', 'storage', 'use the other fabric'],
	['management tenant storage storage2', 'storage storage2', 'lose their disks'],
	['management tenant storage storage2=storage', 'storage', 'lose their disks'],
	['management tenant storage=management storage2', 'storage2', 'use the other fabric'],
	['management tenant storage=management storage2', 'management storage2', 'lose their disks'],
	['management tenant=storage storage storage2', 'storage', 'keep only their disks'],
	['management tenant', 'management tenant', 'keep only their disks'],
] as const) {
	test(`with ${networks}, VMs that lose ${lost} ${expected}`, () => {
		const [paths, names] = [pathsOf(networks), lost.split(' ')];
		assert.deepEqual(
			[losesDisks(names, paths), names.every((name) => isRedundantPath(name, names, paths))],
			[expected === 'lose their disks', expected === 'use the other fabric'],
		);
	});
}

test('a network of another name may carry the disks, so it is not taken for Fibre Channel', () => {
	assert.equal(pathsOf('management tenant ceph'), undefined);
});
