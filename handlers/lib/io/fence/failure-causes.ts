/**
 * Tells the common failures of fence agents apart. An agent ends with 1 whatever went wrong, and its
 * error text may repeat a password. So that text is only matched, and the cause is in our words (I7).
 */

export const fenceCauses = {
	untrusted:
		"the BMC's certificate is not trusted. Add its CA to the controllers' trusted CAs, or set ssl_insecure: true",
	wrongName:
		"the BMC's certificate is for another name. Put that name into ip, or set ssl_insecure: true",
	expired:
		"the BMC's certificate has expired, or is not valid yet. Renew it, or set ssl_insecure: true",
	handshake: "the TLS handshake failed. Check the port, and the BMC's versions of TLS",
	unknownName: "the device's name was not found in DNS. Check the option ip",
	connectionRefused: 'the device refused the connection. Check its address and port',
	unreachable: 'the device does not answer. Check its address, and the network to it',
	login: 'the device refused the login. Check the user and the password',
	privileges: 'the user lacks the right to do that. Raise its privileges on the device',
} as const;

/**
 * The first row that matches counts, so specific texts come first. They are those of fence-agents'
 * `fencing.py` and `fence_redfish`, and of what agents use: Python's requests, pycurl and net-snmp.
 */
const causesByText: readonly (readonly [text: RegExp, cause: string])[] = [
	[
		/ModuleNotFoundError|ImportError/,
		"a Python module is missing. Install the packages that the agent's package recommends",
	],
	[
		/pmitool not found|Unable to run |Cannot run command|Returned 127: /,
		'a program that it needs is missing, such as ipmitool or snmpget. Install that',
	],
	[
		/Failed: (You have to|The value you have entered)|Parser? error/,
		'an option is missing or invalid. Compare the entry with the manual page of the agent',
	],
	[/certificate (has expired|is not yet valid)/, fenceCauses.expired],
	[/(Hostname|IP address) mismatch|hostname .* doesn't match|subject name/, fenceCauses.wrongName],
	[/certificate verify failed|SSL certificate problem/, fenceCauses.untrusted],
	[/SSLError|SSL routines/, fenceCauses.handshake],
	[
		/Name or service not known|failure in name resolution|Could not resolve|Unknown host/,
		fenceCauses.unknownName,
	],
	[/Connection refused/, fenceCauses.connectionRefused],
	[/No route to host|Network is unreachable/, fenceCauses.unreachable],
	[
		/Timed out waiting to power/,
		'the device took the command, but the power did not change in time. Check the device, or raise power_timeout',
	],
	[
		/Connection timed out|Timeout: No Response/,
		'the device did not answer in time. Check its address, the network to it, and any SNMP community',
	],
	[/does not have the correct privileges/, fenceCauses.privileges],
	[/Authentication failure|Unknown user name/, fenceCauses.login],
	[
		/Unable to connect\/login/,
		'it could not connect or log in. Check the address, the user and the password',
	],
	// fence_redfish ignores the HTTP status, so a refused login looks like a wrong path.
	[
		/Unable to get PowerState|send_get_request: Expecting value/,
		'the BMC sent no power state. Check the user, the password and systems_uri',
	],
	// fence_ipmilan says this for every failure of ipmitool.
	[
		/[Uu]nable to obtain correct plug status/,
		'it got no power state. Check the address, the user and the password, and lanplus and cipher for IPMI, or plug for a PDU',
	],
];

/** Returns the cause that an agent's stderr shows, with what to do, or undefined if it is not known. */
export function causeInAgentOutput(stderr: string): string | undefined {
	// An agent only warns of an option that it does not know: "Parse error: Ignoring unknown option".
	const errors = stderr.replace(/Parser? error: Ignoring .*/g, '');
	return causesByText.find(([text]) => text.test(errors))?.[1];
}
