/** The embedded Masakari as the contract's tests want it, with as little of a Keystone as its tokens. */

import { randomUUID } from 'node:crypto';
import { type Answer, pageAnswer, unexpectedAnswer } from '../harness/masakari/answers.ts';
import { type MasakariApi, startMasakariApi } from '../harness/masakari/api.ts';
import type { Authenticate } from '../harness/masakari/server.ts';
import type { Flavour } from '../harness/masakari/state.ts';
import type { Away, ContractServer } from './contract.ts';

const longMs = 30_000;
const ends = ['finished', 'failed', 'ignored'];
const rules = ['notifications:create', 'notifications:index', 'segments:index', 'os-hosts:index'];

interface Token {
	readonly forbidden?: readonly string[];
	/** The only path that its access rules name. */
	readonly path?: string;
}

/** Starts it as this release, behind this server. */
export async function startEmbedded(flavour: Flavour): Promise<ContractServer> {
	const plain = Array.from({ length: 60 }, (_, index) => `n${index + 1}`);
	const issued = new Map<string, Token>();
	let isKeystoneAway = false;
	const issue = async (token: Token = {}) => {
		const id = randomUUID();
		issued.set(id, token);
		return id;
	};
	const authenticate: Authenticate = ({ url, headers }) => {
		const token = issued.get(String(headers['x-auth-token']));
		if (token && isKeystoneAway) return pageAnswer(503, '', headers.accept);
		if (!token || (token.path ?? url) !== url) return unauthorized;
		return { project: 'p', forbidden: token.forbidden ?? [] };
	};
	const api = await startMasakariApi({
		...flavour,
		hosts: [
			{ name: 'compute', hosts: [...plain, { name: 'maint', onMaintenance: true }] },
			{ name: 'off', enabled: false, hosts: ['off1'] },
			{ name: 'failing', hosts: ['stubborn'] },
		],
		engine: { pickupMs: 0, recoveryMs: 0, outcomes: { stubborn: 'failed' } },
		authenticate,
	});
	return {
		url: api.url,
		release: flavour.release ?? 14,
		hasDate: !flavour.withoutDate,
		headers: { 'x-auth-token': await issue() },
		plain,
		maintenance: 'maint',
		disabled: 'off1',
		stubborn: 'stubborn',
		settled: async (uuid) => {
			const isOver = () =>
				api.notifications.some((row) => row.uuid === uuid && ends.includes(row.status));
			await api.waitFor(isOver, longMs);
		},
		tokens: {
			fresh: issue,
			powerless: () => issue({ forbidden: rules }),
			ruled: () => issue({ path: '/v1/segments' }),
		},
		away: {
			engine: engineAway(api),
			broker: brokerAway(api),
			database: databaseAway(api),
			keystone: async () => {
				isKeystoneAway = true;
				return async () => {
					isKeystoneAway = false;
				};
			},
		},
		close: api.close,
	};
}

const unauthorized: Answer = {
	status: 401,
	headers: { 'content-type': 'application/json' },
	body: '{"error": {"code": 401, "title": "Unauthorized", "message": "No token."}}',
};

function engineAway(api: MasakariApi): Away {
	return async () => {
		api.setEngineAway(true);
		return async () => api.setEngineAway(false);
	};
}

/** The row is made, and then the API waits for the broker; the engine hears of nothing meanwhile. */
function brokerAway(api: MasakariApi): Away {
	return async () => {
		const engineBack = await engineAway(api)();
		const hang = api.fault({ at: 'after', act: 'hang' });
		return async () => {
			hang.release();
			await engineBack();
		};
	};
}

function databaseAway(api: MasakariApi): Away {
	return async () => {
		const act = unexpectedAnswer('oslo_db.exception.DBConnectionError');
		const faults = ['GET', 'POST'].map((method) =>
			api.fault({ at: 'before', method, act, times: Number.POSITIVE_INFINITY }),
		);
		return async () => {
			for (const fault of faults) fault.clear();
		};
	};
}
