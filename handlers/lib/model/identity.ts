/**
 * Compares the UUID and serial numbers that a BMC reports with the `identity` of each host in the
 * fencing file, to find an entry that names another machine's BMC. A wrong match stops a recovery,
 * so a value counts only if it can belong to just one host.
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

/**
 * The owner of a BMC that is neither its host's nor any other host's in the fencing file. It is stored
 * and printed in place of a host's name, so every release that knows owners refuses that BMC.
 */
export const unknownMachine = 'an unknown machine';

/**
 * By host: the host whose identity its BMC has, `unknownMachine`, or null if the BMC has proven
 * nothing. A BMC that did not answer is absent.
 */
export type BmcOwners = ReadonlyMap<string, string | null>;

/** What vendors leave in these fields, without spaces and punctuation. */
const placeholders = [
	/^(.)?\1*$|^0?12345678|^(03000200040005000006|00020003000400050006)000700080009$/,
	/^(tobefilled|default|not(specified|applicable|available|settable|present)|(system|chassis)?serial)/,
	/^(na|none|null|oem|empty|invalid|unknown)$/,
	// UUIDs of all boards of a model, the last two of Dell's without a service tag.
	/^(0{31}1|(01){16}|f[ef]f{30}|10000000000080000040000000000000|1{8}2{4}3{4}4{4}5{12})$/,
	/^(4c4c454400002010|44454c4c00001020)802080c04f202020$/,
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

/**
 * Returns the UUIDs that a BMC may mean, or none for a placeholder. IPMI prescribes all 16 bytes in
 * reverse, but many BMCs send them as SMBIOS or RFC 4122 does.
 */
function uuidReadings({ uuid }: Pick<Identity, 'uuid'>): string[] {
	const hex = normalize(uuid) ?? '';
	const readings = [hex, reverseBytes(hex)].flatMap((order) => [order, swapFields(order)]);
	return /^[\da-f]{32}$/.test(hex) && readings.every((one) => normalize(one)) ? readings : [];
}

export const hasSameUuid = (reported: ReportedIdentity, { uuid }: Identity): boolean =>
	uuid !== undefined && uuidReadings(reported).includes(uuid);

export const hasSameSerial = ({ serials }: ReportedIdentity, { serial }: Identity): boolean =>
	serial !== undefined && serials.some((text) => normalize(text) === serial);

/**
 * Returns the host to which the BMC in the entry of `host` really belongs, `unknownMachine`, or null
 * if nothing is proven. The UUID decides first. Another host's serial number counts only if `host` has
 * a serial number too, because the two may share a chassis.
 */
export function ownerOfBmc(
	host: string,
	reported: ReportedIdentity,
	identities: ReadonlyMap<string, Identity>,
): string | null {
	const expected = identities.get(host) ?? {};
	const firstWith = (matches: typeof hasSameUuid) =>
		matches(reported, expected)
			? host
			: [...identities].find(([, one]) => matches(reported, one))?.[0];
	const owner = firstWith(hasSameUuid) ?? (expected.serial && firstWith(hasSameSerial)) ?? null;
	if (owner === null) return differsInBoth(reported, expected) ? unknownMachine : null;
	return owner === host && contradicts(host, reported, identities) ? null : owner;
}

/**
 * Whether a BMC shows both another UUID and another serial number than the expected ones, none of which
 * is a placeholder. One of them is not enough: some BMCs have a GUID of their own, and some show the
 * serial number of another part. Only the first field must have a serial number, because a later one
 * may name the model.
 */
function differsInBoth(reported: ReportedIdentity, expected: Identity): boolean {
	const hasUuids = [reported, expected].every((one) => uuidReadings(one).length > 0);
	const hasSerials = expected.serial !== undefined && normalize(reported.serials[0]) !== undefined;
	const hasMatch = hasSameUuid(reported, expected) || hasSameSerial(reported, expected);
	return hasUuids && hasSerials && !hasMatch;
}

/**
 * Whether a BMC shows another UUID than that of `host`, or another host's serial number. A value
 * that matches is then no proof: the sleds of a chassis can share one, and not all are monitored.
 * An unknown serial number means nothing, because vendors differ in which part's they show.
 */
export function contradicts(
	host: string,
	reported: ReportedIdentity,
	identities: ReadonlyMap<string, Identity>,
): boolean {
	const expected = identities.get(host) ?? {};
	if (expected.uuid && uuidReadings(reported).length > 0 && !hasSameUuid(reported, expected))
		return true;
	if (!expected.serial || hasSameSerial(reported, expected)) return false;
	return [...identities.values()].some((other) => hasSameSerial(reported, other));
}
