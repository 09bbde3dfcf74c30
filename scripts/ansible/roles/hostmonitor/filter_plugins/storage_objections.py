"""A filter that compares the operator's variables with the stores that storage.py has found.

An objection is *certain* if the hosts' files prove that the operator's choice leaves a disk unprotected. Only that
can stop the playbook. With one that is *unfit*, no choice is known to protect every disk. A *doubt* may have a
good reason that the playbook cannot see.
"""

import json
from collections.abc import Iterable, Iterator
from itertools import product
from typing import Any

Facts = dict[str, Any]
Objections = Iterator[tuple[str, str]]

CERTAIN, UNFIT, DOUBT = "certain", "unfit", "doubt"
FABRICS = ("storage", "storage2")
SESSIONS = "the attached volumes"
NFS_WAIT_SECONDS = 120
# These lead only to containers and guests of the host itself.
LOCAL_BRIDGES = ("docker", "podman", "virbr", "lxcbr")


def listed(names: Iterable[str]) -> str:
    unique = list(dict.fromkeys(names))
    return ", ".join(unique[:5]) + (f" and {len(unique) - 5} more" if len(unique) > 5 else "")


def stores_text(storage: Facts, *kinds: str) -> str:
    return listed(store["text"] for store in storage["stores"] if store["kind"] in kinds)


def configuration_objections(storage: Facts, chosen: Facts) -> Objections:
    remedy = f"hostmonitor_recommended: {storage['fits']}"
    beyond_block = stores_text(storage, "array", "host", "fibre-channel", "files")
    if storage["has_several_clusters"] and not beyond_block:
        beyond_block = f"a second Ceph cluster ({stores_text(storage, 'ceph')})"
    on_files = stores_text(storage, "files")
    has_short_wait = chosen["wait"] != "" and int(chosen["wait"].rstrip("s")) < NFS_WAIT_SECONDS
    wants_block = chosen["has_block"] or chosen["recommended"] == "ceph"
    if beyond_block and wants_block:
        text = (
            f"hostmonitor_block: a host on Ceph's blocklist can still write to {beyond_block}, "
            f"so its evacuation can corrupt those disks. Remove hostmonitor_block, and set {remedy}."
        )
        yield CERTAIN, text
    elif storage["may_have_several_clusters"] and wants_block:
        text = (
            f"hostmonitor_block: the files do not prove one Ceph cluster for {stores_text(storage, 'ceph')}. A blocked "
            "host could still write to a second cluster, so its evacuation could corrupt those disks. "
            "Add the fsid to each ceph.conf, and run the playbook again."
        )
        yield DOUBT, text
    locks = f"a dead host keeps its locks on {on_files}, so VMs that are evacuated at once cannot start."
    if on_files and chosen["recommended"] == "block":
        yield CERTAIN, f"hostmonitor_recommended: {locks} Set {remedy}."
    elif on_files and has_short_wait:
        yield DOUBT, f"wait_period_after_service_update: {locks} Set it to {NFS_WAIT_SECONDS} in masakari.conf."


def unreliable_objections(storage: Facts) -> Objections:
    """Objects to storage that is unknown, or on which no evacuation can start a VM."""
    unread: dict[tuple[str, str], list[str]] = {}
    for store in (each for each in storage["stores"] if "unread" in each):
        unread.setdefault((store["name"], store["unread"]), []).extend(store["hosts"])
    for (name, reason), hosts in unread.items():
        text = (
            f"The storage of {name} is unknown on {listed(sorted(hosts))}: {reason}. Check ssh, sudo and the files "
            "there, or compare that storage with docs/recommended.md yourself."
        )
        yield UNFIT, text
    if storage["on_nfs_3"]:
        text = (
            f"NFS 3 with locks is used for {listed(storage['on_nfs_3'])}. A failed host keeps its locks until it "
            "returns, so its VMs cannot start elsewhere. Mount with NFS 4: see docs/storage.md#nfs."
        )
        yield UNFIT, text


