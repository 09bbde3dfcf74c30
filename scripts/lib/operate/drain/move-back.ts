/** `--move-back`: migrates to a host the VMs that have left it when it was last drained or evacuated. */

import type { EpochMs } from '#core/base/time.ts';
import { countText } from '#core/messages/text.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import { moveBackWindowMs } from '#core/model/drain.ts';
import type { Vm } from '#core/model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import type { Result } from '../../cli/command.ts';
import type { Option } from '../../cli/options.ts';
import { plainText } from '../../cli/output.ts';
import {
	isBackAtOrigin,
	lastDeparturesFrom,
	smallestFirst,
	wasMovedSince,
} from './decide/moves.ts';
import {
	type ComputeHosts,
	destinationObstacleOf,
	endOfDrain,
	sourceObstacleOf,
} from './decide/obstacles.ts';
import {
	endOfRun,
	forEachHost,
	type Migrator,
	type Move,
	migrate,
	outcomeText,
	vmText,
} from './migrate.ts';
import { askNova, readHostsPatiently } from './patience.ts';

export const moveBackOption = {
	help: [
		'then live-migrate back the VMs that the last drain or evacuation of the host has moved,',
		'unless anybody has moved them since, or they are back on the host from which they had',
		'come. This needs the credentials of an OpenStack administrator',
	],
} as const satisfies Option;

/**
 * A host that was enabled while Nova had it down keeps the trait `COMPUTE_STATUS_DISABLED` until the next
 * periodic run of its nova-compute, up to 60 s later. Until then the scheduler refuses it.
 */
const [traitSeconds, retryMs] = [75, 15_000];

/** Returns the former VMs of the host with this name in Nova that are not back yet. */
async function readFormerVms(
	name: string,
	drain: DrainRecord | undefined,
	since: EpochMs,
	migrator: Migrator,
) {
	const ofHost = await askNova(migrator, (nova) => nova.readMigrations({ host: name }));
	const departures = lastDeparturesFrom(name, ofHost, drain, since);
	const [due, movedSince, atOrigin]: [Vm[], Vm[], Vm[]] = [[], [], []];
	await mapWithLimit(departures, maxParallelRequests, async (departure) => {
		const vm = await askNova(migrator, (nova) => nova.readVm(departure.vm));
		if (!vm || vm.host === name) return;
		const records = await askNova(migrator, (nova) =>
			nova.readMigrations({ instance_uuid: vm.id }),
		);
		if (wasMovedSince(departure, vm, records)) movedSince.push(vm);
		else (isBackAtOrigin(records) ? atOrigin : due).push(vm);
	});
	return { due: smallestFirst(due), movedSince, atOrigin };
}

/**
 * Moves one VM of a host at a time. A VM that cannot be moved holds no other. `before` is the command's result so far.
 * A drain or an evacuation that has ended before `since` is not the one that the operator means.
 */
export async function moveBack(
	hosts: readonly string[],
	migrator: Migrator,
	{
		isDryRun,
		before,
		since = 0,
	}: { readonly isDryRun: boolean; readonly before: Result; readonly since?: EpochMs },
): Promise<Result> {
	const { operator, call } = migrator;
	const { clock } = operator;
	const lines: string[] = [];
	const print = isDryRun ? (line: string) => void lines.push(line) : migrator.print;
	print(plainText(before.output));
	const all = await readHostsPatiently(migrator);
	const hostsByName = new Map([...all.byHost].map(([host, { service }]) => [service.host, host]));
	const traitEnd = clock.uptime() + traitSeconds;
	// Two hosts may want VMs back from the same source, which sends one at a time.
	const lastMoves = new Map<string, Promise<unknown>>();
	const migrateInTurn = (move: Move) => {
		const earlier = Promise.allSettled([lastMoves.get(move.source.name)]);
		const outcome = earlier.then(() => migrate(move, migrator));
		lastMoves.set(move.source.name, outcome);
		return outcome;
	};
	const count = { due: 0, back: 0, unfitHosts: 0 };

	await forEachHost(hosts, migrator, async (host) => {
		const service = all.byHost.get(host)?.service;
		// A dry run has not returned the host to service.
		const unfit = isDryRun && service ? null : destinationObstacleOf(host, all);
		if (unfit || !service) {
			count.unfitHosts++;
			return print(`No VM is moved back: ${unfit}`);
		}
		const [to, last] = [service.host, all.world.stored.annotations.drains[host]?.value];
		// `return` has no `since`, because a repair may take long. But a drain that was over by then is no part of it.
		const isOld = clock.now() - (last?.ended_at ?? Infinity) > moveBackWindowMs;
		const drain =
			last && !isOld && endOfDrain(last, service, clock.now()) >= since ? last : undefined;
		const { due, movedSince, atOrigin } = await readFormerVms(to, drain, since, migrator);
		count.due += due.length;
		for (const vm of movedSince) print(`${host}: ${vmText(vm)} stays: it has been moved since`);
		for (const vm of atOrigin)
			print(`${host}: ${vmText(vm)} stays: it is back on the host from which it had come`);
		print(`${host}: ${countText(due.length, 'VM')} to move back.`);
		for (const vm of due) print(`  ${vmText(vm)}`);
		let mayHaveTrait = true;
		for (const [i, vm] of isDryRun ? [] : due.entries()) {
			const name = vm.host ?? '';
			const source = { name, host: hostsByName.get(name) ?? name };
			const obstacleIn = (now: ComputeHosts) =>
				destinationObstacleOf(host, now) ?? sourceObstacleOf(source.host, now);
			const move: Move = { vm, source, to, obstacleIn };
			let outcome = await migrateInTurn(move);
			while (outcome?.kind === 'refused' && mayHaveTrait && clock.uptime() < traitEnd) {
				await clock.sleep(retryMs, call.signal);
				outcome = await migrateInTurn(move);
			}
			if (!outcome) return;
			if (outcome.kind === 'moved' && outcome.to === to) {
				count.back++;
				mayHaveTrait = false;
			}
			print(`${host}: [${i + 1}/${due.length}] ${outcomeText(vm, outcome)}`);
		}
	});
	if (!isDryRun) lines.push(`Moved back: ${count.back} of ${countText(count.due, 'VM')}.`);
	const isComplete = isDryRun || (count.back === count.due && count.unfitHosts === 0);
	return { ...before, ...endOfRun(migrator, lines, isComplete) };
}
