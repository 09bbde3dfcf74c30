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

import open_points  # noqa: E402
import replaced  # noqa: E402
import storage  # noqa: E402
import storage_objections  # noqa: E402

RBD = "volume_driver = cinder.volume.drivers.rbd.RBDDriver"
ISCSI = "volume_driver = cinder.volume.drivers.pure.PureISCSIDriver\npure_api_token = s3cret"
FIBRE = "volume_driver = cinder.volume.drivers.pure.PureFCDriver"
NETAPP = "volume_driver = cinder.volume.drivers.netapp.common.NetAppDriver\nnetapp_storage_protocol = "
LVM = "volume_driver = cinder.volume.drivers.lvm.LVMVolumeDriver"
NFS = "volume_driver = cinder.volume.drivers.nfs.NfsDriver"
IN_CEPH, MULTIPATH = "images_type = rbd", "volume_use_multipath = true"
NOVA_CONF, CEPH_CONF = "kolla/nova-compute/nova.conf", "kolla/nova-compute/ceph.conf"
CINDER_CONF, SHARES = "kolla/cinder-volume/cinder.conf", "kolla/cinder-volume/nfs_shares"

Files = dict[str, Any]


def read_host(files: Files, role: str = "compute") -> Any:
    """Runs the role's script on these files below /etc, whose path replaces ROOT. A Path becomes a link."""
    with tempfile.TemporaryDirectory() as root:
        for name, text in files.items():
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(text, Path):
                Path(root, name).symlink_to(text)
            elif text is not None:
                Path(root, name).write_text(text.replace("ROOT", root))
        command = [sys.executable, "-IS", str(ROLE / "files/read_openstack.py"), root, f"{root}/kolla", role]
        output = subprocess.check_output(command, env={"HOSTMONITOR_SYS": root, "HOSTMONITOR_PROC": root}, text=True)
    assert "s3cret" not in output
    return json.loads(output)


def read_cloud(*computes: Files, **volume_hosts: Any) -> Any:
    """Returns the storage of the compute hosts n1, n2 and so on. A host of cinder-volume with None is unreachable."""
    names = [f"n{index + 1}" for index in range(len(computes))]
    settings = [{**each, "hosts": [name]} for name, files in zip(names, computes) for each in read_host(files)]
    outside = {name: read_host(files) for name, files in volume_hosts.items() if files is not None}
    return storage.storage(settings, outside, names, list(volume_hosts), list(volume_hosts))


def cinder_conf(*backends: str) -> str:
    names = ",".join(f"B{index}" for index in range(len(backends)))
    sections = "".join(f"[B{index}]\n{lines}\n" for index, lines in enumerate(backends))
    return f"[DEFAULT]\nenabled_backends = {names}\n{sections}[unused]\n{ISCSI}\n"


def read(nova: str, *backends: str, portals: str = "", shares: str = "") -> Any:
    """Returns the storage of the host n1, which has these lines in nova.conf and these backends."""
    return read_cloud(
        {
            NOVA_CONF: f"[libvirt]\n{nova}\n",
            CEPH_CONF: "[global]\n\tfsid = a\n\tmon host = 10.2.0.1 # one\n\tkey = s3cret\n",
            CINDER_CONF: cinder_conf(*backends),
            SHARES: shares,
            "kolla/cinder-volume/ceph.conf": "fsid = left-over\n",
            "kolla/cinder-volume/ceph/ceph.conf": "fsid = a\nmon_host = 10.2.0.2\n",
            "kolla/cinder-volume/ceph/other.conf": "fsid = b\nmon_host = 10.2.0.9\n",
            **{f"class/iscsi_connection/{portal}/persistent_address": portal for portal in portals.split()},
        }
    )


def in_ceph(ceph_conf: Any, nova: str = "") -> Files:
    return {NOVA_CONF: f"[libvirt]\n{IN_CEPH}\n{nova}\n", CEPH_CONF: ceph_conf}


def process(service: str, *arguments: str) -> Files:
    return {"7/cmdline": "\0".join(["python3", f"/usr/bin/{service}", *arguments, ""]), "7/environ": ""}


