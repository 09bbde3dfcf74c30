/** Which OpenStack the tests run: 2026.2 from its makers' packages, or with `OPENSTACK=zed` that of Debian 12. */

import { join } from 'node:path';
import { fromRoot } from '#cli/repository.ts';
import type { Installation } from './service.ts';

/** Where `test/support/setup/openstack-2026.2` installs that release. */
const VENV = fromRoot('.cache/openstack-2026.2');

function openStackRelease(): '2026.2' | 'zed' {
	const release = process.env['OPENSTACK'] || '2026.2';
	if (release === '2026.2' || release === 'zed') return release;
	throw new Error(`OPENSTACK=${release}: there are 2026.2 and zed`);
}

export const masakariRelease = (): 14 | 22 => (openStackRelease() === 'zed' ? 14 : 22);

type Root = Pick<Installation, 'root'>;

/** An installation other than this machine's runs the Debian packages that it has. */
export const isInVenv = ({ root }: Root): boolean => root === '/' && openStackRelease() !== 'zed';

/** Returns the path of a program, such as `python3` or `nova-manage`. Glance and Neutron are always Debian's. */
export function programPath(site: Root, name: string): string {
	const isDebians = !isInVenv(site) || /^(glance|neutron)-/.test(name);
	return join(isDebians ? '/usr' : VENV, 'bin', name);
}

/** Returns the path of the `api-paste.ini` that comes with a service. */
export const shippedPasteFile = (site: Root, service: string): string =>
	join(isInVenv(site) ? VENV : site.root, 'etc', service, 'api-paste.ini');

/** Returns the uWSGI options that load an API of 2026.2, which has WSGI modules instead of scripts. */
export const wsgiModule = (module: string) => ({ home: VENV, module });
