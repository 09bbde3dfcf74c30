/** Debian's fence agents for the test hosts, which can reach no mirror. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Hosts } from './hosts.ts';

/**
 * Gives these hosts, which must have the same packages, a local archive with the `wanted` ones of their
 * own release of Debian, and all that apt's defaults would add to them. The default is for Debian 12.
 */
export async function provideFencePackages(
	hosts: Hosts,
	names: readonly [string, ...string[]],
	workDir: string,
	wanted: readonly string[] = ['fence-agents', 'ipmitool'],
): Promise<void> {
	const pathOf = (name: string) => join(workDir, name);
	for (const folder of ['archive', 'lists'])
		mkdirSync(pathOf(`${folder}/partial`), { recursive: true });
	writeFileSync(pathOf('status'), `${await hosts.sh(names[0], 'cat /var/lib/dpkg/status')}\n`);
	writeFileSync(pathOf('sources.list'), await hosts.sh(names[0], 'cat /etc/apt/sources.list'));
	const download = `apt() {
			apt-get -qq -y -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o Acquire::Languages=none \\
				-o Dir::Etc::sourcelist="$PWD/../sources.list" -o Dir::Etc::sourceparts=- \\
				-o Dir::State::lists="$PWD/../lists" -o Dir::State::status="$PWD/../status" \\
				-o Dir::Cache="$PWD/.." -o Dir::Cache::archives="$PWD" "$@"
		}
		apt update
		apt --download-only --install-recommends install ${wanted.join(' ')}
		for deb in *.deb; do
			name=$(echo "$deb" | tr % _)
			[ "$name" = "$deb" ] || mv "$deb" "$name"
			dpkg-deb -f "$name"
			echo "Filename: ./$name"
			echo "Size: $(stat -c %s "$name")"
			echo "SHA256: $(sha256sum <"$name" | cut -d ' ' -f 1)"
			echo
		done >Packages
		tar -cf ../archive.tar Packages *.deb`;
	await execa('sh', ['-ec', download], { cwd: pathOf('archive') });
	for (const host of names) {
		await hosts.copy(host, pathOf('archive.tar'), '/srv/archive.tar');
		await hosts.sh(
			host,
			"tar -xf /srv/archive.tar -C /srv && echo 'deb [trusted=yes] file:/srv ./' >/etc/apt/sources.list",
		);
	}
}
