/** Runs the stand-in for OpenStack on the bridge address of the real test hosts, until it is killed. */

import { startStandIn } from '#test/support/stand-in/openstack.ts';

// A VM on the only host would have nowhere to go, and the check of capacity would say so.
await startStandIn({ address: '10.77.0.1', port: 5000, hosts: ['h2'], servers: [] });
