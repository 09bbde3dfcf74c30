"""Filters for the hosts of a run, their results, and the output of `hostmonitor status --json`."""

import json

from ansible.inventory.manager import split_host_pattern

PLANNED_REASONS = ("drained", "leaving", "maintenance", "overdue")


def rpc_ports(settings):
    """Returns the RPC port of each network that has agents of its own. The next port is used for gossip."""
    names = sorted((name for name, network in settings["networks"].items() if "same_as" not in network), key=str.lower)
    agents = settings["agents"]["networks"]
    return {name: int((agents.get(name) or {}).get("port") or 8300 + 10 * index) for index, name in enumerate(names)}


def limit_with_controllers(play_hosts, controllers, groups, limit):
    """Returns a value for --limit that selects the hosts of this run, and all controllers."""
    usual_groups = ("control", "shared_infra_hosts", "shared-infra_hosts")
    group = next((name for name in usual_groups if set(groups.get(name, [])) == set(controllers)), None)
    # Ansible applies exclusions last, so they would also remove the controllers that are added here.
    is_extensible = limit and not set(limit) & set("!&")
    others = split_host_pattern(limit) if is_extensible else [host for host in play_hosts if host not in controllers]
    return ",".join(([group] if group else list(controllers)) + others)


def limit_without(hosts, limit):
    """Returns this value for --limit, but without these hosts."""
    return ",".join([*split_host_pattern(limit or "all"), *(f"!{host}" for host in hosts)])


def failure(result):
    """Returns why a task failed, for one whose `no_log` hides that. Its stdout may contain secrets."""
    causes = [result.get("stderr") or result.get("msg"), result.get("module_stderr")]
    return " ".join(cause.strip() for cause in causes if cause) or "no message"


def failed_installs(hosts):
    """Names the hosts whose installer has failed or not run, and why."""
    results = [(host["inventory_hostname"], host.get("_hostmonitor_installed")) for host in hosts]
    return "; ".join(
        f"{name}: {failure(result) if result else 'the host is unreachable'}"
        for name, result in results
        if not result or result.get("rc") != 0
    )


def unreported_hosts(status_text):
    """Returns the hosts that have failed and await their recovery."""
    status = json.loads(status_text)
    planned = {host for host, hold in status["protection"].items() if hold and hold["reason"] in PLANNED_REASONS}
    failed = {host for host, row in status["hosts"].items() if row["verdict"] == "recovery" and not row["incident"]}
    return sorted(failed - planned)


def without_empty_ceph(findings: list[dict]) -> list[dict]:
    """Leaves out the warning that no VM is among Ceph's clients, which is normal in a new cloud."""
    return [each for each in findings if each["code"] != "block-unsafe" or each["why"]["addresses"]]


def left_hosts(status_text):
    """Returns the hosts that have left a network, and that no other lists as up or down."""
    networks = json.loads(status_text)["networks"].values()
    left, up, down = ({host for lists in networks for host in lists[key]} for key in ("left", "up", "down"))
    return sorted(left - up - down)


def old_names(hosts):
    """Returns, by inventory name, the name that a renamed host's agents still have."""
    return {
        host["inventory_hostname"]: old
        for host in hosts
        for old in host.get("_hostmonitor_agent_name", {}).get("stdout_lines", [])
        if old.lower() != host["_hostmonitor_host"].lower()
    }


def retired_hosts(left, names_in_play, left_out, earlier_names):
    """Returns the hosts that have left, and whose names the inventory no longer has.

    A host that --limit leaves out may have any name. So then a name must be among `earlier_names`,
    by inventory name, and have belonged to another host than those.
    """
    retired = set(left) - {name.lower() for name in names_in_play}
    if left_out:
        retired &= {name.lower() for host, name in earlier_names.items() if host not in left_out}
    return sorted(retired)


class FilterModule:
    def filters(self):
        return {
            "hostmonitor_rpc_ports": rpc_ports,
            "hostmonitor_limit_with_controllers": limit_with_controllers,
            "hostmonitor_limit_without": limit_without,
            "hostmonitor_failure": failure,
            "hostmonitor_failed_installs": failed_installs,
            "hostmonitor_unreported_hosts": unreported_hosts,
            "hostmonitor_without_empty_ceph": without_empty_ceph,
            "hostmonitor_left_hosts": left_hosts,
            "hostmonitor_old_names": old_names,
            "hostmonitor_retired_hosts": retired_hosts,
        }
