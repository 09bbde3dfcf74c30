/** Reads the places in which secrets are kept, or could be found: the keys file, a host's files, and Consul. */

import assert from 'node:assert/strict';
import { execa } from 'execa';
import { secretsFrom, tokenPurposes } from '#cli/install/secrets.ts';
import type { Hosts } from '../hosts.ts';
import { type Secrets, spellingsOf } from './markers.ts';

/** Returns the secrets that the playbook has generated. `keys` is its decrypted keys file: a .tar.gz in base64. */
export async function readGeneratedSecrets(keys: string, hosts: Hosts): Promise<Secrets> {
	const tar = async (...args: string[]) =>
		(await execa('tar', ['-z', ...args], { input: Buffer.from(keys, 'base64') })).stdout;
	const rootSecret = (await tar('-xO', './secret')).trim();
	const derived = secretsFrom(rootSecret);
	const clouds = await hosts.sh('h1', 'cat /etc/hostmonitor/clouds.yaml');
	const found: Record<string, string | undefined> = {
		rootSecret,
		keysArchive: keys.split('\n')[5],
		credentialSecret: /application_credential_secret\W+([\w-]+)/.exec(clouds)?.[1],
		rabbitPassword: (await tar('-xO', './rabbitmq.password')).trim(),
		// All networks have the same interface, so they share one Consul cluster.
		gossipKey: derived.gossipKey('management'),
		managementToken: derived.token(tokenPurposes.management),
		defaultToken: derived.token(tokenPurposes.agentDefault),
		serviceToken: derived.token(tokenPurposes.service),
		controllerToken: derived.token(tokenPurposes.controller('h1')),
	};
	for (const host of ['h1', 'h2', 'h3'])
		found[`agentToken:${host}`] = derived.token(tokenPurposes.agent(host));
	for (const file of (await tar('-t')).split('\n').filter((name) => !name.endsWith('/'))) {
		const firstLine = /PRIVATE KEY-----\n(.+)/.exec(await tar('-xO', file))?.[1];
		if (firstLine) found[`tlsKey:${file.slice('./'.length)}`] = firstLine;
	}
	return Object.fromEntries(
		Object.entries(found).map(([name, secret]) => [name, secret ?? assert.fail(`no ${name}`)]),
	);
}

export interface HostFile {
	readonly path: string;
	readonly content: Buffer;
	/** The user `nobody` can read it. */
	readonly isPublic: boolean;
}

/** Returns the files of a host that have one of the secrets, outside of programs and package archives. */
export async function readFilesWith(secrets: Secrets, hosts: Hosts, host: string) {
	const places = '/dev/shm /etc /home /opt /root /run /tmp /usr/lib/hostmonitor /usr/local /var';
	// The secrets are passed on stdin, or the search itself would leak them.
	const search = `grep -rlsF -D skip --exclude='*.deb' -f - ${places} | while read -r path; do
		setpriv --reuid=nobody --regid=nogroup --clear-groups test -r "$path" && access=public || access=private
		echo "$access $(base64 -w 0 "$path") $path"
	done`;
	const input = Object.values(secrets).flatMap(spellingsOf).join('\n');
	const lines = (await hosts.sh(host, search, { input })).split('\n').filter(Boolean);
	return lines.map((line): HostFile => {
		const [access, content = '', ...path] = line.split(' ');
		const isPublic = access === 'public';
		return { path: path.join(' '), content: Buffer.from(content, 'base64'), isPublic };
	});
}

/** Copies a request from stdin to the socket in its argument, and prints the response. */
const relaySource = `import socket, sys
agent = socket.socket(socket.AF_UNIX)
agent.connect(sys.argv[1])
agent.sendall(sys.stdin.buffer.read())
sys.stdout.buffer.write(agent.makefile("rb").read())`;

/** Returns the whole response of a host's own agent on the hub. Without a token, the agent's default token applies. */
export function askConsul(hosts: Hosts, host: string, path: string, token?: string, body = '') {
	const headers = `${token ? `X-Consul-Token: ${token}\r\n` : ''}Content-Length: ${body.length}\r\n`;
	const input = `${body ? 'PUT' : 'GET'} ${path} HTTP/1.0\r\n${headers}\r\n${body}`;
	return hosts.sh(host, `python3 -c '${relaySource}' /run/consul/management.sock`, { input });
}
