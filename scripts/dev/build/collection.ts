/**
 * Packs the playbook, the role and the packages as an Ansible collection. It writes the format of
 * `ansible-galaxy collection build` itself, so that a build needs no Ansible.
 */

import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import manifest from '#package.json' with { type: 'json' };

const [namespace, name] = ['hostmonitor', 'deploy'];

/** The source in the repository of each path in the collection. */
const sources = {
	'playbooks/site.yml': 'scripts/ansible/hostmonitor.yml',
	roles: 'scripts/ansible/roles',
	meta: 'scripts/ansible/meta',
	'README.md': 'scripts/ansible/README.md',
	'CHANGELOG.md': 'CHANGELOG.md',
	LICENSE: 'LICENSE',
	'THIRD-PARTY-NOTICES.txt': 'dist/THIRD-PARTY-NOTICES.txt',
	// The role's messages refer to these pages.
	docs: 'docs',
};

/** Returns the entry of a file or directory in FILES.json. */
async function entryOf(folder: string, path: string) {
	const isFile = (await stat(join(folder, path))).isFile();
	const content = isFile ? await readFile(join(folder, path)) : null;
	return {
		name: path,
		ftype: isFile ? 'file' : 'dir',
		chksum_type: content && 'sha256',
		chksum_sha256: content && createHash('sha256').update(content).digest('hex'),
		format: 1,
	};
}

async function writeManifests(folder: string, version: string): Promise<void> {
	const writeJson = (file: string, value: object) =>
		writeFile(join(folder, file), JSON.stringify({ ...value, format: 1 }, null, 1));
	const paths = ['.', ...(await readdir(folder, { recursive: true })).sort()];
	await writeJson('FILES.json', {
		files: await Promise.all(paths.map((path) => entryOf(folder, path))),
	});
	await writeJson('MANIFEST.json', {
		collection_info: {
			namespace,
			name,
			version,
			authors: ['The authors of hostmonitor'],
			readme: 'README.md',
			tags: ['cloud', 'monitoring', 'openstack', 'masakari', 'consul'],
			description: manifest.description,
			license: [manifest.license],
			license_file: null,
			dependencies: {},
			repository: null,
			documentation: null,
			homepage: null,
			issues: null,
		},
		file_manifest_file: await entryOf(folder, 'FILES.json'),
	});
}

/**
 * In a checkout, Ansible finds the role's plugins in its own folder. In a collection it finds them
 * only in `plugins`, and filters only by their full names.
 */
async function movePlugins(folder: string): Promise<void> {
	const role = join(folder, 'roles/hostmonitor');
	await mkdir(join(folder, 'plugins'));
	for (const kind of ['action', 'filter'])
		await rename(join(role, `${kind}_plugins`), join(folder, 'plugins', kind));
	for (const path of await readdir(role, { recursive: true })) {
		if (!/\.(yml|j2)$/.test(path)) continue;
		const text = await readFile(join(role, path), 'utf8');
		await writeFile(
			join(role, path),
			text.replaceAll(/(?<=\| )(?=hostmonitor_)/g, `${namespace}.${name}.`),
		);
	}
}

interface CollectionOptions {
	readonly version: string;
	/** The paths of the .deb and .rpm files, among which the role chooses. */
	readonly packages: readonly string[];
	/** A directory that does not exist yet, and that the caller deletes. */
	readonly workDir: string;
	readonly outDir: string;
}

export async function packCollection(options: CollectionOptions): Promise<string> {
	const { version, packages, workDir, outDir } = options;
	const filter = (path: string) => basename(path) !== '__pycache__';
	for (const [path, source] of Object.entries(sources))
		await cp(join(root, source), join(workDir, path), { recursive: true, filter });
	await movePlugins(workDir);
	for (const file of packages)
		await cp(file, join(workDir, 'roles/hostmonitor/files', basename(file)));
	await writeManifests(workDir, version);
	const tarball = join(outDir, `${namespace}-${name}-${version}.tar.gz`);
	// ansible-galaxy looks members up by their exact names, so they must not begin with `./`.
	const members = (await readdir(workDir)).sort();
	const tar = execa('tar', ['-c', '--owner=0', '--group=0', '--mode=u=rwX,go=rX', ...members], {
		cwd: workDir,
		buffer: { stdout: false },
		timeout: 600_000,
	});
	// Nearly all bytes are the packages, which are compressed already.
	await Promise.all([
		tar,
		pipeline(tar.stdout, createGzip({ level: 0 }), createWriteStream(tarball)),
	]);
	return tarball;
}
