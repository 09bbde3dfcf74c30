/** The stored form of the BMC faults that a controller has found, in KV `bmcs/<controller>`. */

import type { BmcFault, BmcFaults } from '../../../model/kv.ts';
import * as shape from '../../../shape.ts';
import { type Codec, keepingUnknown, mapValues, restoringUnknown } from './codec.ts';

export type StoredBmcFaults = shape.TypeOf<typeof bmcFaultsShape>;
const bmcFaultsShape = shape.kvValue({ faults: shape.recordOf(shape.text) });

/** Compat 0.2.0: that release writes and compares exactly these bytes. */
const foreignText = "its BMC says off, but it is up: it is another host's BMC";

const decodeFault = (error: string): BmcFault =>
	error === foreignText ? { kind: 'foreign' } : { kind: 'unusable', error };
const encodeFault = (fault: BmcFault) => (fault.kind === 'foreign' ? foreignText : fault.error);

export const bmcFaultsCodec: Codec<StoredBmcFaults, BmcFaults> = {
	shape: bmcFaultsShape,
	decode: (stored) =>
		keepingUnknown(stored, bmcFaultsShape, { faults: mapValues(stored.faults, decodeFault) }),
	encode: (plain) =>
		restoringUnknown(plain, { version: 1, faults: mapValues(plain.faults, encodeFault) }),
};
