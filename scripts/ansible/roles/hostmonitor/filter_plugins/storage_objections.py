"""A filter that compares the operator's variables with the stores that storage.py has found.

An objection is *certain* if the hosts' files prove that a disk is not protected. Any other may have a
good reason that the playbook cannot see.
"""

import json
from collections.abc import Iterable, Iterator
from itertools import product
from typing import Any

Facts = dict[str, Any]
Objections = Iterator[tuple[bool, str]]

CERTAIN, DOUBT = True, False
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
    beyond_block = stores_text(storage, "array", "fibre-channel", "files")
    if storage["has_several_clusters"] and not beyond_block:
        beyond_block = f"a second Ceph cluster ({stores_text(storage, 'ceph')})"
    on_files = stores_text(storage, "files")
    has_short_wait = chosen["wait"] != "" and int(chosen["wait"].rstrip("s")) < NFS_WAIT_SECONDS
    if beyond_block and (chosen["has_block"] or chosen["recommended"] == "ceph"):
        text = (
            f"hostmonitor_block: a host on Ceph's blocklist can still write to {beyond_block}, "
            f"so its evacuation can corrupt those disks. Remove hostmonitor_block, and set {remedy}."
        )
        yield CERTAIN, text
    locks = f"a dead host keeps its locks on {on_files}, so VMs that are evacuated at once cannot start."
    if on_files and chosen["recommended"] == "block":
        yield CERTAIN, f"hostmonitor_recommended: {locks} Set {remedy}."
    elif on_files and has_short_wait:
        yield DOUBT, f"wait_period_after_service_update: {locks} Set it to {NFS_WAIT_SECONDS} in masakari.conf."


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
            yield network == "storage2", text
            break
    if host in storage["single_path_hosts"]:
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
    servers = [(store["text"], store["servers"]) for store in storage["stores"]]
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
    is_complete = all(store["kind"] != "array" and store["servers"] for store in storage["stores"])
    wrong = {network: name for network, name in monitored.items() if name not in used}
    for network, name in wrong.items():
        text = (
            f"hostmonitor_{network}_interface: on HOSTS, {name} does not lead to the storage ({found}). "
            "A host that loses its disks would be left alone, and a healthy one could be evacuated. "
            "Name the interface over which the VMs reach their disks."
        )
        yield is_complete and bool(used), text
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


def guessed_objections(storage: Facts, interfaces: dict[str, str], all_interfaces: Iterable[str]) -> Objections:
    """Judges the storage interface of a host if no address of the storage is known."""
    name, own = "hostmonitor_storage_interface", interfaces.get("storage")
    over_ip = stores_text(storage, "ceph", "files", "array")
    has_fibre_channel = bool(stores_text(storage, "fibre-channel"))
    shared_with = [network for network in interfaces if network not in FABRICS and interfaces[network] == own]
    spare = [each for each in all_interfaces if each not in interfaces.values() and not each.startswith(LOCAL_BRIDGES)]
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
            f"If the VMs reach their disks over {listed(sorted(spare))} instead, name that interface."
        )
        yield DOUBT, text


def storage_objections(storage: Facts, chosen: Facts, computes: list[Facts], routes: Facts) -> list[Facts]:
    """Returns each objection once, with the names of its hosts in place of HOSTS."""
    found: dict[tuple[bool, str], list[str]] = {each: [] for each in configuration_objections(storage, chosen)}
    for compute in computes:
        host, interfaces = compute["inventory_hostname"], compute["_hostmonitor_own_interfaces"]
        if paths := paths_of(storage, chosen["monitors"], routes.get(host, {})):
            own = route_objections(storage, interfaces, paths)
        else:
            own = guessed_objections(storage, interfaces, json.loads(compute["_hostmonitor_bindable"]["stdout"]))
        for objection in [*second_fabric_objections(storage, host, interfaces), *own]:
            found.setdefault(objection, []).append(host)
    return [
        {"is_certain": is_certain, "text": text.replace("HOSTS", listed(sorted(hosts)))}
        for (is_certain, text), hosts in found.items()
    ]


class FilterModule:
    def filters(self) -> Facts:
        return {"hostmonitor_object_to_storage": storage_objections}
