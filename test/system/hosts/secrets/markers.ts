/** The secrets that the test plants, and the forms in which it searches for a secret. */

/** Secrets by their names. Only a name may appear in a test's output. */
export type Secrets = Readonly<Record<string, string>>;

/** No marker is a part of another one. An IPMI password has at most 20 bytes. */
export const markers = {
	ipmiPassword: 'Vq7ipmiXk2Lw9TzRb4',
	ipmiScriptPassword: 'Hn3scriptJd8PfYc6M',
	redfishPassword: 'Ug5redfishKe1NsWa7',
	snmpCommunity: 'Zt4communityBr6QmD',
	snmpAuthPassword: 'Cy9authFp3GvLh5XoS',
	snmpPrivPassword: 'Mw2privRj7AkEu8NdT',
	cephKey: 'AQBs4cephYx6HqVb1ZgOi3KtWm9PeLr5Jf7UnA==',
	webhookToken: 'Di8webhookSa4TcXq2',
	apprisePassword: 'Lo6appriseGz5BwHy3',
	adminPassword: 'Rf1adminNv9UjCk7Ep',
	novaRabbitPassword: 'Ta4novaBm7XcRe2Ky5',
	vaultPassword: 'Ek3vaultQh8MxZs6Wi',
} as const;

/** The name of the failed host's VM. Controllers and receivers may know it, but no compute host. */
export const vmName = 'payroll-of-acme';

/**
 * Returns a secret and its three spellings inside a longer base64 text, which depend on its offset.
 * Their last characters are left out, because they depend on what follows the secret.
 */
export const spellingsOf = (secret: string): string[] => [
	secret,
	...[0, 1, 2].map((offset) => btoa(secret.slice(offset)).slice(0, -4)),
];

/** Returns the names of the secrets in a text, also if a line break divides one. */
export function secretsIn(text: string, secrets: Secrets): string[] {
	const joined = text.replaceAll(/\s|\\n/g, '');
	return Object.entries(secrets)
		.filter(([, secret]) => spellingsOf(secret).some((spelling) => joined.includes(spelling)))
		.map(([name]) => name);
}
