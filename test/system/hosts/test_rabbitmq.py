"""Tests how the role reads `transport_url`, and the rules in filter_plugins/rabbitmq.py."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any

ROLE = pathlib.Path(__file__).parents[3] / "scripts/ansible/roles/hostmonitor"
sys.path.insert(0, str(ROLE / "filter_plugins"))

import rabbitmq  # noqa: E402


def read_cell(transport_url: str) -> Any:
    with tempfile.TemporaryDirectory() as etc:
        os.mkdir(f"{etc}/nova")
        pathlib.Path(etc, "nova/nova.conf").write_text(f"[DEFAULT]\ntransport_url = {transport_url}\n")
        command = [sys.executable, str(ROLE / "files/read_openstack.py"), etc, etc, "compute"]
        output = subprocess.check_output(command, env={"HOSTMONITOR_PROC": etc}, text=True)
    # The folder's random name can contain the password by chance.
    assert "s3" not in output.replace(etc, ""), output
    return next(iter(rabbitmq.cells_of(json.loads(output), [])), None)


def plan(**facts: Any) -> Any:
    cells = [{"addresses": [name], "vhost": "nova"} for name in facts.pop("brokers", ["a"])]
    usual = {
        "choice": {},
        "settings": [{"key": "cell", "value": cell, "hosts": ["n1"]} for cell in cells],
        "computes": ["n1"],
        "cells": cells + facts.pop("earlier", []),
        "outcomes": facts.pop("failed", []) + [{"node": str(cell), "cells": [cell], "error": ""} for cell in cells],
        "urls": ["https://vip"],
        "authorities": [{"path": "/cloud.pem"}, {"path": ""}],
        "probes": {"c1": '["", ""]'},
    }
    return rabbitmq.plan_login({**usual, **facts})


class Rabbitmq(unittest.TestCase):
    def test_a_transport_url_gives_only_hosts_and_the_virtual_host(self) -> None:
        for url, addresses, vhost in [
            ("rabbit://u:s3@10.0.0.2:5672,u:s3@10.0.0.1:5672//", ["10.0.0.1", "10.0.0.2"], "/"),
            ("rabbit://u:s3@a:5671//nova?ssl=1&ssl_version=TLSv1_2", ["a"], "/nova"),
            ("rabbit://u:s3@s3$$@[fd00::1]:5672/%2Fnova", ["fd00::1"], "/nova"),
            ("rabbit://u:s3@a/", ["a"], "/"),
            ("rabbit://a", ["a"], "/"),
        ]:
            self.assertEqual(read_cell(url), {"addresses": addresses, "vhost": vhost})

    def test_a_url_that_could_show_its_password_is_not_read(self) -> None:
        for url in ["u:1/s3@a/", "s3:1,s3@a/", "s3:1?s3@a/", "s3:1#s3@a/", "u:s3", "u:p@a/\n  x = s3", "u:p@$my_ip/"]:
            self.assertIsNone(read_cell(f"rabbit://{url}"), url)

    def test_the_api_is_on_the_internal_virtual_address(self) -> None:
        kolla = {"kolla_internal_vip_address": "fd00::9"}
        rows: list[tuple[dict[str, Any], str]] = [
            (kolla, "http://[fd00::9]:15672"),
            ({**kolla, "kolla_internal_fqdn": "vip", "kolla_enable_tls_internal": "yes"}, "https://vip:15672"),
            ({"internal_lb_vip_address": "vip"}, "https://vip:15671"),
            ({"internal_lb_vip_address": "vip", "rabbitmq_management_ssl": False}, "http://vip:15672"),
        ]
        for variables, url in rows:
            self.assertEqual(rabbitmq.api_urls(variables, {}), [url])

    def test_the_section_has_the_first_ca_that_fits_on_all_controllers(self) -> None:
        self.assertEqual(plan()["section"], {"url": "https://vip", "ca_file": "/cloud.pem"})
        self.assertEqual(plan(probes={"c1": '["", ""]', "c2": '["bad", ""]'})["section"], {"url": "https://vip"})

    def test_an_unknown_address_is_an_obstacle(self) -> None:
        self.assertIn("address is unknown", plan(urls=[])["obstacles"][0])
        self.assertIn("several brokers", plan(brokers=["a", "b"])["obstacles"][0])

    def test_neither_one_dead_node_nor_an_outdated_cell_is_an_obstacle(self) -> None:
        self.assertEqual(plan(failed=[{"name": "c0", "cells": [], "error": "it is unreachable"}])["obstacles"], [])
        self.assertEqual(plan(earlier=[{"addresses": ["gone"], "vhost": "nova"}])["obstacles"], [])

    def test_the_forms_of_the_variable(self) -> None:
        valid: list[Any] = ["none", None, {}, {"url": ["http://a", "https://b/api"], "ca_file": "/a", "username": "b"}]
        invalid: list[Any] = ["off", False, {"url": []}, {"url": "http://u:p@a"}, {"uri": "a"}, {"username": "-p"}]
        self.assertEqual([each for each in valid + invalid if rabbitmq.is_valid_choice(each)], valid)

    def test_keys_without_a_password_give_none(self) -> None:
        self.assertEqual([rabbitmq.password_in(text) for text in ("", "H4sI")], ["", ""])


unittest.main()
