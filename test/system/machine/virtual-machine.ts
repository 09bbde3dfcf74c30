/**
 * The test host h4: the Debian 13 of `test/support/setup/machine`, with its own kernel, under QEMU's
 * software emulation. Its BMC ends QEMU, and is connected to its IPMI interface.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import type { Bmc } from '#test/support/fence/bmc.ts';
import { withParentDeathSignal } from '#test/support/processes.ts';
import { identityOf } from '../hosts/hardware.ts';
import { sshKey } from '../hosts/hosts.ts';

const imageDir = fromRoot('.cache/machine');
/** The second octet of each network. It is also part of the card's MAC address, which names the card. */
export const networkOctets = { host0: 77, tenant: 78, storage: 79 } as const;

const systemInterfacePort = 9002;
export const machineIdentity = { ...identityOf(4), systemInterfacePort };

/** Emulation on a busy machine needs minutes for what a server does in seconds. */
export const emulationTimeoutMs = 900_000;

/** The hosts are new in each run, and so are their keys. */
export const sshOptions = [
	...['-F', '/dev/null', '-i', sshKey],
	...[
		'BatchMode=yes',
		'StrictHostKeyChecking=no',
		'UserKnownHostsFile=/dev/null',
		'LogLevel=ERROR',
		'ConnectTimeout=60',
		'ServerAliveInterval=30',
	].flatMap((option) => ['-o', option]),
];

const kernelOptions = [
	'root=/dev/vda ro quiet console=ttyS0 systemd.show_status=1',
	// kdump-tools would give this to the boot loader.
	'crashkernel=512M-:192M',
	// These only save work for the emulation, and keep a slow boot from timing out.
	'mitigations=off nokaslr norandmaps init_on_alloc=0 lsm=capability audit=0 cryptomgr.notests',
	'nowatchdog no_timer_check systemd.default_timeout_start_sec=900',
];

export interface VirtualMachine {
	/** Runs a shell script as root, by ssh, and returns its stdout. Throws if the script fails. */
	sh(text: string): Promise<string>;
	powerOn(): void;
	hasPower(): boolean;
	/** Waits for the end of a boot that no earlier call has waited for. */
	untilBooted(): Promise<void>;
	pressPowerButton(): void;
	/** Stops the processors. The power stays on. */
	hang(): void;
	panic(): Promise<void>;
	/** Returns what the serial console has shown since the last power-on. */
	readConsole(): string;
	cutPower(): void;
}

/** Plugs the cards into the bridge of this network namespace, and returns QEMU's options for them. */
async function plugCards(): Promise<string[]> {
	const options: string[] = [];
	for (const [name, octet] of Object.entries(networkOctets)) {
		const tap = `h4-${name}`;
		const plug = `ip tuntap add ${tap} mode tap && ip link set ${tap} master br0 up`;
		await execa('sh', ['-c', `ip link show ${tap} || { ${plug}; }`]);
		options.push('-netdev', `tap,id=${name},ifname=${tap},script=no,downscript=no`);
		options.push('-device', `virtio-net-pci,netdev=${name},mac=52:54:00:00:${octet}:05,romfile=`);
	}
	return options;
}

/** Returns the machine without power. Its disk is in `workDir`, and is new unless one is there. */
export async function createVirtualMachine(workDir: string, bmc: Bmc): Promise<VirtualMachine> {
	const [disk, consoleFile] = [join(workDir, 'disk.raw'), join(workDir, 'console')];
	if (!existsSync(disk)) await execa('cp', ['--sparse=always', join(imageDir, 'disk.raw'), disk]);
	/** Only the kernel of this machine has this word in its command line. */
	const kernelMark = `hostmonitor.machine=${randomUUID()}`;
	const qemuCommand = [
		join(imageDir, 'qemu'),
		// After an installation all checks start at once. One emulated processor is too slow for their timeouts.
		...'-accel tcg -cpu qemu64 -smp 2 -m 2048 -nodefaults -display none -monitor stdio'.split(' '),
		...['-kernel', join(imageDir, 'vmlinuz'), '-initrd', join(imageDir, 'initrd.img')],
		...['-append', [...kernelOptions, kernelMark].join(' ')],
		...['-drive', `file=${disk},format=raw,if=virtio,cache=unsafe`, '-device', 'virtio-rng-pci'],
		...['-serial', `file:${consoleFile}`],
		...['-uuid', machineIdentity.uuid, '-smbios', `type=1,serial=${machineIdentity.serial}`],
		...['-chardev', `socket,id=bmc,host=127.0.0.1,port=${systemInterfacePort},reconnect=1`],
		...['-device', 'ipmi-bmc-extern,id=bmc,chardev=bmc', '-device', 'isa-ipmi-kcs,bmc=bmc'],
		...(await plugCards()),
	];
	let qemu: ChildProcess | undefined;
	let lastBootId = '';

	const sh = async (text: string) => {
		const options = { stdin: 'ignore', timeout: emulationTimeoutMs } as const;
		return (await execa('ssh', [...sshOptions, 'root@10.77.0.5', text], options)).stdout;
	};
	const tellMonitor = (command: string) => void qemu?.stdin?.write(`${command}\n`);
	const readConsole = () => readFileSync(consoleFile, 'latin1');
	const wait = { timeoutMs: emulationTimeoutMs, everyMs: 1000 };

	return {
		sh,
		readConsole,
		powerOn: () => {
			writeFileSync(consoleFile, '');
			const [command = '', ...args] = withParentDeathSignal(qemuCommand);
			// Linux shares the processors among sessions, so in its own the machine is not starved by a playbook.
			qemu = spawn(command, args, { detached: true, stdio: ['pipe', 'ignore', 'inherit'] });
			bmc.setHostPids([qemu.pid]);
			bmc.setPower('on');
			qemu.on('exit', () => {
				qemu = undefined;
				bmc.setHostPids([]);
				bmc.setPower('off');
			});
		},
		hasPower: () => qemu !== undefined,
		untilBooted: async () => {
			const readNewBootId = async () => {
				const [state = '', id] = (
					await sh('systemctl is-system-running --wait; cat /proc/sys/kernel/random/boot_id')
				).split('\n');
				return ['running', 'degraded'].includes(state) && id !== lastBootId && id;
			};
			lastBootId = await eventually(readNewBootId, { ...wait, what: 'the end of a boot' });
		},
		pressPowerButton: () => tellMonitor('system_powerdown'),
		hang: () => tellMonitor('stop'),
		panic: async () => {
			// The containers share the kernel that runs these tests, so the command itself checks where it is.
			// The timer lets ssh end first.
			await sh(`grep -qwF ${kernelMark} /proc/cmdline && sync &&
				systemd-run -q --on-active=3 --timer-property=AccuracySec=1 sh -c 'echo c >/proc/sysrq-trigger'`);
			await eventually(() => readConsole().includes('Kernel panic'), { ...wait, what: 'a panic' });
		},
		cutPower: () => void qemu?.kill('SIGKILL'),
	};
}
