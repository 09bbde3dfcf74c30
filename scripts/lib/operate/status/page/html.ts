/** Renders the status as an HTML page. */

import { levelNames } from '#checks/messages/findings.ts';
import { lineOf } from '#checks/messages/parts.ts';
import { timeText } from '#core/messages/text.ts';
import manifest from '#package.json' with { type: 'json' };
import { documentOf } from '../../../page/document.ts';
import type { StatusPage } from './content.ts';

type PageContent = Omit<StatusPage, 'release'>;

/** Only the script can tell that a page is stale, so the text without it begins with its time. */
function textOf({ writtenAt, error, cloud }: PageContent): string {
	const problems = (cloud?.problems ?? []).map((problem) =>
		[
			`${levelNames[problem.level]}:`,
			lineOf(problem),
			`[${problem.code}]`,
			problem.hosts.join(' '),
			problem.others,
		]
			.join(' ')
			.trimEnd(),
	);
	const paragraphs = [
		`Written at ${timeText(writtenAt)}. Check that time: without JavaScript, this page cannot tell you that it is stale.`,
		error && `The cloud cannot be read: ${error}`,
		cloud && `${cloud.readAt}  ${cloud.headline}`,
		...problems,
	];
	return paragraphs.filter(Boolean).join('\n\n');
}

export function statusPageOf(content: PageContent): string {
	const data: StatusPage = { release: manifest.version, ...content };
	const { refreshSeconds } = content;
	return documentOf({
		page: 'status',
		title: 'hostmonitor',
		data,
		text: textOf(content),
		refreshSeconds,
	});
}
