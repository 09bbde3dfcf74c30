"""Tests the way from a host's files to the role's objections, and lost settings. ansible-storage.test.ts runs it."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

ROLE = Path(__file__).parents[3] / "scripts/ansible/roles/hostmonitor"
sys.path.insert(0, str(ROLE / "filter_plugins"))

import replaced  # noqa: E402
import storage  # noqa: E402
import storage_objections  # noqa: E402

RBD = "volume_driver = cinder.volume.drivers.rbd.RBDDriver"
ISCSI = "volume_driver = cinder.volume.drivers.pure.PureISCSIDriver\npure_api_token = s3cret"
FIBRE = "volume_driver = cinder.volume.drivers.pure.PureFCDriver"
NETAPP = "volume_driver = cinder.volume.drivers.netapp.common.NetAppDriver\nnetapp_storage_protocol = "
IN_CEPH, MULTIPATH = "images_type = rbd", "volume_use_multipath = true"


def read(nova: str, *backends: str, portals: str = "", **variables: Any) -> Any:
    """Returns the storage of the host n1, which has these lines in nova.conf and these backends."""
    names = ",".join(f"B{index}" for index in range(len(backends)))
    sections = "".join(f"[B{index}]\n{lines}\n" for index, lines in enumerate(backends))
    files = {
        "nova-compute/nova.conf": f"[libvirt]\n{nova}\n",
        "nova-compute/ceph.conf": "[global]\n\tfsid = a\n\tmon host = 10.2.0.1 # one\n\tkey = s3cret\n",
        "cinder-volume/cinder.conf": f"[DEFAULT]\nenabled_backends = {names}\n{sections}[unused]\n{ISCSI}\n",
        "cinder-volume/ceph/ceph.conf": "fsid = a\nmon_host = 10.2.0.2\n",
        "cinder-volume/ceph/other.conf": "fsid = b\nmon_host = 10.2.0.9\n",
        **{f"class/iscsi_connection/{portal}/persistent_address": portal for portal in portals.split()},
    }
    with tempfile.TemporaryDirectory() as root:
        for name, text in files.items():
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
            Path(root, name).write_text(text)
        command = [sys.executable, "-IS", str(ROLE / "files/read_openstack.py"), root, root, "compute"]
        output = subprocess.check_output(command, env={"HOSTMONITOR_SYS": root, "HOSTMONITOR_PROC": root}, text=True)
    assert "s3cret" not in output
    return storage.storage([{**each, "hosts": ["n1"]} for each in json.loads(output)], {}, [], [variables], {})


def routes_of(found: Any) -> Any:
    """The network 10.N.0.0 is on ethN."""
    return {"n1": {ip: {"source": f"{ip[:5]}0.21", "interfaces": [f"eth{ip[3]}"]} for ip in found["servers"]}}


def objections(found: Any, fabrics: str = "eth2", own: str = "eth0 eth2 eth3", **chosen: Any) -> str:
    interfaces = {"management": "eth0", "tenant": "eth0"}
    interfaces.update({("storage", "storage2")[index]: name for index, name in enumerate(fabrics.split())})
    host = {
        "inventory_hostname": "n1",
        "_hostmonitor_own_interfaces": interfaces,
        "_hostmonitor_bindable": {"stdout": json.dumps(own.split())},
    }
    chosen = {"recommended": "", "has_block": False, "monitors": [], "wait": "", **chosen}
    result = storage_objections.storage_objections(found, chosen, [host], routes_of(found))
    return "\n".join(("stop " if each["is_certain"] else "warn ") + each["text"] for each in result)


class Storage(unittest.TestCase):
    def test_a_block_fits_only_if_every_disk_is_in_one_ceph(self) -> None:
        for found, fits in [
            (read(IN_CEPH, RBD, cinder_backend_ceph="yes", cinder_backend_nfs_name="nfs-1"), "ceph"),
            (read("", RBD), "ceph"),
            (read(IN_CEPH, RBD, f"{RBD}\nrbd_ceph_conf = /etc/ceph/other.conf"), "block"),
            (read(IN_CEPH, RBD, ISCSI), "block"),
            (read(IN_CEPH, "volume_group = lvm-is-the-default"), "block"),
            (read(IN_CEPH, f"[backend_defaults]\n{RBD}"), "ceph"),
            (read(IN_CEPH, "volume_driver = cinder.volume.drivers.ceph.rbd_iscsi.RBDISCSIDriver"), "block"),
            (read(IN_CEPH, NETAPP + "fc"), "block"),
            (read(IN_CEPH, ISCSI, NETAPP + "nfs"), "nfs"),
            (read(IN_CEPH, enable_cinder_backend_nfs="yes"), "nfs"),
            (read(IN_CEPH, enable_cinder_backend_nfs="no"), "ceph"),
            (read(IN_CEPH, cinder_backends={"a": {"volume_driver": "lvm.LVMVolumeDriver"}}), "block"),
        ]:
            with self.subTest(found["stores"]):
                self.assertEqual(found["fits"], fits)
                self.assertRegex(objections(found, has_block=True), "^$" if fits == "ceph" else "^stop .*_block:")

    def test_volumes_on_nfs_need_masakaris_wait(self) -> None:
        found = read("", NETAPP + "nfs")
        self.assertRegex(objections(found, recommended="block"), "^stop .*locks")
        self.assertRegex(objections(found, wait="0s"), "^warn .*locks")
        self.assertEqual(objections(found, recommended="nfs", wait="120s"), "")

    def test_the_storage_interfaces_must_lead_to_the_storage(self) -> None:
        ceph, array, fibre = read(IN_CEPH, RBD), read(MULTIPATH, ISCSI), read("", FIBRE)
        attached = read(MULTIPATH, ISCSI, portals="10.2.0.7 10.3.0.7")
        for found, fabrics, expected in [
            (ceph, "eth3", "^stop .*on n1, eth3 does not lead.*: eth2"),
            (ceph, "", "^warn .*does not lead to all"),
            (ceph, "eth2 eth3", "multipath does not cover"),
            (read(IN_CEPH, "target_ip_address = 10.3.0.7"), "eth2", "^warn .*only its link to Cinder's backend B0"),
            (read("", "target_ip_address = 10.0.0.7"), "eth0", "^$"),
            (array, "eth0", "^warn .*of the management network"),
            (array, "", "^warn .*none is for Fibre Channel"),
            (array, "eth2 eth3", "^$"),
            (array, "eth2 eth2", "^stop .*of the storage network"),
            (array, "eth2 eth0", "^stop .*of the management network"),
            (read("", ISCSI), "eth2 eth3", "^stop .*volume_use_multipath is false on n1"),
            (attached, "eth2 eth3", "^$"),
            (attached, "eth2 eth4", "^warn .*eth4 does not lead"),
            (attached, "eth2", "^warn .*also have a path over eth3"),
            (fibre, "eth2", "^warn .*Set it to none"),
            (fibre, "", "^$"),
        ]:
            with self.subTest(fabrics=fabrics, expected=expected):
                self.assertRegex(objections(found, fabrics), expected)
        self.assertEqual(objections(array, "eth0", own="eth0 docker0"), "")

    def test_a_compute_host_is_never_among_the_other_addresses(self) -> None:
        found = read(IN_CEPH, RBD)
        for computes, earlier, expected in [([], [], ["10.2.0.21"]), (["n1"], [], []), (["n1"], ["10.2.0.21"], [])]:
            access = storage.ceph_access(found, routes_of(found), computes, [], {"other_addresses": earlier})
            self.assertEqual(access, {"mon_host": "10.2.0.1", "other_addresses": expected})

    def test_servers_are_found_in_each_notation(self) -> None:
        text = "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] [v2:[fd00::1]:3300];fd00::2, mon-a:6789 nas:/a [fd00::3]:/b"
        self.assertEqual(storage.parse_servers(text), ["10.0.0.1", "fd00::1", "fd00::2", "mon-a", "nas", "fd00::3"])


class LostSettings(unittest.TestCase):
    def test_each_key_that_another_definition_replaces_is_named_without_its_value(self) -> None:
        for text, expected in [
            ("v: {a: s3cret, b: {c: 1, d: 2}}", r"all/x.yml:1 are lost: a, b\.d\. "),
            ("v: {a: 1}\nv: {b: {c: 1}}", r":1 are lost: a\. "),
            ("all: {vars: {v: {b: {c: 2}}}}", r"lost: b\.c\. "),
            ("v: {a: one,s3cret}", r"lost: a\. "),
            ("v: {b: {c: 1}}", "^$"),
            ("v: {b: {c: '{{ x }}'}}", "^$"),
            ("v: {b: {c: !vault x}}", "^$"),
            ("[all:vars]\nv=1", "^$"),
        ]:
            with self.subTest(text), tempfile.TemporaryDirectory() as root:
                Path(root, "group_vars/all").mkdir(parents=True)
                Path(root, "group_vars/all/x.yml").write_text(text)
                paths = replaced.variable_sources([f"{root}/hosts"], root, "n1", [])
                self.assertRegex("".join(replaced.lost_settings({"v": {"b": {"c": 1}}}, paths, {})), expected)


unittest.main()
