/** The part of a cached capacity report that an observation reads. A report without a forecast does not parse. */

import * as shape from '../../base/shape.ts';
import { parserOf } from '../parse.ts';

export const parseDownHostsForecast = parserOf(
	'down-hosts-forecast',
	shape.object({
		read_at: shape.epochMs,
		outlook: shape.object({
			down_hosts_fit: shape.optional(shape.recordOf(shape.boolean)),
			inactive_vms_by_host: shape.optional(shape.recordOf(shape.count)),
			own_disks_by_host: shape.optional(shape.recordOf(shape.count)),
		}),
	}),
);

export const parseForecastRequest = parserOf(
	'forecast-request',
	shape.object({ at: shape.epochMs, hosts: shape.listOf(shape.string) }),
);
