/** A simulated PDU, which the real `fence_apc_snmp` can switch: net-snmp's own snmpd with one outlet. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withParentDeathSignal } from '../processes.ts';
import { fencingToolsDir, findFreeUdpPort, untilListening } from './bmc.ts';

export interface PduSecrets {
	readonly community: string;
	/** The two passwords of the SNMP 3 user `fencer`, for SHA and AES. */
	readonly password: string;
	readonly privacyPassword: string;
}

/** The state of outlet 7 of an APC MasterSwitch, where 1 is on. */
const outlet = '.1.3.6.1.4.1.318.1.1.4.4.2.1.3.7';

const quoted = (text: string) => `"${text.replace(/["\\]/g, '\\$&')}"`;

/** Returns the options of fencing.yaml that name its outlet, which is on. */
export async function startPdu({ community, password, privacyPassword }: PduSecrets) {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-pdu-'));
	const port = await findFreeUdpPort();
	const lines = [
		`com2sec writer default ${quoted(community)}`,
		...['v1', 'v2c'].map((model) => `group writers ${model} writer`),
		'view all included .1',
		'access writers "" any noauth exact all all none',
		`createUser fencer SHA ${quoted(password)} AES ${quoted(privacyPassword)}`,
		'rwuser fencer priv',
		`override -rw ${outlet} integer 1`,
	];
	writeFileSync(join(dir, 'pdu.conf'), `${lines.join('\n')}\n`);
	const snmpd = [join(fencingToolsDir, 'snmpd'), '-f', '-C', '-c', join(dir, 'pdu.conf')];
	const [command = '', ...args] = withParentDeathSignal([
		...snmpd,
		...['-I', '-smux', `udp:127.0.0.1:${port}`],
	]);
	const env = { PATH: '/usr/bin:/bin', MIBS: '', SNMP_PERSISTENT_DIR: dir };
	const child = spawn(command, args, { env, stdio: 'ignore' });
	const ended = once(child, 'exit');
	await untilListening('127.0.0.1', port, 'a PDU');
	return {
		options: { ip: '127.0.0.1', ipport: port, plug: 7 },
		async close(): Promise<void> {
			child.kill('SIGKILL');
			await ended;
			rmSync(dir, { recursive: true, force: true });
		},
	};
}
