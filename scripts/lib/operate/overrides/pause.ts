/** `hostmonitor pause` and `hostmonitor resume`: hold all recoveries, and release them again. */

import { InputError, UsageError } from '#core/base/errors.ts';
import { readStored } from '#core/kv/store.ts';
import { overrideText } from '#core/messages/text.ts';
import type { Override, Pauses } from '#core/model/kv.ts';
import { pauseNameOf } from '#core/model/names.ts';
import { isInForce } from '#core/model/world.ts';
import { parsePauses } from '#core/schema/kv/stored.ts';
import { type Call, defineCommand, type Result } from '../../cli/command.ts';
import { updateKvValue, writePauseOrMaintenance } from '../../cli/operator.ts';
import { type Arguments, type Options, reasonOption, rejectArguments } from '../../cli/options.ts';
import {
	createOverride,
	operatorUserName,
	parseDurationOption,
	parseRequiredReason,
} from '../../cli/override-arguments.ts';
import { untilText } from '../../cli/tables.ts';
import { outageLines, remainingOutageLines } from './effects.ts';
import { releaseHoldIfConfirmed, releaseOptions } from './release.ts';

type PausesByName = Readonly<Record<string, Override>>;

function activePauses(pauses: Pauses | null, now: number): PausesByName {
	const all = Object.entries(pauses?.pauses ?? {});
	return Object.fromEntries(all.filter(([, pause]) => isInForce(pause, now)));
}

const pauseLines = (prefix: string, pauses: PausesByName) =>
	Object.entries(pauses).map(([name, pause]) => `${prefix}${name}, by ${overrideText(pause)}`);

const pauseOptions = {
	reason: reasonOption,
	name: { value: 'NAME', help: 'the name of the pause. Default: your user name' },
	for: { value: 'DURATION', help: 'such as 30m or 2h. Default: until resume' },
} as const satisfies Options;

async function runPause(call: Call, { values }: Arguments<typeof pauseOptions>): Promise<Result> {
	const name = values.name ?? pauseNameOf(operatorUserName(call.env));
	if (name !== pauseNameOf(name)) {
		throw new UsageError(`--name ${name}: expected up to 64 letters, digits, . _ -`);
	}
	const why = parseRequiredReason(values.reason);
	const durationMs = parseDurationOption(values.for);
	const operator = await call.open(call, { ...values, needsOnlyKv: true });
	const override = createOverride(operator, call.env, why, durationMs);
	let existing: PausesByName = {};
	await writePauseOrMaintenance<Pauses>(operator, 'paused', parsePauses, (pauses) => {
		existing = activePauses(pauses, override.at);
		return { version: 1, pauses: { ...existing, [name]: override } };
	});
	const { [name]: renewed, ...others } = existing;
	const lines = [
		`${renewed ? 'Still paused' : 'Paused'}: no host is evacuated${untilText(override)}.`,
		...(renewed ? [`It replaces the pause by ${overrideText(renewed)}`] : []),
		...pauseLines('Also paused: ', others),
		// The pause is in force, so the command must not fail any more.
		...(await readStored(operator).then(
			(stored) => outageLines('pause', stored),
			() => [],
		)),
		`To end it, run: hostmonitor resume ${name}`,
	];
	return { output: lines };
}

/** Holds the recovery of all hosts. */
export const pause = defineCommand({
	summary: 'stop all evacuations and power-offs until resume',
	options: pauseOptions,
	isAudited: true,
	insteadOfOperands:
		'a pause applies to all hosts, and takes only options, such as --for 30m --reason "TEXT"',
	help: [
		[
			'No failed host is powered off or reported to Masakari until `hostmonitor resume NAME`,',
			'or until DURATION is over. Evacuations that Masakari has already accepted go on. Pauses',
			'with different names are independent. Repeating the command replaces the reason and the',
			'end. The command names the hosts that are already down or blocked, and works even if the',
			'configuration has an error that does not concern the connection to Consul.',
		],
	],
	run: runPause,
});

/**
 * Returns the name of the pause to end, or null if there is no such pause. The name may be omitted
 * if there is only one pause.
 */
function choosePause(pauses: PausesByName, requestedName: string | undefined): string | null {
	const [first = null, second] = Object.keys(pauses);
	if (requestedName !== undefined)
		return Object.hasOwn(pauses, requestedName) ? requestedName : null;
	if (second === undefined) return first;
	const list = pauseLines('  ', pauses).join('\n');
	throw new InputError(
		`There is more than one pause. To end one of them, run: hostmonitor resume NAME\n${list}`,
	);
}

async function runResume(
	call: Call,
	{ values, operands }: Arguments<typeof releaseOptions>,
): Promise<Result> {
	const [requestedName, ...rest] = operands;
	rejectArguments(rest);
	const operator = await call.open(call, values);
	let [name, others]: [string | null, PausesByName] = [null, {}];
	const warnings = await releaseHoldIfConfirmed(operator, values, async (target) => {
		await updateKvValue<Pauses>(target, 'paused', parsePauses, (pauses) => {
			const all = activePauses(pauses, operator.clock.now());
			name = choosePause(all, requestedName);
			others = Object.fromEntries(Object.entries(all).filter(([other]) => other !== name));
			return Object.keys(others).length > 0 ? { version: 1, pauses: others } : null;
		});
		return name !== null;
	});
	const ended =
		name === null
			? `There is no pause${requestedName ? ` ${requestedName}` : ''}.`
			: `Ended the pause ${name}.`;
	// The pause has ended, so the command must not fail any more.
	const down = name === null ? [] : await readStored(operator).then(remainingOutageLines, () => []);
	return { output: [ended, ...pauseLines('Still paused: ', others), ...down, ...warnings] };
}

export const resume = defineCommand({
	summary: 'end a pause',
	options: releaseOptions,
	operands: { usage: '[NAME]', offers: 'pauses' },
	isAudited: true,
	help: [
		[
			'Ends the pause NAME. Without NAME it ends the only pause, or lists them if there are',
			'several. It is no error if there is none. If failed hosts would then be evacuated at',
			'once, the command names them and changes nothing, unless you add --yes.',
		],
	],
	run: runResume,
});
