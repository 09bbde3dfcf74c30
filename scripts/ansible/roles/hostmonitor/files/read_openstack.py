"""Prints, as JSON, the options of this host's OpenStack services that matter for an evacuation.

The playbook sends this file to the host's Python on stdin. It changes nothing, and prints no other
option and no line of a file, because those contain passwords.

For nova-compute and cinder-volume it also prints where the disks of VMs are.

Arguments: ETC KOLLA_DIR ROLE..., where a role is `controller` or `compute`.
"""

import glob
import json
import os
import re
import sys

PROC = os.environ.get("HOSTMONITOR_PROC", "/proc")
SYS = os.environ.get("HOSTMONITOR_SYS", "/sys")
SERVICE_TYPE = ("keystone_authtoken", "service_type", "")

# By kolla-ansible's name of a service: its project, the role of its hosts, and its options with their defaults.
SERVICES = {
    "cinder-api": ("cinder", "controller", [SERVICE_TYPE]),
    "cinder-volume": ("cinder", "any", []),
    "glance-api": ("glance", "controller", [SERVICE_TYPE]),
    "masakari-api": ("masakari", "controller", [SERVICE_TYPE]),
    "masakari-engine": (
        "masakari",
        "controller",
        [
            ("DEFAULT", "wait_period_after_service_update", 180),
            ("DEFAULT", "wait_period_after_evacuation", 90),
            ("DEFAULT", "process_unfinished_notifications_interval", 120),
            ("DEFAULT", "host_failure_recovery_threads", 3),
            ("host_failure", "evacuate_all_instances", True),
            ("host_failure", "ignore_instances_in_error_state", False),
            ("host_failure", "ha_enabled_instance_metadata_key", "HA_Enabled"),
            ("host_failure", "add_reserved_host_to_aggregate", False),
        ],
    ),
    "neutron-server": ("neutron", "controller", [SERVICE_TYPE]),
    "nova-api": ("nova", "controller", [SERVICE_TYPE, ("DEFAULT", "service_down_time", 60)]),
    "nova-compute": (
        "nova",
        "compute",
        [
            ("DEFAULT", "resume_guests_state_on_host_boot", False),
            ("DEFAULT", "sync_power_state_interval", 600),
            ("DEFAULT", "vif_plugging_timeout", 300),
            ("service_user", "send_service_user_token", False),
            ("libvirt", "volume_use_multipath", False),
            ("DEFAULT", "report_interval", 10),
        ],
    ),
    "placement-api": ("placement", "controller", [SERVICE_TYPE]),
}

BOOLEANS = {**dict.fromkeys(["true", "1", "yes", "on"], True), **dict.fromkeys(["false", "0", "no", "off"], False)}
REFERENCE = re.compile(r"\$(?:\{(?:(\w+)\.)?(\w+)\}|(?:(\w+)\.)?(\w+))")
MAX_REFERENCE_DEPTH = 10

