/** The advice that several holds share, such as when `recover` is safe. */

import type { HeldHostFacts } from '../model/finding.ts';
import { reasons } from './reasons.ts';
import { diskLossNote, evacuateByHandText, fixes, type Message, networksText } from './text.ts';

/**
 * The facts about a held host that its remedy depends on. `only`: it is partly reachable, and these
 * are the networks on which it is not up. `gone`: `forget` would accept it. `answers`: something
 * answers at its address. `dead` is false if it has not really failed.
 */
export type HeldHost = Pick<HeldHostFacts, 'name' | 'only' | 'gone' | 'answers' | 'blockable'> & {
	dead?: boolean;
};

export const advice = (text: string): Message => ({ fix: null, text });

/** Advice that ends with a command. The last sentence of `lead` is the command's condition. */
export const command = (lead: string, fix: string): Message => ({
	fix,
	text: `${lead}, run: ${fix}`,
});

/** Whether the host is up on all networks, so that its hold is only a forecast. */
export const isHealthy = ({ dead, only }: HeldHost): boolean =>
	dead === false || (only !== undefined && Object.keys(only).length === 0);

export const noTimeout = 'This hold has no timeout.';

/** Warns of a hold that ends by itself. `end` is a clause that says when. */
export const holdEndText = (end: string, { name }: HeldHost): string =>
	`${end}. If ${name} still counts as failed then, it may be powered off or evacuated, even if running. To prevent that, use hostmonitor maintenance.`;

/** Warns that the recovery may begin as soon as the hold ends. `when` is a clause for that end. */
export const releaseWarning = (when: string, host: HeldHost): string =>
	isHealthy(host)
		? ''
		: `${when}, ${host.name} may be powered off or evacuated at once, even if running. `;

/** The old VMs of an evacuated host would write to their disks as soon as its network is back. */
export const repairWithPowerOffWarning = (what: string): string =>
	`Repair ${what}, but if another host there was evacuated and still runs, power that one off first.`;

export const repairText = ({ only = {} }: HeldHost): string =>
	repairWithPowerOffWarning(networksText(Object.keys(only)));

/** The usual condition of `recover`. Starting the host instead keeps its local disks. */
export const ifItStaysOff = ({ name }: HeldHost): string =>
	`If ${name} is off, try to start it. Only if it is powered off and will stay off`;

/**
 * Advises `recover` after `lead`, unless the host may be running: its VMs would then run twice.
 * A partly reachable host should get its networks back, or else be powered off first; `proviso` is
 * a further condition for that. `ifPartlyReachable` replaces this advice. `end` says whether the
 * hold ends by itself, and comes first because a long text is cut. `note` follows the condition.
 */
export function recoverRemedy(
	host: HeldHost,
	lead: string,
	{
		end = noTimeout,
		fix = fixes.recover(host),
		ifPartlyReachable = '',
		note = diskLossNote,
		proviso = '',
	} = {},
): Message {
	const { name, only, answers, gone } = host;
	if (isHealthy(host)) return advice('An operator would have to decide.');
	if (only) {
		// A power-off alone may not end the hold. `fix` stays null, because the host is still running.
		const lastResort = `Only if the network cannot be repaired${proviso}, power ${name} off and, once it is off${note}, run: ${fixes.recover(host)}`;
		return advice(`${end} ${ifPartlyReachable || `${repairText(host)} ${lastResort}`}`);
	}
	if (!answers) return command(`${end} ${lead}${note}`, fix);
	const inUse = `${end} Its address still answers: either it was renamed, or it is down and another machine has the address (see address-taken in the runbook).`;
	return gone
		? command(`${inUse} Only if it was renamed or has no VMs left`, fixes.forget(host))
		: advice(`${inUse} Look for that address in consul members.`);
}

/**
 * The remedy for a host whose BMC may be another host's. `check` is the opening text, on what to
 * verify. It also suits a partly reachable host, which is fenced first.
 */
export function bmcRemedy(check: string, end: string, host: HeldHost): Message {
	if (isHealthy(host)) return advice(check);
	const lead = `${host.name} may be running: check its console. Only if it has really failed, all controllers have the right BMC, and you accept a power-off`;
	return host.only
		? command(`${check} ${end} ${lead}${diskLossNote}`, fixes.recover(host))
		: recoverRemedy(host, lead, { end: `${check} ${end}` });
}

const wrongBmcText =
	'fencing.yaml names the wrong BMC and another host lost its power: check that, and correct the file on every controller.';

/**
 * Warns that a power-off may have gone to the wrong BMC. `doubt` is the cause of the `power` hold.
 * Only `reasons.bmcOnAgain` implies that a power-off was sent.
 */
export const wrongBmcWarning = (doubt: string): string =>
	doubt === reasons.bmcOnAgain
		? `hostmonitor had sent it a power-off. Either somebody has started it since, or ${wrongBmcText}`
		: `hostmonitor may have sent it a power-off. Perhaps ${wrongBmcText}`;

/** The remedy for a host's name. Its agents can be reconfigured only while it is running. */
export const renameRemedy = (rename: string, host: HeldHost): Message =>
	advice(
		isHealthy(host) || host.only
			? rename
			: `${evacuateByHandText(host.name)} Once it runs again: ${rename}`,
	);

export const diskLossRemedy = (end: string, host: HeldHost): Message =>
	recoverRemedy(
		host,
		'Repair the host to keep the data. Only if it is powered off and you accept losing the data',
		{ end, note: '', proviso: ' and you accept losing the data' },
	);
