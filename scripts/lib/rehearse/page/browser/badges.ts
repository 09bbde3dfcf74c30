/** The labels of a failure's result. Only the fate of the VMs can look like a success. */

import { badge } from '../../../page/browser/labels.ts';
import type { VmOutcome } from '../../vm-outcome.ts';

export const vmBadge = ({ kind, text }: VmOutcome) => badge({ kind: `vms-${kind}`, text });

/** A notification gets no tick, because the VMs may stay down all the same. */
export const hostBadge = ({ kind, text }: { readonly kind: string; readonly text: string }) =>
	badge({ kind: kind === 'reported' ? 'notified' : kind, text });
