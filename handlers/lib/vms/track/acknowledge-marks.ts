/** Stores an operator's statement that VMs with the mark of an interrupted migration are safe (I26). */

import type { Context } from '../../context.ts';
import { updateAnnotation } from '../../kv/store.ts';
import type { CommandRecord } from '../../model/incident.ts';
import { isHarmful, isMarkOf, type MarkedVm } from '../../model/migration.ts';
import { markedVmsOf, type VmList } from '../../model/vm-list.ts';

/** Returns the marks that the operator's next statement is about. The harmful ones come first, and alone. */
export function marksToAcknowledge(list: VmList | undefined): MarkedVm[] {
	const harmful = markedVmsOf(list).filter(isHarmful);
	return harmful.length > 0 ? harmful : markedVmsOf(list).filter((mark) => mark.needs_operator);
}

/** Ends only the marks that the operator has `seen`. Their VMs stay on the list, and may still have to be started. */
export async function acknowledgeMarks(
	host: string,
	seen: readonly MarkedVm[],
	acknowledged: CommandRecord,
	{ kv }: Pick<Context, 'kv'>,
): Promise<void> {
	const updated = (mark: MarkedVm) =>
		seen.some((one) => isMarkOf(one, mark) && one.step === mark.step)
			? { ...mark, acknowledged }
			: mark;
	await updateAnnotation(kv, 'must-run', host, (last) =>
		last?.migrations ? { ...last, migrations: last.migrations.map(updated) } : last,
	);
}
