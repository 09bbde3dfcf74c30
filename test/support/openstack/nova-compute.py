"""Starts nova-compute as its Debian package does. That package would install qemu and libvirt."""

import sys

from nova.cmd.compute import main

if __name__ == '__main__':
    sys.exit(main())
