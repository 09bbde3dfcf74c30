"""Stands in for RabbitMQ's users: `rabbitmqctl`, with the output and the exit codes of 3.10, and the management API.

Usage: STATE rabbitmqctl ARGUMENT..., or STATE serve ADDRESS PORT, which prints its port.
STATE is a JSON file with the `queues` of each virtual host, and the `users`. A deleted queue is added to STATE.deleted.
The next list lacks it, and later ones have it, as if its host had declared it again.
"""

import base64
import hashlib
import http.server
import json
import pathlib
import sys
import urllib.parse
from typing import Any, NoReturn

STATE = pathlib.Path(sys.argv[1])


def hash_of(password: str) -> str:
    return hashlib.sha256(f"salt {password}".encode()).hexdigest()


def fail(exit_code: int, message: str) -> NoReturn:
    print(f"Error:\n{message}", file=sys.stderr)
    sys.exit(exit_code)


def read_hash() -> str:
    print("Password: ")
    return hash_of(sys.stdin.readline().strip())


def change(state: dict[str, Any], command: str, arguments: list[str]) -> None:
    users = state["users"]
    name = arguments[2 if command == "set_permissions" else 0]
    if command == "add_user":
        if name in users:
            fail(70, f'User "{name}" already exists')
        users[name] = {"hash": read_hash(), "tags": [], "permissions": {}}
    elif command == "change_password":
        users[name]["hash"] = read_hash()
    elif command == "set_user_tags":
        users[name]["tags"] = arguments[1:]
    elif command == "set_permissions":
        if arguments[1] not in state["queues"]:
            fail(69, f"Virtual host {arguments[1]} does not exist")
        users[name]["permissions"][arguments[1]] = dict(zip(["configure", "write", "read"], arguments[3:]))
    elif command == "delete_user":
        del users[name]
    else:
        fail(64, f"Command '{command}' not found.")
    STATE.write_text(json.dumps(state))


def rabbitmqctl(command: str, *arguments: str) -> None:
    state = json.loads(STATE.read_text())
    users = state["users"]
    if command == "list_vhosts":
        print(json.dumps([{"name": name} for name in state["queues"]]))
    elif command == "list_users":
        print(json.dumps([{"user": name, "tags": user["tags"]} for name, user in users.items()]))
    elif command == "list_user_permissions":
        print(json.dumps([{"vhost": vhost, **each} for vhost, each in users[arguments[0]]["permissions"].items()]))
    elif command == "authenticate_user":
        if users[arguments[0]]["hash"] != read_hash():
            fail(65, f'Error: failed to authenticate user "{arguments[0]}"')
    else:
        change(state, command, list(arguments))


# The queues that were created through the API, by virtual host, and those that the next list lacks.
CREATED: set[tuple[str, str]] = set()
JUST_DELETED: set[str] = set()


class Api(http.server.BaseHTTPRequestHandler):
    def answer(self, status: int, rows: list[dict[str, str]]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        if status == 200:
            self.wfile.write(json.dumps(rows).encode())

    def do_GET(self) -> None:
        state = json.loads(STATE.read_text())
        name, _, password = base64.b64decode(self.headers.get("Authorization", "")[6:]).decode().partition(":")
        user = state["users"].get(name)
        path = [urllib.parse.unquote(part) for part in self.path.split("?")[0].split("/")[1:]]
        if path[0] != "api":
            return self.answer(404, [])
        if not user or user["hash"] != hash_of(password) or "management" not in user["tags"]:
            return self.answer(401, [])
        vhosts = list(user["permissions"])
        queues = [(vhost, queue) for vhost in vhosts for queue in ["conductor", *state["queues"][vhost]]]
        if path[1] == "vhosts":
            return self.answer(200, [{"name": vhost} for vhost in vhosts])
        if self.command == "GET":
            rows = [{"vhost": vhost, "name": name} for vhost, name in [*queues, *CREATED] if name not in JUST_DELETED]
            JUST_DELETED.clear()
            return self.answer(200, rows)
        target = (path[2], path[3])
        if self.command == "PUT":
            self.rfile.read(int(self.headers["Content-Length"]))
            CREATED.add(target)
            return self.answer(201, [])
        if target in CREATED:
            CREATED.remove(target)
            return self.answer(204, [])
        if target not in queues:
            return self.answer(404, [])
        JUST_DELETED.add(path[3])
        with open(f"{STATE}.deleted", "a") as file:
            print(path[3], file=file)
        return self.answer(204, [])

    do_DELETE = do_PUT = do_GET


if sys.argv[2] == "serve":
    server = http.server.ThreadingHTTPServer((sys.argv[3], int(sys.argv[4])), Api)
    print(server.server_port, flush=True)
    server.serve_forever()
else:
    rabbitmqctl(*sys.argv[3:])
