"""A filter that lists what must change before hostmonitor may act.

An *open point* is a question that only the operator can answer, or a setting with which a recovery can give a VM two
guests or erase its disk. Its text begins with the name of its variable or option, and has the lines that are needed.
tasks/open-points.yml describes the facts, and stops a run in the mode `act`.
"""

from collections.abc import Iterable, Iterator
from typing import Any

Facts = dict[str, Any]
Points = Iterator[str]

RETRIES = "process_unfinished_notifications_interval"
WAIT = "wait_period_after_evacuation"
RESUME = "resume_guests_state_on_host_boot"
PLUGGING = "vif_plugging_timeout"
# hostmonitor can mistake a longer wait for a stalled evacuation.
WAIT_SECONDS = 360
DEFAULT_PLUGGING_SECONDS = 300

BMC_LOGIN = "set hostmonitor_bmc_username and hostmonitor_bmc_password"
NO_FENCING = "Only if you accept that two copies of a VM can write to one disk, set hostmonitor_fencing: none."
LOCAL_DISKS = "`vm_disks: local` if you accept that an evacuation erases local disks"


def listed(names: Iterable[str]) -> str:
    return ", ".join(sorted(set(names)))


def hosts_of(settings: list[Facts]) -> list[str]:
    return sorted({host for setting in settings for host in setting["hosts"]})


def settings_of(facts: Facts, key: str) -> list[Facts]:
    return [setting for setting in facts["settings"] if setting.get("key") == key]


def fencing_points(facts: Facts) -> Points:
    fencing = facts["fencing"]
    if not fencing["is_answered"]:
        yield (
            "hostmonitor_fencing: no BMC is known, so hostmonitor cannot tell that a failed host has stopped. "
            f"To have the BMCs found and read, {BMC_LOGIN}. To have failed hosts powered off, also set "
            "hostmonitor_fencing: power-off. To confirm each failure yourself, without BMCs, set "
            f"hostmonitor_fencing: verify. {NO_FENCING} See docs/install-ansible.md#fencing."
        )
    elif fencing["without_entry"]:
        yield (
            f"hostmonitor_bmc: fencing is enabled, but this variable is not set for {listed(fencing['without_entry'])},"
            " or uses an undefined variable. A host without a BMC is never evacuated automatically. "
            f"To have the BMCs found, {BMC_LOGIN} for all hosts. {NO_FENCING} See docs/install-ansible.md#fencing."
        )
    if fencing["lacks_ceph_key"]:
        yield (
            "hostmonitor_block: the configuration for Ceph needs the key of a Ceph user. Set this variable to "
            "{ key: KEY }. See docs/fencing.md#set-up-the-blocklist."
        )
    hosts_by_error: dict[str, list[str]] = {}
    for machine in fencing["without_address"]:
        hosts_by_error.setdefault(machine["value"]["error"], []).append(machine["key"])
    for error, hosts in hosts_by_error.items():
        yield (
            f"hostmonitor_bmc: no address of a BMC was found for {listed(hosts)}: {error}. "
            "Repair that, or set the variable for each of these hosts: { options: { ip: ADDRESS } }"
        )


def disk_points(facts: Facts) -> Points:
    disks, choice = facts["disks"], facts["vm_disks"]
    ask = "`vm_disks: ask` to approve each evacuation that may erase a disk, or " if facts["has_keystone"] else ""
    if not choice["is_answered"]:
        yield (
            f"vm_disks: {disks['doubt']}, so an evacuation may erase disks. In hostmonitor_config, set "
            f"{ask}{LOCAL_DISKS}. Only if all hosts keep all disks in one shared store, set `vm_disks: shared`. "
            "See docs/storage.md#local-disks."
        )
    elif choice["value"] == "shared" and disks["local_hosts"]:
        yield (
            f"vm_disks: it is shared in hostmonitor_config, but {disks['doubt']}. Set {ask}{LOCAL_DISKS}. "
            "If those hosts do mount a shared file system, run the playbook on them while nova-compute is running."
        )
    elif choice["value"] == "shared" and disks["has_several_stores"] and len(choice["own_stores"]) != 1:
        yield (
            f"vm_disks: it is shared in hostmonitor_config, but {disks['doubt']}, and an evacuation from one "
            f"store to another erases the disks. Set {ask}{LOCAL_DISKS}. Only if these are one store, or if zones keep "
            f"each VM with its own, add to hostmonitor_config: `nova: {{ disk_stores: ['{disks['stores'][0]}'] }}`"
        )


