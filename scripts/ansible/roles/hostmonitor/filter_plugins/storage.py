"""Filters that sum up where the VMs have their disks, and what a block in Ceph needs to know.

A *store* is one place for disks: Nova's own, or a backend of Cinder. It has a `name`, a `kind`, and the
addresses of its `servers`. storage_objections.py compares the stores with the operator's variables.
"""

import ipaddress
import json
import re
from collections.abc import Mapping
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

Facts = dict[str, Any]

# The first pattern that matches a driver's name and protocol gives its kind. Any other driver is an `array`.
KINDS_OF_DRIVERS = [
    (r"\.RBDDriver|_backend_ceph$", "ceph"),
    (r"(?i)nfs|quobyte|gpfs|vzstorage", "files"),
    (r"FC|Fc[A-Z]|[Ff]ibre|[ ._]fc\b", "fibre-channel"),
]
KIND_TEXTS = {
    "ceph": "in Ceph",
    "files": "on NFS or another shared file system",
    "fibre-channel": "on Fibre Channel",
    "array": "on block storage",
}
# hostmonitor's own default for `vm_users`.
USUAL_VM_USERS = {"cinder", "nova"}


def parse_servers(text: str) -> list[str]:
    """Returns the hosts in a list of monitors, portals or exports, such as `[v2:10.0.0.1:3300/0] nas:/vms`."""
    servers = []
    for entry in re.split(r"[\s,;]+", text):
        entry = re.sub(r"^\[?(v[12]|any):|:?/.*", "", entry)
        try:
            servers.append(str(ipaddress.ip_address(entry)))
        except ValueError:
            servers += re.findall(r"\[([\da-fA-F]*:[\da-fA-F:]+)\]", entry) or re.findall(r"^\[?(\w[\w.-]*)", entry)
    return list(dict.fromkeys(servers))


def store_of(found: Facts) -> Facts:
    kind = next((kind for pattern, kind in KINDS_OF_DRIVERS if re.search(pattern, found["driver"])), "array")
    servers = parse_servers(found.get("mon_host" if kind == "ceph" else "servers", ""))
    return {**found, "kind": kind, "servers": servers, "text": f"{found['name']} {KIND_TEXTS[kind]}"}


def declared_stores(variables: Facts) -> list[Facts]:
    """Returns the stores in one host's variables of kolla-ansible or openstack-ansible."""
    found = []
    if boolean(variables.get("enable_cinder", True), strict=False):
        found += [
            {"name": f"the volumes of {name}", "driver": name}
            for name, value in variables.items()
            if "cinder_backend_" in name and boolean(value, strict=False)
        ]
    backends = variables.get("cinder_backends")
    for name, options in backends.items() if isinstance(backends, Mapping) else []:
        if isinstance(options, Mapping):
            words = [str(value) for key, value in options.items() if key.endswith(("volume_driver", "_protocol"))]
            found.append({"name": f"Cinder's backend {name}", "driver": " ".join(words)})
    return [store_of(each) for each in found]


def is_same_cluster(one: Facts, other: Facts) -> bool:
    if one.get("fsid") and other.get("fsid"):
        return bool(one["fsid"] == other["fsid"])
    if one["servers"] and other["servers"]:
        return not set(one["servers"]).isdisjoint(other["servers"])
    return one.get("ceph_conf") == other.get("ceph_conf")


def fitting_configuration(kinds: set[str], has_several_clusters: bool) -> str:
    if "files" in kinds:
        return "nfs"
    if kinds == {"ceph"} and not has_several_clusters:
        return "ceph"
    return "block" if kinds else ""


def outputs_by_host(results: list[Facts]) -> Facts:
    """Returns what a script has printed in a loop over hosts, without the hosts on which it has failed."""
    return {result["item"]: json.loads(result["stdout"]) for result in results if result.get("rc") == 0}


