"""The roles that an author can declare for parts of a page, such as definition and exercise.

A page stores a role as an HTML block around ordinary Markdown:

    <div data-role="definition" data-term="velocity">

    **Velocity** is speed in a given direction.

    </div>

Roles can be nested, as a solution is in a worked example. A role never hides anything: whoever can
read a page can read its solutions.

A plain CommonMark reader would display the markers of pandoc's fenced divs or GitHub's alerts. A separate
record of positions would become wrong whenever the page was edited as Markdown.
"""

import re
from collections.abc import Iterable, Mapping
from enum import StrEnum
from html import escape, unescape
from typing import Final

from lms_desktop.i18n import N_, _

ROLE_ATTRIBUTE: Final = "data-role"
TERM_ATTRIBUTE: Final = "data-term"
TERM_SEPARATOR: Final = ";"
MAX_TERMS_LENGTH: Final = 300
ROLE_CONTAINERS: Final = (
    "div",
    "section",
    "article",
    "aside",
    "blockquote",
    "details",
    "dl",
    "dd",
    "li",
    "p",
)
"""The HTML elements that can have a role in a source. A page always stores a `div`."""
LABEL_CLASS: Final = "role-label"

_ROLE_START: Final = re.compile(
    rf'(?P<tag><div {ROLE_ATTRIBUTE}="(?P<role>\w+)"(?: {TERM_ATTRIBUTE}="(?P<terms>[^"<>]*)")?[^<>]*>)'
    r"(?P<opening>\s*<p><(?:strong|b)>(?P<title>[^<>]*)</(?:strong|b)></p>)?"
)


class ContentRole(StrEnum):
    """What a part of a page is for. The values are stored in pages."""

    DEFINITION = "definition"
    EXAMPLE = "example"
    EXERCISE = "exercise"
    SOLUTION = "solution"
    SUMMARY = "summary"

    @property
    def label(self) -> str:
        """The role's name in the user's language."""
        return _(_LABELS[self])


_LABELS: Final = {
    ContentRole.DEFINITION: N_("Definition"),
    ContentRole.EXAMPLE: N_("Worked example"),
    ContentRole.EXERCISE: N_("Exercise"),
    ContentRole.SOLUTION: N_("Solution"),
    ContentRole.SUMMARY: N_("Summary"),
}


def read_role(attributes: Mapping[str, str]) -> ContentRole | None:
    """Return the role of an HTML element, or None if it has none that this release knows."""
    value = attributes.get(ROLE_ATTRIBUTE, "")
    return ContentRole(value) if value in _LABELS else None


def read_terms(attributes: Mapping[str, str]) -> tuple[str, ...]:
    """Return the headwords of a definition, as plain text. It can have several, or none."""
    terms = attributes.get(TERM_ATTRIBUTE, "").split(TERM_SEPARATOR)
    return tuple(filter(None, map(str.strip, terms)))


def role_attributes(role: ContentRole, terms: Iterable[str] = ()) -> dict[str, str]:
    """Return the unescaped HTML attributes that declare a role. Only a definition keeps its `terms`."""
    attributes = {ROLE_ATTRIBUTE: role.value}
    distinct = dict.fromkeys(" ".join(term.split()) for term in terms)
    listed = f"{TERM_SEPARATOR} ".join(filter(None, distinct))
    if listed and role is ContentRole.DEFINITION:
        attributes[TERM_ATTRIBUTE] = listed[:MAX_TERMS_LENGTH].rstrip(f"{TERM_SEPARATOR} ")
    return attributes


def label_roles(html: str) -> str:
    """Start each role in rendered Markdown with a paragraph that names it, for display.

    A title that only names and numbers the role, such as "Exercise 2.3", becomes that paragraph. A
    definition's label includes its headwords, as in the editor, unless its title already gives them.
    """
    return _ROLE_START.sub(_add_label, html)


def _add_label(start: re.Match[str]) -> str:
    role = read_role({ROLE_ATTRIBUTE: start["role"]})
    if role is None:
        return start[0]
    label = escape(role.label)
    opening = start["opening"] or ""
    if re.fullmatch(rf"{re.escape(label)}[\s\d.:]*(?:· .*)?", start["title"] or "", re.IGNORECASE):
        label = start["title"]
        opening = ""
    terms = unescape(start["terms"] or "")
    if terms.casefold() not in unescape(start["title"] or "").casefold():
        label += f" · {escape(terms)}"
    return f'{start["tag"]}<p class="{LABEL_CLASS}"><b>{label}</b></p>{opening}'


def display_class(attributes: Mapping[str, str]) -> str:
    """Return the class by which style sheets find a role or its label, or "" for any other element."""
    if read_role(attributes):
        return "content-role"
    return LABEL_CLASS if attributes.get("class") == LABEL_CLASS else ""
