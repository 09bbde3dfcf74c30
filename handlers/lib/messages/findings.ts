/**
 * Turns the facts of a finding into its message, and into the line that checks and `status` print.
 */

import type { Code, Finding, FindingFacts, Level } from '../model/finding.ts';
import { controllerMessages } from './controllers.ts';
import { hostMessages } from './hosts.ts';
import { openStackMessages } from './openstack.ts';
import {
	clockOffsetText,
	type Message,
	type MessageTemplates,
	renderMessage,
	shorten,
	shortenMessage,
} from './text.ts';

const templates: MessageTemplates<FindingFacts> = {
	...hostMessages,
	...controllerMessages,
	...openStackMessages,
};

/** All finding codes. Each has a heading in the runbook, checks/README.md. */
export const findingCodes: readonly string[] = Object.keys(templates);

/** Returns the message text and the suggested command for a finding's code and facts. */
export const messageFor = <C extends Code>(code: C, facts: FindingFacts[C]): Message =>
	renderMessage(templates[code], facts);

/** Consul's names for the levels. */
export const levelNames = { 1: 'warning', 2: 'critical' } as const;

/**
 * The message followed by the code, which identifies the finding in the runbook and for programs.
 */
export const textWithCode = ({ text, code }: Finding): string => `${text} [${code}]`;

/**
 * Formats a finding as `critical: MESSAGE [code]`. Only the message is shortened to `maxLength`.
 */
export const findingLine = (found: Finding, maxLength = Infinity): string =>
	`${levelNames[found.level]}: ${textWithCode({ ...found, text: shortenMessage(found, maxLength) })}`;

/**
 * Returns a pattern for a finding's line in the output of a check or of `status`, independent of
 * its wording. If `mentioning` is given, such as a host name, the line must contain it as a whole
 * word.
 */
export function findingLinePattern(code: Code, level?: Level, mentioning?: string): RegExp {
	const escaped = mentioning?.replace(/[^\w -]/g, '\\$&');
	const lookahead = escaped === undefined ? '' : `(?=.*(?<![\\w-])${escaped}(?![\\w-]))`;
	return new RegExp(`^${level ? levelNames[level] : '\\w+'}: ${lookahead}(.*) \\[${code}\\]$`, 'm');
}

/**
 * Returns why this controller cannot notify Masakari, as it stores that in KV. The other controllers
 * show the clause after this controller's name, so it must not contain "this controller".
 */
export function textForPeers({ code, why: facts, text }: Finding): string {
	if (code === 'clock-wrong') return `its clock is ${clockOffsetText(facts.seconds)}`;
	return shorten('error' in facts ? facts.error : text, 300);
}
