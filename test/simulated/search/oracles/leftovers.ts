/** The oracle `leftover`: a block, a flag or a power-off of ours stays, and nothing names it. */

import type { Finding } from '#checks/model/finding.ts';
import type { World } from '../world/world.ts';
import type { Harm, Verdicts } from './verdicts.ts';

function judge(world: World, verdicts: Verdicts, host: string, reason: string, harm?: Harm): void {
	const { history } = world;
	const leftovers = {
		block: history('blocked', host).isTrue,
		'forced-down': history('forced-down', host).isTrue,
		'power-off':
			history('off', host).isTrue &&
			history('off', host).beganAt === history('power-off', host).beganAt,
	};
	const [leftover] = Object.entries(leftovers).find(([, isLeft]) => isLeft) ?? [];
	if (leftover === undefined || (leftover !== 'block' && history('scrapped', host).isTrue)) return;
	verdicts.judge(harm ?? `leftover/${leftover}`, `${host} keeps its ${leftover} ${reason}`, {
		'disabled-by-an-operator': () =>
			leftover === 'forced-down' && history('disabled-by-hand', host).was(),
	});
}

export function judgeFindings(
	world: World,
	verdicts: Verdicts,
	findings: readonly Finding[],
): void {
	for (const host of world.hosts)
		if (!findings.some((found) => found.host === host))
			judge(world, verdicts, host, 'without a finding');
}

/** The host is healthy, has rebooted if it had to, and `hostmonitor return` has been run. */
export const judgeReturn = (world: World, verdicts: Verdicts, host: string): void =>
	judge(world, verdicts, host, 'after hostmonitor return', 'leftover/after-return');
