"""Filters that read a cloud from the same files as `openstack`: clouds.yaml, secure.yaml and clouds-public.yaml.

Only one file goes to the controllers, so the others are merged into it.
"""

import json
import os
from typing import Any

import yaml  # type: ignore[import-untyped, unused-ignore]


class TextLoader(yaml.SafeLoader):  # type: ignore[misc, unused-ignore]
    """Keeps values as they were typed, so that the password 0123 does not become the number 83."""


for tag in ("bool", "float", "int", "timestamp"):
    TextLoader.add_constructor(f"tag:yaml.org,2002:{tag}", TextLoader.construct_scalar)


def companion_files(clouds_path: str) -> list[str]:
    """Returns the secure.yaml and the clouds-public.yaml that belong to this file, as far as they exist."""
    folders = [os.path.dirname(clouds_path), os.path.expanduser("~/.config/openstack"), "/etc/openstack"]

    def first_readable(name: str, chosen: str = "") -> list[str]:
        paths = [os.path.join(folder, f"{name}.{suffix}") for folder in folders for suffix in ("yaml", "yml", "json")]
        readable = [path for path in [chosen, *paths] if os.path.isfile(path) and os.access(path, os.R_OK)]
        return [os.path.abspath(path) for path in readable[:1]]

    return first_readable("secure", os.environ.get("OS_CLIENT_SECURE_FILE", "")) + first_readable("clouds-public")


def mapping_at(value: Any, *keys: str) -> dict[str, Any]:
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def merged(base: Any, override: Any) -> Any:
    if not (isinstance(base, dict) and isinstance(override, dict)):
        return base if override is None else override
    return {**base, **{key: merged(base.get(key), value) for key, value in override.items()}}


def with_companions(text: str, name: str, companion_texts: list[str]) -> str:
    """Returns the text of clouds.yaml, in which the cloud `name` is completed from the other files.

    Their other clouds are left out, because those passwords must not reach the controllers. If they
    add nothing, the text stays as it is.
    """
    try:
        file = yaml.load(text, TextLoader)
    except yaml.YAMLError:
        return text  # `hostmonitor validate` names the line
    try:
        companions = [yaml.load(companion, TextLoader) for companion in companion_texts]
    except yaml.YAMLError:
        raise ValueError("invalid YAML") from None  # the parser's message may quote a password
    own = cloud = mapping_at(file, "clouds", name)
    for companion in companions:
        cloud = merged(cloud, mapping_at(companion, "clouds", name))
    for companion in companions:
        profile = str(cloud.get("profile", cloud.get("cloud")))
        cloud = merged(mapping_at(companion, "public-clouds", profile), cloud)
    if cloud == own:
        return text
    # Ansible passes a subclass of str, which PyYAML cannot write.
    plain_name = json.loads(json.dumps(name))
    return str(yaml.safe_dump(merged(mapping_at(file), {"clouds": {plain_name: cloud}}), sort_keys=False))


def ca_file(text: str, name: str) -> str:
    """Returns the absolute path of the CA file that this cloud names, or ''."""
    try:
        cloud = mapping_at(yaml.load(text, TextLoader), "clouds", name)
    except yaml.YAMLError:
        return ""  # The parser's message may quote a password. `hostmonitor validate` names the line.
    path = cloud.get("cacert", cloud.get("verify"))
    return path if isinstance(path, str) and path.startswith("/") else ""


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {
            "hostmonitor_companion_files": companion_files,
            "hostmonitor_with_companions": with_companions,
            "hostmonitor_ca_file": ca_file,
        }