NETWORK_FILE_SYSTEMS = {"nfs", "nfs4", "ceph", "fuse.ceph-fuse", "fuse.glusterfs", "lustre", "cifs"}
NFS_VERSIONS = {"nfs": 3, "nfs4": 4}
# With these options of a mount, QEMU's locks do not reach the server.
LOCAL_LOCK_OPTIONS = {"nolock", "local_lock=all", "local_lock=posix"}
# These have another device name on each host.
CLUSTER_FILE_SYSTEMS = {"gfs2", "ocfs2", "gpfs"}
LOCAL_FILE_SYSTEMS = {"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "overlay", "tmpfs"}

RBD_DRIVER = "cinder.volume.drivers.rbd.RBDDriver"
# The options of a backend that name where its data flow. `san_ip` is the array's management port.
SERVER_OPTIONS = ["target_ip_address", "iscsi_ip_address", "target_secondary_ip_addresses", "nas_host"]
# Nova still accepts these earlier names.
OLD_NAMES = {("libvirt", "iscsi_use_multipath"): ("libvirt", "volume_use_multipath")}


class Unreadable(Exception):
    pass


def list_files(directory, project, service):
    """Returns the files in oslo.config's default order. A later one overrides an earlier one."""
    files = [os.path.join(directory, f"{name}.conf") for name in (project, service)]
    snippets = [path for file in files for path in sorted(glob.glob(os.path.join(glob.escape(f"{file}.d"), "*.conf")))]
    return [path for path in files + snippets if os.path.isfile(path)]


def section_name(name):
    return name if name == "DEFAULT" else name.lower()


def read_assignments(path):
    """Returns the last value of each (section, key), by the rules of oslo.config."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            lines = [line.rstrip() for line in file]
    except OSError as error:
        raise Unreadable(f"{path}: {error.strerror}") from error
    values, section, last_option = {}, None, None
    for number, line in enumerate(lines, 1):
        if line.startswith((" ", "\t")):
            if line.lstrip().startswith(("#", ";")):
                continue
            if last_option is None:
                raise Unreadable(f"{path}:{number}: this line is indented, but continues no value")
            values[last_option] += "\n" + line.lstrip()
            continue
        last_option = None
        if not line or line.startswith(("#", ";")):
            continue
        if re.fullmatch(r"\[.+\]", line):
            section = section_name(line[1:-1])
            continue
        assignment = re.fullmatch(r"([^\[=:][^=:]*)[=:](.*)", line)
        if assignment is None or section is None:
            raise Unreadable(f"{path}:{number}: expected [SECTION] or KEY = VALUE")
        last_option = (section, assignment[1].strip())
        values[last_option] = re.sub(r"""^(["'])(.*)\1$""", r"\2", assignment[2].strip())
    return values


def follow_references(values, section, text):
    """Replaces a value that is `$name` or `${section.name}` by that option's."""
    for _ in range(MAX_REFERENCE_DEPTH):
        reference = REFERENCE.fullmatch(text)
        if reference is None:
            break
        section, key = section_name(reference[1] or reference[3] or section), reference[2] or reference[4]
        text = values.get((section, key), values.get(("DEFAULT", key), text))
    return text


def parse_value(values, section, key, default):
    """Returns the option as the type of its default. Raises ValueError or KeyError if it is none."""
    text = values[section, key]
    if isinstance(default, str):
        # A reference could name a password, and so could a line that was indented by mistake.
        if re.search(r"[$\n]", text):
            raise ValueError
        return text
    text = follow_references(values, section, text)
    return BOOLEANS[text.lower()] if isinstance(default, bool) else int(text)


def read_mount(process, path):
    """Returns the type of a process's file system at `path`, that directory's name in it, and its options."""
    found = (None, None, "")
    longest = -1
    with open(f"{process}/mountinfo", encoding="utf-8", errors="replace") as file:
        for line in file:
            mount, _, source = line.partition(" - ")
            root, point = mount.split()[3:5]
            if os.path.commonpath([path, point]) == point and len(point) >= longest:
                kind, device, options = source.rstrip().split(" ")[:3]
                longest, found = len(point), (kind, os.path.normpath(f"{device}/{root}/{path[len(point) :]}"), options)
    return found


def find_nova_compute(proc):
    """Returns the directory of its process, whose mounts are those of its container. Ironic's has no disks."""
    for process in glob.glob(f"{proc}/[0-9]*"):
        try:
            with open(f"{process}/cmdline", "rb") as file:
                arguments = file.read().decode(errors="replace").split("\0")
            with open(f"{process}/environ", "rb") as file:
                is_ironic = b"nova-compute-ironic" in file.read()
        except OSError:
            continue
        if not is_ironic and any(argument.endswith("bin/nova-compute") for argument in arguments[:3]):
            return process
    return None


def resolve_link(process, path):
    """Follows symbolic links as that process would, if they are absolute or stay within its root."""
    resolved = "/"
    for part in path.strip("/").split("/"):
        resolved = os.path.join(resolved, part)
        if os.path.islink(f"{process}/root{resolved}"):
            target = os.readlink(f"{process}/root{resolved}")
            resolved = os.path.normpath(os.path.join(os.path.dirname(resolved), target))
    return resolved


def read_disks(values, is_kolla):
    """Returns `shared` with its store, `local`, `unknown`, or `files` whose file system was not seen."""

    def option(section, key, default):
        text = follow_references(values, section, values.get((section, key)) or default)
        if re.search(r"[$\n]", text):
            raise ValueError
        return text

    state_path = option("DEFAULT", "state_path", "/var/lib/nova")
    path = values.get(("DEFAULT", "instances_path")) or "$state_path/instances"
    path = os.path.normpath(re.sub(r"\$(state_path|\{state_path\})", lambda _: state_path, path))
    images_type = option("libvirt", "images_type", "default")
    if "libvirt" not in option("DEFAULT", "compute_driver", "libvirt").lower():
        return {"kind": "unknown"}
    if images_type == "rbd":
        cluster = option("libvirt", "images_rbd_ceph_conf", "/etc/ceph/ceph.conf")
        return {"kind": "shared", "store": f"the pool {option('libvirt', 'images_rbd_pool', 'rbd')} of {cluster}"}
    if images_type == "lvm":
        return {"kind": "local"}
    if re.search(r"[$\n]", path) or not os.path.isabs(path):
        return {"kind": "unknown"}
    running = find_nova_compute(PROC)
    process = running or f"{PROC}/self"
    if is_kolla and not running:
        return {"kind": "files", "path": path}
    file_system, store, options = read_mount(process, resolve_link(process, path))
    if file_system in NFS_VERSIONS and LOCAL_LOCK_OPTIONS.isdisjoint(options.split(",")):
        return {"kind": "shared", "store": store, "nfs": NFS_VERSIONS[file_system]}
    if file_system in NETWORK_FILE_SYSTEMS | CLUSTER_FILE_SYSTEMS:
        return {"kind": "shared", "store": store if file_system in NETWORK_FILE_SYSTEMS else file_system}
    if running:
        return {"kind": "local" if file_system in LOCAL_FILE_SYSTEMS else "unknown"}
    return {"kind": "files", "path": path}


def read_first(*paths: str) -> str:
    """Returns the text of the first file that can be read."""
    for path in paths:
        try:
            with open(path, encoding="utf-8", errors="replace") as file:
                return file.read()
        except OSError:
            continue
    return ""


def read_named_file(path: str, directory: str) -> str:
    """Reads a file that a service's option names. kolla-ansible copies it into the container from `directory`."""
    name = os.path.basename(path)
    return read_first(os.path.join(directory, name), os.path.join(directory, "ceph", name), path)


def plain_options(values: dict, *sections: str) -> dict:
    """Merges these sections, without the values that may be a password: see `parse_value`."""
    merged = {key: text for section in sections for (own, key), text in values.items() if own == section}
    return {key: text for key, text in merged.items() if text and not re.search(r"[$\n]", text)}


def read_ceph(options: dict, conf_option: str, directory: str) -> dict:
    """Returns a service's Ceph user, and its cluster. In ceph.conf, lines may be indented, and keys have spaces."""
    path = options.get(conf_option, f"/etc/ceph/{options.get('rbd_cluster_name', 'ceph')}.conf")
    text = read_named_file(path, directory).replace("\\\n", "")
    lines = re.findall(r"^\s*(fsid|mon[ _-]host)[ \t]*=([^#;\n]*)", text, re.MULTILINE)
    found = {re.sub("[ -]", "_", key): value.strip().strip("\"'") for key, value in lines}
    return {"driver": RBD_DRIVER, "ceph_conf": path, "user": options.get("rbd_user", ""), **found}


def read_nova_stores(values: dict, disks: dict, directory: str) -> list:
    if disks["kind"] != "shared":
        return []
    if disks["store"].startswith("the pool "):
        found = read_ceph(plain_options(values, "libvirt"), "images_rbd_ceph_conf", directory)
    else:
        found = {"driver": "nfs", "servers": disks["store"] if ":/" in disks["store"] else ""}
    return [{"name": "Nova's disks", **found}]


def read_backend(values: dict, name: str, directory: str) -> dict:
    options = plain_options(values, "backend_defaults", section_name(name))
    driver = options.get("volume_driver", "")
    if driver == RBD_DRIVER:
        return read_ceph(options, "rbd_ceph_conf", directory)
    # Some drivers serve several protocols, such as NetApp's.
    protocols = [text for key, text in options.items() if key.endswith("_protocol")]
    shares = read_named_file(options.get("nfs_shares_config", ""), directory)
    exports = re.findall(r"^[^#\s]+:/", shares, re.MULTILINE)
    servers = [options[key] for key in SERVER_OPTIONS if key in options] + exports
    return {"driver": " ".join([driver, *protocols]), "servers": " ".join(servers)}


def read_cinder_stores(values: dict, directory: str) -> list:
    text = follow_references(values, "DEFAULT", values.get(("DEFAULT", "enabled_backends"), ""))
    names = [name.strip() for name in text.split(",") if name.strip()]
    if any(re.search(r"[$=\n]", name) for name in names):
        raise Unreadable(f"{directory}: the value of enabled_backends is not understood")
    return [{"name": f"Cinder's backend {name}", **read_backend(values, name, directory)} for name in names]


def read_portals() -> str:
    """Returns the addresses of this host's sessions of iSCSI and NVMe. Most arrays' are in no file of Cinder."""
    iscsi = [read_first(path).strip() for path in glob.glob(f"{SYS}/class/iscsi_connection/*/persistent_address")]
    nvme = "".join(read_first(path) for path in glob.glob(f"{SYS}/class/nvme/*/address"))
    return " ".join(sorted({*iscsi, *re.findall(r"\btraddr=([\da-f.:]+),", nvme)}))


def read_options(service, directory, files, is_kolla):
    """Yields each option with the file that sets it. For a default, that is the first file."""
    values, origins = {}, {}
    for path in files:
        assignments = read_assignments(path)
        values.update(assignments)
        origins.update(dict.fromkeys(assignments, path))
    values = {**{new: values[old] for old, new in OLD_NAMES.items() if old in values}, **values}
    if service == "cinder-volume":
        yield {"key": "stores", "value": read_cinder_stores(values, directory)}
    if service == "nova-compute":
        try:
            disks = read_disks(values, is_kolla)
        except (OSError, ValueError):
            disks = {"kind": "unknown"}
        yield {"key": "disks", "value": disks, "file": origins.get(("libvirt", "images_type"), files[0])}
        yield {"key": "stores", "value": read_nova_stores(values, disks, directory)}
        yield {"key": "portals", "value": read_portals()}
    for section, key, default in SERVICES[service][2]:
        file = origins.get((section, key), files[0])
        try:
            value = parse_value(values, section, key, default) if values.get((section, key)) else default
            yield {"key": key, "value": value, "default": default, "file": file}
        except (KeyError, ValueError):
            yield {"error": f"{file}: the value of {key} is not understood"}


def read_services(etc, kolla_dir, roles):
    # Where kolla-ansible runs the services, files in /etc are left over from something else.
    is_kolla = any(os.path.isdir(os.path.join(kolla_dir, service)) for service in SERVICES)
    for service, (project, role, _) in SERVICES.items():
        directory = os.path.join(kolla_dir, service) if is_kolla else os.path.join(etc, project)
        files = list_files(directory, project, service)
        if role not in [*roles, "any"] or not files:
            continue
        try:
            results = list(read_options(service, directory, files, is_kolla))
        except Unreadable as error:
            results = [{"error": str(error)}]
        yield from ({"service": service, **result} for result in results)


print(json.dumps(list(read_services(sys.argv[1], sys.argv[2], sys.argv[3:]))))
