/** From a finding's facts to its sentence, and to the line that people read. */

import type { Code, Finding, FindingFacts, Level } from '../model/finding.ts';
import { controllerMessages } from './controllers.ts';
import { hostMessages } from './hosts.ts';
import { clockText, openStackMessages } from './openstack.ts';
import { type Message, shorten, shortenMessage, type Wordings, word } from './text.ts';

const wordings: Wordings<FindingFacts> = {
	...hostMessages,
	...controllerMessages,
	...openStackMessages,
};

/** Every code. Each has a heading in checks/README.md. */
export const codes: readonly string[] = Object.keys(wordings);

/** The command and the sentence for these facts. */
export const messageFor = <C extends Code>(code: C, why: FindingFacts[C]): Message =>
	word(wordings[code], why);

/** Consul's names of the levels. */
export const levelNames = { 1: 'warning', 2: 'critical' } as const;

/** The sentence, and the code by which the runbook and other programs know it. */
export const codedText = ({ text, code }: Finding): string => `${text} [${code}]`;

/** `critical: SENTENCE [code]`. Only the sentence is cut to `length`. */
export const findingLine = (found: Finding, length = Infinity): string =>
	`${levelNames[found.level]}: ${codedText({ ...found, text: shortenMessage(found, length) })}`;

/** Finds the line of a finding in what a check or `status` printed, whatever its words are. `naming` is a host, say. */
export function linePattern(code: Code, level?: Level, naming?: string): RegExp {
	const name = naming?.replace(/[^\w -]/g, '\\$&');
	const named = name === undefined ? '' : `(?=.*(?<![\\w-])${name}(?![\\w-]))`;
	return new RegExp(`^${level ? levelNames[level] : '\\w+'}: ${named}(.*) \\[${code}\\]$`, 'm');
}

/** A controller's finding as KV has it for the other controllers, who show it after that controller's name. */
export function textForOthers(found: Finding): string {
	const isClock = found.code === 'clock-wrong';
	return shorten(isClock ? clockText('its', found.why.seconds, found.fix) : found.text, 300);
}
