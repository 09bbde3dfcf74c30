/** Draws the manual's chart of the year with one bond: a row for each configuration, and a bar for each kind of harm. */

import type { Figures, Published } from './figures.ts';

export const chartFile = 'docs/year.svg';

const ink = '#333';

/** The labels of the rows that the chart shows, by monitor. */
const groups = [
	{
		title: 'hostmonitor',
		color: '#0b62b8',
		rows: {
			'recommended-ceph': 'recommended for Ceph',
			'recommended-block': 'recommended for a storage array',
			'recommended-nfs': 'recommended for NFS',
			'default-with-bmcs': 'defaults',
			'no-fencing': 'the matrix alone, without fencing',
			'no-rack-hold': 'racks not held (not advised)',
		},
	},
	{
		title: 'masakari-monitors',
		color: '#b85400',
		rows: {
			'upstream-60x1': 'defaults',
			'upstream-tuned': 'short wait, more threads',
			'upstream-fastest': 'fastest',
		},
	},
	{ title: 'An ideal monitor', color: '#666', rows: { floor: 'knows the future' } },
];

const columns: readonly {
	readonly figure: Exclude<keyof Figures, 'downMinutesByGroup'>;
	readonly title: readonly string[];
}[] = [
	{ figure: 'downMinutes', title: ['Minutes of', 'VM downtime'] },
	{ figure: 'needlessRestarts', title: ['Hosts whose VMs were', 'restarted needlessly'] },
	{ figure: 'twoWritersMinutes', title: ['Minutes with two', 'writers on one disk'] },
];

const [margin, labelWidth, columnWidth, longestBar, rowHeight] = [16, 250, 185, 130, 22];
const width = labelWidth + columns.length * columnWidth;

const xOf = (column: number) => labelWidth + column * columnWidth;

const text = (x: number, y: number, content: string) => `<text x="${x}" y="${y}">${content}</text>`;

const heading = (x: number, y: number, content: string, color = ink) =>
	`<text x="${x}" y="${y}" font-weight="bold" fill="${color}">${content}</text>`;

/** Returns a row's bars with their values. Each column is scaled to its largest value in `all`. */
function barsOf(year: Figures, all: readonly Figures[], y: number, color: string): string[] {
	return columns.flatMap(({ figure }, column) => {
		const largest = Math.max(1, ...all.map((other) => other[figure]));
		const length = Math.round((longestBar * year[figure]) / largest);
		return [
			`<rect x="${xOf(column)}" y="${y - 12}" width="${length}" height="14" fill="${color}"/>`,
			text(xOf(column) + (length > 0 ? length + 5 : 0), y, year[figure].toLocaleString('en-US')),
		];
	});
}

export function drawChart(published: Published): string {
	const all = groups.flatMap(({ rows }) =>
		Object.keys(rows).flatMap((row) => published[row]?.bond ?? []),
	);
	const parts = [
		heading(margin, 24, 'A simulated year of 40 hosts'),
		text(margin, 40, 'Shorter bars are better'),
		...columns.flatMap(({ title }, column) =>
			title.map((line, i) => heading(xOf(column), 24 + 16 * i, line)),
		),
	];
	let y = 40;
	for (const { title, color, rows } of groups) {
		parts.push(`<path d="M${margin} ${y + 12}H${width - margin}" stroke="#ddd"/>`);
		y += rowHeight + 10;
		parts.push(heading(margin, y, title, color));
		for (const [row, label] of Object.entries(rows)) {
			const year = published[row]?.bond;
			if (!year) continue;
			y += rowHeight;
			parts.push(text(margin, y, label), ...barsOf(year, all, y, color));
		}
	}
	const height = y + margin;
	return [
		`<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="13" fill="${ink}">`,
		'<title>Downtime, needless restarts and two writers in a simulated year</title>',
		`<rect width="${width}" height="${height}" fill="#fff"/>`,
		...parts,
		'</svg>\n',
	].join('\n');
}
