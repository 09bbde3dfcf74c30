/** Tests how trusted CAs and the expiry dates of certificates are read from disk. */

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { readCertificateExpiry } from '#checks/pipeline/agent-certificates.ts';
import { readPem, readTrustedCas } from '#core/io/http/certificates.ts';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { fc } from '#test/support/fast-check.ts';
import { tlsFile } from '#test/support/servers/loopback.ts';

const ca = readFileSync(tlsFile('ca.pem'), 'utf8').trim();

test("the CAs of a bundle are trusted in addition to Node's own, without duplicates", () => {
	const env = {
		SSL_CERT_FILE: tlsFile('ca.pem'),
		REQUESTS_CA_BUNDLE: tlsFile('ca.pem'),
		NODE_EXTRA_CA_CERTS: inDirectory('absent.pem'),
	};
	const trusted = readTrustedCas(['of Node'], env);
	assert.deepEqual(
		trusted.filter((pem) => pem === ca || pem === 'of Node'),
		['of Node', ca],
	);
});

test('in a directory only the certificates with hashed file names are read', () => {
	mkdirSync(inDirectory('certs'));
	for (const name of ['0123abcd.0', 'old.pem']) writeFileSync(inDirectory(`certs/${name}`), ca);
	assert.equal(readPem(inDirectory('certs')), ca);
});

/** Reads the expiry of the test CA after replacing it with these digits, YYYYMMDDhhmmss. */
function readPatchedExpiry(digits: string): Promise<number | string> {
	const der = new X509Certificate(ca).raw.toString('latin1');
	const file = inDirectory('agent.der');
	writeFileSync(file, der.replace(/(?<=\dZ..)\d{14}(?=Z)/s, digits), 'latin1');
	return readCertificateExpiry(file);
}

test("a certificate's expiry is read to the second, for any date", async () => {
	const seconds = fc.integer({ min: 0, max: Date.UTC(9999, 11, 31, 23, 59, 59) / 1000 });
	const property = fc.property(seconds, async (expirySeconds) => {
		const digits = new Date(expirySeconds * 1000).toISOString().replace(/\D/g, '').slice(0, 14);
		assert.equal(await readPatchedExpiry(digits), expirySeconds * 1000);
	});
	await fc.assert(property, { numRuns: 100 });
});

test('an expiry that is not a valid date gives an error message, never NaN (I8)', async () => {
	const property = fc.property(fc.stringMatching(/^\d{4}[2-9]\d{9}$/), async (digits) => {
		assert.equal(typeof (await readPatchedExpiry(digits)), 'string');
	});
	await fc.assert(property, { numRuns: 30 });
});
