"""Gives a test host without a kernel of its own DMI files and a /dev/ipmi0, in each Python that imports this.

$FAKE_HARDWARE or /srv/hardware.json describes them, as `Hardware` in hardware.ts. The suite `machine`
tests the real driver.
"""

import builtins
import ctypes
import fcntl
import io
import json
import os
import socket

real_open, real_ioctl = builtins.open, fcntl.ioctl
GET_CHANNEL_ACCESS, GET_CHANNEL_INFO, SEND_COMMAND = 0x41, 0x42, 13
BUSY, INVALID_FIELD = 0xC0, 0xCC
devices = {}


def read_hardware():
    with real_open(os.environ.get("FAKE_HARDWARE", "/srv/hardware.json")) as file:
        return json.load(file)


def fake_open(path, *args, **options):
    if not str(path).startswith(("/sys/class/dmi/id/product_", "/dev/ipmi")):
        return real_open(path, *args, **options)
    hardware = read_hardware()
    key = str(path).rpartition("product_")[2]
    if key in hardware:
        return io.StringIO(hardware[key] + "\n")
    if path != "/dev/ipmi0" or "channels" not in hardware:
        raise FileNotFoundError(2, "No such file or directory", path)
    device = real_open(os.devnull, "rb")  # It is always ready to be read.
    devices[device.fileno()] = b""
    return device


def respond(command, data):
    channel = read_hardware()["channels"].get(str(data[0]))
    if channel is None:
        return [INVALID_FIELD]
    if channel == "busy":
        return [BUSY]
    address, *flags = channel.split()
    if command == GET_CHANNEL_INFO:
        medium = 0x05 if channel == "serial" else 0x06 if "other-lan" in flags else 0x04
        return [0, data[0], medium, 1, 0x80, 0, 0, 0, 0, 0]
    if command == GET_CHANNEL_ACCESS:
        return [0, 0x20 if "disabled" in flags else 0x22, 4]
    return [0, 0x11, *(socket.inet_aton(address) if data[1] == 3 else [2 if "dhcp" in flags else 1])]


def fake_ioctl(fd, request, *args):
    if fd not in devices:
        return real_ioctl(fd, request, *args)
    message = args[0].message
    if request & 0xFF == SEND_COMMAND:
        devices[fd] = bytes(respond(message.command, ctypes.string_at(message.data, message.length)))
    else:
        message.length = len(devices[fd])
        ctypes.memmove(message.data, devices[fd], message.length)
    return 0


builtins.open, fcntl.ioctl = fake_open, fake_ioctl