def storage(
    settings: list[Facts],
    outside: Facts,
    volume_hosts: list[str],
    variables: list[Facts],
    declared_disks: dict[str, str],
) -> Facts:
    """Sums up the `settings` of the play's hosts, and those of the hosts of cinder-volume `outside` the play.

    `volume_hosts` are those that the inventory names for cinder-volume. If it names any, a cinder.conf
    on another host is that of Cinder's API, or is left over.
    """
    settings = [*settings, *({**each, "hosts": [host]} for host, own in outside.items() for each in own)]
    nova = [each for each in settings if each["service"] == "nova-compute"]
    cinder = [each for each in settings if each["service"] == "cinder-volume"]
    cinder = [each for each in cinder if not volume_hosts or set(each["hosts"]) & set(volume_hosts)]
    stores = [
        {**store_of(found), "hosts": each["hosts"], "service": each["service"]}
        for each in nova + cinder
        if each.get("key") == "stores"
        for found in each["value"]
    ]
    # The variables also show a backend that is not deployed yet, or whose host cannot be read.
    declared = [store for own in variables for store in declared_stores(own)]
    if any(disks.startswith("nfs:") for disks in declared_disks.values()):
        declared.append(store_of({"name": "Nova's disks", "driver": "nfs"}))
    seen_kinds = {store["kind"] for store in stores}
    stores += [store for store in declared if store["kind"] not in seen_kinds]
    in_ceph = [store for store in stores if store["kind"] == "ceph"]
    has_several_clusters = not all(is_same_cluster(one, other) for one in in_ceph for other in in_ceph)
    has_array = any(store["kind"] == "array" for store in stores)
    sessions = [each["value"] for each in nova if has_array and each.get("key") == "portals"]
    portals = parse_servers(" ".join(sessions))
    return {
        "stores": stores,
        "has_several_clusters": has_several_clusters,
        "fits": fitting_configuration({store["kind"] for store in stores}, has_several_clusters),
        "portals": portals,
        "servers": sorted({*portals, *(server for store in stores for server in store["servers"])}),
        "is_cinder_read": any(each.get("key") == "stores" for each in cinder),
        "single_path_hosts": [
            host
            for each in nova
            if each.get("key") == "volume_use_multipath" and not each["value"]
            for host in each["hosts"]
        ],
    }


def ceph_access(found: Facts, routes: Facts, computes: list[str], monitors: list[str], earlier: Facts) -> Facts:
    """Returns the keys of the section `block` that the hosts show. `monitors` are the operator's own, if any.

    `earlier` is what an earlier run has found. It is empty if this run has read all hosts.
    """
    in_ceph = [store for store in found["stores"] if store["kind"] == "ceph"]
    access: Facts = {}
    mon_hosts = [store["mon_host"] for store in in_ceph if store.get("mon_host")]
    if mon_host := next(iter(mon_hosts), earlier.get("mon_host")):
        access["mon_host"] = mon_host
    # The usual users stay, because a volume keeps the user with which it was attached.
    users = {*(store["user"] for store in in_ceph if store.get("user")), *earlier.get("vm_users", [])}
    if users - USUAL_VM_USERS:
        access["vm_users"] = sorted(users | USUAL_VM_USERS)
    # hostmonitor ignores Ceph's clients at these addresses, so none may be a compute host's.
    hosts = {host for store in in_ceph if store.get("service") == "cinder-volume" for host in store["hosts"]}
    sources = {
        routes.get(host, {}).get(monitor, {}).get("source", "")
        for host in hosts - set(computes)
        for monitor in monitors or parse_servers(mon_host or "")
    }
    if found["is_cinder_read"] or "other_addresses" in earlier:
        of_computes = {route["source"] for host in computes for route in routes.get(host, {}).values()}
        access["other_addresses"] = sorted({*sources, *earlier.get("other_addresses", [])} - of_computes - {""})
    return access


class FilterModule:
    def filters(self) -> Facts:
        return {
            "hostmonitor_parse_servers": parse_servers,
            "hostmonitor_outputs_by_host": outputs_by_host,
            "hostmonitor_sum_up_storage": storage,
            "hostmonitor_ceph_access": ceph_access,
        }
