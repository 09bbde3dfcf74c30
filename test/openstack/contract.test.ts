/** Runs the Masakari contract tests against the real Masakari. */

import { describeContract } from '../contract/contract.ts';
import { testEngine } from '../contract/engine.ts';
import { openContractServer } from '../contract/openstack.ts';
import { testRequests } from '../contract/requests.ts';

describeContract('the real Masakari', openContractServer, testRequests, testEngine);
