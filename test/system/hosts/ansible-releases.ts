/** The releases of ansible-core that the tests run, as the set-ups `ansible` and `ansible-oldest` install them, and their environment. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';

const folders = { newest: 'ansible', oldest: 'ansible-oldest' };
export type AnsibleRelease = keyof typeof folders;

export const ansibleBinDir = (release: AnsibleRelease = 'newest'): string =>
	fromRoot(`.cache/${folders[release]}/bin`);

export const installOldestAnsible = () => execa(fromRoot('test/support/setup/ansible-oldest'));

/** Writes the vault password that a first installation needs into `dir`, and returns the variable that an operator exports. */
export function provideVaultPassword(dir: string) {
	const file = join(dir, 'vault-password');
	// The newest ansible-core censors the password wherever it occurs, so it must not be a common word.
	writeFileSync(file, 'xk3-vq9-zt7', { mode: 0o600 });
	return { ANSIBLE_VAULT_PASSWORD_FILE: file };
}

/** Variables as deployment tools have them: only their own plugins and roles can evaluate them. */
export const unevaluableVariables = {
	keepalived_scripts: "{{ haproxy_services | default([]) | tool_query('[*].name') }}",
	keystone_url: "{{ 'keystone' | kolla_url('https', 5000) }}",
	global_pins: "{{ lookup('tool_pins', 'all') }}",
	nova_service_url: '{{ defined_by_a_role }}/v2.1',
};
