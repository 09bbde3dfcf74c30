/** An operator at work: reads what the controllers read, tries changes out, and makes them. */

import { type Context, openContext } from '../../../handlers/lib/context.ts';
import { InputError, LaterReleaseError, ValueError } from '../../../handlers/lib/errors.ts';
import type { Kv } from '../../../handlers/lib/io/kv.ts';
import { requesterOf } from '../../../handlers/lib/io/openstack/keystone-client.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { observeAll } from '../../../handlers/lib/observe.ts';
import { decideMasakariFindings } from '../../../handlers/lib/report/masakari-check.ts';
import type { Run } from '../../../handlers/lib/run.ts';
import { type KvEntry, textOf } from '../../../handlers/lib/schema/answers/consul-answers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import type { ParseStored } from '../../../handlers/lib/schema/parse.ts';
import { readKey, replaceMalformed, updateKey } from '../../../handlers/lib/store.ts';
import { openSurvey, type Survey } from './survey.ts';

/** What a command touches, and where KV begins for people who look at it themselves. */
export type Operator = Context & {
	readonly config: Pick<Config, 'kvPrefix' | 'vmDisks'>;
	/** Whose answer in `right-to-notify` is ours; null if that cannot be told. */
	readonly requester: string | null;
	/** Absent where the cloud is only played. */
	readonly survey?: Survey;
};

/** Nothing is sent and nobody is fenced by a command. */
const limits = { lastPostSeconds: 0, fenceSeconds: 0, masakariMs: 10_000 };

/** Credentials that cannot be used are told where Masakari is asked. */
function digestOf(config: Config, { env, signal }: Run): string | null {
	try {
		return requesterOf(config, env, signal).digest;
	} catch {
		return null;
	}
}

/** The hub's KV, the networks and Masakari, as a check on this controller has them. */
export async function openOperator(
	run: Run,
	values: { readonly config?: string | undefined },
): Promise<Operator> {
	const context = await openContext(run, limits, values);
	const survey = openSurvey(context.config, context.agentOf(context.settings.hub), run);
	return { ...context, survey, requester: digestOf(context.config, run) };
}

/** What is wrong with Masakari, the right to notify included. */
export function findMasakari(
	world: Awaited<ReturnType<typeof observeAll>>,
	{ requester }: Operator,
): Finding[] {
	const right = world.stored.notifyPermissions?.value.answers[requester ?? ''] ?? null;
	return decideMasakariFindings(world, world.masakari, right);
}

/** Changes a value in KV. One that does not parse is not touched, and the operator is told how to see and remove it. */
export async function change<T>(
	{ kv, config }: Operator,
	spelled: string,
	parse: ParseStored<T>,
	next: (before: T | null) => T | null,
): Promise<T | null> {
	try {
		return await updateKey(kv, spelled, parse, next);
	} catch (error) {
		if (!isMalformed(error)) throw error;
		const key = await readKey(kv, spelled);
		if (!(error instanceof ValueError) || error.key !== key) throw error;
		const path = `${config.kvPrefix}/${key}`;
		throw new InputError(
			`${path} does not parse, and was not touched: ${error.why}\n` +
				`see it: consul kv get ${path}\nremove it: consul kv delete ${path}`,
			{ cause: error },
		);
	}
}

/** What a later release wrote is not malformed: nobody replaces it, and nobody is told to delete it. */
const isMalformed = (error: unknown): error is InputError =>
	error instanceof InputError && !(error instanceof LaterReleaseError);

/**
 * Says a hold. One that does not parse holds as well: the new one takes its place, and nobody is released in between.
 * What the old one said is in the journal.
 */
export async function hold<T>(
	operator: Operator,
	key: string,
	parse: ParseStored<T>,
	next: (before: T | null) => T,
): Promise<void> {
	try {
		await change(operator, key, parse, next);
	} catch (error) {
		const { kv, log } = operator;
		const entry = isMalformed(error) ? await kv.read(await readKey(kv, key)) : null;
		if (!entry || !(await replaceMalformed(kv, entry, next(null)))) throw error;
		log('warn', `${key} did not parse, and is replaced: ${textOf(entry)}`);
	}
}

const no = () => Promise.reject(new Error('a trial has no sessions'));

/** A KV that remembers what is written to it, and leaves the real one as it is. */
function trialKv(kv: Kv): Kv {
	const changed = new Map<string, KvEntry | null>();
	return {
		readAll: async () => {
			const { entries, index } = await kv.readAll();
			const kept = entries.filter(({ Key }) => !changed.has(Key));
			return { index, entries: [...kept, ...changed.values()].filter((entry) => entry !== null) };
		},
		read: async (key) => changed.get(key) ?? (changed.has(key) ? null : kv.read(key)),
		putCas: async (Key, value, index) => {
			const Value = Buffer.from(value).toString('base64');
			changed.set(Key, { Key, Value, ModifyIndex: index + 1, Flags: 0 });
			return true;
		},
		deleteCas: async (key) => {
			changed.set(key, null);
			return true;
		},
		acquire: no,
		release: no,
		createSession: no,
		renewSession: no,
		destroySession: no,
		transact: no,
		waitForChange: no,
	};
}

/** The operator on trial: whatever is changed can be looked at, and is not done. */
export const onTrial = (operator: Operator): Operator => ({
	...operator,
	kv: trialKv(operator.kv),
});