def mounted(source: str, nova: str = "") -> Files:
    """A running nova-compute whose instances are on this file system, as in `nfs4 nas:/vms rw`."""
    mounts = f"1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:9 / /var/lib/nova/instances rw shared:1 - {source}\n"
    return {NOVA_CONF: nova, "7/mountinfo": mounts, **process("nova-compute")}


def disks_of(*computes: Files, declared: str = "shared", earlier: Any = None) -> Any:
    """With `earlier`, the play leaves out the host n9."""
    names = [f"n{index + 1}" for index in range(len(computes))]
    inventory = dict.fromkeys(names + ([] if earlier is None else ["n9"]), declared)
    return storage.nova_disks(read_cloud(*computes), names, inventory, earlier or {})


def kind_of(disks: Any) -> str:
    """Returns what the files prove. That is empty if they neither prove shared disks nor contradict them."""
    kinds = {"shared": disks["is_shared"], "local": disks["local_hosts"], "several": disks["has_several_stores"]}
    return " ".join(kind for kind, holds in kinds.items() if holds)


def routes_of(found: Any) -> Any:
    """The network 10.N.0.0 is on ethN, where n1 has the address 10.N.0.21."""
    routes = {ip: {"source": f"{ip[:5]}0.21", "interfaces": [f"eth{ip[3]}"]} for ip in found["servers"]}
    return {"n1": {ip: {**route, "is_own": ip == route["source"]} for ip, route in routes.items()}}


def objections(found: Any, fabrics: str = "eth2", own: str = "eth0 eth2 eth3", **chosen: Any) -> str:
    interfaces = {"management": "eth0", "tenant": "eth0"}
    interfaces.update({("storage", "storage2")[index]: name for index, name in enumerate(fabrics.split())})
    host = {
        "inventory_hostname": "n1",
        "_hostmonitor_own_interfaces": interfaces,
        "_hostmonitor_bindable": {"stdout": json.dumps(own.split())},
    }
    chosen = {"recommended": "", "has_block": False, "monitors": [], "wait": "", "volume_hosts": [], **chosen}
    result = storage_objections.storage_objections(found, chosen, [host], routes_of(found))
    return "\n".join(("stop " if each["level"] == "certain" else "warn ") + each["text"] for each in result)


