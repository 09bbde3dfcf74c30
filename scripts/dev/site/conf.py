"""Sphinx's configuration for the manual. `pages.ts` has prepared the pages, and has resolved their links."""

import re
from collections.abc import Iterator
from typing import Any

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.transforms import SphinxTransform

project = "hostmonitor"
extensions = ["myst_parser", "sphinx_copybutton"]
myst_all_links_external = True
myst_heading_anchors = 6
# Typographic dashes would turn an option such as --yes into one that cannot be copied.
smartquotes = False
highlight_language = "text"
# Of a block with prompts, the button copies the commands, and not their output.
copybutton_prompt_text = "$ "
# A copied line break would run the command as soon as it is pasted.
copybutton_copy_empty_lines = False
copybutton_line_continuation_character = "\\"

html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["manual.css"]
html_js_files = ["phone.js", "definitions.js"]
html_copy_source = False
html_show_copyright = False
html_use_index = False


class GitHubAnchors(SphinxTransform):  # type: ignore[misc]
    """Gives each heading the anchor that it has on GitHub, because links and alerts name those anchors."""

    default_priority = 800

    def apply(self, **_: Any) -> None:
        for section in self.document.findall(nodes.section):
            section["ids"] = [section["slug"]]


class Definitions(SphinxTransform):  # type: ignore[misc]
    """Indexes where each code, setting, key, metric, command and option is defined, for `definitions.js`."""

    default_priority = GitHubAnchors.default_priority + 1

    def apply(self, **_: Any) -> None:
        page = self.env.docname
        is_reference = page.startswith("reference/")
        definitions = [
            *(self.headings() if is_reference or page == "runbook" else ()),
            *(self.commands() if page == "reference/commands" else ()),
            # The tables of the commands describe JSON, and begin with names that are defined elsewhere.
            *(self.rows() if page == "events" or (is_reference and page != "reference/commands") else ()),
        ]
        self.document += addnodes.index(
            entries=[("single", name, anchor, "main", None) for name, anchor in definitions]
        )

    def headings(self) -> Iterator[tuple[str, str]]:
        for section in self.document.findall(nodes.section):
            if name := sole_code(section[0]):
                yield name, section["slug"]

    def commands(self) -> Iterator[tuple[str, str]]:
        for block in self.document.findall(nodes.literal_block):
            if usage := re.match(r"usage: hostmonitor ([a-z-]*)", block.astext()):
                names = [usage[1], f"hostmonitor {usage[1]}"] if usage[1] else []
                options = re.findall(r"^  (--[\w-]+)", block.astext(), re.MULTILINE)
                yield from ((name, block.parent["slug"]) for name in names + options)

    def rows(self) -> Iterator[tuple[str, str]]:
        """Also gives these rows an anchor. Of rows with the same name, the first is the definition."""
        anchors: set[str] = set()
        for body in self.document.findall(nodes.tbody):
            for row in body.children:
                name = sole_code(row[0])
                if name and (anchor := nodes.make_id(f"row {name}")) not in anchors:
                    anchors.add(anchor)
                    row["ids"] = [anchor]
                    yield name, anchor


def sole_code(node: nodes.Element) -> str | None:
    """Returns the text of a heading or a cell that is one piece of code, and nothing else."""
    code = node.next_node(nodes.literal)
    return str(code.astext()) if code and code.astext() == node.astext() else None


def setup(app: Sphinx) -> None:
    app.add_transform(GitHubAnchors)
    app.add_transform(Definitions)
