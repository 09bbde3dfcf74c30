/** Runs the Masakari contract tests against the real Masakari. */

import { describeContract } from '../contract/contract.ts';
import { registerEngineTests } from '../contract/engine.ts';
import { openRealContractServer } from '../contract/openstack.ts';
import { registerRequestTests } from '../contract/requests.ts';

describeContract(
	'the real Masakari',
	openRealContractServer,
	registerRequestTests,
	registerEngineTests,
);
