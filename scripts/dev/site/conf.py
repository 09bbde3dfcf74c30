"""Sphinx's configuration for the manual. `pages.ts` has prepared the pages, and has resolved their links."""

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
html_copy_source = False
html_show_copyright = False
html_use_index = False


class GitHubAnchors(SphinxTransform):  # type: ignore[misc]
    """Gives each heading the anchor that it has on GitHub, because links and alerts name those anchors."""

    default_priority = 800

    def apply(self, **_: Any) -> None:
        for section in self.document.findall(nodes.section):
            section["ids"] = [section["slug"]]


class FindingCodes(SphinxTransform):  # type: ignore[misc]
    """Indexes the codes in the runbook's headings, so that a search for a code shows its entry first.

    Alerts print a code in brackets, which a reader may paste with it.
    """

    default_priority = GitHubAnchors.default_priority + 1

    def apply(self, **_: Any) -> None:
        if self.env.docname != "runbook":
            return
        entries = [
            ("single", spelling, section["slug"], "main", None)
            for section in self.document.findall(nodes.section)
            for code in section[0].findall(nodes.literal)
            for spelling in (code.astext(), f"[{code.astext()}]")
        ]
        self.document += addnodes.index(entries=entries)


def setup(app: Sphinx) -> None:
    app.add_transform(GitHubAnchors)
    app.add_transform(FindingCodes)
