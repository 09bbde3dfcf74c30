"""Filters that read variables one at a time, and say why one cannot be evaluated.

A deployment tool's inventory has variables that need the tool's own plugins. ansible-core before 2.19
evaluates all variables of a host if a result contains its entry of `hostvars`, so no result may.
"""

import re
from collections.abc import Mapping

from ansible.release import __version__ as ansible_version
from jinja2 import Undefined, pass_context
from jinja2.runtime import Context

# There, `hostvars` returns a template unchanged if it uses an undefined variable.
KEEPS_BROKEN_TEMPLATES = tuple(map(int, ansible_version.split(".")[:2])) < (2, 19)

UNDEFINED = "it uses an undefined"
# What follows `{{` in a password is taken for a name, too. So only a name such as vault_password is shown.
NAME = r"([a-z][a-z0-9]*(?:[_.][a-z0-9]+)+)"
PLAIN_TEXT = "If it is plain text, write !unsafe before it"
# Ansible's messages quote the variable, which may contain a password. So only these parts are shown.
CAUSES = [
    (rf"""(?:Could not load|[Nn]o (?:filter|test) named) ["']{NAME}["']""", "it uses the unknown filter or test {}"),
    (r"Could not load|[Nn]o (?:filter|test) named", "it uses an unknown filter or test"),
    (r"lookup plugin [('\"]([\w.]+)[)'\"] (?:was )?not found", "it uses the unknown lookup {}"),
    (rf"'{NAME}' is undefined", UNDEFINED + " variable, {}"),
    (r"' is undefined", f"{UNDEFINED} variable. {PLAIN_TEXT}"),
    (rf"has no attribute '{NAME}'", UNDEFINED + " attribute, {}"),
    (r"has no attribute '", UNDEFINED + " attribute"),
    (r"no vault secrets found", "it is encrypted, and Ansible has no vault password"),
    (r"Decryption failed|undecryptable", "it is encrypted, and Ansible has no vault password that fits"),
    (r"(Permission denied|No such file or directory|Is a directory)", "{}"),
    (
        r"could not locate file|Unable to access the file|[Ff]ile not found|'file' lookup had an issue",
        "a file is missing or unreadable",
    ),
    (r"[Rr]ecursive loop", "it refers to itself"),
    (r"lookup plugin '([\w.]+)'", "the lookup {} failed"),
    (r"filter plugin '([\w.]+)'", "the filter {} failed"),
    (r"[Ss]yntax ?[Ee]rror", f"it is not a valid template. {PLAIN_TEXT}"),
]


class BrokenTemplate(Exception):
    pass


def cause_of(error):
    """Returns why an evaluation failed, without any part of the value."""
    if isinstance(error, BrokenTemplate):
        return UNDEFINED + " variable"
    chain = []
    while isinstance(error, BaseException) and error not in chain:
        chain.append(error)
        # Since 2.19 an error is deferred in a marker, which raises another that has the marker as its `source`.
        marker = getattr(error, "source", None)
        is_deferred = hasattr(type(marker), "_as_exception")
        error = marker._as_exception() if is_deferred else error.__cause__ or error.__context__
    text = "\n".join(f"{type(link).__name__}: {link}" for link in chain)
    for pattern, cause in CAUSES:
        if match := re.search(pattern, text):
            return cause.format(*match.groups())
    return f"its evaluation raised {type(chain[-1]).__name__}"


def copy_of(container, keys, causes, may_be_template):
    """Returns those items that can be evaluated, by key, and appends the causes for the others to `causes`.

    Since 2.19 Ansible evaluates each part of a variable only when it is read, so the other parts are kept.
    """
    copy = {}
    for key in keys:
        try:
            copy[key] = evaluated(container[key], causes, may_be_template)
        except Exception as error:  # a plugin may raise anything
            causes.append(cause_of(error))
    return copy


def evaluated(value, causes, may_be_template):
    if isinstance(value, Undefined):
        value._fail_with_undefined_error()
    if isinstance(value, Mapping):
        return copy_of(value, value, causes, may_be_template)
    if isinstance(value, list):
        return list(copy_of(value, range(len(value)), causes, may_be_template).values())
    if may_be_template and isinstance(value, str) and "{{" in value and not hasattr(value, "__UNSAFE__"):
        raise BrokenTemplate
    return str(value) if hasattr(value, "__ENCRYPTED__") else value


def read(context, names, host=None):
    """Returns what can be evaluated of these variables, and a cause for each that has a fault. Both are by name."""
    scope = context if host is None else context["hostvars"][host]
    values, faults = {}, {}
    for name in (name for name in names if name in scope):
        causes = []
        values.update(copy_of(scope, [name], causes, KEEPS_BROKEN_TEMPLATES and host is not None))
        if causes:
            faults[name] = causes[0]
    return values, faults


@pass_context
def own_values(context, names):
    """Returns those of this host's variables that can be evaluated, by name."""
    return read(context, names)[0]


@pass_context
def whole_values(context: Context, names: list[str]) -> dict[str, object]:
    """Returns those of this host's variables of which every part can be evaluated, by name."""
    values, faults = read(context, names)
    return {name: value for name, value in values.items() if name not in faults}


@pass_context
def host_values(context, hosts, names):
    """Returns, for each host, its `inventory_hostname` and those of the variables that can be evaluated."""
    return [{"inventory_hostname": host, **read(context, names, host)[0]} for host in hosts]


@pass_context
def unevaluable(context, names, hosts=None, may_be_undefined=False):
    """Returns a sentence for each variable that cannot be evaluated: on this host, or else on any of `hosts`.

    If `names` is a mapping, a sentence begins with the value instead of the name. With `may_be_undefined`,
    a variable whose whole value is an undefined one counts as not set.
    """
    labels = names if isinstance(names, Mapping) else {name: name for name in names}
    hosts_by_fault = {}
    for host in [None] if hosts is None else hosts:
        values, faults = read(context, labels, host)
        for name, cause in faults.items():
            if not (may_be_undefined and cause.startswith(UNDEFINED) and name not in values):
                hosts_by_fault.setdefault((name, cause), []).append(host)
    return [
        f"{labels[name]} cannot be evaluated{'' if hosts is None else ' for ' + abridged(its_hosts)}: {cause}."
        for (name, cause), its_hosts in hosts_by_fault.items()
    ]


@pass_context
def mistyped(context: Context, options: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Returns a sentence for each of this host's variables that is not the text or mapping that its option asks for.

    `options` are those of argument_specs.yml. Ansible's own validation could quote the value.
    """
    sentences = []
    for name, value in whole_values(context, list(options)).items():
        if options[name]["type"] == "dict" and not (value is None or isinstance(value, Mapping)):
            sentences.append(f"{name} must be a mapping.")
        elif options[name]["type"] == "str" and value and isinstance(value, (Mapping, list)):
            sentences.append(f"{name} must be text. Put it in quotes, or write | and then its lines.")
    return sentences


def abridged(hosts):
    return ", ".join(hosts[:5]) + (f" and {len(hosts) - 5} more" if len(hosts) > 5 else "")


class FilterModule:
    def filters(self):
        return {
            "hostmonitor_own_values": own_values,
            "hostmonitor_whole_values": whole_values,
            "hostmonitor_host_values": host_values,
            "hostmonitor_unevaluable": unevaluable,
            "hostmonitor_mistyped": mistyped,
        }
