/**
 * The stand-in's Keystone: users, application credentials, tokens and the catalog. It enforces no
 * expiry, and access rules only for Nova.
 */

import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { valueAt } from '../servers/raw-request.ts';
import { type ApiRequest, type ApiResponse, findRoute, timeText } from './http.ts';
import { projectId } from './nova/fields.ts';

export interface User {
	/** It is also the user's id. */
	readonly name: string;
	password: string;
	readonly passwordExpiresAt?: number;
	/**
	 * A `reader` may read everything, as under an operator's own policy. A `member` is an ordinary
	 * user of a project without VMs.
	 */
	readonly role: 'admin' | 'reader' | 'member';
	/** Roles that only show in its tokens. */
	furtherRoles?: readonly string[];
}

export interface Credential {
	readonly id: string;
	readonly name: string;
	readonly secret: string;
	readonly user: User;
	readonly expiresAt?: number;
	/** Without any, it may make every call. */
	readonly accessRules?: readonly AccessRule[];
	/** Its tokens show only these. Default: those of its user. */
	readonly roles?: readonly { readonly name: string }[];
}

interface AccessRule {
	readonly service: string;
	readonly method: string;
	readonly path: string;
}

/** The message for every password that is not the current one. */
export const passwordExpiredMessage = (user: string) =>
	`The password is expired and needs to be changed for user: ${user}.`;

const refusal = (code: number, message: string) => ({
	status: code,
	json: { error: { code, message } },
});

/** What every service responds to a request without a valid token. */
export const unauthorized = refusal(401, 'The request you have made requires authentication.');

/** Returns a catalog with one public endpoint for each service type. */
export const catalogOf = (urlByType: Readonly<Record<string, string>>) =>
	Object.entries(urlByType).map(([type, url]) => ({
		type,
		endpoints: [{ interface: 'public', region: 'RegionOne', url }],
	}));

const tokenLifetimeMs = 3_600_000;
const expiryText = (ms: number | undefined) => (ms === undefined ? null : timeText(ms));
const credentialFields = ({ id, name, expiresAt }: Credential) => ({
	id,
	name,
	expires_at: expiryText(expiresAt),
});

type Handler = (user: User, request: ApiRequest, credentialId: string) => ApiResponse;

export class Keystone extends EventEmitter<{ credential: ['created' | 'deleted'] }> {
	catalog = catalogOf({});
	readonly credentials: Credential[] = [];
	readonly #users: readonly User[];
	readonly #now: () => number;
	readonly #userByToken = new Map<string, User>();
	readonly #rulesByToken = new Map<string, readonly AccessRule[]>();
	#tokenCount = 0;

	constructor(users: readonly User[], now: () => number) {
		super();
		this.#users = structuredClone(users);
		this.#now = now;
	}

	user(name: string): User {
		const user = this.#users.find((candidate) => candidate.name === name);
		if (!user) throw new Error(`Keystone has no user ${name}`);
		return user;
	}

