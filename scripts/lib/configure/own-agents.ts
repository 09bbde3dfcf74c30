/**
 * Says what a site's own Consul agents must do at a shutdown. The files and the unit that hostmonitor
 * writes see to that. For other agents nothing shows it beforehand, and afterwards a shutdown in which
 * they did not leave cannot be told from a crash.
 */

import type { Note } from '#checks/report/status/notes.ts';
import { nameListText } from '#core/messages/text.ts';
import type { Config } from '#core/schema/files/config.ts';

/** An agent that hostmonitor has set up has its interface in the configuration. */
export function ownAgentNotes({ agents, settings }: Config): Note[] {
	const networks = settings.networks.filter(
		(network) => agents?.networks[network]?.interface === undefined,
	);
	if (networks.length === 0) return [];
	const clients: Note = {
		code: 'own-agents-must-leave',
		text: `Not checked: whether the compute hosts' Consul agents (${nameListText(networks)}) leave at a shutdown. If they do not, a clean reboot is evacuated like a crash. Agents of your own need leave_on_terminate = true, and a unit that stops before the network: see docs/install-manual.md#clean-shutdowns`,
	};
	const servers: Note = {
		code: 'own-servers-must-announce',
		text: 'Not checked: whether a controller runs hostmonitor shutting-down before its Consul agents stop. If it does not, and also runs VMs, its clean reboot is evacuated like a crash. Add that command to your own unit: see docs/install-manual.md#controllers-that-also-run-vms',
	};
	return settings.hosts.servers ? [clients, servers] : [clients];
}
