/** Tests the line of `validate` about the identities of BMCs. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { summarizeIdentities } from '#cli/configure/bmc-identities.ts';

test('a BMC that does not answer is told from one that shows no identity', () => {
	const owners = new Map(Object.entries({ n1: 'n1', n2: null }));
	const { line } = summarizeIdentities(['n1', 'n2', 'n3'], owners);
	assert.match(line, /1 of 3 verified.*Not verified: n2\. No answer .*: n3$/);
});
