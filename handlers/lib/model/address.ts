/** Formats and parses the address of a Consul agent, as the snapshots store it. */

/** Consul's default gossip port. */
const defaultPort = 8301;

/** Formats an agent's address: `10.0.0.5`, or `10.0.0.5:8311` if the port is not 8301. */
export function memberAddress({
	Addr,
	Port,
}: {
	readonly Addr: string;
	readonly Port: number;
}): string {
	if (Port === defaultPort) return Addr;
	return Addr.includes(':') ? `[${Addr}]:${Port}` : `${Addr}:${Port}`;
}

/** Splits the result of `memberAddress` into the IP address and the port. */
export function parseAddress(text: string): { readonly address: string; readonly port: number } {
	const [, ipv6, ipv4, port] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(text) ?? [];
	return { address: ipv6 ?? ipv4 ?? text, port: Number(port ?? defaultPort) };
}
