"""Starts nova-compute as its Debian package does. That package would install qemu and libvirt."""

import sys
from pathlib import Path

from nova.cmd.compute import main
from nova import conf, virt
from nova.compute import power_state
from nova.virt import driver

load_driver = driver.load_compute_driver


def load_driver_with_shut_down_vms(*args, **kwargs):
    """Gives the fake driver the VMs of `shutDownAtNextStart` in real-nova.ts, once."""
    loaded = load_driver(*args, **kwargs)
    file = Path(conf.CONF.state_path, 'shut-down-vms')
    if file.exists():
        from nova.virt.fake import FakeInstance

        for uuid in file.read_text().split():
            loaded.instances[uuid] = FakeInstance(uuid, power_state.SHUTDOWN, uuid)
        file.unlink()
    return loaded


if __name__ == '__main__':
    # Nova looks for a `compute_driver`, such as file_driver.py, only in this package.
    virt.__path__.append(str(Path(__file__).parent))
    sys.dont_write_bytecode = True
    driver.load_compute_driver = load_driver_with_shut_down_vms
    sys.exit(main())
