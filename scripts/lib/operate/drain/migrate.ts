/**
 * Migrates VMs live, one at a time, and follows each to its end. `drain` and `--move-back` share it. It never
 * aborts or forces a migration, and never resets a VM.
 */

import { answerYes, resetCommand } from '#checks/messages/rebuilds.ts';
import { HostmonitorError, InputError } from '#core/base/errors.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import { fixes } from '#core/messages/text.ts';
import type { Migration, Vm } from '#core/model/openstack.ts';
import { mapWithLimit } from '#core/model/selection.ts';
import { runsInError } from '#core/model/vm-condition.ts';
import type { Call } from '../../cli/command.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { operatorUserName } from '../../cli/override-arguments.ts';
import { printToStdout } from '../../cli/terminal.ts';
import { printable, vmNamerAmong } from '../vms/vm-texts.ts';
import { isMigratingLive, isMovable, migrationStateOf } from './decide/moves.ts';
import { type ComputeHosts, failureOf } from './decide/obstacles.ts';
import { answerOf, readComputeHosts } from './read-hosts.ts';

const maxHostsAtOnce = 4;
/** The VM is read at the first interval, and its record and its host at the second. */
const [pollMs, checkSeconds] = [1000, 10];
const progressSeconds = 60;
/** Twice Nova's `rpc_response_timeout`, for which it may wait between its writes to a record and its VM. */
const maxContradictionSeconds = 120;
const maxUnreadSeconds = 300;
/** So many failures after Nova had chosen a destination suggest that the migrations use a lost network. */
const maxFailuresInARow = 3;

/** One migration may take 800 s for each GiB, and a command waits for all of them. */
export const migrationDeadlineSeconds = 48 * 3600;

/** One run of a command. */
export interface Migrator {
	readonly operator: OperatorContext;
	/** With the operator's rights. */
	readonly nova: Nova;
	readonly call: Call;
	readonly print: (line: string) => void;
	/** Why no further migration begins, on any host. */
	readonly stops: Set<string>;
	/** By source, how many migrations in a row have failed after they had a destination. */
	readonly failures: Map<string, number>;
}

/** Logs in with the operator's credentials, and throws if those are missing. */
export async function openMigrator(call: Call, operator: OperatorContext): Promise<Migrator> {
	const nova = (await operator.openOperatorNova?.()) ?? operator.patientNova ?? operator.nova;
	if (!nova) throw new InputError('this cloud has no Nova');
	const print = call.printProgress ?? printToStdout;
	return { operator, nova, call, print, stops: new Set(), failures: new Map() };
}

export const isStopping = ({ stops, call }: Migrator): boolean =>
	stops.size > 0 || call.signal.aborted;

/** Works on some hosts side by side. An error stops them all, once their current migrations have ended. */
export async function forEachHost<T>(
	hosts: readonly T[],
	migrator: Migrator,
	work: (host: T) => Promise<void>,
): Promise<void> {
	await mapWithLimit(hosts, maxHostsAtOnce, async (host) => {
		if (isStopping(migrator)) return;
		await work(host).catch((error: unknown) => {
			if (migrator.call.signal.aborted) return;
			if (!(error instanceof HostmonitorError)) throw error;
			migrator.stops.add(error.message);
		});
	});
}

export const vmText = (vm: Vm): string => `${vmNamerAmong([vm])(vm)} (${vm.id})`;

export const stateText = ({ status, task }: Vm): string =>
	printable(`it is ${status}${task ? `, with the task ${task}` : ''}`);

/** A host by its name in Consul, and by that of its service in Nova. */
export interface Source {
	readonly host: string;
	readonly name: string;
}

/** `refused`: Nova has found no destination, or has not accepted the request. Nothing was copied. */
export type Outcome =
	| { readonly kind: 'moved'; readonly to: string }
	| { readonly kind: 'refused' | 'failed' | 'left'; readonly why: string }
	| { readonly kind: 'gone' };

