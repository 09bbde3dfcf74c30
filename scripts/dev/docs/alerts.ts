/** Generates the table of Prometheus' alerts from alerts.yaml. */

import { parse } from 'yaml';
import { readRepositoryFile } from '#cli/repository.ts';
import { code, plainText, table } from './markdown.ts';

interface Rule {
	readonly alert?: string;
	readonly for?: string;
	readonly labels?: { readonly severity?: string };
	readonly annotations?: { readonly summary?: string; readonly runbook_url?: string };
}

/** Replaces Prometheus' template expressions with placeholders. */
const withPlaceholders = (template: string) =>
	template
		.replace(/\{\{ with \$labels\.host \}\}.*\{\{ end \}\}/, 'HOST (or N hosts)')
		.replace(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => label.toUpperCase())
		.replace(/\{\{ if .*?\}\}(.*?)(\{\{ else \}\}.*?)?\{\{ end \}\}/g, '$1')
		.replace(/\{\{.*?\}\}/g, 'N');

export function alertsTable(): string {
	const { groups }: { groups: { rules: Rule[] }[] } = parse(
		readRepositoryFile('consul.d/monitoring/alerts.yaml'),
	);
	const rows = groups
		.flatMap(({ rules }) => rules)
		.flatMap(({ alert, for: delay, labels, annotations }) => {
			if (alert === undefined) return [];
			const runbook = annotations?.runbook_url?.replace(/^[^#]*/, '../runbook.md');
			const summary = plainText(withPlaceholders(annotations?.summary ?? ''));
			return [
				[`[${code(alert)}](${runbook})`, labels?.severity ?? '', delay ?? 'at once', summary],
			];
		});
	return table(['Alert', 'Severity', 'Fires after', 'Summary'], rows);
}
