/** Draws the manual's chart of the year: minutes of downtime against needless restarts, with one bond. */

import type { Published } from './published.ts';

export const chartFile = 'docs/year.svg';

/** A label is right of its point, unless another label or the edge is in its way. */
type Place = 'left' | 'above';

/** The rows that the chart shows. */
const points: Readonly<Record<string, { readonly label: string; readonly place?: Place }>> = {
	default: { label: 'defaults', place: 'above' },
	'recommended-nfs': { label: 'recommended for NFS' },
	'recommended-block': { label: 'recommended for block storage' },
	'recommended-ceph': { label: 'recommended for Ceph' },
	'no-rack-hold': { label: 'racks not held (not recommended)', place: 'left' },
	'upstream-60x1': { label: 'defaults' },
	'upstream-tuned': { label: 'short wait' },
	'upstream-fastest': { label: 'fastest', place: 'left' },
	floor: { label: 'ideal monitor' },
};

const [width, height] = [640, 400];
const plot = { left: 64, right: 620, top: 44, bottom: 350 };
const [maxRestarts, maxMinutes] = [60, 800];
const [ours, theirs, ink, grid] = ['#0b62b8', '#b85400', '#444', '#e2e2e2'];

const xOf = (restarts: number) =>
	Math.round(plot.left + ((plot.right - plot.left) * restarts) / maxRestarts);
const yOf = (minutes: number) =>
	Math.round(plot.bottom - ((plot.bottom - plot.top) * minutes) / maxMinutes);

const text = (x: number, y: number, content: string, anchor = 'start', color = ink) =>
	`<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${color}">${content}</text>`;

const line = (x1: number, y1: number, x2: number, y2: number) =>
	`<path d="M${x1} ${y1}L${x2} ${y2}" stroke="${grid}"/>`;

/** The monitors differ in shape, too, for readers who cannot tell the colours apart. */
function labelledPoint(row: string, x: number, y: number, label: string, place?: Place): string[] {
	const color = row === 'floor' ? ink : row.startsWith('upstream') ? theirs : ours;
	const mark =
		color === theirs
			? `<rect x="${x - 4}" y="${y - 4}" width="9" height="9" fill="${color}"/>`
			: `<circle cx="${x}" cy="${y}" r="5" fill="${color === ink ? '#fff' : color}" stroke="${color}"/>`;
	if (place === 'left') return [mark, text(x - 10, y + 4, label, 'end', color)];
	return [mark, text(x + 10, place === 'above' ? y - 3 : y + 4, label, 'start', color)];
}

function axes(): string[] {
	const steps = (max: number, step: number) =>
		Array.from({ length: max / step + 1 }, (_, i) => i * step);
	const [middleX, middleY] = [xOf(maxRestarts / 2), yOf(maxMinutes / 2)];
	return [
		...steps(maxMinutes, 200).flatMap((minutes) => [
			line(plot.left, yOf(minutes), plot.right, yOf(minutes)),
			text(plot.left - 10, yOf(minutes) + 4, String(minutes), 'end'),
		]),
		...steps(maxRestarts, 10).flatMap((restarts) => [
			line(xOf(restarts), plot.bottom, xOf(restarts), plot.bottom + 5),
			text(xOf(restarts), plot.bottom + 19, String(restarts), 'middle'),
		]),
		text(middleX, height - 10, 'Hosts whose VMs were restarted needlessly, in a year', 'middle'),
		`<g transform="rotate(-90 18 ${middleY})">${text(18, middleY, 'Minutes of VM downtime, in a year', 'middle')}</g>`,
	];
}

export function drawChart(published: Published): string {
	const marks = Object.entries(points).flatMap(([row, { label, place }]) => {
		const year = published[row]?.bond;
		if (!year) return [];
		return labelledPoint(row, xOf(year.needlessRestarts), yOf(year.downMinutes), label, place);
	});
	return [
		`<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="13">`,
		'<title>Downtime against needless restarts in a simulated year</title>',
		`<rect width="${width}" height="${height}" fill="#fff"/>`,
		...axes(),
		text(plot.left, 22, 'Lower and further left is better'),
		...labelledPoint('default', 370, 18, 'hostmonitor'),
		...labelledPoint('upstream', 485, 18, 'masakari-monitors'),
		...marks,
		'</svg>\n',
	].join('\n');
}
