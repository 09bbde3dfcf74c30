"""Prints, as JSON, how this host would reach each of the servers in the arguments.

It only asks the kernel's routing table, and sends nothing to those servers. For each, it prints the
`source` address, the `interfaces` that lead there, and whether the server is this host (`is_own`). A name
that cannot be resolved is left out.
"""

import ipaddress
import json
import os
import re
import socket
import subprocess
import sys

ENVIRONMENT = {**os.environ, "PATH": os.environ.get("PATH", "") + ":/usr/sbin:/sbin"}
ADDRESS_LINE = re.compile(r"^\d+: +(\S+) +inet6? (\S+)", re.MULTILINE)


def run_ip(*arguments: str) -> str:
    try:
        return subprocess.check_output(["ip", "-o", *arguments], env=ENVIRONMENT).decode()
    except subprocess.CalledProcessError:
        return ""  # There is no route.


def read_route(server: str, own_addresses: str) -> object:
    route = run_ip("route", "get", server)
    source = "".join(re.findall(r" src (\S+)", route))
    interfaces = set(re.findall(r" dev (\S+)", route)) - {"lo"}
    # A routed host has its address on a loopback, and iSCSI can bind to two interfaces in one subnet.
    for name, text in ADDRESS_LINE.findall(own_addresses):
        own = ipaddress.ip_interface(text)
        if str(own.ip) == source or ipaddress.ip_address(server) in own.network:
            interfaces.add(name)
    return {"source": source, "interfaces": sorted(interfaces), "is_own": route.startswith("local ")}


routes, listing = {}, run_ip("address", "show")
for argument in sys.argv[1:]:
    try:
        routes[argument] = read_route(str(socket.getaddrinfo(argument, None)[0][4][0]), listing)
    except (socket.gaierror, ValueError):
        continue
print(json.dumps(routes))
