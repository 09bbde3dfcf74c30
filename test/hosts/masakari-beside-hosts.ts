/** An embedded Masakari at the address where real hosts reach their bridge. It runs until it is killed. */

import { startMasakariApi } from '../harness/masakari/api.ts';

await startMasakariApi({ address: '10.77.0.1', port: 15868, hosts: ['h2'] });
