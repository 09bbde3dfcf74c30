/** Tests what `restart-vms` makes of the answers of Neutron and Cinder after a move has broken off. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { layOut } from '#cli/cli/layout.ts';
import { loadOperatorCloud } from '#cli/cli/operator-credentials.ts';
import { openBindingsReader } from '#cli/cli/vm-bindings.ts';
import { deleteAttachmentsText, strayBindingsText } from '#cli/operate/restart-vms/repair-texts.ts';
import { placedVmOf } from '#core/vms/restart/plan.ts';
import { mayHaveMovedBindings, readStrayBindings } from '#core/vms/restart/stray-bindings.ts';
import { type BoundHosts, setBindings } from '#test/support/stand-in/bindings.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const vm = { id: 'vm1', host: 'n1' };
const failedOn = (to: string | null, id = vm.id) => ({ id: 1, vm: id, status: 'failed', to });

const rows: readonly (readonly [string, BoundHosts, RegExp | null])[] = [
	['all is bound to its host', { port: 'n1', volume: ['n1'] }, null],
	['it has no volume, and the cloud no Cinder', { port: 'n1' }, null],
	[
		'Nova uses the attachment on the destination of a live migration',
		{ port: 'n1', volume: ['n2', 'n1'] },
		/a volume on n2 and an unused attachment on n1.* attachment delete .* refresh vm1 /s,
	],
	[
		'an old Nova does not say which of two attachments it uses',
		{ port: 'n1', volume: ['n2', 'n1'], isOldNova: true },
		null,
	],
	[
		'its port is elsewhere',
		{ port: 'n2', volume: ['n1'] },
		/a port on n2\..*\n.* port set --host n1 .*\n.* reboot --hard vm1$/,
	],
	['its SR-IOV port has stayed on its host', { port: 'n1', vnicType: 'direct' }, null],
	...['direct', 'direct-physical', 'macvtap', 'vdpa'].map(
		(vnicType) =>
			[
				`its port of the type ${vnicType} is elsewhere, and no command starts or rebinds it`,
				{ port: 'n2', vnicType },
				/^(?!.*openstack ).*restore pci_slot.*role service/s,
			] as const,
	),
	['its port is unbound', { port: '' }, /a port on no host/],
	[
		'its volume is elsewhere',
		{ port: 'n1', volume: ['n2'] },
		/left a volume on n2.* only if no other running VM on n1 uses the same array.* refresh vm1 /s,
	],
	['its volume is attached only to another VM', { port: 'n1', volume: [] }, /a volume on no host/],
	['Neutron hides the binding', { port: undefined }, /cannot be read \(Neutron: /],
];

async function readStray(t: TestContext, next: 'start' | 'evacuate', hosts: BoundHosts) {
	extendTimeouts(t);
	const standIn = await startStandIn();
	t.after(() => standIn.close());
	setBindings(standIn, vm.id, hosts);
	return await readStrayBindings(
		vm,
		next,
		openBindingsReader(loadOperatorCloud(standIn.env), t.signal),
	);
}

for (const [what, hosts, expected] of rows) {
	test(`a VM is ${expected ? 'left down' : 'started'} if ${what}`, async (t) => {
		const stray = await readStray(t, 'start', hosts);
		assert.match(stray ? strayBindingsText(vm, stray) : 'none', expected ?? /^none$/);
	});
}

for (const [what, hosts, expected] of [
	[
		'its volume has a second attachment',
		{ port: 'n1', volume: ['n2', 'n1'] },
		/^Delete .*: `openstack [^&]* delete [\w-]+`\.$/,
	],
	[
		'nothing is to do, because its port and its volume are merely elsewhere',
		{ port: 'n2', volume: ['n2'] },
		/^$/,
	],
	['its bindings cannot be read', { port: undefined }, /cannot be read \(Neutron: /],
] as const)
	test(`the step before an evacuation says so if ${what}`, async (t) =>
		assert.match(
			deleteAttachmentsText((await readStray(t, 'evacuate', hosts)) ?? undefined),
			expected,
		));

const migration = (status: string, to: string | null = 'n2') => ({
	...failedOn(to),
	type: 'live-migration',
	from: 'n1',
	status,
});

for (const [what, evacuations, migrations, isRead] of [
	['another host has begun to rebuild the VM', [failedOn('n2')], [], true],
	[
		'no other host has begun to rebuild this VM',
		[failedOn(null), failedOn('n1'), failedOn('n2', 'vm2')],
		[],
		false,
	],
	['its source has died while Nova prepared a live migration', [], [migration('preparing')], true],
	['a boot has ended its live migration', [], [migration('error')], true],
	[
		'its live migrations have ended cleanly, or have found no host',
		[],
		[migration('completed'), migration('failed'), migration('error', null)],
		false,
	],
] as const)
	test(`the bindings are ${isRead ? '' : 'not '}read if ${what}`, () =>
		assert.equal(mayHaveMovedBindings(vm, evacuations, migrations), isRead));

test('the repair of a VM that is stuck on another host is for that host', () => {
	const mark = {
		id: 'vm1',
		name: 'db',
		step: 'copied-from',
		status: 'RESIZE',
		on: 'n2',
		since: 0,
	} as const;
	const step = {
		vm: { id: 'vm1', name: 'db', state: 'left', status: 'RESIZE' },
		marked: { source: 'n1', mark },
	} as const;
	assert.deepEqual(placedVmOf(step, 'n1'), { id: 'vm1', host: 'n2' });
});

test('a narrow terminal breaks none of the commands', () => {
	const text = strayBindingsText(vm, { ok: true, value: [{ kind: 'volume', id: 'v', hosts: [] }] });
	const commandsIn = (output: string) => output.match(/(openstack|nova-manage) .*/g);
	assert.deepEqual(commandsIn(layOut(text, { columns: 40, hasColour: false })), commandsIn(text));
});