export function outcomeText(vm: Vm, outcome: Outcome): string {
	if (outcome.kind === 'moved') return `${vmText(vm)} is on ${printable(outcome.to)}`;
	return `${vmText(vm)} ${outcome.kind === 'gone' ? 'is no longer listed' : `stays: ${outcome.why}`}`;
}

/** A migration that has failed leaves no fault in the VM. Only its action log has the reason. */
async function readFailureReason(id: string, nova: Nova): Promise<string | undefined> {
	const actions = await nova.readActions(id);
	const request =
		actions.ok && actions.value.find(({ name }) => name === 'live-migration')?.request;
	const events = request ? await nova.readActionEvents(id, request) : null;
	return (events?.ok && events.value.find(({ error }) => error)?.error?.trim()) || undefined;
}

/**
 * From 32.2 to 34.1, Nova sets `ERROR` a moment after it has rolled a migration back (bug 2174972). So the
 * run may have gone on by then. Returns a sentence that begins with a space, or nothing.
 */
export const errorRepairText = (vm: Vm, source: Source): string =>
	runsInError(vm) && vm.host === source.name
		? ` Only if virsh shows that it runs on ${source.name} alone, run \`${resetCommand(vm.id, 'active')}\`, ${answerYes}, and then this command again.`
		: '';

function unsafeError(vm: Vm, source: Source, record: Migration | undefined): InputError {
	const other = printable(record?.to ?? 'its destination');
	return new InputError(
		`The migration of ${vmText(vm)} has not ended cleanly: ${stateText(vm)}. Its guest may run on ${source.name} or on ${other}. Look for it on both with \`virsh list --uuid\` before you do anything to this VM.${errorRepairText(vm, source)} For the state of the host, run: ${fixes.explain({ name: source.host })}`,
	);
}

/** Throws if the source has failed, because its migration would then never end. An election in Consul is waited out. */
async function requireLivingSource(vm: Vm, source: Source, { operator, nova }: Migrator) {
	const hosts = await readComputeHosts(operator, nova).catch((error: unknown) => {
		if (error instanceof HostmonitorError) return null;
		throw error;
	});
	const failure = hosts && failureOf(source.host, hosts);
	if (failure) throw new InputError(`${vmText(vm)} was being migrated, and ${failure}`);
}

/** Waits for the end of the VM's migration, whose record is newer than `afterRecord`. Throws if it is unsafe. */
async function follow(
	first: Vm,
	source: Source,
	migrator: Migrator,
	afterRecord = 0,
): Promise<Outcome> {
	const { nova, operator, call, print } = migrator;
	const { clock } = operator;
	const start = clock.uptime();
	const last = { read: start, check: start, progress: start, consistent: start };
	for (let record: Migration | undefined; ;) {
		await clock.sleep(pollMs, call.signal);
		call.signal.throwIfAborted();
		const [read, now] = [await nova.readVm(first.id), clock.uptime()];
		const isCheckDue = now - last.check >= checkSeconds;
		if (isCheckDue) {
			last.check = now;
			await requireLivingSource(first, source, migrator);
		}
		if (!read.ok && now - last.read < maxUnreadSeconds) continue;
		const vm = answerOf(read);
		if (!vm) return { kind: 'gone' };
		if (migrationStateOf(vm, source.name, record) === 'moved')
			return { kind: 'moved', to: vm.host ?? '?' };
		if (isCheckDue || !isMigratingLive(vm)) {
			const records = await nova.readMigrations({ instance_uuid: vm.id });
			if (!records.ok && now - last.read < maxUnreadSeconds) continue;
			record = answerOf(records).find(({ id }) => id > afterRecord);
			last.read = now;
		}
		const state = migrationStateOf(vm, source.name, record);
		if (state !== 'contradictory') last.consistent = now;
		if (state === 'unsafe' || now - last.consistent > maxContradictionSeconds)
			throw unsafeError(vm, source, record);
		if (state === 'failed') {
			const reason = record && (await readFailureReason(vm.id, nova));
			const why = reason ?? `its migration has the status ${record?.status ?? 'unknown'}`;
			return { kind: record?.to ? 'failed' : 'refused', why: printable(why) };
		}
		if (now - last.progress >= progressSeconds) {
			last.progress = now;
			print(`${vmText(vm)} has been migrating for ${Math.round((now - start) / 60)} min`);
		}
	}
}

