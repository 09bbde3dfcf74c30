"""Filters for the hosts' BMCs, the packages of their fence agents, and the trial of a new fencing.yaml."""

import json
import os
import re
from collections.abc import Mapping

import yaml
from ansible.errors import AnsibleFilterError

DEFAULT_AGENT = "fence_ipmilan"
# Only a BMC has an address that its host can tell. A PDU or a hypervisor has not.
BMC_AGENT = re.compile(r"fence_(ipmilan(plus)?|redfish|idrac|ilo[2-5]?(_ssh)?|imm|irmc)")
ADDRESS_OPTION = re.compile(r"ip|ipaddr|plug|port|pcmk.host.map")

# Debian 13 and RHEL name a package after its agent, except for these.
PACKAGE_OF_AGENT = {
    **dict.fromkeys(["idrac", "ilo3", "ilo4", "ilo5", "imm", "ipmilanplus"], "ipmilan"),
    **dict.fromkeys(["ilo3_ssh", "ilo4_ssh", "ilo5_ssh"], "ilo-ssh"),
    "epsr2": "eps",
    "evacuate": "compute",
    "ilo": "ilo2",
    "lindypdu": "lindy-pdu",
    "tripplite_snmp": "apc-snmp",
    "zvmip": "zvm",
}
# Up to these releases, the package fence-agents has all agents, and does not depend on their clients.
LAST_WITH_ONE_PACKAGE = {"Debian": 12, "Ubuntu": 23}

FENCING_FINDING = re.compile(r" \[(bmc-unreadable|bmc-foreign|ceph-unreadable)\]$")
# The finding about a host without an entry has the same code as one about a BMC that fails.
NO_ENTRY = "no fence agent is configured for this host"


def mapping(value, name):
    """Returns the value, or {} for an empty one. The error names only the variable, which may contain a password."""
    if value and not (isinstance(value, Mapping) and isinstance(value.get("options") or {}, Mapping)):
        raise AnsibleFilterError(f"{name} must be a mapping such as {{ options: {{ ip: 10.9.0.1 }} }}")
    return value or {}


def bmc_hosts(hosts, has_login):
    """Returns the hosts that have a BMC. With a login for all, those are all but the ones with `false`."""
    entries = {host["inventory_hostname"]: host.get("hostmonitor_bmc") for host in hosts}
    return sorted(name for name, entry in entries.items() if (entry is not False if has_login else entry))


def bmc_searches(hosts, defaults):
    """Returns the hosts that must be asked for the address of their BMC."""
    defaults = mapping(defaults, "hostmonitor_bmc_defaults")
    searches = []
    for host in hosts:
        own = mapping(host.get("hostmonitor_bmc"), f"hostmonitor_bmc of {host['inventory_hostname']}")
        entry = {**defaults, **own}
        is_bmc = BMC_AGENT.fullmatch(os.path.basename(entry.get("agent", DEFAULT_AGENT))) and "outlets" not in entry
        options = [*(defaults.get("options") or {}), *(own.get("options") or {})]
        if is_bmc and not any(ADDRESS_OPTION.fullmatch(option) for option in options):
            searches.append(host["inventory_hostname"])
    return searches


def machines(hosts, searches, notes):
    """Combines what the hosts report with the `notes` that an earlier run has left in fencing.yaml.

    A host keeps what that run found if --limit leaves it out, and its address also if its BMC does not tell it.
    """
    earlier_runs = {host: found for note in notes if note.startswith("{") for host, found in json.loads(note).items()}
    result = {}
    for host in hosts:
        name, report = host["inventory_hostname"], host.get("_hostmonitor_machine", {}).get("stdout")
        earlier = earlier_runs.get(name, {})
        left_out = {"identity": earlier.get("identity", {}), "error": "--limit leaves it out"}
        now = json.loads(report) if report else left_out
        is_searched = name in searches
        result[name] = {"address": earlier.get("address", ""), **now} if is_searched else {"identity": now["identity"]}
    return result


def agents_of(entry, default_agent):
    agent = entry.get("agent", default_agent)
    return {outlet.get("agent", agent) for outlet in entry.get("outlets") or [{}]}


def used_agents(fencing_text):
    """Returns the agents that some host of this fencing.yaml uses."""
    file = yaml.safe_load(str(fencing_text)) or {}
    defaults = file.get("defaults") or {}
    agents = set()
    for entry in (file.get("hosts") or {}).values():
        agents |= agents_of(entry, defaults.get("agent"))
        if "fallback" in entry:
            agents |= agents_of(entry["fallback"] or {}, (defaults.get("fallback") or {}).get("agent"))
    return sorted(agents - {None})


def agent_packages(agents, distribution, major_version):
    """Returns each package that these agents need, with the programs that it is needed for.

    An agent outside /usr/sbin is the operator's own.
    """
    has_one_package = str(major_version).isdigit() and int(major_version) <= LAST_WITH_ONE_PACKAGE.get(distribution, 0)
    packages = {}
    for agent in agents:
        if not (match := re.fullmatch(r"(?:/usr/sbin/)?fence_(\w+)", agent)):
            continue
        family = PACKAGE_OF_AGENT.get(match[1], match[1].replace("_", "-"))
        package = "fence-agents" if has_one_package else f"fence-agents-{family}"
        packages.setdefault(package, []).append(f"/usr/sbin/fence_{match[1]}")
        if family == "ipmilan":
            packages["ipmitool"] = ["ipmitool"]
        elif has_one_package and family != "redfish":
            packages.update({"openssh-client": ["ssh"], "snmp": ["snmpget"]})
    return packages


def is_fencing_finding(line):
    return FENCING_FINDING.search(line) is not None


def without_fencing_findings(lines):
    return [line for line in lines if not is_fencing_finding(line)]


def without_missing_bmcs(findings, are_expected):
    """Leaves out the findings, as lines or as objects, about hosts that fencing.yaml does not list."""
    return [each for each in findings if not (are_expected and NO_ENTRY in str(each))]


def host_of(line):
    """The line of a BMC's finding begins with its host, after the level or the program's name."""
    return re.sub(r"^\s*(\w+: )*", "", line).split()[0].lower()


def new_faults(lines, earlier_lines, removed_hosts):
    """Returns the findings of `validate --online` that speak against a new fencing configuration.

    A removed host needs no BMC. One BMC that fails with the installed configuration too must not
    stop the change of another, so it counts only if it is critical: then no BMC works.
    """
    removed = {host.lower() for host in removed_hosts}
    known = {host_of(line) for line in earlier_lines if line.endswith("[bmc-unreadable]")}

    def is_excused(line):
        is_warning = line.lstrip().lower().startswith("warning:")
        return line.endswith("[bmc-unreadable]") and host_of(line) in (removed | known if is_warning else removed)

    return [line.strip() for line in lines if is_fencing_finding(line) and not is_excused(line)]


class FilterModule:
    def filters(self):
        return {
            "hostmonitor_bmc_hosts": bmc_hosts,
            "hostmonitor_bmc_searches": bmc_searches,
            "hostmonitor_machines": machines,
            "hostmonitor_used_agents": used_agents,
            "hostmonitor_agent_packages": agent_packages,
            "hostmonitor_without_fencing_findings": without_fencing_findings,
            "hostmonitor_without_missing_bmcs": without_missing_bmcs,
            "hostmonitor_new_faults": new_faults,
        }
