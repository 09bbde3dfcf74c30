import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import fc from 'fast-check';
import { readAuthorities, readEnd, readPem } from '../../../handlers/lib/io/certificates.ts';
import { inDirectory } from '../../fixtures/samples/config.ts';
import { tlsFile } from '../../fixtures/servers/loopback.ts';

const ca = readFileSync(tlsFile('ca.pem'), 'utf8').trim();

test("the authorities of a bundle are trusted with Node's own, each once", () => {
	const env = {
		SSL_CERT_FILE: tlsFile('ca.pem'),
		REQUESTS_CA_BUNDLE: tlsFile('ca.pem'),
		NODE_EXTRA_CA_CERTS: inDirectory('absent.pem'),
	};
	const trusted = readAuthorities(['of Node'], env);
	assert.deepEqual(
		trusted.filter((pem) => pem === ca || pem === 'of Node'),
		['of Node', ca],
	);
});

test('in a folder only the certificates with hashed names count', () => {
	mkdirSync(inDirectory('certs'));
	for (const name of ['0123abcd.0', 'old.pem']) writeFileSync(inDirectory(`certs/${name}`), ca);
	assert.equal(readPem(inDirectory('certs')), ca);
});

/** The end that is read of the test CA with these digits, YYYYMMDDhhmmss, in place of its own end. */
function readEndOf(digits: string): Promise<number | string> {
	const der = new X509Certificate(ca).raw.toString('latin1');
	const file = inDirectory('agent.der');
	writeFileSync(file, der.replace(/(?<=\dZ..)\d{14}(?=Z)/s, digits), 'latin1');
	return readEnd(file);
}

test("a certificate's end is read to the second, on any day", async () => {
	const seconds = fc.integer({ min: 0, max: Date.UTC(9999, 11, 31, 23, 59, 59) / 1000 });
	const property = fc.asyncProperty(seconds, async (end) => {
		const digits = new Date(end * 1000).toISOString().replace(/\D/g, '').slice(0, 14);
		assert.equal(await readEndOf(digits), end * 1000);
	});
	await fc.assert(property, { seed: 1, numRuns: 100 });
});

test('an end that is no date is a reason, never NaN (I8)', async () => {
	const property = fc.asyncProperty(fc.stringMatching(/^\d{4}[2-9]\d{9}$/), async (digits) => {
		assert.equal(typeof (await readEndOf(digits)), 'string');
	});
	await fc.assert(property, { seed: 1, numRuns: 30 });
});
