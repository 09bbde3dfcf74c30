/** `hostmonitor return --dry-run`: says what the command would do first with each host. It only reads. */

import { InputError } from '#core/base/errors.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { nameListText, networksText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { missingNetworksOf, type World } from '#core/model/world.ts';
import type { Result } from '../../cli/command.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { oldDisksText } from './disks.ts';
import { type PowerStep, takePowerStep } from './power.ts';
import { isAcceptedByYes, keptQueueWarning } from './queue.ts';

const stepTexts: Readonly<Record<PowerStep['kind'], string>> = {
	needless: 'is up, and would be returned to service if Nova and Masakari allow that.',
	switched: 'would be switched on.',
	'is-on': 'has power, so the command would wait for its boot.',
	'outlet-is-on': 'has power at its outlet, so the command would wait for its BMC.',
	'needs-consent': 'hangs or is blocked in Ceph, and would be power-cycled without a shutdown.',
	'deletes-disks': 'would be started only with your consent, because',
	'keeps-queue': 'would be switched on only if you agree:',
	wait: 'would have to wait:',
	refuse: 'would be refused:',
};

export async function previewReturn(
	hosts: readonly string[],
	world: World,
	operator: OperatorContext,
	{ powersOn, yes }: { readonly powersOn: boolean; readonly yes: boolean },
): Promise<Result> {
	const readStep = async (host: string): Promise<PowerStep> => {
		if (powersOn)
			return takePowerStep(host, world, operator, {
				mayPowerCycle: false,
				mayKeep: (queue) => isAcceptedByYes(queue, { yes }),
				mayDeleteDisks: false,
				isDryRun: true,
				starting: new Map(),
			});
		const facts = evaluateHost(host, world);
		if (facts.verdict !== 'none') return { kind: 'refuse', why: 'it is not back.' };
		const missing = missingNetworksOf(facts, world);
		return missing.length > 0
			? { kind: 'wait', why: `it is not up on ${networksText(missing)}.` }
			: { kind: 'needless' };
	};
	const steps = await mapWithLimit(hosts, maxParallelRequests, async (host) => ({
		host,
		...(await readStep(host)),
	}));
	const output = steps.map((step) => {
		if ('disks' in step) return `${step.host} ${stepTexts[step.kind]} ${oldDisksText(step.disks)}`;
		const why = 'queue' in step ? keptQueueWarning(step.queue) : 'why' in step && step.why;
		return `${step.host} ${stepTexts[step.kind]}${why ? ` ${why}` : ''}`;
	});
	const refused = steps.filter(({ kind }) => kind === 'refuse').map(({ host }) => host);
	return refused.length === 0
		? { output }
		: { output, error: new InputError(`would be refused: ${nameListText(refused)}`) };
}