	/** Changes a user's password, which revokes the user's tokens. */
	setPassword(name: string, password: string): void {
		this.user(name).password = password;
		for (const [token, user] of this.#userByToken)
			if (user.name === name) this.#userByToken.delete(token);
	}

	/** Tokens are numbered: `t1`, `t2` … */
	issueToken(name: string, accessRules?: readonly AccessRule[]): string {
		const token = `t${++this.#tokenCount}`;
		this.#userByToken.set(token, this.user(name));
		if (accessRules) this.#rulesByToken.set(token, accessRules);
		return token;
	}

	/** Returns the user whose valid token the request has. */
	authenticate({ headers }: Pick<ApiRequest, 'headers'>): User | undefined {
		return this.#userByToken.get(String(headers['x-auth-token']));
	}

	/** Whether the access rules of the request's token allow this call to a service. */
	allows(service: string, request: ApiRequest): boolean {
		const rules = this.#rulesByToken.get(String(request.headers['x-auth-token']));
		const matches = (rule: AccessRule) =>
			rule.service === service && findRoute({ [`${rule.method} ${rule.path}`]: rule }, request);
		return rules?.some(matches) ?? true;
	}

	handle(request: ApiRequest): ApiResponse {
		if (request.method === 'POST' && request.path === '/v3/auth/tokens') {
			const identity = valueAt(request.body, 'auth', 'identity');
			if (valueAt(identity, 'methods', 0) === 'token')
				return this.#logInByToken(valueAt(identity, 'token', 'id'));
			return valueAt(identity, 'methods', 0) === 'password'
				? this.#logInByPassword(valueAt(identity, 'password', 'user'))
				: this.#logInByCredential(valueAt(identity, 'application_credential'));
		}
		const [user, found] = [this.authenticate(request), findRoute(this.#routes, request)];
		if (!user) return unauthorized;
		return found?.route(user, request, found.ids[1] ?? '') ?? refusal(404, 'Not Found');
	}

	readonly #routes: Readonly<Record<string, Handler>> = {
		'GET /v3/auth/tokens': (user) => ({ json: { token: this.#tokenFields(user) } }),
		'GET /v3/projects': () => ({ json: { projects: [{ id: projectId, name: 'demo' }] } }),
		'GET /v3/users/*/application_credentials': (user, { query }) => {
			const found = this.credentials.filter(
				({ name, user: owner }) => owner === user && name === (query.get('name') ?? name),
			);
			return { json: { application_credentials: found.map(credentialFields) } };
		},
		'POST /v3/users/*/application_credentials': (user, { body }) => {
			const sent = (key: string) => String(valueAt(body, 'application_credential', key));
			const rules = valueAt(body, 'application_credential', 'access_rules');
			const roles = valueAt(body, 'application_credential', 'roles');
			const credential = {
				id: randomUUID(),
				name: sent('name'),
				secret: sent('secret'),
				user,
				...(Array.isArray(rules) && { accessRules: rules }),
				...(Array.isArray(roles) && { roles }),
			};
			this.credentials.push(credential);
			this.emit('credential', 'created');
			return { status: 201, json: { application_credential: credentialFields(credential) } };
		},
		'GET /v3/users/*/application_credentials/*': (_user, _request, id) =>
			this.#withCredential('id', id, (credential) => ({
				json: { application_credential: credentialFields(credential) },
			})),
		'DELETE /v3/users/*/application_credentials/*': (_user, _request, id) =>
			this.#withCredential('id', id, (credential) => {
				this.credentials.splice(this.credentials.indexOf(credential), 1);
				this.emit('credential', 'deleted');
				return { status: 204 };
			}),
	};

	#withCredential(key: 'id' | 'name', value: unknown, respond: (found: Credential) => ApiResponse) {
		const found = this.credentials.find((credential) => credential[key] === value);
		return found
			? respond(found)
			: refusal(404, `Could not find Application Credential: ${value}.`);
	}

	#logInByPassword(sent: unknown): ApiResponse {
		const name = valueAt(sent, 'id') ?? valueAt(sent, 'name');
		const user = this.#users.find((candidate) => candidate.name === name);
		if (!user) return unauthorized;
		return user.password === valueAt(sent, 'password')
			? this.#newTokenResponse(user)
			: refusal(401, passwordExpiredMessage(user.name));
	}

	#logInByToken(token: unknown): ApiResponse {
		const user = this.#userByToken.get(String(token));
		return user ? this.#newTokenResponse(user) : refusal(404, 'Failed to validate token');
	}

	#logInByCredential(sent: unknown): ApiResponse {
		const key = valueAt(sent, 'id') === undefined ? 'name' : 'id';
		return this.#withCredential(
			key,
			valueAt(sent, key),
			({ id, secret, user, accessRules, roles }) =>
				secret === valueAt(sent, 'secret')
					? this.#newTokenResponse(
							user,
							{
								application_credential: { id, access_rules: accessRules },
								...(roles && { roles }),
							},
							accessRules,
						)
					: unauthorized,
		);
	}

	#newTokenResponse(
		user: User,
		extraFields: object = {},
		accessRules?: readonly AccessRule[],
	): ApiResponse {
		return {
			status: 201,
			headers: { 'X-Subject-Token': this.issueToken(user.name, accessRules) },
			json: { token: { ...this.#tokenFields(user), ...extraFields } },
		};
	}

	#tokenFields({ name, role, furtherRoles = [], passwordExpiresAt }: User) {
		const now = this.#now();
		return {
			issued_at: `${timeText(now)}Z`,
			expires_at: `${timeText(now + tokenLifetimeMs)}Z`,
			user: { id: name, password_expires_at: expiryText(passwordExpiresAt) },
			roles: [role, ...furtherRoles].map((one) => ({ name: one })),
			catalog: this.catalog,
		};
	}
}