class Storage(unittest.TestCase):
    def test_a_block_fits_only_if_every_disk_is_in_one_ceph(self) -> None:
        for found, fits in [
            (read(IN_CEPH, RBD), "ceph"),
            (read("", RBD), "ceph"),
            (read(IN_CEPH, RBD, f"{RBD}\nrbd_ceph_conf = /etc/ceph/other.conf"), "block"),
            (read(IN_CEPH, RBD, ISCSI), "block"),
            (read(IN_CEPH, "volume_group = lvm-is-the-default"), "block"),
            (read(IN_CEPH, f"[backend_defaults]\n{RBD}"), "ceph"),
            (read(IN_CEPH, "volume_driver = cinder.volume.drivers.ceph.rbd_iscsi.RBDISCSIDriver"), "block"),
            (read(IN_CEPH, NETAPP + "fc"), "block"),
            (read(IN_CEPH, ISCSI, NETAPP + "nfs"), "nfs"),
        ]:
            with self.subTest(found["stores"]):
                self.assertEqual(found["fits"], fits)
                self.assertRegex(objections(found, has_block=True), "^$" if fits == "ceph" else "^stop .*_block:")

    def test_ceph_files_that_cannot_be_compared_do_not_stop_a_block(self) -> None:
        volumes = {CINDER_CONF: cinder_conf(RBD), "kolla/cinder-volume/ceph.conf": "mon_host = 10.2.0.1"}
        found = read_cloud(in_ceph("fsid = a"), s1=volumes)
        self.assertEqual(found["fits"], "block")
        self.assertRegex(objections(found, has_block=True), "^warn .*do not prove one Ceph cluster[^\n]*$")
        self.assertEqual(objections(found), "")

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
            (
                read(IN_CEPH, f"{ISCSI}\ntarget_ip_address = 10.3.0.7"),
                "eth2",
                "^warn .*only its link to Cinder's backend B0",
            ),
            (read("", f"{ISCSI}\ntarget_ip_address = 10.0.0.7"), "eth0", "^$"),
            (
                read("", f"{ISCSI}\n[backend_defaults]\ntarget_ip_address = $my_ip\n[DEFAULT]\nmy_ip = 10.0.0.7"),
                "eth2",
                "^$",
            ),
            (read("", NFS, shares="10.2.0.7:/a\n10.3.0.7:/b"), "eth2", "^warn .*only its link to .* at 10.3.0.7 is"),
            (array, "eth2", "^warn .*volume_use_multipath is true on n1.* only eth2 .* over eth3"),
            (read(f"{IN_CEPH}\n{MULTIPATH}", ISCSI), "eth2", "^warn .*volume_use_multipath is true"),
            (read(f"{IN_CEPH}\n{MULTIPATH}", RBD), "eth2", "^$"),
            (read("", ISCSI), "eth2", "^$"),
            (read(MULTIPATH, ISCSI, portals="10.2.0.7 10.2.0.8"), "eth2", "^$"),
            (array, "eth0", "warn .*of the management network"),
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

    def test_disks_that_a_compute_host_serves_get_a_warning(self) -> None:
        for found in [
            read("", LVM),
            read("", ISCSI, "volume_group = lvm-is-the-default"),
            read("", f"[backend_defaults]\n{LVM}\ntarget_protocol = nvmet_tcp"),
            read("", "volume_driver = cinder.volume.drivers.spdk.SPDKDriver"),
            read("", NFS, shares="10.2.0.21:/volumes"),
            read_cloud(mounted("nfs4 10.2.0.21:/vms rw")),
        ]:
            with self.subTest(found["stores"]):
                self.assertRegex(objections(found), "^warn Compute hosts serve [^\n]*: n1[^\n]*$")

    def test_lvm_on_another_host_is_block_storage_at_the_address_of_that_host(self) -> None:
        for lines in ["[DEFAULT]\nmy_ip = 10.2.0.7", "target_ip_address = $my_ip\n[DEFAULT]\nmy_ip = 10.2.0.7"]:
            found = read_cloud({NOVA_CONF: ""}, s1={CINDER_CONF: cinder_conf(f"{LVM}\n{lines}")})
            self.assertEqual((found["fits"], objections(found)), ("block", ""))
            self.assertRegex(objections(found, "eth3"), "^warn .*eth3 does not lead")
            in_container = [{"inventory_hostname": "s1", "physical_host": "n1"}]
            self.assertRegex(objections(found, volume_hosts=in_container), "^warn Compute hosts serve")

    def test_nfs_3_with_locks_gets_a_warning(self) -> None:
        share, of_nova = "10.2.0.7:/a", "nfs_mount_options = "
        for index, (found, warns) in enumerate(
            [
                (read(of_nova + "vers=3", NFS, shares=share), True),
                (read(of_nova + "rw,nfsvers=3", RBD, NETAPP + "nfs", shares=share), True),
                (read("", NFS, shares=f"{share}\n{share}2 -o v3,hard"), True),
                (read(of_nova + "vers=4.1", NFS, shares=f"{share} -o vers=3"), True),
                (read("", f"{NFS}\nnas_host = 10.2.0.7\nnas_share_path = /a\nnas_mount_options = vers=3"), True),
                (read("", f"{NFS}\n[backend_defaults]\nnfs_mount_options = vers=3", shares=share), True),
                (read(of_nova + "vers=3", f"{NFS}\nnfs_mount_options = vers=3,nolock", shares=share), True),
                (read_cloud(mounted("nfs 10.2.0.7:/vms rw,vers=3,local_lock=none")), True),
                (read_cloud(mounted("nfs 10.2.0.7:/vms rw,vers=3,nolock")), False),
                (read(of_nova + "vers=3,nolock", NFS, shares=share), False),
                (read(of_nova + "vers=3", NFS, shares=f"{share} -o local_lock=all"), False),
                (read(of_nova + "vers=4.1,mountvers=3", f"{NFS}\nnfs_mount_options = vers=3", shares=share), False),
                (read(of_nova + "vers=3", "volume_driver = cinder.volume.drivers.vmstore.nfs.VmstoreNfsDriver"), False),
                (read(of_nova + "vers=3", RBD), False),
                (read("", NFS, shares=f"#{share} -o vers=3\n{share}"), False),
            ]
        ):
            with self.subTest(index):
                self.assertRegex(objections(found), "^warn NFS 3 with locks[^\n]*$" if warns else "^$")

    def test_storage_is_unknown_if_a_file_cannot_be_read(self) -> None:
        nova = in_ceph("mon_host = 10.2.0.1")
        for found, expected in [
            (read_cloud(nova, s1=None), "Cinder's backends is unknown on s1: the files of cinder-volume"),
            (read_cloud(nova, s1={}), "Cinder's backends is unknown on s1"),
            (read_cloud(nova, s1={CINDER_CONF: "[DEFAULT]\ns3cret"}), "on s1: .*cinder.conf:2: "),
            (read_cloud(nova, s1={CINDER_CONF: "", f"{CINDER_CONF}.d/a.conf": Path("/none")}), "a.conf: No such"),
            (read_cloud(nova, s1={CINDER_CONF: cinder_conf(RBD)}), "B0 is unknown on s1: /etc/ceph/ceph.conf"),
            (read(IN_CEPH, "volume_driver = $password\npassword = s3cret"), "B0 is unknown on n1"),
            (read(IN_CEPH, f"{RBD}\n password = s3cret"), "B0 is unknown on n1"),
            (read_cloud(nova, {}), "Nova's disks is unknown on n2"),
        ]:
            with self.subTest(expected):
                self.assertRegex(objections(found, has_block=True), f"^warn The storage of .*{expected}[^\n]*$")
        self.assertRegex(objections(read("", f"{NFS}\nnfs_shares_config = /none")), "unknown on n1: /none cannot")

    def test_a_backend_keeps_its_kind_if_another_option_is_not_understood(self) -> None:
        for lines in [f"{NFS}\nnas_host = $my_ip", f"{ISCSI}\ntarget_secondary_ip_addresses = $my_ip"]:
            with self.subTest(lines):
                found = read(IN_CEPH, lines)
                self.assertRegex(objections(found, has_block=True), "^stop .*_block: .*\nwarn .*B0 is unknown")

    def test_only_commas_separate_the_names_of_backends(self) -> None:
        conf = f"[DEFAULT]\nenabled_backends = Ceph SSD,\n  hdd,\n[Ceph SSD]\n{RBD}\n[hdd]\n{RBD}"
        found = read_cloud(s1={CINDER_CONF: conf})
        self.assertEqual([store["kind"] for store in found["stores"]], ["ceph", "ceph"])

    def test_a_running_service_shows_which_files_it_reads(self) -> None:
        named = process("cinder-volume", "--config-file", "ROOT/cinder/cinder.conf", "--config-dir=ROOT/more")
        files = {"cinder/cinder.conf": cinder_conf(RBD), "more/a.conf": f"[B0]\n{FIBRE}", **named}
        for root, kind in [("/", "fibre-channel"), ("/proc", "ceph")]:
            found = read_cloud(s1={**files, "7/root": Path(root)})
            self.assertEqual([store["kind"] for store in found["stores"]], [kind])
        in_container = {**process("nova-compute"), "7/root/etc/ceph/ceph.conf": "fsid = b"}
        self.assertEqual(read_cloud({**in_ceph("fsid = a"), **in_container})["stores"][0]["fsid"], "b")

    def test_the_environment_of_a_service_overrides_its_files(self) -> None:
        host = {**mounted("ext4 /dev/sdb1 rw"), **in_ceph("fsid = a")}
        for environment, kind in [
            ("OS_LIBVIRT__IMAGES_TYPE=qcow2", "local"),
            ("OS_LIBVIRT__IMAGES_TYPE=$password\0OS_LIBVIRT__PASSWORD=s3cret", ""),
            ("OS_LIBVIRT__images_type=qcow2", "shared"),
            ("OS_PASSWORD=s3cret\0OS_DEFAULT__TRANSPORT_URL=s3cret", "shared"),
        ]:
            with self.subTest(environment):
                self.assertEqual(kind_of(disks_of({**host, "7/environ": f"A=b\0{environment}\0"})), kind)

    def test_an_option_from_the_environment_is_named_with_its_variable(self) -> None:
        variable = "OS_DEFAULT__WAIT_PERIOD_AFTER_EVACUATION"
        files = {"masakari/masakari.conf": "[DEFAULT]\nwait_period_after_evacuation = 360"}
        settings = read_host({**files, **process("masakari-engine"), "7/environ": f"{variable}=90"}, "controller")
        [wait] = [each for each in settings if each["key"] == "wait_period_after_evacuation"]
        self.assertEqual((wait["value"], wait["file"]), (90, f"the environment of masakari-engine ({variable})"))

    def test_an_abbreviated_argument_counts_and_an_unknown_one_proves_nothing(self) -> None:
        files = {
            "nova/nova.conf": f"[libvirt]\n{IN_CEPH}\nimages_rbd_ceph_conf = ROOT/ceph.conf",
            "ceph.conf": "fsid = a",
            "more/a.conf": "[libvirt]\nimages_type = lvm",
            "7/root": Path("/"),
        }
        for arguments, kind in [
            ([], "shared"),
            (["--config-f", "ROOT/more/a.conf"], "local"),
            (["--config-di=ROOT/more"], "local"),
            (["--config_source=s3cret"], ""),
        ]:
            with self.subTest(arguments):
                self.assertEqual(kind_of(disks_of({**files, **process("nova-compute", *arguments)})), kind)

    def test_ceph_conf_is_read_as_the_user_of_the_service(self) -> None:
        text = "[client.nova]\nmon-host = a\n[client]\nmon host = b\n[global]\nmon_host = c\n[client.x]\nmon_host = d"
        for conf, user, expected in [
            (text, "nova", "a"),
            (text, "cinder", "b"),
            ("[mon]\nmon host = a\n[osd]\nmon host = b", "", "a"),
            (text.replace("[client]", "[mon]"), "", "c"),
        ]:
            self.assertEqual(read_cloud(in_ceph(conf, f"rbd_user = {user}"))["servers"], [expected])

    def test_a_compute_host_is_never_among_the_other_addresses(self) -> None:
        found = read(IN_CEPH, RBD)
        for computes, earlier, expected in [([], [], ["10.2.0.21"]), (["n1"], [], []), (["n1"], ["10.2.0.21"], [])]:
            access = storage.ceph_access(found, routes_of(found), computes, [], {"other_addresses": earlier})
            self.assertEqual(access, {"mon_host": "10.2.0.1", "other_addresses": expected})

    def test_servers_are_found_in_each_notation(self) -> None:
        text = "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] [v2:[fd00::1]:3300];fd00::2, mon-a:6789 nas:/a [fd00::3]:/b"
        self.assertEqual(storage.parse_servers(text), ["10.0.0.1", "fd00::1", "fd00::2", "mon-a", "nas", "fd00::3"])


