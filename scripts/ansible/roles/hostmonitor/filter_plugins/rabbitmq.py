"""Filters that decide how the controllers get their login in RabbitMQ, with which they delete a dead host's queue.

A *cell* is a virtual host of Nova with the `addresses` of its broker, from a compute host's `transport_url`.
A *node* is where `rabbitmqctl` may run: a `host` of the inventory, and an LXC `container` on it or "".
"""

import base64
import io
import json
import re
import tarfile
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

Facts = dict[str, Any]

PASSWORD_IN_KEYS = "./rabbitmq.password"
URL = re.compile(r"https?://[^\s/@?#]+(/[^\s@?#]*)?")
SET_URL = "set hostmonitor_rabbitmq: { url: URL }"


def as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def is_valid_choice(choice: Any) -> bool:
    """Whether `hostmonitor_rabbitmq` has one of its forms."""
    if not isinstance(choice, dict):
        return choice in (None, "none")
    patterns = {"url": URL, "ca_file": re.compile("/.+"), "username": re.compile(r"\w[\w.@-]*")}
    return all(
        key in patterns and isinstance(each, str) and patterns[key].fullmatch(each)
        for key, value in choice.items()
        for each in (as_list(value or "") if key == "url" else [value])
    )


def api_urls(variables: Facts, choice: Facts) -> list[str]:
    """Both deployment tools offer the management API on their internal virtual address."""
    if "url" in choice:
        return as_list(choice["url"])
    if address := variables.get("kolla_internal_fqdn") or variables.get("kolla_internal_vip_address"):
        has_tls = boolean(variables.get("kolla_enable_tls_internal", False), strict=False)
        port = variables.get("rabbitmq_management_port", 15672)
    elif address := variables.get("internal_lb_vip_address"):
        has_tls = boolean(variables.get("rabbitmq_management_ssl", True), strict=False)
        port = 15671 if has_tls else 15672
    else:
        return []
    host = f"[{address}]" if ":" in address else address
    return [f"{'https' if has_tls else 'http'}://{host}:{port}"]


def nodes_of(members: list[Facts]) -> list[Facts]:
    """Only openstack-ansible's own connection plugin reaches a container, so we enter it from its host."""
    hosts = {each["inventory_hostname"]: each.get("physical_host") or each["inventory_hostname"] for each in members}
    return [{"host": host, "container": "" if name == host else name} for name, host in sorted(hosts.items())]


def cells_of(settings: list[Facts], earlier: list[Facts]) -> list[Facts]:
    found = [setting["value"] for setting in settings if setting.get("key") == "cell"]
    cells = found + [cell for cell in earlier if cell not in found]
    return sorted(cells, key=lambda cell: (cell["vhost"], cell["addresses"]))


def outcomes(results: list[Facts]) -> list[Facts]:
    """Returns what files/rabbitmq_user.py has printed on each node, with that `node` and its `name`."""

    def outcome_of(result: Facts) -> Facts:
        if result.get("rc") == 0:
            return dict(json.loads(result["stdout"]))
        cause = "it is unreachable" if result.get("unreachable") else result.get("stderr") or result.get("msg", "")
        return {"cells": [], "changes": [], "error": cause.strip().split("\n")[-1] or "Python failed"}

    return [
        {"node": result["item"], "name": result["item"]["container"] or result["item"]["host"], **outcome_of(result)}
        for result in results
    ]


def errors_text(hosts_and_errors: list[tuple[str, str]]) -> str:
    hosts_by_error: dict[str, list[str]] = {}
    for host, error in hosts_and_errors:
        if error:
            hosts_by_error.setdefault(error.rstrip("."), []).append(host)
    return " ".join(f"On {', '.join(hosts)}: {error}." for error, hosts in hosts_by_error.items())


def node_errors(node_outcomes: list[Facts]) -> str:
    return errors_text([(each["name"], each["error"]) for each in node_outcomes])


