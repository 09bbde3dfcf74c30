/**
 * The oracle `disagreement`: the key, the table of `status`, its JSON, its page, the findings and `history`
 * contradict each other. They are all made from one cycle, so the oracle needs no truth, and has no excuses.
 */

import type { HostInOutputs, Outputs } from '../outputs.ts';
import type { Verdicts } from './verdicts.ts';

/** The controllers notice a failure at different times, and the first one's date is stored a moment later. */
const maxDateShiftMs = 20_000;
const critical = 2;

const differ = (first: number, second: number) => Math.abs(first - second) > maxDateShiftMs;
const healthsText = (healths: readonly string[]) => healths.join().replaceAll('degraded', 'up');

/** `earlierDate` is the last `failed_at` that the host's key had before. */
type Contradiction = (host: HostInOutputs, all: Outputs, earlierDate: number) => boolean;

const contradictions: Record<string, Contradiction> = {
	verdict: ({ key, json }) => !!json && json.verdict !== key.verdict,
	networks: ({ key, json, tile }) => {
		const names = Object.keys(key.networks);
		const ofJson = json && names.map((name) => json.vector[name] ?? 'unknown');
		const ofKey = healthsText(Object.values(key.networks));
		return [ofJson, tile?.healths].some((healths) => healths && healthsText(healths) !== ofKey);
	},
	power: ({ row, tile, findings }) =>
		(!!row && !!tile && row.power !== tile.power) ||
		(tile?.power === '?' && findings.some(({ text }) => text.includes('its BMC reports power on'))),
	date: ({ key, row, outages, openRecord }, { nowMs }) => {
		if (!key.failed_at) return false;
		const failedAt = Date.parse(key.failed_at);
		const ongoing = outages.find(({ end }) => end === null);
		const minutes = Number.parseInt(row?.age ?? '', 10);
		return (
			differ(ongoing ? Date.parse(ongoing.began_at) : failedAt, failedAt) ||
			differ(openRecord?.at ?? failedAt, failedAt) ||
			Math.abs(minutes - (nowMs - failedAt) / 60_000) > 0.6
		);
	},
	'date-in-history': ({ key, outages }, _, earlierDate) => {
		const starts = outages.map(({ began_at }) => Date.parse(began_at));
		const isOnlyOutage = !key.failed_at && starts.length === 1 && !!outages[0]?.end;
		const hasEndedAfter = Date.parse(outages[0]?.ended_at ?? '') > earlierDate;
		return isOnlyOutage && hasEndedAfter && starts.every((start) => differ(start, earlierDate));
	},
	'vms-in-table': ({ key: { vms_down, vms_unconfirmed }, row }) => {
		const cell = vms_down ? `${vms_down} down` : vms_unconfirmed && `${vms_unconfirmed} down?`;
		return cell ? row?.vms !== cell : !!row?.vms.includes('down');
	},
	'vms-in-finding': ({ key: { vms_down, vms_unconfirmed }, findings }) =>
		findings.some(
			({ summary }) =>
				(!!vms_down && !vms_unconfirmed && /\d VMs? (may be down|probably still)/.test(summary)) ||
				(!vms_down && !!vms_unconfirmed && /\d VMs? (is|are) down/.test(summary)),
		),
	'vms-in-history': ({ key, openPeriods }, all) => {
		const wasNeverFenced = ['failed', 'held'].includes(key.stage) && !key.reported_at;
		const isCertain = (one: { readonly isCertain: boolean }) => one.isCertain;
		return (
			(key.vms_down ?? 0) > all.openPeriods.filter(isCertain).length ||
			(wasNeverFenced && !!key.vms_down && openPeriods.length > 0 && !openPeriods.some(isCertain))
		);
	},
	'calm-key': ({ key, row, findings }) =>
		(findings.some(({ level }) => level === critical) &&
			(key.stage === 'healthy' || !key.needs_operator)) ||
		(key.stage === 'being fenced' && row?.next === 'waits until proven off'),
	'calm-tile': ({ key, tile }) =>
		tile?.kind === 'healthy' && !!(key.vms_down ?? key.vms_unconfirmed),
	'calm-row': ({ key, row }) =>
		row?.next === 'no evacuation' && key.verdict === 'none' && row.vms.includes('down'),
};

function haveOtherTotals({ hosts, totals, headline }: Outputs): boolean {
	const sumOf = (field: 'vms_down' | 'vms_unconfirmed') =>
		hosts.reduce((sum, { key }) => sum + (key[field] ?? 0), 0);
	const [down, unconfirmed] = [sumOf('vms_down'), sumOf('vms_unconfirmed')];
	return (
		totals.some((total) => total.down !== down || total.unconfirmed !== unconfirmed) ||
		Number(/(\d+) VMs? (is|are) down/.exec(headline)?.[1] ?? 0) !== down
	);
}

export class Agreement {
	/** By host, the last `failed_at` of its key. */
	readonly #dates = new Map<string, number>();

	judge(verdicts: Verdicts, outputs: Outputs | null): void {
		if (!outputs) return;
		if (haveOtherTotals(outputs)) verdicts.judge('disagreement/totals', outputs.headline);
		for (const host of outputs.hosts) {
			const { key, row, tile, findings, outages, openRecord } = host;
			const earlierDate = this.#dates.get(key.host) ?? Number.NaN;
			if (key.failed_at) this.#dates.set(key.host, Date.parse(key.failed_at));
			for (const [name, isFound] of Object.entries(contradictions)) {
				if (!isFound(host, outputs, earlierDate)) continue;
				const { version, networks, held_by, ...rest } = key;
				const shown = {
					...rest,
					row: row && Object.values(row).join(' | '),
					tile: tile?.kind,
					history: outages[0]?.began_at,
					record: openRecord && new Date(openRecord.at).toISOString(),
					findings: findings.map(({ summary }) => summary),
				};
				verdicts.judge(`disagreement/${name}`, JSON.stringify(shown));
			}
		}
	}
}
