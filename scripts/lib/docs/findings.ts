/** Generates docs/reference/findings.md from the sample findings and the runbook's headings. */

import { findingCodes, levelNames } from '../../../handlers/lib/messages/findings.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { anchorOf, code, page, plainText, table } from './markdown.ts';
import { readRepositoryFile } from './repository.ts';

export function findingsPage(samples: readonly Finding[]): string {
	const headings = readRepositoryFile('checks/README.md').match(/^#+ .*$/gm) ?? [];
	const rows = findingCodes.toSorted().map((findingCode) => {
		const sample = samples.find((candidate) => candidate.code === findingCode);
		const heading = headings.find((text) => text.includes(code(findingCode)));
		if (!sample) throw new Error(`${findingCode} has no sample in every-finding.ts`);
		if (!heading) throw new Error(`${findingCode} has no heading in checks/README.md`);
		const link = `[${code(findingCode)}](../../checks/README.md#${anchorOf(heading)})`;
		return [`<a id="${findingCode}"></a>${link}`, levelNames[sample.level], plainText(sample.text)];
	});
	return page(
		'Finding codes',
		'handlers/lib/messages/ and test/fixtures/samples/every-finding.ts',
		[
			'A finding is one line in the output of a health check: `LEVEL: MESSAGE [code]`. `hostmonitor status` prints its parts on separate lines. The code is stable, and also appears in `status --json`, in events and in metrics. The wording may change, so scripts should match the code.',
			'Each code links to its entry in the [runbook](../../checks/README.md). The level is that of the example: many findings about a host start as a warning, and become critical if they last.',
			table(['Code', 'Level', 'Example'], rows),
		],
	);
}
