"""Tests the role's filters that are plain functions. ansible-filters.test.ts runs it, and tests the others."""

import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[3] / "scripts/ansible/roles/hostmonitor/filter_plugins"))

import cloud  # noqa: E402
import credentials  # noqa: E402
import deployment  # noqa: E402
import fencing  # noqa: E402


def host(name, **variables):
    return {"inventory_hostname": name, **variables}


class Credentials(unittest.TestCase):
    clouds = "clouds: {a: {profile: site, auth: {username: u, password: old}}, b: {auth: {username: v}}}  # mine"

    def test_only_the_cloud_in_use_is_completed_and_its_password_stays_as_typed(self):
        secure = "clouds: {a: {auth: {password: 0123}}, b: {auth: {password: other}}}"
        public = "public-clouds: {site: {auth: {auth_url: url, username: nobody}}}"
        clouds = credentials.yaml.safe_load(credentials.with_companions(self.clouds, "a", [secure, public]))["clouds"]
        self.assertEqual(clouds["a"]["auth"], {"auth_url": "url", "username": "u", "password": "0123"})
        self.assertEqual(clouds["b"], {"auth": {"username": "v"}})

    def test_a_file_to_which_nothing_is_added_stays_as_it_is(self):
        for text in (self.clouds, "clouds: [", ""):
            self.assertEqual(credentials.with_companions(text, "a", ["clouds: {b: {cacert: c}}", ""]), text)

    def test_an_invalid_secure_file_is_not_quoted(self):
        with self.assertRaisesRegex(ValueError, "^invalid YAML$"):
            credentials.with_companions(self.clouds, "a", ["password: 's3cret"])

    def test_the_ca_file_is_an_absolute_path_and_an_invalid_file_has_none(self):
        for cloud_text, path in [
            ("{cacert: /a.pem, verify: /b.pem}", "/a.pem"),
            ("{verify: /b.pem}", "/b.pem"),
            ("{verify: true}", ""),
            ("{cacert: a.pem}", ""),
            ("{cacert: /a.pem, password: !s3cret }", ""),
        ]:
            self.assertEqual(credentials.ca_file(f"clouds: {{a: {cloud_text}}}", "a"), path)


class Deployment(unittest.TestCase):
    def write(self, files):
        folder = tempfile.TemporaryDirectory(suffix="[1]")
        self.addCleanup(folder.cleanup)
        directory = Path(folder.name).resolve()
        for name, text in files.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_text(text)
        return directory

    def test_the_first_directory_with_files_gives_them_in_their_order(self):
        names = ["globals.yml", "globals.d/B.json", "globals.d/a.yaml", "user_a.yml", "user_b.yml"]
        first = self.write(dict.fromkeys([*reversed(names), "globals.d/a.yml.old", "passwords.yml"], ""))
        directories = [self.write({}), first / "none", first, self.write({"globals.yml": ""})]
        self.assertEqual(deployment.variable_files(directories), [str(first / name) for name in names])

    def test_a_file_that_cannot_be_loaded_is_named_with_the_cause_and_none_of_its_text(self):
        files = {
            "good": "a: !vault x",
            "empty": "---\n",
            "bad": "a: 1\nb: s3cret: x",
            "vault": "$ANSIBLE_VAULT;1.1\n61",
        }
        directory = self.write(files)
        faults = deployment.file_faults([directory / name for name in [*files, "none"]])
        self.assertEqual(
            [fault.removeprefix(f"{directory}/") for fault in faults],
            [
                "bad: invalid YAML in line 2, column 10.",
                "vault: it is encrypted, so Ansible needs its vault password.",
                "none: No such file or directory.",
            ],
        )

    def test_group_vars_of_openstack_ansible_are_unread_without_an_inventory_beside_them(self):
        home = self.write({"group_vars/all.yml": ""})
        files, script = [f"{home}/user_variables.yml"], "/opt/inventory/dynamic_inventory.py"
        self.assertEqual(deployment.unread_directories(files, [script]), [f"{home}/group_vars"])
        self.assertEqual(deployment.unread_directories(files, [script, f"{home}/inventory.ini"]), [])

    def test_a_host_gets_the_bridges_of_its_pod(self):
        networks = [
            {"container_bridge": "br-mgmt", "ip_from_q": "container", "is_container_address": "true"},
            {"container_bridge": "br-vlan"},
            {"container_bridge": "br-overlay", "ip_from_q": "overlay", "type": "geneve"},
            {"container_bridge": "br-pod1", "ip_from_q": "pod1_storage", "reference_group": "pod1"},
            {"container_bridge": "br-pod2", "ip_from_q": "pod2_storage", "reference_group": "pod2"},
        ]
        variables = {"provider_networks": [{"network": network} for network in networks]}
        expected = {"management": "br-mgmt", "tunnel": "br-overlay", "storage": "br-pod1"}
        self.assertEqual(deployment.bridges(variables, ["pod1"]), expected)
        variables["provider_networks"].append({"network": {"container_bridge": "br-stor", "ip_from_q": "storage"}})
        self.assertEqual(deployment.bridges(variables, ["pod1"])["storage"], "br-stor")

    def test_only_openstack_ansible_limits_the_vms_on_a_host(self):
        self.assertEqual(deployment.max_instances({}), "")
        for variables, expected in [
            ({}, 50),
            ({"nova_max_instances_per_host": 80}, 80),
            ({"nova_nova_conf_overrides": {"filter_scheduler": {"max_instances_per_host": 90}}}, 90),
            ({"nova_nova_conf_overrides": {"filter_scheduler": {"enabled_filters": "ComputeFilter"}}}, ""),
            ({"nova_scheduler_default_filters": []}, ""),
            ({"nova_scheduler_default_filters": [], "nova_scheduler_extra_filters": ["NumInstancesFilter"]}, 50),
        ]:
            self.assertEqual(deployment.max_instances({"provider_networks": [], **variables}), expected, variables)


