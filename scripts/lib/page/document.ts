/**
 * Renders a page as one self-contained HTML file. Host names and reasons are embedded as escaped
 * data, so they cannot inject markup.
 */

import { escapeBidiControls } from '#core/messages/text.ts';
import { type PageName, readAssets } from './assets.ts';

interface PageDocument {
	readonly page: PageName;
	readonly title: string;
	/** What the page's script draws. It finds it as JSON in the element `#report`. */
	readonly data: unknown;
	/** What a browser without scripts shows instead. */
	readonly text: string;
	/** Set for a page that loads its own file again. It can request nothing from another server. */
	readonly refreshSeconds?: number | null;
}

const contentSecurityPolicy =
	"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

const escapeText = (text: string): string =>
	escapeBidiControls(text).replaceAll('&', '&amp;').replaceAll('<', '&lt;');

export function documentOf({ page, title, data, text, refreshSeconds }: PageDocument): string {
	const json = JSON.stringify(data, (_, value: unknown) =>
		typeof value === 'string' ? escapeBidiControls(value) : value,
	);
	const { body, script, style } = readAssets(page);
	const policy =
		contentSecurityPolicy + (refreshSeconds ? "; connect-src 'self'; frame-src file:" : '');
	const refresh = refreshSeconds
		? `<noscript><meta http-equiv="refresh" content="${refreshSeconds}"></noscript>\n`
		: '';
	return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="${policy}">
${refresh}<title>${escapeText(title)}</title>
<link rel="icon" href="data:,">
<style>${style}</style>
<body>
<noscript><pre>${escapeText(text)}</pre></noscript>
${body}
<script type="application/json" id="report">${json.replaceAll('<', '\\u003c')}</script>
<script type="module">${script}</script>
</html>
`;
}
