/** Adapts the embedded Masakari to the contract tests. A map of tokens replaces Keystone. */

import { randomUUID } from 'node:crypto';
import {
	type Answer,
	middlewareErrorAnswer,
	unhandledExceptionAnswer,
} from '../stand-in/masakari/answers.ts';
import { type MasakariApi, startMasakariApi } from '../stand-in/masakari/api.ts';
import type { Authenticate } from '../stand-in/masakari/server.ts';
import type { Flavour } from '../stand-in/masakari/state.ts';
import type { BeginOutage, ContractServer } from './contract.ts';

const timeoutMs = 30_000;
const finalStatuses = ['finished', 'failed', 'ignored'];
const policyRules = [
	'notifications:create',
	'notifications:index',
	'segments:index',
	'os-hosts:index',
];

interface Token {
	readonly forbidden?: readonly string[];
	/** The only path that the token's access rules allow. */
	readonly onlyAllowedPath?: string;
}

/** Starts an embedded Masakari that imitates the given release and web server. */
export async function startEmbeddedContractServer(flavour: Flavour): Promise<ContractServer> {
	const ordinaryHosts = Array.from({ length: 60 }, (_, index) => `n${index + 1}`);
	const issuedTokens = new Map<string, Token>();
	let isKeystoneDown = false;
	const issueToken = async (token: Token = {}) => {
		const id = randomUUID();
		issuedTokens.set(id, token);
		return id;
	};
	const authenticate: Authenticate = ({ url, headers }) => {
		const token = issuedTokens.get(String(headers['x-auth-token']));
		if (token && isKeystoneDown) return middlewareErrorAnswer(503, '', headers.accept);
		if (!token || (token.onlyAllowedPath ?? url) !== url) return unauthorized;
		return { project: 'p', forbidden: token.forbidden ?? [] };
	};
	const api = await startMasakariApi({
		...flavour,
		hosts: [
			{ name: 'compute', hosts: [...ordinaryHosts, { name: 'maint', onMaintenance: true }] },
			{ name: 'off', enabled: false, hosts: ['off1'] },
			{ name: 'failing', hosts: ['stubborn'] },
		],
		engine: { pickupMs: 0, recoveryMs: 0, outcomes: { stubborn: 'failed' } },
		authenticate,
	});
	return {
		url: api.url,
		release: flavour.release ?? 14,
		hasDateHeader: !flavour.withoutDate,
		headers: { 'x-auth-token': await issueToken() },
		ordinaryHosts,
		maintenanceHost: 'maint',
		disabledSegmentHost: 'off1',
		unrecoverableHost: 'stubborn',
		untilFinal: async (uuid) => {
			const isFinal = () =>
				api.notifications.some((row) => row.uuid === uuid && finalStatuses.includes(row.status));
			await api.waitFor(isFinal, timeoutMs);
		},
		tokens: {
			fresh: issueToken,
			withoutRoles: () => issueToken({ forbidden: policyRules }),
			withAccessRules: () => issueToken({ onlyAllowedPath: '/v1/segments' }),
		},
		outages: {
			engine: engineOutage(api),
			broker: brokerOutage(api),
			database: databaseOutage(api),
			keystone: async () => {
				isKeystoneDown = true;
				return async () => {
					isKeystoneDown = false;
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

function engineOutage(api: MasakariApi): BeginOutage {
	return async () => {
		api.setEngineDown(true);
		return async () => api.setEngineDown(false);
	};
}

/**
 * Without a broker the API stores the notification and then hangs. The engine gets nothing
 * meanwhile.
 */
function brokerOutage(api: MasakariApi): BeginOutage {
	return async () => {
		const restoreEngine = await engineOutage(api)();
		const hang = api.injectFault({ at: 'after', act: 'hang' });
		return async () => {
			hang.release();
			await restoreEngine();
		};
	};
}

function databaseOutage(api: MasakariApi): BeginOutage {
	return async () => {
		const act = unhandledExceptionAnswer('oslo_db.exception.DBConnectionError');
		const faults = ['GET', 'POST'].map((method) =>
			api.injectFault({ at: 'before', method, act, times: Number.POSITIVE_INFINITY }),
		);
		return async () => {
			for (const fault of faults) fault.clear();
		};
	};
}
