/** Debian 12's fence agents for the test hosts, which can reach no mirror. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Hosts } from './hosts.ts';

/** Gives these hosts, which must have the same packages, a local archive with the fence agents. */
export async function provideFencePackages(
	hosts: Hosts,
	names: readonly [string, ...string[]],
	workDir: string,
): Promise<void> {
	const pathOf = (name: string) => join(workDir, name);
	mkdirSync(pathOf('archive/partial'), { recursive: true });
	writeFileSync(pathOf('status'), `${await hosts.sh(names[0], 'cat /var/lib/dpkg/status')}\n`);
	const download = `apt-get -qq -y --download-only --no-install-recommends -o Debug::NoLocking=1 \\
			-o Dir::State::status="$PWD/../status" -o Dir::Cache="$PWD/.." -o Dir::Cache::archives="$PWD" \\
			install fence-agents ipmitool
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
