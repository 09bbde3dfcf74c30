/**
 * `npm run bench -- guests`: a Linux guest's downtime, from its host's failure to its first answer from
 * another host. hostmonitor and masakari-monitors' Consul driver are measured in the same lab. Exits
 * with 1 if hostmonitor is the slower one. `RUNS` replaces the five runs of each row.
 */

import assert from 'node:assert/strict';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { untilSerfHealth } from '#test/support/consul/api.ts';
import { eventually } from '#test/support/eventually.ts';
import type { ComputeHost } from '#test/support/guests/compute-host.ts';
import { type Lab, startLab } from '#test/support/guests/lab.ts';
import { createUpstreamMonitor } from '#test/support/guests/masakari-monitors.ts';
import { openPrinter, runMainAndExit } from '../demo/terminal.ts';
import { type MilestoneTimes, minMedianMax } from '../demo/timings.ts';

const runs = Number(process.env['RUNS'] ?? 5);
const { log, heading } = openPrinter({ isJson: false });

const milestones = {
	detected: 'Consul detects it',
	provenOff: 'verified off',
	notified: 'Masakari is notified',
	rebuilding: 'Nova begins to evacuate',
	active: 'ACTIVE in Nova',
	writes: 'the guest writes again',
	answers: 'the guest answers again',
};

/** One row of the result: a monitor, and a way to fail. */
interface Row {
	readonly title: string;
	readonly fail: (host: ComputeHost) => Promise<void>;
	readonly runs: MilestoneTimes[];
}

/** Waits until the host's newest notification is `finished`, and returns when it arrived. */
async function untilFinished({ openstack }: Lab, { name }: ComputeHost): Promise<number> {
	const newest = `select n.status, extract(epoch from n.arrived_at) * 1000 from notifications n
		join hosts h on h.uuid = n.source_host_uuid
		where h.name = '${name}' and n.payload like '%STOPPED%' order by n.id desc limit 1`;
	const readArrival = async () => {
		const [[status, at] = []] = await openstack.sql('masakari', newest);
		assert.equal(status, 'finished');
		return Number(at);
	};
	return await eventually(readArrival, { everyMs: 1000, what: `the recovery of ${name}` });
}

/** Fails a host with one guest. Nothing is polled before the guest answers again, to spare the CPU. */
async function measure(
	lab: Lab,
	host: ComputeHost,
	row: Row,
	{ hasFencing }: { readonly hasFencing: boolean },
): Promise<void> {
	const { name } = host;
	const guest = await lab.bootLinuxGuest(host);
	const failedAt = Date.now();
	await row.fail(host);
	await untilSerfHealth(lab.controllers.urlOf('storage'), (nodes) => nodes.get(name) !== 'passing');
	const detected = Date.now();
	const { at: writes } = await guest.untilWritesElsewhere(name);
	const { at: answers } = await guest.customer.untilAnswersAgain();
	const { beganAt: rebuilding, endedAt: active } = await lab.nova.untilEvacuated(guest.id);
	const notified = await untilFinished(lab, host);
	const incident = hasFencing ? await lab.controllers.until(name, notifiedIncident(name)) : null;
	const provenOff = incident?.fencing?.proven_at;
	const { copies, sawOtherWriter, lostWrites } = await guest.readDisk();
	assert.deepEqual([copies, sawOtherWriter, lostWrites], [2, 0, 0]);
	const times = Object.entries({
		detected,
		provenOff,
		notified,
		rebuilding,
		active,
		writes,
		answers,
	});
	const seconds = new Map(
		times.flatMap(([key, at]) => (at === undefined ? [] : [[key, (at - failedAt) / 1000]])),
	);
	row.runs.push(seconds);
	log(
		'run',
		`${row.title}: ${[...seconds].map(([key, at]) => `${key} ${at.toFixed(1)}`).join(', ')}`,
	);
	await host.boot();
}

function printTable(rows: readonly Row[]): void {
	const printLine = (cells: readonly string[]) =>
		console.log(`  ${cells.map((cell) => cell.padEnd(27)).join('')}`.trimEnd());
	heading(`Seconds since the failure: the median of ${runs} runs, and their range`);
	printLine(['', ...rows.map(({ title }) => title)]);
	for (const [key, label] of Object.entries(milestones)) {
		const cells = rows.map((row) => {
			const [min, median, max] = minMedianMax(row.runs, key);
			return row.runs[0]?.has(key) ? `${median} (${min} to ${max})` : '-';
		});
		printLine([label, ...cells]);
	}
}

async function main(): Promise<number> {
	log('lab', 'starting OpenStack, Ceph and six hosts');
	const lab = await startLab('power-off');
	const { openstack, nova, controllers } = lab;
	// Masakari's own times have whole seconds.
	await openstack.sql(
		'masakari',
		'alter table notifications add arrived_at timestamptz default clock_timestamp()',
	);
	let failures = 0;
	// The hosts take turns, because Masakari refuses a second notification for three minutes.
	const nextHost = () => lab.hosts[failures++ % lab.hosts.length] ?? assert.fail();

	const ours: readonly Row[] = [
		{ title: 'hostmonitor, a hang', fail: (host) => host.hang(), runs: [] },
		{ title: 'hostmonitor, a power loss', fail: (host) => host.losePower(), runs: [] },
	];
	for (let run = 0; run < runs; run++) {
		for (const row of ours) {
			const host = nextHost();
			await lab.untilProtected(host);
			await measure(lab, host, row, { hasFencing: true });
			await lab.returnToService(host);
			await lab.deleteGuests();
		}
	}

	// It does not read the power, so a power loss is the same to it.
	const upstream: Row = {
		title: 'masakari-monitors, a hang',
		fail: (host) => host.hang(),
		runs: [],
	};
	await lab.configure('consul-only', 0);
	await createUpstreamMonitor(openstack.site, controllers.machines[0] ?? assert.fail()).start();
	for (let run = 0; run < runs; run++) {
		const host = nextHost();
		await controllers.untilAllAlive();
		await measure(lab, host, upstream, { hasFencing: false });
		await nova.untilService(host.name, 'disabled', 'up');
		await nova.enableService(host.name);
		await openstack.clearMaintenance(host.name);
		await lab.deleteGuests();
	}
	await lab.close();

	printTable([...ours, upstream]);
	const downtimeOf = (row: Row) => Number(minMedianMax(row.runs, 'answers')[1]);
	const ratios = ours.map((row) => downtimeOf(row) / downtimeOf(upstream));
	heading(
		`Downtime against masakari-monitors: ${ratios.map((ratio) => ratio.toFixed(2)).join(' and ')}, limit 1`,
	);
	return ratios.every((ratio) => ratio <= 1) ? 0 : 1;
}

runMainAndExit('bench', main);
