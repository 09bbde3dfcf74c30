/**
 * Renders the report as one self-contained HTML file. Host names and reasons are embedded as
 * escaped data, so they cannot inject markup.
 */

import { escapeBidiControls } from '#core/messages/text.ts';
import { plainText } from '../../cli/output.ts';
import type { Report } from '../report.ts';
import { reportOutput } from '../text-report.ts';
import { readAssets } from './assets.ts';

const contentSecurityPolicy =
	"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'";

export function pageOf(report: Report): string {
	const text = escapeBidiControls(plainText(reportOutput(report)));
	const json = JSON.stringify(report, (_, value: unknown) =>
		typeof value === 'string' ? escapeBidiControls(value) : value,
	);
	const { body, script, style } = readAssets();
	return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="${contentSecurityPolicy}">
<title>hostmonitor: failure simulation</title>
<style>${style}</style>
<body>
<noscript><pre>${text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</pre></noscript>
${body}
<script type="application/json" id="report">${json.replaceAll('<', '\\u003c')}</script>
<script type="module">${script}</script>
</html>
`;
}
