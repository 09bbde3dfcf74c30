/** The shell of an administrator, in which the real `openstack` and `nova-manage` work. */

import { dirname } from 'node:path';
import { execa } from 'execa';
import type { OpenStack } from './openstack.ts';
import { programPath } from './release.ts';

/** Runs a line of shell with `OS_CLOUD=admin`, and answers a question with y. Does not throw if it fails. */
export const runAsAdmin = (
	{ site, cloudsFile }: Pick<OpenStack, 'site' | 'cloudsFile'>,
	line: string,
) =>
	execa('sh', ['-c', line], {
		// nova-manage finds nova.conf in its home.
		cwd: site.path('conf'),
		env: site.env({
			PATH: `${dirname(programPath(site, 'openstack'))}:/usr/bin`,
			HOME: site.path('conf'),
			OS_CLIENT_CONFIG_FILE: cloudsFile,
			OS_CLOUD: 'admin',
		}),
		// In a session without a terminal, the client reads the answer from its input.
		...({ detached: true, input: 'y\n', extendEnv: false, all: true, reject: false } as const),
		timeout: 300_000,
	});