class Cloud(unittest.TestCase):
    def test_ports_follow_the_names_of_the_networks_with_agents(self):
        networks = {"tenant": {}, "storage": {}, "other": {"same_as": "tenant"}, "management": {}}
        ports = cloud.rpc_ports({"networks": networks, "agents": {"networks": {"storage": {"port": "9300"}}}})
        self.assertEqual(ports, {"management": 8300, "storage": 9300, "tenant": 8320})

    def test_a_limit_gets_the_controllers(self):
        groups = {"control": ["c1", "c2", "c3"]}
        for hosts, controllers, limit, expected in [
            (["h5", "h6"], ["c1", "c2", "c3"], "h5:h6", "control,h5,h6"),
            (["c2", "c3", "h5"], ["c1", "c2", "c3"], "all:!c1", "control,h5"),
            (["h5"], ["c1"], "h5", "c1,h5"),
        ]:
            self.assertEqual(cloud.limit_with_controllers(hosts, controllers, groups, limit), expected)

    def test_a_limit_keeps_its_own_exclusions(self):
        self.assertEqual(cloud.limit_without(["h5"], ""), "all,!h5")
        self.assertEqual(cloud.limit_without(["h5"], "all:!h4"), "all,!h4,!h5")

    def test_a_failed_installer_is_named_with_its_cause_and_without_its_stdout(self):
        hosts = [
            host("h1", _hostmonitor_installed={"rc": 0}),
            host("h2", _hostmonitor_installed={"rc": 1, "stderr": "no space", "stdout": "s3cret", "msg": "non-zero"}),
            host("h3", _hostmonitor_installed={"msg": "MODULE FAILURE", "module_stderr": "no python"}),
            host("h4"),
        ]
        expected = "h2: no space; h3: MODULE FAILURE no python; h4: the host is unreachable"
        self.assertEqual(cloud.failed_installs(hosts), expected)

    def test_only_a_failure_that_is_neither_planned_nor_reported_awaits_its_recovery(self):
        failed = {"verdict": "recovery", "incident": None}
        hosts = {"a": failed, "b": failed, "c": {**failed, "incident": {"state": "notified"}}}
        status = {"hosts": hosts, "protection": {"a": None, "b": {"reason": "maintenance"}}}
        self.assertEqual(cloud.unreported_hosts(json.dumps(status)), ["a"])

    def test_a_host_has_left_unless_a_network_has_it_up_or_down(self):
        networks = {"m": {"left": ["a", "b", "c"], "up": [], "down": []}, "s": {"left": [], "up": ["b"], "down": ["c"]}}
        self.assertEqual(cloud.left_hosts(json.dumps({"networks": networks})), ["a"])

    def test_a_host_is_renamed_if_its_agent_has_another_name(self):
        def named(name, agent_name):
            return host(name, _hostmonitor_host=name, _hostmonitor_agent_name={"stdout_lines": agent_name})

        self.assertEqual(cloud.old_names([named("a", ["A"]), named("b", ["old"]), named("c", [])]), {"b": "old"})

    def test_no_host_is_retired_that_a_limit_may_have_left_out(self):
        left = ["off", "rebooting", "removed", "unknown"]
        self.assertEqual(cloud.retired_hosts(left, ["Rebooting"], [], {}), ["off", "removed", "unknown"])
        earlier_names = {"compute-1": "off", "compute-2": "Removed"}
        self.assertEqual(cloud.retired_hosts(left, ["Rebooting"], ["compute-1"], earlier_names), ["removed"])


