/**
 * Runs all tests on real OpenStack services in one process, so that they share one stack. The tests
 * with VMs come first.
 */

import './dead-host.ts';
import './vms.test.ts';
import './nova.test.ts';
import './availability.test.ts';
import './projects.test.ts';
import './token-login.test.ts';
import './nova-contract.test.ts';
import './client.test.ts';
import './contract.test.ts';
import './rabbitmq-contract.test.ts';
// Last, because it gives the administrator another role.
import './dedicated-role.test.ts';
