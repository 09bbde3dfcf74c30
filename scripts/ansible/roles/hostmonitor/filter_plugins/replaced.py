"""Filters that find the settings that are lost because several files set the same variable.

Ansible does not merge mappings: the last definition replaces the others, without a message. It keeps
no record of them either, so the files are read again here.
"""

import glob
import os
from collections.abc import Iterator, Mapping
from typing import Any

import yaml  # type: ignore[import-untyped, unused-ignore]
from ansible import context

EXTENSIONS = ("", ".yml", ".yaml", ".json")
UNKNOWN = object()


class Loader(yaml.SafeLoader):  # type: ignore[misc, unused-ignore]
    """Accepts Ansible's tags, such as `!vault`, without their values."""


Loader.add_multi_constructor("!", lambda *_: UNKNOWN)  # type: ignore[no-untyped-call, unused-ignore]


def files_at(stem: str) -> list[str]:
    below = sorted(glob.glob(os.path.join(glob.escape(stem), "**"), recursive=True))
    paths = [stem + extension for extension in EXTENSIONS]
    paths += [path for path in below if os.path.splitext(path)[1] in EXTENSIONS and not path.endswith("~")]
    return [path for path in paths if os.path.isfile(path)]


def variable_sources(inventory_sources: list[str], playbook_dir: str, host: str, groups: list[str]) -> list[str]:
    """Returns the files from which Ansible itself takes this host's variables."""
    homes = [path if os.path.isdir(path) else os.path.dirname(path) for path in inventory_sources]
    names = [*(f"group_vars/{group}" for group in ["all", *groups]), f"host_vars/{host}"]
    beside = [path for home in [*homes, playbook_dir] for name in names for path in files_at(os.path.join(home, name))]
    extra = [value[1:] for value in context.CLIARGS.get("extra_vars") or [] if value.startswith("@")]
    return [*inventory_sources, *beside, *extra]


def definitions_in(node: Any, name: str) -> Iterator[tuple[int, Any]]:
    """Yields each definition with its line. An inventory nests them, and one mapping may have a key twice."""
    for key, value in node.value if isinstance(node, yaml.MappingNode) else []:
        if key.value == name:
            loader: Any = Loader("")
            yield key.start_mark.line + 1, loader.construct_document(value)
        else:
            yield from definitions_in(value, name)


def read_definitions(path: str, name: str) -> list[tuple[str, Any]]:
    try:
        with open(path, "rb") as file:
            text = file.read()
        root = yaml.compose(text) if name.encode() in text else None
        return [(f"{path}:{line}", value) for line, value in definitions_in(root, name)]
    except (OSError, ValueError, yaml.YAMLError):
        return []  # An inventory may also be a directory, a program or an INI file.


def lost_keys(written: Any, used: Any) -> Iterator[str]:
    used = used if isinstance(used, Mapping) else {}
    for key, value in written.items() if isinstance(written, Mapping) else []:
        is_literal = not any(mark in str(value) for mark in ("{{", "{%", str(UNKNOWN)))
        if isinstance(value, Mapping):
            yield from (f"{key}.{below}" for below in lost_keys(value, used.get(key)))
        # A key without a value may be the rest of a password with an unquoted comma.
        elif value is not None and (key not in used or (is_literal and used[key] != value)):
            yield str(key)


def lost_settings(used: dict[str, Any], paths: list[str], of_inventory: dict[str, Any]) -> list[str]:
    """Returns a sentence for each definition that loses keys to the variable's `used` value. It has no values."""
    sentences = []
    for name, value in used.items():
        files = dict.fromkeys(map(os.path.realpath, paths))
        definitions = [each for path in files for each in read_definitions(path, name)]
        named: set[str] = set()
        for place, written in [*definitions, ("the inventory", of_inventory.get(name))]:
            if keys := [key for key in lost_keys(written, value) if key not in named]:
                named.update(keys)
                sentences.append(
                    f"{name} is set more than once, and Ansible keeps only one value. "
                    f"These settings of {place} are lost: {', '.join(keys)}. Merge all into one {name}."
                )
    return sentences


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"hostmonitor_variable_sources": variable_sources, "hostmonitor_lost_settings": lost_settings}
