import type { Override, Power } from './kv.ts';

/** Everything that can keep a dead host from being recovered, in the order in which it is told. */
export const gateNames = [
	'unreadable',
	'paused',
	'maintenance',
	'overdue',
	'leaving',
	'power',
	'together',
	'outvoted',
	'alive',
	'clock',
	'disks',
	'masakari',
	'mode',
] as const;

export type GateName = (typeof gateNames)[number];

/** By kind, the facts for which a gate holds a host. */
export interface Causes {
	/** An earlier look found it, and KV has only its sentence. */
	stored: { text: string };
	'key-unreadable': { key: string; error: string };
	'key-too-new': { key: string; error: string };
	paused: { pause: string; said: Override };
	maintenance: { said: Override };
	'consul-maint': { networks: readonly string[] };
	overdue: { said: Override };
	left: { networks: readonly string[] };
	'bmc-foreign': unknown;
	/** `others` are the first few. */
	'fell-together': { others: readonly string[]; power: Power['says'] | null };
	'fell-in-gap': { network: string };
	'per-hour': { others: readonly string[] };
	outvoted: { controllers: readonly string[] };
	answers: { controller: string };
	'clock-wrong': { seconds: number };
	'local-disks': { vms: number };
	/** Without an `error`, Nova has not been asked yet. */
	'disks-unknown': { error: string | null };
	'masakari-unreadable': { error: string };
	'name-refused': unknown;
	'no-segment': { name: string };
	/** Masakari's `names` that may be this host, or another. */
	'name-ambiguous': { names: readonly string[] };
	'segment-disabled': { segment: string };
	'told-already': unknown;
	'told-by-others': { name: string; uuid: string; generated_time: string; well: boolean };
	'out-of-service': { name: string; segment: string; alive: boolean };
	'too-soon': { until: number };
	observing: unknown;
}

/** Why a gate holds a host. */
export type Cause<Of extends keyof Causes = keyof Causes> = {
	[Kind in Of]: { readonly kind: Kind } & Causes[Kind];
}[Of];

/** A closed gate, and why it is closed. */
export type Hold = Cause & { readonly gate: GateName };