def choose_nodes(facts: Facts) -> tuple[list[Facts], list[Facts], list[str]]:
    """Returns one working node of each broker, the cells that these serve, and the obstacles."""
    found = cells_of(facts["settings"], [])
    nodes, served, obstacles = [], [], []
    for cell in facts["cells"]:
        if working := [each["node"] for each in facts["outcomes"] if cell in each["cells"] and not each["error"]]:
            nodes += [] if working[0] in nodes else working[:1]
            served.append(cell)
        # What an earlier run has found may be outdated, and must not stop a run that has read other hosts.
        elif cell in found or not found:
            errors = node_errors([each for each in facts["outcomes"] if cell in each["cells"] or not each["cells"]])
            obstacles.append(
                f"The user cannot be created in the virtual host {cell['vhost']} at {', '.join(cell['addresses'])}. "
                + (errors or "Add the hosts with these addresses to the inventory's group rabbitmq.")
            )
    return nodes, served, obstacles


def cell_obstacles(facts: Facts) -> list[str]:
    read = {host for setting in facts["settings"] if setting.get("key") == "cell" for host in setting["hosts"]}
    if unread := sorted(set(facts["computes"]) - read):
        return [f"No nova.conf with a transport_url for RabbitMQ was understood on {', '.join(unread)}."]
    return [] if facts["cells"] else ["Only a compute host's nova.conf names RabbitMQ, so include one in --limit."]


def choose_ca_file(facts: Facts) -> tuple[str, list[str]]:
    """Returns the first CA file with which all controllers reach the API, or "" for the system's, and the obstacles."""
    errors_by_controller = {host: json.loads(output) for host, output in facts["probes"].items() if output}
    for index, authority in enumerate(facts["authorities"]):
        if not any(errors[index] for errors in errors_by_controller.values()):
            return authority["path"], []
    errors = errors_text([(host, errors[0]) for host, errors in errors_by_controller.items()])
    return "", [
        f"The management API cannot be used. {errors} Repair that, or {SET_URL}. For a private CA, add ca_file: PATH."
    ]


def plan_login(facts: Facts) -> Facts:
    """Returns the `obstacles`. If there are none, also the `section` of hostmonitor.yaml, the `nodes` and `cells`."""
    nodes, cells, node_obstacles = choose_nodes(facts)
    ca_file, api_obstacles = choose_ca_file(facts)
    urls, choice = facts["urls"], facts["choice"]
    obstacles = cell_obstacles(facts) + node_obstacles + api_obstacles
    if not urls:
        obstacles.append(f"The management API's address is unknown, so {SET_URL}, such as http://10.0.0.10:15672.")
    elif len(nodes) > 1 and "url" not in choice:
        obstacles.append("Nova has several brokers, so list their APIs: hostmonitor_rabbitmq: { url: [URL, URL] }.")
    if obstacles:
        return {"obstacles": obstacles}
    section = {
        "url": urls if len(urls) > 1 else urls[0],
        **({"username": choice["username"]} if "username" in choice else {}),
        **({"ca_file": ca_file} if ca_file and any(url.startswith("https:") for url in urls) else {}),
    }
    return {"obstacles": [], "section": section, "nodes": nodes, "cells": cells}


def password_in(keys_text: str) -> str:
    """Returns the user's password from the keys, a .tar.gz in base64, or "". The preflight checks report damage."""
    try:
        with tarfile.open(fileobj=io.BytesIO(base64.b64decode(keys_text))) as archive:
            file = archive.extractfile(PASSWORD_IN_KEYS)
            return file.read().decode().strip() if file else ""
    except Exception:  # base64, gzip, zlib and tar each have errors of their own
        return ""


class FilterModule:
    def filters(self) -> Facts:
        return {
            "hostmonitor_is_rabbitmq_choice": is_valid_choice,
            "hostmonitor_rabbitmq_urls": api_urls,
            "hostmonitor_rabbitmq_nodes": nodes_of,
            "hostmonitor_rabbitmq_cells": cells_of,
            "hostmonitor_rabbitmq_outcomes": outcomes,
            "hostmonitor_rabbitmq_errors": node_errors,
            "hostmonitor_plan_rabbitmq_login": plan_login,
            "hostmonitor_rabbitmq_password_in": password_in,
        }
