/** `hostmonitor hosts`: one row for each compute host, with its health and its protection. */

import type { Finding } from '#checks/model/finding.ts';
import { linkFindings } from '#checks/report/findings/hosts/link-findings.ts';
import { notifierFaults } from '#checks/report/findings/protection/masakari-findings.ts';
import { hostReportsOf } from '#checks/report/status/host-report.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { InputError } from '#core/base/errors.ts';
import { type Plan, plan as planOf } from '#core/decide/plan.ts';
import { countText, escapeBidiControls, timeText } from '#core/messages/text.ts';
import { inDisplayOrder } from '#core/model/names.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import type { HostFacts, World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import { resolveHosts } from '../cli/host-arguments.ts';
import type { OperatorContext } from '../cli/operator.ts';
import type { Arguments, Options } from '../cli/options.ts';
import { type Output, table, toned } from '../cli/output.ts';
import { compareNaturally } from '../cli/racks.ts';
import { jsonText } from '../cli/tables.ts';
import { powerText } from './affected.ts';
import { observeWithFindings } from './status-observation.ts';
import { hasLessAccessThanChecks } from './status-output.ts';

/** One host in `hosts --json`. Other tools rely on its keys. */
interface HostRow {
	readonly host: string;
	readonly networks: Readonly<Record<string, string>>;
	/** Null if it is in no failover segment, or Masakari cannot be read. */
	readonly segment: string | null;
	readonly is_monitored: boolean;
	readonly is_protected: boolean;
	/** Why it is not protected. */
	readonly reason: { readonly code: string; readonly text: string } | null;
	/** How many VMs Nova has on it, in any state. Null if Nova has not said. */
	readonly vms: number | null;
	/** Its compute service. Null if Nova cannot be read, or does not list it. */
	readonly nova: {
		readonly is_up: boolean;
		readonly is_enabled: boolean;
		readonly disabled_reason: string | null;
	} | null;
	readonly power: 'on' | 'off' | 'unknown';
	/** `who` is `consul maint` for Consul's own maintenance mode. */
	readonly maintenance: {
		readonly who: string;
		readonly why: string | null;
		readonly until: string | null;
	} | null;
}

function maintenanceOf({ maintenance }: HostFacts): HostRow['maintenance'] {
	if (maintenance === null) return null;
	if (maintenance.kind === 'consul-maint') return { who: 'consul maint', why: null, until: null };
	const { who, why, until } = maintenance.said;
	return { who, why, until: until === undefined ? null : timeText(until) };
}

/**
 * Returns for each host why it is not protected, or null. Besides the monitored hosts, these are the
 * hosts that only Masakari or Nova has, for which there is a finding.
 */
function reasonsByHost(plan: Plan, findings: readonly Finding[], kvPrefix: string) {
	const monitored = decideProtection(plan, notifierFaults(findings), kvPrefix);
	const reasons = new Map<string, Finding | null>(monitored);
	for (const found of findings)
		if (found.host !== null && 'name' in found.why && !reasons.has(found.host))
			reasons.set(found.host, found);
	return { monitored, reasons };
}

const novaText = ({ nova }: HostRow) =>
	nova ? `${nova.is_enabled ? 'enabled' : 'disabled'}${nova.is_up ? '' : ', down'}` : '?';

/** Up to this many hosts are counted singly, which spares Nova the VMs of all others. */
const maxHostsCountedSingly = 16;
/** Nova is asked for no further page of hosts after this time. */
const countingSeconds = 10;

/** Returns the numbers of VMs by the hosts' names in Nova. It lacks a host that Nova has not shown in time. */
async function readVmCounts(
	names: readonly string[],
	isEveryHost: boolean,
	operator: OperatorContext,
) {
	const { nova, patientNova, clock } = operator;
	if (!nova || names.length === 0) return null;
	if (!isEveryHost && names.length <= maxHostsCountedSingly) {
		const counts = await mapWithLimit(names, maxParallelRequests, async (name) => {
			const ids = await nova.readVmIds(name);
			return ids.ok ? [[name, ids.value.length] as const] : [];
		});
		return new Map(counts.flat());
	}
	const endsAt = clock.uptime() + countingSeconds;
	const counts = await (patientNova ?? nova).readVmCounts(() => clock.uptime() < endsAt);
	return counts.ok ? counts.value : null;
}

/** Returns the compute services by Consul's names, and the numbers of these hosts' VMs by Nova's. Both are empty if Nova fails. */
async function readNova(
	hosts: readonly string[],
	isEveryHost: boolean,
	world: World,
	operator: OperatorContext,
) {
	const listed = operator.nova && (world.services ?? (await readServices(operator.nova, world)));
	const services = listed?.ok ? listed.byHost : undefined;
	const names = hosts.flatMap((host) => services?.get(host)?.host ?? []);
	return { services, vmCounts: await readVmCounts(names, isEveryHost, operator) };
}

