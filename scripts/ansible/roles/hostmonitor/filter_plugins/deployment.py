"""Filters for what the role takes from kolla-ansible and openstack-ansible."""

import glob
import os

import yaml
from ansible.module_utils.parsing.convert_bool import boolean


def files_in(directory, pattern):
    return sorted(path for path in glob.glob(os.path.join(glob.escape(directory), pattern)) if os.path.isfile(path))


def variable_files(directories):
    """Returns the variable files of the first directory that has any, in the order in which its tool reads them."""
    for directory in (os.path.realpath(os.path.expanduser(path)) for path in directories):
        snippets = [path for path in files_in(directory, "globals.d/*") if path.endswith((".yml", ".yaml", ".json"))]
        if files := files_in(directory, "globals.yml") + snippets + files_in(directory, "user_*.yml"):
            return files
    return []


def file_fault(path):
    """Returns why a variable file cannot be loaded, without any of its text. None if it looks right."""
    try:
        with open(path, "rb") as file:
            root = yaml.compose(file)
    except OSError as error:
        return error.strerror
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        return f"invalid YAML in line {mark.line + 1}, column {mark.column + 1}" if mark else "it is not UTF-8"
    if root is None or isinstance(root, yaml.MappingNode) or root.tag.endswith(":null"):
        return None
    if isinstance(root, yaml.ScalarNode) and root.value.startswith("$ANSIBLE_VAULT"):
        return "it is encrypted, so Ansible needs its vault password"
    return "it is not a mapping of variables"


def file_faults(paths):
    return [f"{path}: {fault}." for path in paths if (fault := file_fault(path))]


def unread_directories(variable_paths, inventory_sources):
    """Returns openstack-ansible's `group_vars` and `host_vars` if no source of the inventory lies beside them."""
    read = {os.path.realpath(path if os.path.isdir(path) else os.path.dirname(path)) for path in inventory_sources}
    homes = {os.path.dirname(path) for path in variable_paths if os.path.basename(path).startswith("user_")}
    paths = [os.path.join(home, name) for home in sorted(homes - read) for name in ("group_vars", "host_vars")]
    return [path for path in paths if glob.glob(os.path.join(glob.escape(path), "*"))]


def kind_of(network):
    queue = network["ip_from_q"]
    if boolean(network.get("is_management_address", network.get("is_container_address", False)), strict=False):
        return "management"
    if "tunnel" in queue or network.get("type") in ("vxlan", "geneve"):
        return "tunnel"
    return "storage" if "storage" in queue else queue


def bridges(variables, group_names):
    """Returns openstack-ansible's bridge for each kind of network, for a host in these groups.

    With pods or zones, the address queues have names such as pod1_tunnel or tunnel_az1, and
    `reference_group` names their hosts. The first queue that has the kind's own name wins, or else the last.
    """
    found = {}
    for entry in reversed(variables.get("provider_networks") or []):
        network = entry.get("network", {})
        is_own = network.get("reference_group", "all") in [*group_names, "all"]
        if is_own and "ip_from_q" in network and "container_bridge" in network:
            kind = kind_of(network)
            if network["ip_from_q"] == kind or kind not in found:
                found[kind] = network["container_bridge"]
    return found


def max_instances(variables):
    """Returns the limit of VMs on a host that openstack-ansible sets, or '' if there is none."""
    overrides = (variables.get("nova_nova_conf_overrides") or {}).get("filter_scheduler") or {}
    default_filters = variables.get("nova_scheduler_default_filters", "NumInstancesFilter")
    filters = overrides.get("enabled_filters", [default_filters, variables.get("nova_scheduler_extra_filters")])
    if "provider_networks" not in variables or "NumInstancesFilter" not in str(filters):
        return ""
    return overrides.get("max_instances_per_host", variables.get("nova_max_instances_per_host", 50))


class FilterModule:
    def filters(self):
        return {
            "hostmonitor_variable_files": variable_files,
            "hostmonitor_file_faults": file_faults,
            "hostmonitor_unread_directories": unread_directories,
            "hostmonitor_bridges": bridges,
            "hostmonitor_max_instances": max_instances,
        }
