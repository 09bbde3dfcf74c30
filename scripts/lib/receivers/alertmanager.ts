/** The event program `alertmanager`: posts the event as an alert, and resolves earlier ones. */

import { UsageError } from '#core/base/errors.ts';
import { alertName, alertOf, decideAlerts, type Labels, ownLabels } from './alerts.ts';
import { type HttpResult, isSuccess, postJson, requestEachUrl, requireSuccess } from './curl.ts';
import type { Receiver } from './receiver.ts';
import { parseAlerts, parseEvent } from './schemas.ts';

/** In seconds, for each Alertmanager. */
const timeouts = { connect: 4, total: 8 };

/**
 * The GETs run one after the other. This is enough if one Alertmanager hangs, or two are unreachable. However
 * many hang, it leaves the POST its time within `eventLimits.programTimeoutMs`.
 */
const maxListingMs = 9500;

function parseLabels(args: readonly string[]): Labels {
	return Object.fromEntries(
		args.map((arg) => {
			const [, name, value] = /^([a-zA-Z_]\w*)=([^"\\\p{Cc}]+)$/u.exec(arg) ?? [];
			if (name === undefined || value === undefined)
				throw new UsageError(`"${arg}": expected a label such as cloud=prod`);
			if (ownLabels.includes(name))
				throw new UsageError(`"${arg}": hostmonitor sets the label ${name}. Use another name`);
			return [name, value];
		}),
	);
}

export const alertmanager: Receiver = {
	usage: 'FILE [LABEL=VALUE...]',
	async deliver(delivery) {
		const { file } = delivery;
		const labels = parseLabels(delivery.args);
		const event = parseEvent(await delivery.readStdin());
		const filters = Object.entries({ ...labels, alertname: alertName }).flatMap(([name, value]) => [
			'--data-urlencode',
			`filter=${name}="${value}"`,
		]);
		// The alert is posted even if the GET fails. The error is thrown later, so the event is sent
		// again: it may be an all-clear, and Alertmanager ignores a repeat.
		const errors: unknown[] = [];
		const listing = { args: ['--get', ...filters], timeouts, maxMs: maxListingMs };
		const listed = await requestEachUrl(file, listing).catch((error: unknown): HttpResult => {
			errors.push(error);
			return { exitCode: 0, answers: [] };
		});
		const bodies = listed.answers.flatMap(({ status, body }) => (isSuccess(status) ? body : []));
		const firing = [...bodies, ...(listed.unended ? [listed.unended] : [])].flatMap((body) => {
			try {
				return parseAlerts(body);
			} catch (error) {
				errors.push(error);
				return [];
			}
		});
		const now = Date.now();
		const alerts = decideAlerts(alertOf(event, delivery, labels, now), firing, now);
		requireSuccess(await postJson(file, JSON.stringify(alerts), timeouts), file);
		if (errors.length > 0 || !listed.answers.every(({ status }) => isSuccess(status)))
			delivery.warn('the alert was posted, but the GET of the alerts to resolve has failed.');
		requireSuccess(listed, file);
		if (errors.length > 0) throw errors[0];
	},
};
