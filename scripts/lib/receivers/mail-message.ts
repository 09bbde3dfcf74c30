/** Parses addresses, and formats a mail by RFC 5322, with the encodings of RFC 2045 and RFC 2047. */

import { domainToASCII } from 'node:url';

/** `address` is what the envelope gets. `name` is empty if there is none. */
export interface Mailbox {
	readonly name: string;
	readonly address: string;
}

/** Splits a list of addresses at the commas and semicolons that are outside of quotes. */
export const splitAddresses = (list: string): string[] =>
	(list.match(/(?:"(?:\\.|[^"\\])*"|[^,;])+/g) ?? []).map((item) => item.trim()).filter(Boolean);

const isAscii = (text: string): boolean => /^\p{ASCII}*$/u.test(text);

/** The domain is optional, because a local server takes `root`. */
const addressPattern = /^([^\s"(),:;<>@[\\\]]+|"[^"<>\\]+")(?:@([^\s"(),;<>@\\]+))?$/;

/** Takes `ann@example.org` and `Ann Lee <ann@example.org>`. Returns null for anything else. */
export function parseMailbox(text: string): Mailbox | null {
	const [, name = '', bare = text] = /^([^<>]*)<([^<>]*)>$/.exec(text.trim()) ?? [];
	const [, local, domain] = addressPattern.exec(bare.trim()) ?? [];
	const asciiDomain = domain === undefined || isAscii(domain) ? domain : domainToASCII(domain);
	if (local === undefined || asciiDomain === '' || /\p{Cc}/u.test(text)) return null;
	return {
		name: name.trim().replace(/^"(.*)"$/, (_, quoted: string) => quoted.replace(/\\(.)/g, '$1')),
		address: asciiDomain === undefined ? local : `${local}@${asciiDomain}`,
	};
}

/** The longest line that RFC 5322 allows, and the longest that may have encoded text. */
const [maxLineLength, maxEncodedLineLength] = [998, 76];

/** With so many bytes, an encoded word fits on the first line of any header here. */
const bytesPerEncodedWord = 39;

/** Encodes text for a header. No character is split between two words. */
function encodedWords(text: string): string[] {
	const parts = [''];
	for (const char of text) {
		if (Buffer.byteLength(parts.at(-1) + char) > bytesPerEncodedWord) parts.push('');
		parts[parts.length - 1] += char;
	}
	return parts.map((part) => `=?utf-8?B?${Buffer.from(part).toString('base64')}?=`);
}

/** Whether a header can have this text as it is. A reader would decode what begins with `=?`. */
const isPlainHeaderText = (text: string): boolean =>
	/^[ -~]*$/.test(text) && !/=\?|\S{900}/.test(text);

/** Folds a header between its words. */
function headerText(name: string, words: readonly string[]): string {
	const lines = [`${name}:`];
	for (const [index, word] of words.entries()) {
		if (index > 0 && `${lines.at(-1)} ${word}`.length > maxEncodedLineLength) lines.push('');
		lines[lines.length - 1] += ` ${word}`;
	}
	return lines.join('\r\n');
}

function mailboxWords({ name, address }: Mailbox): string[] {
	if (name === '') return [address];
	const quoted = `"${name.replace(/["\\]/g, '\\$&')}"`;
	return [...(isPlainHeaderText(name) ? [quoted] : encodedWords(name)), `<${address}>`];
}

const hexByte = (char: string) =>
	`=${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;

/** Encodes one line as quoted-printable, with soft line breaks. */
function quotedPrintable(line: string): string {
	const encoded = Buffer.from(line)
		.toString('latin1')
		.replace(/[^ -<>-~]| $/g, hexByte);
	// A piece has at most 75 characters, and does not end inside `=XX`.
	return (encoded.match(/.{1,75}(?<!=|=.)/g) ?? []).join('=\r\n');
}

export interface Mail {
	readonly from: Mailbox;
	readonly to: readonly Mailbox[];
	readonly subject: string;
	readonly body: string;
	readonly date: Date;
	/** The unique part of the Message-ID. */
	readonly id: string;
}

/** Returns the mail with CRLF line ends. It passes a server that takes only 7 bits. */
export function formatMail({ from, to, subject, body, date, id }: Mail): string {
	const title = subject.replace(/\s+/g, ' ').trim();
	const recipients = to
		.map(mailboxWords)
		.flatMap((words, index) =>
			index < to.length - 1 ? words.with(-1, `${words.at(-1)},`) : words,
		);
	const lines = body.split(/\r?\n/);
	const isPlain = lines.every((line) => /^[ -~]*$/.test(line) && line.length <= maxLineLength);
	return [
		headerText('From', mailboxWords(from)),
		headerText('To', recipients),
		headerText('Subject', isPlainHeaderText(title) ? title.split(' ') : encodedWords(title)),
		`Date: ${date.toUTCString().replace('GMT', '+0000')}`,
		`Message-ID: <${id}@${/@([^@"]+)$/.exec(from.address)?.[1] ?? 'hostmonitor.invalid'}>`,
		// RFC 3834: no out-of-office replies.
		'Auto-Submitted: auto-generated',
		'MIME-Version: 1.0',
		'Content-Type: text/plain; charset=utf-8',
		`Content-Transfer-Encoding: ${isPlain ? '7bit' : 'quoted-printable'}`,
		'',
		...(isPlain ? lines : lines.map(quotedPrintable)),
		'',
	].join('\r\n');
}
