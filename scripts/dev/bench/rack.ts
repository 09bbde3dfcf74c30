/**
 * `npm run bench -- rack` times each command that can name a rack, for one host and for forty. It runs in the
 * simulator's time, in which each answer of Nova and Masakari takes 0.2 s, however many requests they get at once.
 * It exits with 1 if the order for the rack takes more than five times as long as that for one host.
 */

import assert from 'node:assert/strict';
import type { Command } from '#cli/cli/command.ts';
import { drain } from '#cli/operate/drain/command.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { startCloud } from '#test/simulated/features/operated-cloud.ts';

const [rackSize, vmsPerHost, answerSeconds] = [40, 5, 0.2];

/** Takes so many hosts through planned work, a reboot and a failure. Returns the figures of each command. */
async function measureCommands(hostCount: number) {
	const otherSettings = { fencing: undefined, vm_disks: undefined };
	const story = await startCloud({ otherSettings, hostCount: 2 * hostCount + 2 });
	const { cloud, run, until, wait } = story;
	const { nova, masakari, time } = cloud;
	const hosts = cloud.hosts.slice(0, hostCount);
	const vmsOfRack = () => hosts.flatMap((host) => nova.vmsOn(host));
	for (const host of hosts) while (nova.vmsOn(host).length < vmsPerHost) nova.addVm(host);
	masakari.answerSeconds = answerSeconds;
	// Each request to Nova reads this once, so that also those of the checks are counted.
	let requests = 0;
	const get = () => {
		requests++;
		return answerSeconds;
	};
	Object.defineProperty(nova, 'answerSeconds', { get });

	const figures = new Map<string, { readonly seconds: number; readonly requests: number }>();
	/** The time ends with the command, or once `isDone`. */
	async function measure(line: string, command: Command, more = '', isDone?: () => boolean) {
		await wait(30);
		const startedAt = time.seconds;
		let endedAt = startedAt;
		requests = 0;
		const timed: Command = {
			...command,
			run: (call) =>
				command.run(call).finally(() => {
					endedAt = time.seconds;
				}),
		};
		const args = `${hosts.join(' ')} ${line.split(' ').slice(1).join(' ')} ${more}`;
		const { ok, text } = await run(timed, args);
		assert.ok(ok, text);
		if (isDone) await until(isDone);
		figures.set(line, { seconds: (isDone ? time.seconds : endedAt) - startedAt, requests });
	}

	await measure('maintenance', maintenance, '--reason bench');
	assert.ok((await run(maintenance, `--clear ${hosts.join(' ')}`)).ok);
	await measure('drain', drain, '--reason bench');
	await measure('maintenance --clear', maintenance);
	for (const host of hosts) while (nova.vmsOn(host).length < vmsPerHost) nova.addVm(host);

	await wait(60);
	for (const host of hosts) cloud.machine(host).stopFor('hung', 60);
	await until(() => vmsOfRack().every(({ status }) => status === 'SHUTOFF'));
	await wait(60);
	await measure('restart-vms', restartVms);

	for (const host of hosts) cloud.machine(host).enter('hung');
	await wait(60);
	const areReported = () => masakari.rows.length === hostCount;
	await measure('recover --power-off', recover, '--keep-disks --reason bench', areReported);
	await until(() => masakari.rows.every(({ status }) => status === 'finished'));
	await wait(60);
	await measure('return --power-on', returnHost);
	return figures;
}

const [ofOne, ofRack] = [await measureCommands(1), await measureCommands(rackSize)];
const ratioOf = (line: string) =>
	(ofRack.get(line)?.seconds ?? Number.NaN) / (ofOne.get(line)?.seconds ?? Number.NaN);
console.log(
	`| Command | Seconds for 1 host | For ${rackSize} | Ratio | Requests to Nova for 1 host | For ${rackSize} |`,
);
console.log('|---|---|---|---|---|---|');
for (const [line, one] of ofOne) {
	const rack = ofRack.get(line) ?? assert.fail(line);
	const times = [one.seconds, rack.seconds, ratioOf(line)].map((value) => value.toFixed(1));
	console.log(`| \`${line}\` | ${[...times, one.requests, rack.requests].join(' | ')} |`);
}
process.exitCode = ratioOf('recover --power-off') <= 5 ? 0 : 1;