/** A host sends one VM at a time. A request that is queued behind another would escape our checks. */
export async function awaitMigrationsFrom(source: Source, migrator: Migrator): Promise<void> {
	while (!isStopping(migrator)) {
		const vm = answerOf(await migrator.nova.readMigratingVms(source.name)).find(isMigratingLive);
		if (!vm) return;
		migrator.print(`${source.host}: waiting for the migration of ${vmText(vm)}`);
		await follow(vm, source, migrator);
	}
}

export interface Move {
	readonly vm: Vm;
	readonly source: Source;
	/** The destination's name in Nova. Null lets Nova choose. */
	readonly to: string | null;
	/** Is asked right before the request. Returns why it must not be sent, or null. */
	readonly obstacleIn: (hosts: ComputeHosts) => string | null;
}

function countFailures(outcome: Outcome, { host }: Source, { failures, stops }: Migrator): void {
	if (outcome.kind === 'moved') failures.delete(host);
	if (outcome.kind !== 'failed') return;
	const count = (failures.get(host) ?? 0) + 1;
	failures.set(host, count);
	if (count >= maxFailuresInARow)
		stops.add(
			`${count} migrations in a row from ${host} have failed after Nova had chosen a destination. They may use a network that is lost: see the log of nova-compute on ${host}.`,
		);
}

/** Makes one attempt to migrate a VM. Returns null if the run is stopping, and nothing was sent. */
export async function migrate(move: Move, migrator: Migrator): Promise<Outcome | null> {
	const { nova, operator, call } = migrator;
	const { source, to } = move;
	await awaitMigrationsFrom(source, migrator);
	const [read, records, hosts] = await Promise.all([
		nova.readVm(move.vm.id),
		nova.readMigrations({ instance_uuid: move.vm.id }),
		readComputeHosts(operator, nova),
	]);
	const [vm, [lastRecord], obstacle] = [answerOf(read), answerOf(records), move.obstacleIn(hosts)];
	if (isStopping(migrator)) return null;
	if (obstacle) return { kind: 'left', why: obstacle };
	if (!vm) return { kind: 'gone' };
	if (vm.host !== source.name) return { kind: 'moved', to: vm.host ?? '?' };
	if (!isMovable(vm)) return { kind: 'left', why: stateText(vm) };

	const text = `${operatorUserName(call.env)}: migrate ${vmText(vm)} to ${to ?? 'any host'}`;
	operator.log('info', text, { host: source.host, vm: vm.id });
	const sent = await nova.migrateVmLive(vm.id, to);
	if (!sent.ok) {
		const { status = 500, error } = sent;
		if (status === 401 || status === 403)
			throw new InputError(`${error}. Use the credentials of an OpenStack administrator.`);
		// After any other error, Nova may have accepted the request.
		if (status < 500) return { kind: 'refused', why: printable(error) };
	}
	const outcome = await follow(vm, source, migrator, lastRecord?.id);
	countFailures(outcome, source, migrator);
	return !sent.ok && outcome.kind === 'refused'
		? { kind: 'refused', why: printable(sent.error) }
		: outcome;
}

/** Returns how a command ends that has migrated VMs. */
export function endOfRun({ call, stops }: Migrator, lines: readonly string[], isComplete: boolean) {
	if (call.signal.aborted) {
		const hint = 'Nova completes what it has begun. To go on, run the command again.';
		return { output: [...lines, hint], error: call.signal.reason };
	}
	const output = [...lines, ...[...stops].map((why) => `Stopped: ${why}`)];
	return { output, ...((!isComplete || stops.size > 0) && { exit: 1 as const }) };
}
