/** Tests how the role reads and judges the settings of Nova and Masakari, on this machine. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { slow } from '#test/support/suites/slow.ts';
import { type Files, roleDir, runTasks, writeTree } from './local-tasks.ts';

const interval = (value: number | string) => `[DEFAULT]\nreport_interval = ${value}\n`;
const main = 'nova/nova.conf';

const cases: readonly (readonly [string, Files, number | RegExp])[] = [
	['a missing option has its default', { [main]: '[DEFAULT]\n#report_interval = 1\n' }, 10],
	['the last assignment counts', { [main]: `${interval(1)}[x]\n${interval(2)}` }, 2],
	['another section does not count', { [main]: '[default]\nreport_interval = 1\n' }, 10],
	['a colon and quotes are allowed', { [main]: '[DEFAULT]\r\nreport_interval: "3"\r\n' }, 3],
	['a continuation is no option', { [main]: '[DEFAULT]\nx = 1\n report_interval = 1\n' }, 10],
	['a reference is followed', { [main]: `${interval(`\${x.y}`)}[X]\ny = 4\n` }, 4],
	[
		"the service's file overrides the project's",
		{ [main]: interval(1), 'nova/nova-compute.conf': interval(5) },
		5,
	],
	[
		'the last *.conf of conf.d overrides both',
		{
			'nova/nova-compute.conf': interval(1),
			[`${main}.d/a.conf`]: interval(2),
			[`${main}.d/b.conf`]: interval(6),
			[`${main}.d/c.conf.old`]: interval(3),
		},
		6,
	],
	[
		"kolla-ansible's files replace those in /etc",
		{ [main]: interval(1), 'kolla/nova-compute/nova.conf': interval(7) },
		7,
	],
	['a comment after a value is an error', { [main]: interval('1 # s3cret') }, /not understood/],
	['an invalid line is named by its number', { [main]: '[DEFAULT]\ns3cret\n' }, /nova.conf:2: /],
];
for (const [name, files, expected] of cases) {
	test(`in the files of a service, ${name}`, async () => {
		const etc = writeTree(files);
		const script = join(roleDir, 'files/read_openstack.py');
		const { stdout } = await execa('python3', ['-I', script, etc, join(etc, 'kolla'), 'compute'], {
			env: { HOSTMONITOR_PROC: etc },
		});
		assert.doesNotMatch(stdout, /s3cret/);
		const last = JSON.parse(stdout).at(-1);
		if (typeof expected === 'number') assert.equal(last.value, expected);
		else assert.match(last.error, expected);
	});
}

/** Returns the warnings and Masakari's wait, for the controller h1 and the compute hosts h2 and h3. */
async function judge(files: Files, settings: object) {
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h2', 'h3'],
		hostmonitor_admin: 'admin',
		_hostmonitor_is_encrypted: true,
		_hostmonitor_settings: settings,
		_hostmonitor_python: 'python3',
		_hostmonitor_preflight: {
			stderr_lines: ["Cinder's service_type must be: block-storage or volumev3 [cinder-types]"],
		},
		_hostmonitor_etc: writeTree(files),
	};
	const msg = "{{ _hostmonitor_warnings + ['wait: ' ~ _hostmonitor_masakari_wait] }}";
	const options = { hosts: ['h1', 'h2', 'h3'], postTasks: [{ debug: { msg }, run_once: true }] };
	const output = await runTasks(0, 'openstack-settings', vars, options);
	return output.match(/(?<="WARNING: ).*? on [h\d, ]+|(?<=")wait: \w*/g)?.map((line) => {
		return line.replace(`${vars._hostmonitor_etc}/`, '');
	});
}

const masakari = `[DEFAULT]\nwait_period_after_service_update = 90
[host_failure]\nevacuate_all_instances = False\n`;

test('each harmful setting is one warning, with its file and its hosts', slow, async () => {
	const files = {
		'kolla/cinder-api/cinder.conf': '[keystone_authtoken]\nservice_type = volume\n',
		'kolla/glance-api/glance-api.conf': '[DEFAULT]\n',
		'kolla/masakari-api/masakari.conf': '[keystone_authtoken]\nservice_type = ha\n',
		'kolla/masakari-engine/masakari.conf': `${masakari}[DEFAULT]\nwait_period_after_evacuation = 600\n`,
		'kolla/nova-api/nova.conf': '[DEFAULT]\nservice_down_time = 120\n',
		'kolla/nova-compute/nova.conf': `${interval(30)}sync_power_state_interval = -1\n`,
	};
	assert.deepEqual(
		await judge(files, { mode: 'act', fencing: { mode: 'none' }, evacuate_vms: 'auto' }),
		[
			'service_type is volume in kolla/cinder-api/cinder.conf on h1',
			'service_type is not set in kolla/glance-api/glance-api.conf on h1',
			'service_type is ha in kolla/masakari-api/masakari.conf on h1',
			'wait_period_after_service_update is 90 in kolla/masakari-engine/masakari.conf on h1',
			'wait_period_after_evacuation is 600 in kolla/masakari-engine/masakari.conf on h1',
			'evacuate_all_instances is false in kolla/masakari-engine/masakari.conf on h1',
			'service_type is not set in kolla/nova-api/nova.conf on h1',
			'sync_power_state_interval is -1 in kolla/nova-compute/nova.conf on h2, h3',
			'send_service_user_token is false in kolla/nova-compute/nova.conf on h2, h3',
			'report_interval is 30 in kolla/nova-compute/nova.conf on h2, h3',
			'wait: 90s',
		],
	);
});

test('settings that fit those of hostmonitor are no warning', slow, async () => {
	const files = {
		'cinder/cinder.conf': '[keystone_authtoken]\nservice_type = volumev3',
		'masakari/masakari.conf': `${masakari.replace('90', '0\nwait_period_after_evacuation = 360')}[keystone_authtoken]\nservice_type = instance-ha`,
		[main]: `${interval(20)}[keystone_authtoken]\nservice_type = compute`,
	};
	const room = { evacuate_all_instances: false };
	const settings = { mode: 'act', fencing: { mode: 'power-off' }, start_vms: 'auto', room };
	assert.deepEqual(await judge(files, settings), ['wait: 0s']);
});

test("Cinder's service_type must be in the catalog, and the warning has the value", async () => {
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: [],
		hostmonitor_admin: 'admin',
		_hostmonitor_is_encrypted: true,
		_hostmonitor_settings: { mode: 'act', fencing: { mode: 'none' }, start_vms: 'auto' },
		_hostmonitor_python: 'python3',
		_hostmonitor_etc: writeTree({
			'kolla/cinder-api/cinder.conf': '[keystone_authtoken]\nservice_type = volumev3',
		}),
		_hostmonitor_preflight: {
			stderr_lines: ["Cinder's service_type must be: block-storage [cinder-types]"],
		},
	};
	const postTasks = [{ debug: { msg: '{{ _hostmonitor_warnings }}' } }];
	assert.match(
		await runTasks(0, 'openstack-settings', vars, { postTasks }),
		/service_type is volumev3 .* Set it to block-storage in/,
	);
});