def engine_files_text(facts: Facts, settings: list[Facts], hosts: list[str]) -> str:
    """Names the files that the operator must edit for these engines. kolla-ansible overwrites the deployed ones."""
    if facts["kolla_config_dir"]:
        return ", ".join(f"{facts['kolla_config_dir']}/masakari/{host}/masakari.conf" for host in hosts)
    files = {host: setting["file"] for setting in settings for host in setting["hosts"]}
    return ", ".join(f"{files[host]} on {host}" for host in hosts)


def nova_files_text(facts: Facts, settings: list[Facts]) -> str:
    if facts["kolla_config_dir"]:
        return f"the file below {facts['kolla_config_dir']} that sets it"
    return listed(setting["file"] for setting in settings) or "nova.conf"


def retry_points(facts: Facts) -> Points:
    settings = settings_of(facts, RETRIES)
    retrying = hosts_of([setting for setting in settings if setting["value"] >= 0])
    unread = set(facts["engines"]) - set(hosts_of(settings))
    own_count = next(iter(facts["own_retrying_engines"]), None)
    harm = "Two engines can evacuate one VM at once, so that it runs twice."
    if len(retrying) > 1:
        yield (
            f"{RETRIES}: several Masakari engines retry failed evacuations, on {listed(retrying)}. {harm} "
            f"Write `{RETRIES} = -1` into [DEFAULT] of {engine_files_text(facts, settings, retrying[1:])}."
        )
    if own_count not in (None, 0, 1) or (unread and own_count is None):
        cause = (
            f"the playbook could not read it for the Masakari engines on {listed(unread)}, and by default all retry"
            if own_count is None
            else f"masakari.retrying_engines says that {own_count} Masakari engines retry failed evacuations"
        )
        yield (
            f"{RETRIES}: {cause}. {harm} Write `{RETRIES} = -1` into [DEFAULT] of masakari.conf on all engines but "
            f"one, and `{WAIT} = {WAIT_SECONDS}` on all. Then add to hostmonitor_config: "
            "`masakari: { retrying_engines: 1 }`"
        )


def wait_points(facts: Facts) -> Points:
    """With reserved hosts, a retry follows this wait at once, without wait_period_after_service_update."""
    timeouts = settings_of(facts, PLUGGING)
    timeout = max((setting["value"] for setting in timeouts), default=DEFAULT_PLUGGING_SECONDS)
    too_short = [setting for setting in settings_of(facts, WAIT) if setting["value"] <= timeout]
    if not too_short:
        return
    text = (
        f"{WAIT}: it is {listed(str(setting['value']) for setting in too_short)} on {listed(hosts_of(too_short))}. "
        f"A rebuild may wait {timeout} s for its ports, so Masakari's retry can overtake it, and the VM runs twice."
    )
    if engines := hosts_of([setting for setting in too_short if setting["value"] != WAIT_SECONDS]):
        text += f" Write `{WAIT} = {WAIT_SECONDS}` into [DEFAULT] of {engine_files_text(facts, too_short, engines)}."
    if too_long := [setting for setting in timeouts if setting["value"] >= WAIT_SECONDS]:
        text += (
            f" For nova-compute on {listed(hosts_of(too_long))}, write `{PLUGGING} = {DEFAULT_PLUGGING_SECONDS}` "
            f"into [DEFAULT] of {nova_files_text(facts, too_long)}."
        )
    yield text