function hostTable(rows: readonly HostRow[], { world }: Plan): Output {
	const networks = inDisplayOrder(world.settings.networks);
	const noSegment = world.masakari?.ok ? '-' : '?';
	const maintenanceText = ({ maintenance: set }: HostRow) =>
		set ? escapeBidiControls(`${set.who}${set.until ? ` until ${set.until}` : ''}`) : '-';
	return table(
		[
			['host', ...networks, 'segment', 'VMs', 'Nova', 'power', 'maintenance', 'protected'],
			...rows.map((row) => [
				row.host,
				...Object.values(row.networks),
				row.segment ?? noSegment,
				`${row.vms ?? '?'}`,
				novaText(row),
				powerText(row),
				maintenanceText(row),
				row.reason ? toned('warning', `no: ${row.reason.text} [${row.reason.code}]`) : 'yes',
			]),
		],
		'',
	);
}

function summaryOf(rows: readonly HostRow[], { world }: Plan): string {
	const monitored = rows.filter(({ is_monitored }) => is_monitored);
	const count = monitored.filter(({ is_protected }) => is_protected).length;
	if (count === 0 && hasLessAccessThanChecks(world))
		return 'Cannot tell which hosts are protected: this command has less access than the checks.';
	const others = rows.length - monitored.length;
	return [
		`${count} of ${countText(monitored.length, 'host')} ${count === 1 || monitored.length === 1 ? 'is' : 'are'} protected.`,
		others > 0 && `${countText(others, 'further host is', 'further hosts are')} not monitored.`,
		count < rows.length && 'For the next step, run: hostmonitor explain HOST',
	]
		.filter(Boolean)
		.join(' ');
}

const options = {
	json: {
		help: [
			'print {hosts}, each with {host, networks, segment, is_monitored, is_protected, reason,',
			'vms, nova, power, maintenance}',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	const operator = await call.open(call, values);
	const { kvPrefix } = operator.config;
	const { world: observed, findings } = await observeWithFindings(operator);
	const plan = planOf(observed);
	const { world } = plan;
	const { monitored, reasons } = reasonsByHost(plan, findings, kvPrefix);
	const known = new Set(reasons.keys());
	const names = operands.length > 0 ? resolveHosts(operands, known) : [...known];
	const reportOn = hostReportsOf(plan, linkFindings(plan));
	const { services, vmCounts } = await readNova(names, operands.length === 0, world, operator);
	const rows = names.sort(compareNaturally).map((host): HostRow => {
		const [{ facts, networks, power }, reason] = [reportOn(host), reasons.get(host)];
		const service = services?.get(host);
		return {
			host,
			networks,
			segment: (world.masakari?.ok && world.masakari.hosts.get(host)?.segment) || null,
			is_monitored: monitored.has(host),
			is_protected: !reason,
			reason: reason ? { code: reason.code, text: reason.summary } : null,
			vms: (service && vmCounts?.get(service.host)) ?? null,
			nova: service
				? {
						is_up: service.isUp,
						is_enabled: service.isEnabled,
						disabled_reason: service.disabledReason,
					}
				: null,
			power,
			maintenance: maintenanceOf(facts),
		};
	});
	const output = values.json
		? jsonText({ hosts: rows })
		: rows.length > 0
			? [hostTable(rows, plan), '', summaryOf(rows, plan)]
			: 'No host is monitored. To see why, run: hostmonitor status';
	const unreadable = world.stored.unreadable.map(
		({ key, error }) => `\n${kvPrefix}/${key}: ${error}`,
	);
	if (unreadable.length === 0) return { output };
	const message = `these KV values cannot be parsed, and were left out:${unreadable.join('')}`;
	return { output, error: new InputError(message) };
}

export const hosts = defineCommand({
	summary: 'list each host with its state, segment and protection',
	options,
	operands: { usage: '[HOST...]', offers: 'hosts' },
	printsData: ({ json }) => json,
	help: [
		[
			'Lists each compute host with its state on each network, its failover segment, its',
			'number of VMs, whether it is enabled and up in Nova, its',
			'power, its maintenance, and whether it is protected. A host is protected if hostmonitor',
			'would notify Masakari, should that host alone fail now. If it is not, the row says why,',
			'with a [code] that you can look up in the runbook. HOST may be a pattern, such as',
			"'rack1-*'.",
		],
		[
			'The command asks no BMC. A host that is up on any network has power, and for the others',
			'the last reading of the BMC is shown. The exit code is 0 even if hosts are unprotected.',
			'In a large cloud, Nova may not count the VMs of all hosts within ten seconds. The others',
			'then have a question mark: name up to 16 hosts to get their numbers.',
		],
	],
	run,
});