class Fencing(unittest.TestCase):
    def test_a_login_gives_every_host_a_bmc_unless_it_is_false(self):
        hosts = [host("a"), host("b", hostmonitor_bmc=False), host("c", hostmonitor_bmc={"agent": "x"})]
        self.assertEqual(fencing.bmc_hosts(hosts, "admin"), ["a", "c"])
        self.assertEqual(fencing.bmc_hosts(hosts, ""), ["c"])

    def test_only_a_bmc_without_an_address_is_searched(self):
        entries = [
            {},
            {"agent": "fence_redfish"},
            {"options": {"ipaddr": "x"}},
            {"agent": "fence_apc"},
            {"outlets": []},
        ]
        hosts = [host(index, hostmonitor_bmc=entry) for index, entry in enumerate(entries)]
        self.assertEqual(fencing.bmc_searches(hosts, {}), [0, 1])
        self.assertEqual(fencing.bmc_searches(hosts, {"options": {"ip": "x"}}), [])
        with self.assertRaisesRegex(Exception, "hostmonitor_bmc of a must be a mapping"):
            fencing.bmc_searches([host("a", hostmonitor_bmc="10.9.0.1")], {})

    def test_outlets_and_fallbacks_count_as_used_and_an_overridden_default_does_not(self):
        file = {
            "defaults": {"agent": "unused", "fallback": {"agent": "pdu"}},
            "hosts": {"a": {"agent": "bmc", "fallback": {}}, "b": {"agent": "x", "outlets": [{}, {"agent": "y"}]}},
        }
        self.assertEqual(fencing.used_agents(json.dumps(file)), ["bmc", "pdu", "x", "y"])

    def test_an_agent_gets_its_own_package_where_there_is_one(self):
        for agents, release, expected in [
            (["fence_ipmilan", "fence_idrac"], ("Debian", "13"), ["fence-agents-ipmilan", "ipmitool"]),
            (["fence_ilo5"], ("Ubuntu", "24"), ["fence-agents-ipmilan", "ipmitool"]),
            (["/usr/sbin/fence_apc_snmp"], ("Rocky", "9"), ["fence-agents-apc-snmp"]),
            (["fence_redfish", "/opt/fence_own"], ("Debian", "n/a"), ["fence-agents-redfish"]),
            (["fence_redfish"], ("Debian", "12"), ["fence-agents"]),
            (["fence_ipmilan"], ("Debian", "12"), ["fence-agents", "ipmitool"]),
            (["fence_apc_snmp"], ("Ubuntu", "22"), ["fence-agents", "openssh-client", "snmp"]),
        ]:
            self.assertEqual(list(fencing.agent_packages(agents, *release)), expected)

    def test_a_new_configuration_is_refused_for_what_it_breaks(self):
        def warning(name, code="bmc-unreadable"):
            return f"warning: {name} cannot be fenced [{code}]"

        def critical(name):
            return f"hostmonitor: {name} cannot be fenced [bmc-unreadable]"

        earlier = [f"  {warning('broken')}"]
        for line, is_refused in [
            (warning("h1"), True),
            (warning("broken"), False),
            (critical("broken"), True),
            (warning("broken", "bmc-foreign"), True),
            (warning("removed"), False),
            (critical("removed"), False),
            ("hostmonitor: Ceph does not answer [ceph-unreadable]", True),
        ]:
            self.assertEqual(fencing.new_faults([f"  {line}"], earlier, ["Removed"]), [line] if is_refused else [])


unittest.main()
