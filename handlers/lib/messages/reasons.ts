/**
 * Texts for failures that hostmonitor detects itself. They are used wherever an error message from
 * Consul, Masakari, Nova or a BMC could appear, also in KV. Like those they are only displayed, and
 * never parsed.
 */

import { fixes, shellQuote } from './text.ts';

const baselineUnknownText = 'it is not known whether somebody had disabled it before its recovery';

export const reasons = {
	// Networks
	notRead: 'not read',
	noProbeAnswered: 'nobody answers a knock',
	trimmedByAcl: 'the answer is incomplete: an ACL left nodes out',
	sharedAgent: (network: string, other: string) =>
		`the agent of ${network} is also that of ${other}`,
	foreignAgent: (datacenter: string) => `its agent belongs to datacenter ${datacenter}`,
	noLongerFailed: (name: string, unreadable: readonly { network: string; error: string }[]) =>
		[
			`${name} was not to be recovered any more at the last look`,
			...unreadable.map(({ network, error }) => `${network} cannot be read: ${error}`),
		].join('; '),

	// BMCs
	bmcUnreadable: (error: string) => `its BMC cannot be read: ${error}`,
	bmcForeign: "its BMC says off, but it is up: it is another host's BMC",
	bmcOn: 'its BMC says on',
	bmcOnAgain: 'its BMC said off, and says on again',
	offButUp: (networks: readonly string[]) =>
		`its BMC says off, but it is up on ${networks.join(', ')}`,
	offButSendsHeartbeats: 'its BMC says off, but it still reports to Nova',

	// Masakari and Nova
	noNotification: (answer: string) => `no valid notification in: ${answer}`,
	recentHeartbeat: 'it reported to Nova a moment ago',
	vmFailed: (vm: string, fault: string | null) => `${vm} (${fault ?? 'Nova does not say why'})`,

	// Returning a host to service
	disabledByOthers: (name: string, reason: string | null) => {
		const fix = `openstack compute service set --enable ${shellQuote(name)} nova-compute`;
		const advice = "ask them, unless that is Masakari's service_disable_reason";
		return `somebody else has disabled it in Nova (${reason ?? 'no reason given'}): ${advice}; then ${fix}, and ${fixes.return({ name })}`;
	},
	baselineUnknown: (name: string) =>
		`${baselineUnknownText}: if nobody had, ${fixes.return({ name })}`,
	enabledWithoutBaseline: (name: string) =>
		`${baselineUnknownText}: if so, openstack compute service set --disable ${shellQuote(name)} nova-compute`,
	computeUnlisted: 'Nova has to list its nova-compute: does its cell answer?',
	noComputeHeartbeat: 'its nova-compute has to report to Nova: is it started?',
	oldCopies: (count: number) =>
		`its nova-compute has to remove the old copies of ${count} VMs that were moved`,
	changeNotShown: 'Nova has taken the change, and does not show it yet',
};
