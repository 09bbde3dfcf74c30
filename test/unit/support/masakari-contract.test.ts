/** Runs the contract tests against the embedded Masakari, as release 14 and as release 22. */

import { describeContract } from '#test/support/contract/contract.ts';
import { startEmbeddedContractServer } from '#test/support/contract/embedded.ts';
import { registerEngineTests } from '#test/support/contract/engine.ts';
import { registerRequestTests } from '#test/support/contract/requests.ts';

const uwsgi = { release: 22, withoutDate: true, postDelayMs: 1 } as const;
for (const [name, flavour] of [['14', {}] as const, ['22 behind uWSGI', uwsgi] as const]) {
	const start = () => startEmbeddedContractServer(flavour);
	describeContract(
		`the embedded Masakari ${name}`,
		start,
		registerRequestTests,
		registerEngineTests,
	);
}
