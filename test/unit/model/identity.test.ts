/** Tests whose BMC it is, for what vendors put into their UUIDs and serial numbers. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	distinctIdentities,
	type Identity,
	ownerOfBmc,
	unknownMachine,
} from '#core/model/identity.ts';

const [uuid1, uuid2, uuid3] = [1, 2, 3].map((n) => `4c4c4544-0042-3510-8052-b4c04f4d4e3${n}`);
const n1 = { uuid: uuid1, serial: 'B5RMN31' };
const n2 = { uuid: uuid2, serial: 'B5RMN32' };
const stranger = { uuid: uuid3, serial: 'NEW1' };
const amiUuid = '03000200-0400-0500-0006-000700080009';

/** The identities of n1 and n2, what the BMC of n1 reports, and its owner. */
const rows: Record<string, [Identity, Identity, Identity, string | null]> = {
	'its own UUID in capitals': [n1, n2, { uuid: uuid1?.toUpperCase() }, 'n1'],
	"the other's UUID in the order of IPMI": [
		n1,
		n2,
		{ uuid: '32 4e 4d 4f c0 b4 52 80 10 35 42 00\n 44 45 4c 4c' },
		'n2',
	],
	"the other's UUID in the order of SMBIOS": [
		n1,
		n2,
		{ uuid: '44454c4c420010358052b4c04f4d4e32' },
		'n2',
	],
	"the other's UUID, with no identity of its own": [{}, n2, n2, 'n2'],
	"the other's UUID and its own serial number": [n1, n2, { ...n1, uuid: uuid2 }, 'n2'],
	"nobody's UUID and its own serial number, as a sled of its chassis does": [
		n1,
		n2,
		{ ...n1, uuid: uuid3 },
		null,
	],
	'a placeholder and its own serial number': [n1, n2, { uuid: amiUuid, serial: ' b5rmn31 ' }, 'n1'],
	'a placeholder in the order of IPMI and its own serial number': [
		n1,
		n2,
		{ ...n1, uuid: '09000800070006000005000400020003' },
		'n1',
	],
	'a UUID and the serial number that is all it has': [{ serial: n1.serial }, n2, n1, 'n1'],
	"its own UUID and the other's serial number": [n1, n2, { ...n2, uuid: uuid1 }, null],
	"its own UUID and nobody's serial number": [n1, n2, { uuid: uuid1, serial: 'BOARD7' }, 'n1'],
	"nobody's UUID and the other's serial number": [n1, n2, { ...n2, uuid: uuid3 }, 'n2'],
	"nobody's identity, as after a new mainboard": [n1, n2, stranger, unknownMachine],
	"nobody's UUID and no serial number": [n1, n2, { uuid: uuid3 }, null],
	"nobody's UUID and a placeholder": [n1, n2, { ...stranger, serial: 'Default string' }, null],
	"a placeholder and nobody's serial number": [n1, n2, { ...stranger, uuid: amiUuid }, null],
	"its own UUID in the order of IPMI and nobody's serial number": [
		n1,
		n2,
		{ ...stranger, uuid: '314e4d4fc0b452801035420044454c4c' },
		'n1',
	],
	"its own UUID in the order of SMBIOS and nobody's serial number": [
		n1,
		n2,
		{ ...stranger, uuid: '44454c4c420010358052b4c04f4d4e31' },
		'n1',
	],
	"nobody's identity, with only a UUID recorded": [{ uuid: uuid1 }, n2, stranger, null],
	"nobody's identity, with a placeholder recorded as the serial number": [
		{ ...n1, serial: '0123456789' },
		n2,
		stranger,
		null,
	],
	"nobody's identity, with a reversed placeholder recorded as the UUID": [
		{ ...n1, uuid: '09000800-0700-0600-0005-000400020003' },
		n2,
		stranger,
		null,
	],
	nothing: [n1, n2, {}, null],
	'a UUID that both hosts have': [{ uuid: uuid2 }, { uuid: uuid2 }, { uuid: uuid2 }, null],
	'the serial number of their chassis': [
		{ ...n1, serial: 'C1' },
		{ ...n2, serial: 'c1' },
		{ serial: 'C1' },
		null,
	],
	"the other's serial number, with none of its own": [
		{ uuid: uuid1 },
		n2,
		{ serial: n2.serial },
		null,
	],
};
for (const uuid of [
	amiUuid,
	'00000000-0000-0000-0000-000000000000',
	'F'.repeat(32),
	'Not Settable',
	'4c4c4544-0000-2010-8020-80c04f202020',
])
	rows[`the placeholder ${uuid}`] = [n1, { uuid }, { uuid }, null];
for (const serial of [
	'',
	'0123456789',
	'To Be Filled By O.E.M.',
	'Default string',
	'N/A',
	'System Serial Number',
])
	rows[`the placeholder "${serial}"`] = [n1, { serial }, { serial }, null];

for (const [title, [first, second, { uuid, serial }, owner]] of Object.entries(rows)) {
	test(`a BMC of n1 that reports ${title} belongs to ${owner ?? 'nobody'}`, () => {
		const identities = distinctIdentities(new Map(Object.entries({ n1: first, n2: second })));
		const reported = { uuid, serials: serial === undefined ? [] : [serial] };
		assert.equal(ownerOfBmc('n1', reported, identities), owner);
	});
}

test("a model's number beside a placeholder is no serial number that makes a BMC foreign", () => {
	const identities = distinctIdentities(new Map([['n1', n1]]));
	assert.equal(ownerOfBmc('n1', { uuid: uuid3, serials: ['', '867959-B21'] }, identities), null);
});
