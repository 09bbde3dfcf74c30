/** The messages about VMs that were evacuated to a host in maintenance. */

import { countText, fixes, nameListText, overrideText, vmNamesText } from '#core/messages/text.ts';
import type { Override } from '#core/model/kv.ts';
import type { Finding, Parts } from '../model/finding.ts';
import { run, sentences } from './parts.ts';

export const arrivalsMessage = (
	name: string,
	said: Override | null,
	vms: readonly { readonly name: string; readonly source: string }[],
): Parts & Pick<Finding, 'fix' | 'step'> => ({
	summary: `${name} is in maintenance, and has just got ${countText(vms.length, 'evacuated VM')}`,
	evidence: sentences(
		`From ${nameListText([...new Set(vms.map(({ source }) => source))])}: ${vmNamesText(vms.map((vm) => vm.name))}`,
		said && `Maintenance by ${overrideText(said)}`,
	),
	outlook: `They go down with ${name}, and would not be evacuated again.`,
	...run(
		`tell ${said?.who ?? 'whoever works on it'} to move them away before the work goes on. To keep further VMs away`,
		fixes.disableInNova({ names: [name] }),
	),
	step: 'spare-new-vms',
	more: fixes.explain({ name }),
	details: '',
});
