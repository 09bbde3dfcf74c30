/**
 * Measures how long a dead host's lock keeps QEMU from a disk on NFS 4, between two VMs with their own
 * kernels. It tests nothing of ours, so `all.ts` leaves it out.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { makeDirs } from '#test/support/guests/lab.ts';
import { createMachine, type Machine, machineEnv } from '#test/support/guests/machine.ts';

function startVm(machine: Machine, number: 1 | 2) {
	const command = `exec qemu-system-x86_64 -accel tcg -m 384 -nodefaults -display none -serial stdio
		-kernel /boot/vmlinuz-* -initrd /tmp/initrd -append 'console=ttyS0 quiet no_timer_check NUMBER=${number}'
		-netdev stream,id=cable,addr.type=unix,addr.path=/run/cable,server=${number === 1 ? 'on' : 'off'}
		-device virtio-net-pci,netdev=cable,romfile=,mac=52:54:00:00:00:0${number}`;
	const qemu = execa('env', [...machine.enter(), 'sh', '-c', command.replaceAll('\n', ' ')], {
		...({ env: machineEnv, extendEnv: false, all: true, reject: false } as const),
		timeout: 900_000,
	});
	let output = '';
	qemu.all.on('data', (bytes) => {
		output += bytes;
	});
	return {
		untilPrinted: (pattern: RegExp) =>
			eventually(() => pattern.exec(output)?.[0] ?? assert.fail(output), { what: `${pattern}` }),
		losePower: () => qemu.kill('SIGKILL'),
	};
}

test("QEMU is refused a disk on NFS 4 until its dead host's lease has ended", async (t) => {
	const dirs = await makeDirs();
	const machine = createMachine('nfs', dirs);
	t.after(() => machine.kill().then(dirs.remove));
	await machine.start();
	await machine.run(fromRoot('test/support/guests/linux/make-nfs-initrd'), '/tmp/initrd');
	const survivor = startVm(machine, 1);
	t.diagnostic(await survivor.untilPrinted(/Linux .* lease of \d+ s/));
	const writer = startVm(machine, 2);
	t.diagnostic(await survivor.untilPrinted(/Failed to get .*lock/));
	writer.losePower();
	const lostAt = performance.now();
	await survivor.untilPrinted(/wrote 512/);
	const seconds = Math.round((performance.now() - lostAt) / 1000);
	t.diagnostic(`the disk could be opened ${seconds} s after the power loss`);
	assert.ok(seconds > 60, 'the lock outlasts the time that hostmonitor needs to report a host');
});
