/** Every test on real OpenStack services, in one process: they share one running stack. VMs come first. */
import './dead-host.ts';
import './vms.test.ts';
import './nova.test.ts';
import './client.test.ts';
import './contract.test.ts';