class PublishedConfigurations(unittest.TestCase):
    """Each retypes what matters of a published configuration. The addresses are ours, the verdicts model-labelled."""

    def assert_verdict(self, found: Any, fits: str, expected: str = "^$", fabrics: str = "eth2") -> None:
        self.assertEqual(found["fits"], fits)
        self.assertRegex(objections(found, fabrics, recommended=fits), expected)

    def test_the_testbed_of_osism_has_volumes_on_its_nodes(self) -> None:
        """osism/testbed 2e3a776, environments/kolla/files/overlays/cinder/cinder-volume.conf"""
        driver = "cinder-driver-dm-clone.cinder.volume.drivers.dmclone.DMCloneVolumeDriver"
        local = f"volume_driver = {driver}\nvolume_group = local\ntarget_helper = tgtadm\ntarget_protocol = iscsi"
        self.assert_verdict(read(IN_CEPH, RBD, local), "block", "^warn Compute hosts serve Cinder's backend B1")

    def test_the_production_example_of_openstack_ansible_has_nfs(self) -> None:
        """openstack/openstack-ansible 19ccee7, etc/openstack_deploy/openstack_user_config.yml.prod.example"""
        options = "nfs_mount_options=rsize=65535,wsize=65535,timeo=1200,actimeo=120\nnfs_shares_config=ROOT/shares"
        cinder = {"cinder/cinder.conf": cinder_conf(f"{NFS}\n{options}"), "shares": "10.2.0.15:/vol/cinder\n"}
        self.assert_verdict(read_cloud({NOVA_CONF: ""}, s1=cinder), "nfs")

    def test_the_example_for_zones_of_openstack_ansible_has_several_clusters(self) -> None:
        """openstack/openstack-ansible 4711bcf, etc/openstack_deploy/user_variables.yml.az.example"""
        zones = {
            f"s{zone}": {
                "cinder/cinder.conf": cinder_conf(f"{RBD}\nrbd_ceph_conf=ROOT/ceph-az{zone}.conf"),
                f"ceph-az{zone}.conf": f"[global]\nfsid = {zone}\nmon host = [v2:10.2.{zone}.201:3300]",
            }
            for zone in (1, 2, 3)
        }
        self.assert_verdict(read_cloud({NOVA_CONF: ""}, **zones), "block")

    def test_the_guide_for_dell_powerstore_has_fibre_channel(self) -> None:
        """openstack/cinder 0549d41, doc/source/configuration/block-storage/drivers/dell-emc-powerstore-driver.rst"""
        driver = "volume_driver = cinder.volume.drivers.dell_emc.powerstore.driver.PowerStoreDriver"
        found = read(MULTIPATH, f"san_ip = 10.0.0.9\nsan_password = s3cret\nstorage_protocol = FC\n{driver}")
        self.assert_verdict(found, "block", fabrics="")

    def test_the_guide_for_netapp_ontap_has_nfs(self) -> None:
        """NetApp's OpenStack Deployment and Operations Guide for Train, on the unified driver with NFS"""
        backend = f"{NETAPP}nfs\nnfs_shares_config=/etc/cinder/nfs_shares\nnfs_mount_options=lookupcache=pos"
        self.assert_verdict(read("", backend, shares="10.2.0.215:/nfs/test\n10.2.0.215:/nfs2/test2"), "nfs")


