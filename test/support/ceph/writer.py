"""writer.py IMAGE SLOT: stands for a VM. As client.nova it writes the time into its slot of an RBD image.

For each write it prints a line of JSON: when it began and ended, in ms, and its errno, or 0.
"""

import json
import sys
import time

import rados
import rbd

with rados.Rados(conffile="", rados_id="nova", conf={"rbd_cache": "false"}) as cluster:
    disk = rbd.Image(cluster.open_ioctx("vms"), sys.argv[1])
    while True:
        began, errno = time.time(), 0
        try:
            disk.write(f"{began:<32}".encode(), 32 * int(sys.argv[2]))
        except rbd.Error as error:
            errno = error.errno
        print(json.dumps({"began": began * 1000, "ended": time.time() * 1000, "errno": errno}), flush=True)
        time.sleep(0.2)
