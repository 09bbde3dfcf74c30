/** What commands ask in addition to what the controllers read. No decision rests on it. */

import {
	type CapacityReading,
	readCapacity,
	readCapacityReport,
} from '../../../handlers/lib/act/capacity.ts';
import type { CapacityReport } from '../../../handlers/lib/capacity/report.ts';
import type { ComputeService } from '../../../handlers/lib/decide/recovery/compute-service.ts';
import { type Consul, readJson } from '../../../handlers/lib/io/consul-client.ts';
import { authorizeBy } from '../../../handlers/lib/io/openstack/keystone-client.ts';
import { openNova } from '../../../handlers/lib/io/openstack/nova-client.ts';
import { levelNames } from '../../../handlers/lib/messages/findings.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { hostNameOf, hostOf } from '../../../handlers/lib/model/names.ts';
import type { World } from '../../../handlers/lib/model/world.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import type { Run } from '../../../handlers/lib/run.ts';
import {
	parseOwnChecks,
	parseServiceHealth,
	type ServiceCheck,
} from '../../../handlers/lib/schema/answers/consul-answers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import type { Parse } from '../../../handlers/lib/schema/parse.ts';

export interface Survey {
	/** Nova's compute services; none where nobody says where Nova is. */
	readServices(): Promise<{ services: readonly ComputeService[]; findings: readonly Finding[] }>;
	/** What the check `room` last found. Null without Keystone. */
	readRoomReport(): CapacityReport | null;
	/** The room that there is now; `host` is Nova's name of the host that matters most. Null without Keystone. */
	readRoom(host?: string): Promise<CapacityReading | null>;
	/** Whether `events` is set in vain. */
	findEventsCheck(): Promise<Finding[]>;
	/** The same world without the views of controllers that have stopped. Consul keeps a view for two minutes more. */
	withoutStopped<Known extends World>(world: Known): Promise<Known>;
}

const pipeline = 'hostmonitor-pipeline';

/** A check that works looks more often than this, ms. */
const lookMs = 25_000;

/** Whether the check is there and comes to a verdict. Before its first run it is critical, and has no output. */
function isWorking(checks: readonly ServiceCheck[]): boolean {
	const own = checks.find(({ CheckID }) => CheckID === pipeline);
	const isOff = checks.some(
		({ CheckID, Status }) => CheckID === 'serfHealth' && Status === 'critical',
	);
	if (!own || isOff) return false;
	return own.Status !== 'critical' || own.Output === '' || own.Output.startsWith(levelNames[2]);
}

/** Asks the hub's agent of this controller, and Nova. */
export function openSurvey(config: Config, hub: Consul, { env, signal }: Run): Survey {
	const get = async <T>(path: string, parse: Parse<T>) => parse(await readJson(hub, path), path);
	const readOwnChecks = () => get('/v1/agent/checks', parseOwnChecks);
	return {
		readServices: async () => {
			const auth = authorizeBy(config, env, { signal });
			const limits = { signal, timeoutMs: 10_000, connectTimeoutMs: 3000, now: Date.now };
			const answer = auth && (await openNova(auth, limits).readServices());
			if (answer?.ok) return { services: answer.value, findings: [] };
			if (!answer || answer.status === 0) return { services: [], findings: [] };
			return { services: [], findings: [finding('nova-unlisted', 1, { error: answer.error })] };
		},
		readRoomReport: () => readCapacityReport(config, Date.now()),
		readRoom: async (host) =>
			config.masakari.auth === 'none' ? null : await readCapacity(config, { env, signal }, host),
		findEventsCheck: async () =>
			!config.eventProgram || 'hostmonitor-events' in (await readOwnChecks())
				? []
				: [finding('events-not-loaded', 1, {})],
		withoutStopped: async (world) => {
			const { stored, self, now, observedAt } = world;
			// While this controller works, somebody does. Its own signs are newer than the catalog's.
			if (observedAt !== null && Math.abs(now - observedAt) < lookMs) return world;
			if (isWorking(Object.values(await readOwnChecks()))) return world;
			const rule = config.settings.nodeNames[config.settings.hub];
			const working = (await get('/v1/health/service/hostmonitor', parseServiceHealth))
				.filter(({ Checks }) => isWorking(Checks))
				.map(({ Checks }) => hostOf(hostNameOf(Checks[0]?.Node ?? '', rule)))
				.filter((name) => name !== self);
			// Where no watch has ever run, it is not Consul that starts the check.
			const views = Object.entries(stored.views).filter(
				([name]) => working.includes(name) || !stored.runs[name],
			);
			return { ...world, stored: { ...stored, views: Object.fromEntries(views) } };
		},
	};
}
