"""Prints a host's system UUID and serial number as JSON, and with --bmc also the address of its BMC.

The playbook sends this file to the host's Python on stdin. It changes nothing, and asks the BMC
through the kernel's IPMI driver, so the host needs no ipmitool.
"""

import ctypes
import fcntl
import ipaddress
import json
import os
import select
import sys
import time

DMI_FILES = {"uuid": "/sys/class/dmi/id/product_uuid", "serial": "/sys/class/dmi/id/product_serial"}
DEVICES = ["/dev/ipmi0", "/dev/ipmi/0", "/dev/ipmidev/0"]
# Longer than the driver's own limit, after which it answers with TIMED_OUT.
RESPONSE_TIMEOUT_SECONDS = 15

# From the IPMI 2.0 specification. A command is its network function and its number.
GET_CHANNEL_ACCESS = (0x06, 0x41)
GET_CHANNEL_INFO = (0x06, 0x42)
GET_LAN_PARAMETER = (0x0C, 0x02)
CHANNELS = range(1, 12)  # Vendors differ in which of them are a LAN.
LAN_MEDIA = [0x04, 0x06]  # 802.3, and "other LAN", as older OpenBMC calls its port.
ACTIVE_SETTINGS = 0x80
UNUSABLE_ACCESS_MODES = (0, 1)  # Disabled, and only before the boot.
IP_ADDRESS, IP_ADDRESS_SOURCE = 3, 4
SOURCE_DHCP = 2
SUCCESS, BUSY, TIMED_OUT, INITIALIZING = 0x00, 0xC0, 0xC3, 0xD2

# From <linux/ipmi.h>.
SYSTEM_INTERFACE, BMC_CHANNEL = 0x0C, 0x0F


class Address(ctypes.Structure):
    _fields_ = [("type", ctypes.c_int), ("channel", ctypes.c_short), ("lun", ctypes.c_ubyte)]


class Message(ctypes.Structure):
    _fields_ = [
        ("netfn", ctypes.c_ubyte),
        ("command", ctypes.c_ubyte),
        ("length", ctypes.c_ushort),
        ("data", ctypes.c_void_p),
    ]


class Request(ctypes.Structure):
    _fields_ = [
        ("address", ctypes.c_void_p),
        ("address_length", ctypes.c_uint),
        ("id", ctypes.c_long),
        ("message", Message),
    ]


class Response(ctypes.Structure):
    _fields_ = [("type", ctypes.c_int), *Request._fields_]


# _IOR('i', 13, struct ipmi_req) and _IOWR('i', 11, struct ipmi_recv), as amd64 and arm64 encode them.
SEND_COMMAND = 0x8000690D | ctypes.sizeof(Request) << 16
RECEIVE_MESSAGE = 0xC000690B | ctypes.sizeof(Response) << 16


class NoAddress(Exception):
    """Its text is the cause, and follows the host's name in the playbook's message."""


def exchange(device, command, data):
    """Sends one request, and returns the response. Its first byte is the completion code."""
    bmc = Address(SYSTEM_INTERFACE, BMC_CHANNEL, 0)
    sent = ctypes.create_string_buffer(bytes(data))
    message = Message(*command, len(data), ctypes.addressof(sent))
    fcntl.ioctl(device, SEND_COMMAND, Request(ctypes.addressof(bmc), ctypes.sizeof(bmc), 0, message))
    if not select.select([device], [], [], RESPONSE_TIMEOUT_SECONDS)[0]:
        raise NoAddress("its BMC does not answer")
    sender, received = ctypes.create_string_buffer(64), ctypes.create_string_buffer(512)
    message = Message(0, 0, len(received), ctypes.addressof(received))
    response = Response(0, ctypes.addressof(sender), len(sender), 0, message)
    fcntl.ioctl(device, RECEIVE_MESSAGE, response)
    return received.raw[: response.message.length]


def ask(device, command, data):
    """Returns the data of the BMC's response. It is empty if the BMC refuses, as for a channel that it lacks."""
    for _ in range(3):
        response = exchange(device, command, data)
        if response and response[0] not in (BUSY, TIMED_OUT, INITIALIZING):
            return response[1:] if response[0] == SUCCESS else b""
        time.sleep(1)
    # Skipping this channel could select the address of another one.
    raise NoAddress("its BMC is busy, or does not answer")


def read_medium(device, channel):
    info = ask(device, GET_CHANNEL_INFO, [channel])
    return info[1] & 0x7F if len(info) > 1 else None


def refuses_ipmi(device, channel):
    access = ask(device, GET_CHANNEL_ACCESS, [channel, ACTIVE_SETTINGS])
    return len(access) > 0 and access[0] & 0x07 in UNUSABLE_ACCESS_MODES


def read_lan_parameter(device, channel, parameter):
    return ask(device, GET_LAN_PARAMETER, [channel, parameter, 0, 0])[1:]  # The first byte is a revision.


def is_usable(address):
    """An unconfigured channel has 0.0.0.0. A link-local address is that of a USB link to the host itself."""
    return not (
        address.is_unspecified
        or address.is_link_local
        or address.is_loopback
        or address.is_multicast
        or address.is_reserved
    )


def read_best_address(device):
    """Prefers a channel that serves IPMI. Any other may still serve Redfish, which is all that many sites enable."""
    lan_channels, candidates = [], []
    for channel in CHANNELS:
        medium = read_medium(device, channel)
        if medium not in LAN_MEDIA:
            continue
        octets = read_lan_parameter(device, channel, IP_ADDRESS)[:4]
        address = ipaddress.IPv4Address(octets) if len(octets) == 4 else None
        if address is None or not is_usable(address):
            lan_channels.append(f"channel {channel} has {'none' if address is None else address}")
            continue
        rank = (refuses_ipmi(device, channel), LAN_MEDIA.index(medium))
        candidates.append((rank, channel, address))
        if not any(rank):
            break
    if candidates:
        _, channel, address = min(candidates)
        source = read_lan_parameter(device, channel, IP_ADDRESS_SOURCE)
        is_dhcp = len(source) > 0 and source[0] & 0x0F == SOURCE_DHCP
        return {"address": str(address), "channel": channel, "is_dhcp": is_dhcp}
    if not lan_channels:
        raise NoAddress("its BMC has no LAN channel")
    raise NoAddress(f"its BMC has no usable IPv4 address ({', '.join(lan_channels)})")


def read_bmc():
    for path in DEVICES:
        try:
            with open(path, "r+b", buffering=0) as device:
                return read_best_address(device.fileno())
        except FileNotFoundError:
            continue
        except NoAddress as error:
            return {"error": str(error)}
        except OSError as error:
            return {"error": f"{path} cannot be used ({os.strerror(error.errno)})"}
    return {"error": f"it has no {DEVICES[0]}, so it has no BMC or needs `modprobe -a ipmi_si ipmi_devintf`"}


def read_identity():
    """Leaves it to hostmonitor to recognize the vendors' placeholders."""
    identity = {}
    for key, path in DMI_FILES.items():
        try:
            with open(path, encoding="ascii", errors="replace") as file:
                identity[key] = file.read().strip()
        except OSError:
            continue
    return {key: value for key, value in identity.items() if value}


print(json.dumps({"identity": read_identity(), **(read_bmc() if "--bmc" in sys.argv else {})}))
