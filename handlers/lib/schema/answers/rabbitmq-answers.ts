/** Parses the answers of RabbitMQ's management API. */

import * as shape from '../../base/shape.ts';
import { type Parse, parserOf } from '../parse.ts';

const parseNamedRows = parserOf(
	'rabbitmq-names',
	shape.listOf(shape.object({ name: shape.string })),
);

/** `GET /api/vhosts` and `GET /api/queues` */
export const parseNames: Parse<string[]> = (value, key) =>
	parseNamedRows(value, key).map(({ name }) => name);

/** `GET /api/queues`, with the column `vhost` */
export const parseQueues = parserOf(
	'rabbitmq-queues',
	shape.listOf(shape.object({ name: shape.string, vhost: shape.string })),
);
