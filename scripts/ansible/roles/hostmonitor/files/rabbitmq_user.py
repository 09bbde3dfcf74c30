"""Checks, creates or deletes hostmonitor's user in the RabbitMQ of this host, with `rabbitmqctl`.

It reads a JSON object from stdin, because that has the password:

  action      `check` changes nothing, `create` also repairs the user, and `delete` removes it
  username    the user
  password    its password, or "" if the keys have none yet
  container   the LXC container in which RabbitMQ runs, or ""
  cells       each virtual host of Nova, as `vhost` and the `addresses` of its broker
  is_dry_run  `create` and `delete` only say what they would change

It prints a JSON object: the `cells` that this broker serves, the `changes`, and an `error` or "".
"""

import contextlib
import functools
import ipaddress
import json
import re
import socket
import subprocess
import sys
from typing import Any, Callable

Json = dict[str, Any]
Rabbitmqctl = Callable[..., str]

# The manual's table of rights is generated from TAGS and PERMISSIONS, so keep each on one line.
TAGS = ["management"]
# The user can delete the queues of compute hosts, but neither publish nor read a message.
PERMISSIONS = {"configure": r"^compute(-alt)?\.", "write": "^$", "read": "^$"}
WRONG_PASSWORD_EXIT_CODE = 65
TIMEOUT_SECONDS = 60


class Failure(Exception):
    def __init__(self, message: str, exit_code: int = 0) -> None:
        super().__init__(message)
        self.exit_code = exit_code


def run(*command: str, stdin: str = "") -> str:
    try:
        result = subprocess.run(command, input=f"{stdin}\n", capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    except OSError as error:
        raise Failure(f"{command[0]}: {error.strerror}") from None
    except subprocess.TimeoutExpired:
        raise Failure(f"`{' '.join(command)}` did not end within {TIMEOUT_SECONDS} s") from None
    if result.returncode != 0:
        cause = " ".join((result.stderr or result.stdout).replace(stdin or "\0", "***").split())[:200]
        raise Failure(f"`{' '.join(command)}` failed: {cause}", result.returncode)
    return result.stdout


def find_engine() -> list[str]:
    """Returns the words that run a command in kolla-ansible's container, or none if this host lacks it."""
    for engine in ("docker", "podman"):
        with contextlib.suppress(Failure):
            run(engine, "exec", "rabbitmq", "true")
            return [engine, "exec", "-i", "rabbitmq"]
    return []


def resolve(name: str) -> set[str]:
    try:
        return {str(entry[4][0]) for entry in socket.getaddrinfo(name, None)}
    except (OSError, UnicodeError):
        return set()


def find_own_cells(cells: list[Json], attach: list[str]) -> list[Json]:
    """Binding to an address would prove nothing, because HAProxy's hosts may bind to any."""
    own = set(re.findall(r"\binet6? ([\da-f.:]+)", run(*attach, "ip", "-o", "addr")))

    def is_own(name: str) -> bool:
        # Debian resolves a host's own name to 127.0.1.1.
        return any(each in own or ipaddress.ip_address(each).is_loopback for each in resolve(name))

    return [cell for cell in cells if any(map(is_own, cell["addresses"]))]


def read_rows(rabbitmqctl: Rabbitmqctl, *arguments: str) -> list[Json]:
    """Erlang may print a warning before the JSON."""
    listing = re.search(r"^\[.*", rabbitmqctl(*arguments, "--formatter", "json"), re.M | re.S)
    try:
        return list(json.loads(listing[0] if listing else ""))
    except ValueError:
        raise Failure(f"`rabbitmqctl {arguments[0]}` printed no JSON") from None


def read_user(rabbitmqctl: Rabbitmqctl, name: str, password: str) -> Json:
    """Returns the user's `tags`, its `permissions` by virtual host and `has_password`, or nothing if it is missing."""
    rows = [row for row in read_rows(rabbitmqctl, "list_users") if row["user"] == name]
    if not rows:
        return {}
    permissions = {row.pop("vhost"): row for row in read_rows(rabbitmqctl, "list_user_permissions", name)}
    has_password = False
    try:
        if password:
            rabbitmqctl("authenticate_user", name, stdin=password)
            has_password = True
    except Failure as failure:
        if failure.exit_code != WRONG_PASSWORD_EXIT_CODE:
            raise
    return {"tags": rows[0]["tags"], "permissions": permissions, "has_password": has_password}


def is_foreign(user: Json, vhosts: list[str]) -> bool:
    """Whether a new password could lock out another cloud's hostmonitor, or a service of OpenStack."""
    has_other_rights = any(vhost not in vhosts or each != PERMISSIONS for vhost, each in user["permissions"].items())
    return not user["has_password"] and (has_other_rights or user["tags"] not in ([], TAGS))


def plan_creation(user: Json, name: str, vhosts: list[str]) -> list[list[str]]:
    """Returns the arguments of each `rabbitmqctl` that is needed."""
    commands = []
    if not user.get("has_password"):
        commands.append(["change_password" if user else "add_user", name])
    if user.get("tags") != TAGS:
        commands.append(["set_user_tags", name, *TAGS])
    lacking = [vhost for vhost in vhosts if user.get("permissions", {}).get(vhost) != PERMISSIONS]
    return commands + [["set_permissions", "-p", vhost, name, *PERMISSIONS.values()] for vhost in lacking]


def plan(request: Json, rabbitmqctl: Rabbitmqctl, vhosts: list[str]) -> list[list[str]]:
    name = request["username"]
    user = read_user(rabbitmqctl, name, request["password"])
    if request["action"] == "delete":
        return [["delete_user", name]] if user.get("has_password") else []
    if missing := set(vhosts) - {row["name"] for row in read_rows(rabbitmqctl, "list_vhosts")}:
        raise Failure(f"RabbitMQ has no virtual host {', '.join(sorted(missing))}")
    if user and is_foreign(user, vhosts):
        raise Failure(
            f"the user {name} exists with another password and other rights, so it may be another cloud's. "
            "Delete that user, or choose another with hostmonitor_rabbitmq: { username: NAME }"
        )
    return plan_creation(user, name, vhosts) if request["action"] == "create" else []


def carry_out(request: Json) -> Json:
    attach = ["lxc-attach", "--name", request["container"], "--"] if request["container"] else []
    result: Json = {"cells": [], "changes": [], "error": ""}
    try:
        if request["action"] != "delete":
            result["cells"] = find_own_cells(request["cells"], attach)
            if not result["cells"]:
                return result
        rabbitmqctl = functools.partial(run, *(attach or find_engine()), "rabbitmqctl")
        for command in plan(request, rabbitmqctl, sorted({cell["vhost"] for cell in result["cells"]})):
            if not request["is_dry_run"]:
                takes_password = command[0] in ("add_user", "change_password")
                rabbitmqctl(*command, stdin=request["password"] if takes_password else "")
            result["changes"].append(" ".join(command[:4]))
    except Failure as failure:
        result["error"] = str(failure)
    return result


print(json.dumps(carry_out(json.load(sys.stdin))))
