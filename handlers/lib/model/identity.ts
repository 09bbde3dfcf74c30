/**
 * Compares what a BMC reports about its machine with the `identity` of each host in the fencing file.
 * A wrong match stops a recovery, so a value counts only if it can belong to one machine.
 */

/** A host's system UUID and serial number, as its firmware has them. */
export interface Identity {
	readonly uuid?: string | undefined;
	readonly serial?: string | undefined;
}

/** What a BMC reports. Vendors differ in the field that has the system's serial number. */
export interface ReportedIdentity {
	readonly uuid?: string | undefined;
	readonly serials: readonly string[];
}

/** By host: the host whose identity its BMC has, or null. A BMC that did not answer is absent. */
export type BmcOwners = ReadonlyMap<string, string | null>;

/** What vendors leave in these fields, without spaces and punctuation. */
const placeholders = [
	/^(.)?\1*$|^0?12345678|^(03000200040005000006|00020003000400050006)000700080009$/,
	/^(tobefilled|default|not(specified|applicable|available|settable|present)|(system|chassis)?serial)/,
	/^(na|none|null|oem|empty|invalid|unknown)$/,
];

function normalize(text = ''): string | undefined {
	const value = text.toLowerCase().replaceAll(/[^a-z\d]/g, '');
	return placeholders.some((pattern) => pattern.test(value)) ? undefined : value;
}

/** Returns the identities without placeholders, and without values that several hosts have. */
export function distinctIdentities(all: ReadonlyMap<string, Identity>): Map<string, Identity> {
	const keeperOf = (field: keyof Identity) => {
		const counts = new Map<string | undefined, number>();
		for (const value of [...all.values()].map((identity) => normalize(identity[field])))
			counts.set(value, (counts.get(value) ?? 0) + 1);
		return (text?: string) => (counts.get(normalize(text)) === 1 ? normalize(text) : undefined);
	};
	const [keepUuid, keepSerial] = [keeperOf('uuid'), keeperOf('serial')];
	return new Map(
		[...all].flatMap(([host, given]): [string, Identity][] => {
			const [uuid, serial] = [keepUuid(given.uuid), keepSerial(given.serial)];
			return uuid || serial ? [[host, { uuid, serial }]] : [];
		}),
	);
}

const reverseBytes = (hex: string) => (hex.match(/../g) ?? []).reverse().join('');

/** SMBIOS stores the first three fields of a UUID with their low byte first. */
const swapFields = (hex: string) =>
	hex.replace(/^(.{8})(.{4})(.{4})/, (_, ...fields) =>
		fields.slice(0, 3).map(reverseBytes).join(''),
	);

/** IPMI prescribes all 16 bytes in reverse, but many BMCs send them as SMBIOS or RFC 4122 does. */
export function hasSameUuid(reported: ReportedIdentity, { uuid }: Identity): boolean {
	const hex = normalize(reported.uuid);
	if (!uuid || !hex) return false;
	return [hex, reverseBytes(hex)].some((order) => order === uuid || swapFields(order) === uuid);
}

export const hasSameSerial = ({ serials }: ReportedIdentity, { serial }: Identity): boolean =>
	serial !== undefined && serials.some((text) => normalize(text) === serial);

/**
 * Returns the host that the BMC of `host` belongs to, or null if it is nobody's. The UUID decides
 * first. Another host's serial number counts only if `host` has one too: they may share a chassis.
 */
export function ownerOfBmc(
	host: string,
	reported: ReportedIdentity,
	identities: ReadonlyMap<string, Identity>,
): string | null {
	const own = identities.get(host) ?? {};
	const firstWith = (matches: typeof hasSameUuid) =>
		matches(reported, own) ? host : [...identities].find(([, one]) => matches(reported, one))?.[0];
	return firstWith(hasSameUuid) ?? (own.serial && firstWith(hasSameSerial)) ?? null;
}
