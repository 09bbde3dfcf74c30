/** Runs an embedded Masakari on the bridge address of the real test hosts, until it is killed. */

import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

await startMasakariApi({ address: '10.77.0.1', port: 15868, hosts: ['h2'] });