def resume_points(facts: Facts) -> Points:
    if hosts := facts["resuming_hosts"]:
        settings = [setting for setting in settings_of(facts, RESUME) if setting["value"]]
        left_out = set(hosts) - set(hosts_of(settings))
        yield (
            f"{RESUME}: it is true on {listed(hosts)}. A host that boots during its evacuation starts its VMs, "
            f"which then run twice. Write `{RESUME} = false` into [DEFAULT] of {nova_files_text(facts, settings)}."
            + (f" An earlier run has read it on {listed(left_out)}, so do not leave those out." if left_out else "")
        )


def unread_points(facts: Facts) -> Points:
    """A file that is not understood may have any value. An error without an `option` is about the whole file."""
    deciding = {"masakari-engine": [RETRIES, WAIT], "nova-compute": [RESUME, PLUGGING]}
    for setting in (each for each in facts["settings"] if "error" in each):
        options = [each for each in deciding.get(setting["service"], []) if setting.get("option", each) == each]
        if options:
            yield (
                f"{' and '.join(options)}: unknown on {listed(setting['hosts'])}, and a wrong value can give a VM two "
                f"guests. Correct this: {setting['error']}."
            )


def unseen_backend_points(facts: Facts) -> Points:
    """Ceph's blocklist stops no write to an array. An operator who has compared the backends sets `other_addresses`."""
    block = facts["block"]
    if not block["is_enabled"] or block["has_own_addresses"]:
        return
    hosts_by_reason: dict[str, set[str]] = {}
    for store in facts["stores"]:
        hosts = set(store["hosts"]) - set(facts["left_out"])
        if hosts and (store["service"], store["kind"]) == ("cinder-volume", "unknown"):
            hosts_by_reason.setdefault(store.get("unread", "a backend names no driver"), set()).update(hosts)
    for reason, hosts in hosts_by_reason.items():
        yield (
            f"hostmonitor_block: Cinder's backends are unknown on {listed(hosts)}: {reason}. If one is not in Ceph, "
            "a blocked host can still write to it, so its evacuation can corrupt those disks. Check ssh, sudo and the "
            "files there. Only if you have verified that all backends are in this Ceph cluster, list the addresses of "
            "all hosts of cinder-volume as other_addresses in this variable. "
            "See docs/install-ansible.md#crash-dumps-and-cephs-blocklist."
        )


def queue_points(facts: Facts) -> Points:
    if obstacles := facts["rabbitmq_obstacles"]:
        yield (
            "hostmonitor_rabbitmq: the playbook cannot set up the login with which hostmonitor deletes a dead host's "
            f"queue in RabbitMQ. {' '.join(obstacles)} Or create the user yourself, and add the section rabbitmq to "
            "hostmonitor_config. Only if you accept that a repaired host can start a VM that runs elsewhere, set "
            "hostmonitor_rabbitmq: none. See docs/install-ansible.md#the-login-in-rabbitmq."
        )


def alert_points(facts: Facts) -> Points:
    if not facts["has_alerts"]:
        yield (
            "hostmonitor_events: neither events nor metrics are set up, so nobody would learn that a failed host waits "
            "for an operator. Set hostmonitor_events (see docs/events.md). Or, if Prometheus has hostmonitor's alert "
            "rules, add to hostmonitor_config: `metrics_dir: /var/lib/hostmonitor-metrics` "
            "(see docs/events.md#prometheus)."
        )


def open_points(facts: Facts) -> list[str]:
    rules = [
        fencing_points,
        disk_points,
        retry_points,
        wait_points,
        resume_points,
        unread_points,
        unseen_backend_points,
        queue_points,
        alert_points,
    ]
    return [point for rule in rules for point in rule(facts)]


class FilterModule:
    def filters(self) -> Facts:
        return {"hostmonitor_list_open_points": open_points}
