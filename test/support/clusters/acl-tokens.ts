/** Creates a cluster's ACL tokens by running the shell commands that `render --acl` prints. */

import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { execa } from 'execa';
import { consulBinary } from '../consul/agent.ts';

interface AclNode {
	readonly name: string;
	readonly role: 'controller' | 'compute';
}

/**
 * Runs one network's section of `hostmonitor render --acl` with the management token, as an
 * operator would: each block once, or once for each node that it applies to. Returns the secrets,
 * keyed by the tokens' descriptions.
 */
export async function createAclTokens(
	section: string,
	rootToken: string,
	nodes: readonly AclNode[],
): Promise<ReadonlyMap<string, string>> {
	const [head = '', ...blocks] = section.split('\n\n');
	const [address = assert.fail(head)] = /^export CONSUL_HTTP_ADDR=.*$/m.exec(head) ?? [];
	const secrets = new Map([['root', rootToken]]);
	const runBlocks = async (NODE: string, blockPattern: RegExp) => {
		const input = [address, ...blocks.filter((block) => blockPattern.test(block))].join('\n');
		const PATH = `${dirname(consulBinary())}:/usr/bin:/bin`;
		const env = { PATH, NODE, CONSUL_HTTP_TOKEN: rootToken };
		const { stdout } = await execa('sh', ['-e'], { input, env, extendEnv: false });
		const created = stdout.matchAll(/^SecretID: +(\S+)\nDescription: +(.+)$/gm);
		for (const [, secret = '', description = ''] of created) secrets.set(description, secret);
	};
	await runBlocks('', /^(?!# for each)/i);
	for (const { name, role } of nodes) {
		await runBlocks(name, role === 'controller' ? /^# for each /i : /^# for each host/i);
	}
	return secrets;
}