class NovaDisks(unittest.TestCase):
    def test_disks_are_shared_only_if_all_hosts_prove_one_store(self) -> None:
        one, nas = in_ceph("fsid = a\nmon_host = m1"), mounted("nfs4 nas:/vms rw")
        renamed = {**in_ceph(None, "images_rbd_ceph_conf = /etc/ceph/b.conf"), "kolla/nova-compute/b.conf": "fsid = A"}
        of_the_host = {**in_ceph(None, "images_rbd_ceph_conf = ROOT/c.conf"), "c.conf": "fsid = a\nmon_host = m1"}
        for title, hosts, expected in [
            ("one cluster under two names", [one, renamed], "shared"),
            ("a common monitor", [one, in_ceph("mon_host = m2,m1")], "shared"),
            ("one export", [nas, nas], "shared"),
            ("two clusters under one name", [one, in_ceph("fsid = b\nmon_host = m1")], "several"),
            ("other monitors", [one, in_ceph("mon_host = m2")], "several"),
            ("two pools", [one, in_ceph("fsid = a", "images_rbd_pool = ssd")], "several"),
            ("two exports", [nas, mounted("nfs4 nas:/more rw")], "several"),
            ("two servers of NFS", [mounted(f"nfs {name}:/vms nolock") for name in "ab"], "several"),
            ("an export of each host itself", [mounted("nfs4 localhost:/vms rw")] * 2, ""),
            ("a volume at a loopback address", [mounted("fuse.glusterfs 127.0.0.1:vms rw")] * 2, ""),
            ("a volume through two peers", [mounted(f"fuse.glusterfs {name}:vms rw") for name in "ab"], ""),
            ("one CephFS", [mounted(f"ceph m1:/ rw,name={name},mds_namespace=a") for name in "ab"], "shared"),
            ("CephFS through two monitors", [mounted(f"ceph {name}:6789:/vms rw") for name in "ab"], ""),
            ("CephFS through two users", [mounted(f"ceph {name}@fsid.fs=/vms rw") for name in "ab"], ""),
            ("two CephFS of one cluster", [mounted(f"ceph m1:/ rw,mds_namespace={name}") for name in "ab"], "several"),
            ("no ceph.conf", [in_ceph(None), in_ceph(None)], ""),
            ("a ceph.conf outside the container", [one, of_the_host], ""),
            ("no nova.conf", [one, {}], ""),
            ("a file system without a name", [mounted("gfs2 /dev/dm-1 rw")] * 2, ""),
            ("files while nova-compute is stopped", [{NOVA_CONF: ""}], ""),
            ("a path that is not understood", [mounted("nfs4 nas:/vms rw", "[DEFAULT]\ninstances_path = $x/y")], ""),
            (
                "a path by reference",
                [mounted("nfs4 nas:/vms rw", "[DEFAULT]\ninstances_path = $state_path/instances")],
                "shared",
            ),
            (
                "a path beside the mount",
                [mounted("nfs4 nas:/vms rw", "[DEFAULT]\ninstances_path = /var/lib/nova/instances2")],
                "local",
            ),
            ("LVM despite the mount", [mounted("nfs4 nas:/vms rw", "[libvirt]\nimages_type = lvm")], "local"),
            ("one local disk", [one, mounted("xfs /dev/sdb rw")], "local"),
        ]:
            with self.subTest(title):
                self.assertEqual(kind_of(disks_of(*hosts)), expected)

    def test_the_inventory_counts_only_where_the_files_do_not_decide(self) -> None:
        self.assertEqual(kind_of(disks_of(in_ceph("fsid = a"), declared="local")), "shared")
        self.assertEqual(kind_of(disks_of({NOVA_CONF: ""}, declared="local")), "local")
        self.assertEqual(kind_of(disks_of({}, declared="local")), "")

    def test_an_export_is_one_store_with_the_oldest_version_that_locks(self) -> None:
        for sources, expected in [(["nfs4 n:/a rw", "nfs n:/a rw"], "n:/a (NFS 3)"), (["nfs n:/a nolock"], "n:/a")]:
            self.assertEqual(disks_of(*map(mounted, sources))["stores"], [expected])

    def test_an_earlier_run_stands_in_for_the_hosts_that_are_left_out(self) -> None:
        def noted(store: str, is_shared: bool = True, **more: Any) -> Any:
            return {"disk_stores": [store], "is_shared": is_shared, **more}

        pool, ceph = "the pool rbd of the Ceph cluster a", in_ceph("fsid = a")
        rows: list[tuple[Files, Any, tuple[str, int]]] = [
            (ceph, noted(pool), ("shared", 1)),
            (mounted("nfs4 n:/a rw"), noted("n:/a"), ("shared", 1)),
            (in_ceph("fsid = b"), noted(pool), ("several", 2)),
            (ceph, noted(pool, is_shared=False), ("", 1)),
            (ceph, noted(pool, is_shared=False, local_disks=["n9"]), ("local", 1)),
            (ceph, noted(pool, is_shared=False, local_disks=["n1"]), ("", 1)),
            (ceph, noted("the pool rbd of /etc/ceph/ceph.conf"), ("", 1)),
            (ceph, {}, ("", 1)),
        ]
        for host, earlier, expected in rows:
            with self.subTest(earlier):
                disks = disks_of(host, earlier=earlier)
                self.assertEqual((kind_of(disks), len(disks["stores"])), expected)


