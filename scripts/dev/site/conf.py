"""Sphinx's configuration for the manual. `pages.ts` has prepared the pages, and has resolved their links."""

import json
import re
from collections.abc import Iterator
from typing import Any, TypedDict

from docutils import nodes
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
# `build.ts` compiles the scripts.
html_js_files = ["phone.js"]
templates_path = ["templates"]
html_additional_pages = {"search": "search.html"}
html_copy_source = False
html_show_copyright = False
html_use_index = False


class GitHubAnchors(SphinxTransform):  # type: ignore[misc]
    """Gives each heading the anchor that it has on GitHub, because links and alerts name those anchors."""

    default_priority = 800

    def apply(self, **_: Any) -> None:
        for section in self.document.findall(nodes.section):
            section["ids"] = [section["slug"]]


class Section(TypedDict):
    """What the search can find. `browser/search-index.ts` has the same type."""

    url: str
    page: str
    heading: str
    text: str
    names: list[str]


sections: list[Section] = []


class Sections(SphinxTransform):  # type: ignore[misc]
    """Lists a page's sections for the search. A row that defines a name is a section too, and gets an anchor."""

    default_priority = GitHubAnchors.default_priority + 1

    def apply(self, **_: Any) -> None:
        for name, row in self.defining_rows():
            self.add(row["ids"][0], name, row.children[1:], [name])
        for section in self.document.findall(nodes.section):
            heading, *body = (child for child in section.children if not isinstance(child, nodes.section))
            self.add(section["slug"], heading.astext(), body, list(self.names_of(section)))

    def add(self, anchor: str, heading: str, body: list[nodes.Node], names: list[str]) -> None:
        page = self.env.docname
        if page == "reference/settings":
            # YAML shows only the last part of a setting's name.
            names += [name.rpartition(".")[2] for name in names]
        if page == "reference/kv":
            names += [f"hostmonitor/{name}" for name in names]
        sections.append(
            {
                "url": f"{page}.html#{anchor}",
                "page": self.document.next_node(nodes.title).astext(),
                "heading": heading,
                "text": " ".join(" ".join(map(text_of, body)).split()),
                "names": [name.lower() for name in names],
            }
        )

    def names_of(self, section: nodes.section) -> Iterator[str]:
        """Yields the code or the key in a section's heading, or the command and the options of its help."""
        page = self.env.docname
        if (page == "runbook" or page.startswith("reference/")) and (name := sole_code(section[0])):
            yield name
        if page == "reference/commands":
            for block in section.children:
                if usage := re.match(r"usage: (hostmonitor ([a-z-]*))", block.astext()):
                    yield from usage.groups() if usage[2] else ()
                    yield from re.findall(r"^  (--[\w-]+)", block.astext(), re.MULTILINE)

    def defining_rows(self) -> Iterator[tuple[str, nodes.row]]:
        """Of rows with the same name, the first is the definition."""
        page = self.env.docname
        # The tables of the commands describe JSON, and begin with names that are defined elsewhere.
        if page != "events" and (not page.startswith("reference/") or page == "reference/commands"):
            return
        anchors: set[str] = set()
        for body in self.document.findall(nodes.tbody):
            for row in body.children:
                name = sole_code(row[0])
                if name and (anchor := nodes.make_id(f"row {name}")) not in anchors:
                    anchors.add(anchor)
                    row["ids"] = [anchor]
                    yield name, row


def sole_code(node: nodes.Element) -> str | None:
    """Returns the text of a heading or a cell that is one piece of code, and nothing else."""
    code = node.next_node(nodes.literal)
    return str(code.astext()) if code and code.astext() == node.astext() else None


def text_of(node: nodes.Node) -> str:
    """Returns the text that a reader sees, without the rows that are sections of their own."""
    if isinstance(node, nodes.raw) or (isinstance(node, nodes.row) and node["ids"]):
        return ""
    if isinstance(node, nodes.TextElement):
        return str(node.astext())
    return " ".join(map(text_of, node.children))


def write_sections(app: Sphinx, _: Exception | None) -> None:
    (app.srcdir / "sections.json").write_text(json.dumps(sections))


def setup(app: Sphinx) -> None:
    app.add_transform(GitHubAnchors)
    app.add_transform(Sections)
    # Sphinx's own search ranks only whole pages.
    app.connect("builder-inited", lambda app: setattr(app.builder, "search", False))
    app.connect("build-finished", write_sections)
