"""Prints, as JSON, the IPv4 address to which a Consul agent would bind on each interface.

That is the result of Consul's `GetInterfaceIP`: the first forwardable address of the largest subnet.
Ansible's facts have an interface's first address instead, which may be 127.0.0.1 or a virtual IP.
"""

import ipaddress
import json
import os
import re
import subprocess

# RFC 6890 marks these as not forwardable.
NOT_FORWARDABLE = [
    ipaddress.ip_network(network)
    for network in [
        "0.0.0.0/8",
        "127.0.0.0/8",
        "169.254.0.0/16",
        "192.0.0.0/24",
        "192.0.2.0/24",
        "198.51.100.0/24",
        "203.0.113.0/24",
        "240.0.0.0/4",
    ]
]
# `2: eth0    inet 10.0.0.1/24 ...`, or `inet 10.0.0.1 peer 10.0.0.2/32`.
LINE = re.compile(r"^\d+: +(\S+) +inet ([\d.]+)(?: peer [\d.]+)?(?:/(\d+))?", re.MULTILINE)

environment = {**os.environ, "PATH": os.environ.get("PATH", "") + ":/usr/sbin:/sbin"}
listing = subprocess.check_output(["ip", "-o", "-4", "address", "show"], env=environment).decode()
addresses = {}
for interface, address, _ in sorted(LINE.findall(listing), key=lambda line: int(line[2] or 32)):
    if not any(ipaddress.ip_address(address) in network for network in NOT_FORWARDABLE):
        addresses.setdefault(interface, address)
print(json.dumps(addresses))