def server_objections(storage: Facts, own_names: set[str], routes: Facts) -> Objections:
    """Objects to disks that this compute host serves. `own_names` are its name, and those of its containers."""
    for store in storage["stores"]:
        has_own_export = store.get("mounts") and any(
            routes.get(server, {}).get("is_own") for server in store["servers"]
        )
        if {"host": not own_names.isdisjoint(store["hosts"]), "files": has_own_export}.get(store["kind"]):
            text = (
                f"Compute hosts serve {store['name']}: HOSTS. If such a host fails or is powered off, VMs on all hosts "
                "lose those disks, and no evacuation can start them. "
                "See docs/storage.md#volumes-that-a-compute-host-serves."
            )
            yield UNFIT, text


def single_fabric_objections(storage: Facts, host: str, interfaces: dict[str, str], spare: list[str]) -> Objections:
    """Objects to multipath with one monitored fabric, until attached volumes show the paths."""
    may_have_paths = any(
        store["kind"] == "array" or (store["kind"] == "host" and len(store["servers"]) > 1)
        for store in storage["stores"]
    )
    is_single = "storage" in interfaces and "storage2" not in interfaces
    if is_single and spare and may_have_paths and storage["multipath"].get(host) and not storage["portals"]:
        text = (
            "hostmonitor_storage2_interface: it is not set, although Nova's volume_use_multipath is true on HOSTS. "
            f"A host that loses only {interfaces['storage']} is evacuated, and with fencing powered off, even if "
            f"another path works. If the volumes also have a path over {listed(spare)}, name that interface. "
            "See docs/storage.md#two-fabrics."
        )
        yield DOUBT, text


def second_fabric_objections(storage: Facts, host: str, interfaces: dict[str, str]) -> Objections:
    if "storage2" not in interfaces:
        return
    name, harm = "hostmonitor_storage2_interface", "VMs can lose their disks with one link, and are not evacuated."
    for network, other in [("storage2", "storage"), *product(FABRICS, ("management", "tenant"))]:
        if interfaces[network] == interfaces[other]:
            text = (
                f"hostmonitor_{network}_interface: on HOSTS, {interfaces[network]} is also the interface of the "
                f"{other} network. {harm} Name both fabrics, or remove {name}."
            )
            yield CERTAIN if network == "storage2" else DOUBT, text
            break
    if storage["multipath"].get(host) is False:
        text = (
            f"{name}: Nova's volume_use_multipath is false on HOSTS, so each volume uses only one fabric. {harm} "
            "Set it to true in [libvirt], and live-migrate the VMs, because a volume that is already attached "
            "keeps its single path. See docs/storage.md#two-fabrics."
        )
        yield CERTAIN, text
    if without_multipath := stores_text(storage, "ceph", "files"):
        yield DOUBT, f"{name}: multipath does not cover {without_multipath}. {harm} See docs/storage.md#two-fabrics."


def paths_of(storage: Facts, monitors: list[str], routes: Facts) -> dict[str, set[str]]:
    """Returns the interfaces over which a host reaches each store whose servers are known."""
    servers: list[tuple[str, list[str]]] = []
    for store in storage["stores"]:
        # Any monitor or portal leads to a disk, but a file is on only one of the servers.
        is_split = store["kind"] == "files" and len(store["servers"]) > 1
        each = [(f"{store['text']} at {server}", [server]) for server in store["servers"]]
        servers += each if is_split else [(store["text"], store["servers"])]
    if not any(store["kind"] == "ceph" and store["servers"] for store in storage["stores"]):
        servers.append(("Ceph's monitors", monitors))
    paths: dict[str, set[str]] = {}
    for text, addresses in [*servers, (SESSIONS, storage["portals"])]:
        for address in set(addresses) & set(routes):
            paths.setdefault(text, set()).update(routes[address]["interfaces"])
    return paths