def points_of(*engines: str, nova: str = "", **facts: Any) -> str:
    """Returns the open points of the engines e1, e2 and so on, and of the compute host n1, with these [DEFAULT]."""
    settings = [{**each, "hosts": ["n1"]} for each in read_host({NOVA_CONF: f"[DEFAULT]\n{nova}"})]
    for index, lines in enumerate(engines):
        own = read_host({"kolla/masakari-engine/masakari.conf": f"[DEFAULT]\n{lines}"}, "controller")
        settings += [{**each, "hosts": [f"e{index + 1}"]} for each in own]
    settled = {
        "fencing": {"is_answered": True, "without_entry": [], "without_address": [], "lacks_ceph_key": False},
        "vm_disks": {"value": "ask", "is_answered": True},
        "disks": {},
        "stores": [],
        "left_out": [],
        "block": {"is_enabled": False, "has_own_addresses": False},
        "resuming_hosts": [],
        "engines": [],
        "rabbitmq_obstacles": [],
        "own_retrying_engines": [],
        "has_keystone": True,
        "has_alerts": True,
        "kolla_config_dir": "/k",
    }
    return "\n".join(open_points.open_points({**settled, "settings": settings, **facts}))


class OpenPoints(unittest.TestCase):
    def test_the_options_that_can_give_a_vm_two_guests_are_open(self) -> None:
        wait = "wait_period_after_evacuation = "
        retries, idle = f"{wait}360", f"{wait}360\nprocess_unfinished_notifications_interval = -1"
        both = ["e1", "e2"]
        for title, points, expected in [
            ("one engine retries", points_of(idle, retries, idle), "^$"),
            ("two do", points_of(idle, retries, retries), r"on e2, e3\. .* = -1` .* of /k/masakari/e3/\S+$"),
            ("one of two is not read", points_of(retries, engines=both), "could not read it .* on e2,"),
            ("the operator has counted them", points_of(engines=both, own_retrying_engines=[1]), "^$"),
            ("the operator has counted two", points_of(own_retrying_engines=[2]), "says that 2 "),
            ("the files contradict that count", points_of(retries, retries, own_retrying_engines=[1]), "several"),
            ("the only engine is not read", points_of(engines=["e1"]), "could not read it .* on e1,.* = 360`"),
            ("the default wait", points_of(""), r"it is 90 on e1\. .* = 360` .* of /k/masakari/e1/\S+$"),
            ("a wait as long as Nova's", points_of(f"{wait}300"), "it is 300 on e1"),
            ("a shorter wait of Nova", points_of("", nova="vif_plugging_timeout = 60"), "^$"),
            ("a longer one", points_of(retries, nova="vif_plugging_timeout = 600"), r"twice\. For .* n1, .* = 300`"),
            ("a deciding value is not understood", points_of(f"{wait}$x"), r"^wait_\w+: unknown on e1"),
            ("another value is not", points_of(nova="report_interval = $x"), "^$"),
            ("a file is not", points_of(nova="nonsense"), r"^resume_.* unknown on n1.*nova.conf:2"),
            ("a host that is left out resumes", points_of(resuming_hosts=["n9"]), "true on n9.* earlier run"),
        ]:
            with self.subTest(title):
                self.assertRegex(points, expected)

    def test_a_block_is_open_beside_backends_that_are_unknown(self) -> None:
        nova, block = in_ceph("mon_host = 10.2.0.1"), {"is_enabled": True, "has_own_addresses": False}
        unreachable = read_cloud(nova, s1=None)
        rows: list[tuple[str, Any, dict[str, Any], str]] = [
            ("a host is unreachable", unreachable, {}, "^hostmonitor_block: .* unknown on s1: .*other_addresses"),
            ("a file is not understood", read_cloud(nova, s1={CINDER_CONF: "[DEFAULT]\nx"}), {}, "s1: .*conf:2"),
            ("a driver is not", read(IN_CEPH, "volume_driver = $x"), {}, "unknown on n1"),
            ("all backends are in Ceph", read(IN_CEPH, RBD), {}, "^$"),
            ("there is no Cinder", read_cloud(nova), {}, "^$"),
            ("there is no block", unreachable, {"block": {**block, "is_enabled": False}}, "^$"),
            ("the operator has verified them", unreachable, {"block": {**block, "has_own_addresses": True}}, "^$"),
            ("the run leaves the host out", unreachable, {"left_out": ["s1"]}, "^$"),
        ]
        for title, found, facts, expected in rows:
            with self.subTest(title):
                self.assertRegex(points_of(stores=found["stores"], **{"block": block, **facts}), expected)

    def test_only_the_name_of_one_store_lets_shared_pass_beside_several(self) -> None:
        nas, other, local = mounted("nfs4 nas:/vms rw"), mounted("nfs4 nas:/more rw"), mounted("xfs /dev/sdb rw")
        rows: list[tuple[list[Files], list[str], str]] = [
            ([nas, other], [], r"disk_stores: \['nas:/more \(NFS 4\)'\]"),
            ([nas, other], ["one"], "^$"),
            ([nas, local], ["one"], "locally on n2"),
            ([nas, {}], [], "^$"),
        ]
        for hosts, own_stores, expected in rows:
            with self.subTest(expected):
                choice = {"value": "shared", "is_answered": True, "own_stores": own_stores}
                self.assertRegex(points_of(disks=disks_of(*hosts), vm_disks=choice), expected)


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
