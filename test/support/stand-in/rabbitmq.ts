/**
 * A stand-in for RabbitMQ's management API, with one user. It has the calls that hostmonitor makes, and
 * those that its login must be refused. `../contract/rabbitmq.ts` holds it against the real one.
 */

import {
	type ApiRequest,
	type ApiResponse,
	findRoute,
	type HttpServer,
	startHttpServer,
} from './http.ts';

export interface RabbitmqStandIn extends HttpServer {
	/** The names of the queues in each virtual host. At first there is only an empty `/`. */
	readonly queues: Map<string, Set<string>>;
	/** The virtual hosts in which the user has the manual's permissions. At first that is `/`. */
	readonly granted: Set<string>;
	/** With the tag `monitoring`, the user is shown all virtual hosts. `configure` is its permission in the granted ones. */
	readonly user: { tag: string; configure: RegExp };
}

const refused: ApiResponse = {
	status: 401,
	json: { error: 'not_authorised', reason: 'Access refused.' },
};
const notFound: ApiResponse = { status: 404, json: { error: 'Object Not Found' } };

/** Resolves when the API listens. Port 0 is any free port. */
export async function startRabbitmq(
	{ username, password }: { readonly username: string; readonly password: string },
	address = '127.0.0.1',
	port = 0,
): Promise<RabbitmqStandIn> {
	const queues = new Map([['/', new Set<string>()]]);
	const granted = new Set(['/']);
	const user = { tag: 'management', configure: /^compute(-alt)?\./ };
	const named = (names: Iterable<string>) => ({ json: [...names].map((name) => ({ name })) });

	function deleteQueue(vhost = '', queue = ''): ApiResponse {
		if (!queues.has(vhost)) return notFound;
		if (!granted.has(vhost)) return refused;
		if (!queues.get(vhost)?.has(queue)) return notFound;
		if (!user.configure.test(queue)) return refused;
		queues.get(vhost)?.delete(queue);
		return { status: 204 };
	}

	function declareQueue(vhost = '', queue = ''): ApiResponse {
		if (!queues.has(vhost)) return notFound;
		if (!granted.has(vhost) || !user.configure.test(queue)) return refused;
		queues.get(vhost)?.add(queue);
		return { status: 201 };
	}

	const routes: Readonly<Record<string, (...names: string[]) => ApiResponse>> = {
		'GET /api/vhosts': () => named(user.tag === 'monitoring' ? queues.keys() : granted),
		'GET /api/queues': () => ({
			json: [...granted].flatMap((vhost) =>
				[...(queues.get(vhost) ?? [])].map((name) => ({ name, vhost })),
			),
		}),
		'PUT /api/queues/*/*': declareQueue,
		'DELETE /api/queues/*/*': deleteQueue,
		'POST /api/queues/*/*/get': () => refused,
		'POST /api/exchanges/*/*/publish': () => ({
			status: 400,
			json: { error: 'bad_request', reason: '403 ACCESS_REFUSED' },
		}),
	};

	function handle(request: ApiRequest): ApiResponse {
		const found = findRoute(routes, request);
		if (!found) return notFound;
		const login = Buffer.from(`${username}:${password}`).toString('base64');
		if (request.headers.authorization !== `Basic ${login}`) return refused;
		return found.route(...found.ids.map(decodeURIComponent));
	}

	return { ...(await startHttpServer(address, port, handle)), queues, granted, user };
}