def route_objections(storage: Facts, interfaces: dict[str, str], paths: dict[str, set[str]]) -> Objections:
    """Judges the storage interfaces of a host whose paths to the storage are known."""
    monitored = {network: interfaces[network] for network in FABRICS if network in interfaces}
    used = {name for names in paths.values() for name in names}
    found = "; ".join(f"{text}: {listed(sorted(names)) or 'no route'}" for text, names in paths.items())
    # An array's portals are known only as far as volumes are attached.
    is_complete = all(
        store["kind"] not in ("array", "host") and store["servers"] and "unread" not in store
        for store in storage["stores"]
    )
    wrong = {network: name for network, name in monitored.items() if name not in used}
    for network, name in wrong.items():
        text = (
            f"hostmonitor_{network}_interface: on HOSTS, {name} does not lead to the storage ({found}). "
            "A host that loses its disks would be left alone, and a healthy one could be evacuated. "
            "Name the interface over which the VMs reach their disks."
        )
        yield CERTAIN if is_complete and used else DOUBT, text
    unmonitored = [text for text, names in paths.items() if names.isdisjoint(monitored.values())]
    if unmonitored and not wrong:
        text = (
            f"hostmonitor_storage_interface: on HOSTS, it does not lead to all storage ({found}). A host that "
            f"loses only its link to {listed(unmonitored)} is not evacuated. See docs/storage.md#storage-arrays."
        )
        yield DOUBT, text
    elif not wrong and (further := paths.get(SESSIONS, set()) - set(monitored.values())):
        text = (
            f"hostmonitor_storage2_interface: on HOSTS, {SESSIONS} also have a path over {listed(sorted(further))}. "
            "A host could be evacuated although that path works. See docs/storage.md#two-fabrics."
        )
        yield DOUBT, text


def guessed_objections(storage: Facts, interfaces: dict[str, str], spare: list[str]) -> Objections:
    """Judges the storage interface of a host if no address of the storage is known."""
    name, own = "hostmonitor_storage_interface", interfaces.get("storage")
    over_ip = stores_text(storage, "ceph", "files", "array", "host")
    has_fibre_channel = bool(stores_text(storage, "fibre-channel"))
    shared_with = [network for network in interfaces if network not in FABRICS and interfaces[network] == own]
    harm = "A host that loses only this link would be evacuated, although its VMs have their disks."
    if own is None and over_ip and not has_fibre_channel:
        text = (
            f"{name}: none is for Fibre Channel, but the playbook has found only {over_ip}. A host that loses "
            "its storage link would not be evacuated. Name the interface over which the VMs reach their disks."
        )
        yield DOUBT, text
    elif own and has_fibre_channel and not over_ip:
        yield DOUBT, f"{name}: {own} does not lead to {stores_text(storage, 'fibre-channel')}. {harm} Set it to none."
    elif shared_with and spare and "storage2" not in interfaces:
        text = (
            f"{name}: on HOSTS, {own} is also the interface of the {shared_with[0]} network. "
            f"If the VMs reach their disks over {listed(spare)} instead, name that interface."
        )
        yield DOUBT, text


def storage_objections(storage: Facts, chosen: Facts, computes: list[Facts], routes: Facts) -> list[Facts]:
    """Returns each objection once, with the names of its hosts in place of HOSTS."""
    general = [*configuration_objections(storage, chosen), *unreliable_objections(storage)]
    found: dict[tuple[str, str], list[str]] = {each: [] for each in general}
    for compute in computes:
        host, interfaces = compute["inventory_hostname"], compute["_hostmonitor_own_interfaces"]
        unused = set(json.loads(compute["_hostmonitor_bindable"]["stdout"])) - set(interfaces.values())
        spare = sorted(name for name in unused if not name.startswith(LOCAL_BRIDGES))
        containers = {
            each["inventory_hostname"] for each in chosen["volume_hosts"] if each.get("physical_host") == host
        }
        paths = paths_of(storage, chosen["monitors"], routes.get(host, {}))
        for objection in [
            *server_objections(storage, {host, *containers}, routes.get(host, {})),
            *single_fabric_objections(storage, host, interfaces, spare),
            *second_fabric_objections(storage, host, interfaces),
            *(
                route_objections(storage, interfaces, paths)
                if paths
                else guessed_objections(storage, interfaces, spare)
            ),
        ]:
            found.setdefault(objection, []).append(host)
    return [
        {"level": level, "text": text.replace("HOSTS", listed(sorted(hosts)))} for (level, text), hosts in found.items()
    ]


class FilterModule:
    def filters(self) -> Facts:
        return {"hostmonitor_object_to_storage": storage_objections}
