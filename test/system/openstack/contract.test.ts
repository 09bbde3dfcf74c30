/** Runs the Masakari contract tests against the real Masakari. */

import { describeContract } from '#test/support/contract/contract.ts';
import { registerEngineTests } from '#test/support/contract/engine.ts';
import { openRealContractServer } from '#test/support/contract/openstack.ts';
import { registerRequestTests } from '#test/support/contract/requests.ts';

describeContract(
	'the real Masakari',
	openRealContractServer,
	registerRequestTests,
	registerEngineTests,
);
