"""Moves solutions and teachers' notes out of an imported page, into a draft."""

from typing import Final

from lms_desktop.i18n import _
from lms_desktop.import_export.courses.entries import SourceItem
from lms_desktop.import_export.courses.model import Kind
from lms_desktop.import_export.courses.trees import classes, detach, is_blank, new_element, one_line
from lms_desktop.import_export.questions.xml_tree import Element
from lms_desktop.text.markdown import list_marker

STAFF_ONLY: Final = "data-staff-only"
"""The HTML attribute that marks an element, such as a solution, that students must not see.

Its value, if any, names what the element belongs to, such as "Exercise 2.3".
"""
_INLINE: Final = frozenset({"span", "a", "b", "i", "u", "em", "strong", "sub", "sup", "code", "math"})
_TEACHER_CLASSES: Final = ("teachers-guide", "instructor-note")
_CONTEXT_LENGTH: Final = 100


def is_teacher_note(element: Element) -> bool:
    """Return whether the markup of OpenStax, Siyavula or the Carpentries reserves an element for teachers."""
    return any(name.startswith("os-teacher") or name in _TEACHER_CLASSES for name in classes(element))


def public_text(element: Element) -> str:
    """Return an element's text on one line, without the parts marked `STAFF_ONLY`.

    Use it for titles and link texts, which students see.
    """
    return one_line("".join(element.xpath(f".//text()[not(ancestor::*[@{STAFF_ONLY}])]")))


def staff_page(entry: SourceItem) -> SourceItem:
    """Return an empty draft for the `STAFF_ONLY` parts of an entry."""
    title = _("{title}: solutions and teaching notes").format(title=entry.title)
    page = SourceItem(f"staff/{entry.key}", Kind.PAGE, title, published=False)
    page.keep_for_staff(_("Staff only: the source marks it as a solution or as being for teachers."))
    return page


def take_private(body: Element) -> Element:
    """Move the `STAFF_ONLY` elements out of `body`, and return a new element that contains them.

    Each gets a heading that says where in the page it was.
    """
    private = new_element("div")
    elements = body.xpath(f".//*[@{STAFF_ONLY} and not(ancestor::*[@{STAFF_ONLY}])]")
    markers = list(map(_list_marker, elements))  # before any item leaves its list
    gaps = []
    for element, marker in zip(elements, markers, strict=True):
        place = element.get(STAFF_ONLY) or f"{_describe_place(element)} {marker}"
        if _needs_gap(element):
            gaps.append(_add_gap(element))
        detach(element)
        for inner in element.xpath(f"descendant-or-self::*[@{STAFF_ONLY}]"):  # often hidden until clicked
            for name in ("hidden", "style", "class"):
                inner.attrib.pop(name, None)
        if not is_blank(element):
            private.extend([new_element("h3", place), element])
    for gap in gaps:  # last, so that no heading quotes one
        gap.text = "[…]"
    return private


def _needs_gap(element: Element) -> bool:
    """Return whether an element must leave a placeholder when it is removed.

    Without one, a sentence would read differently, table cells would shift or list items would be renumbered.
    """
    if element.tag == "li":
        return bool(element.xpath(f"parent::ol and following-sibling::li[not(@{STAFF_ONLY})]"))
    return element.tag in ("td", "th") or (element.tag in _INLINE and not is_blank(element))


def _add_gap(element: Element) -> Element:
    position = {name: value for name, value in element.items() if name in ("colspan", "rowspan", "value")}
    gap = new_element("span" if element.tag in _INLINE else element.tag, **position)
    element.addprevious(gap)
    return gap


def _list_marker(element: Element) -> str:
    parent = element.getparent()
    start = parent.get("start", "1")
    if parent.tag != "ol" or not start.isdecimal():
        return ""
    return f"({list_marker(parent.get('type', ''), int(start) + parent.index(element))})"


def _describe_place(element: Element) -> str:
    before = element.xpath("preceding::text()[normalize-space() and not(ancestor::math)][1]")
    if not before:
        return ""
    words = one_line(before[0])
    quotation = words if len(words) <= _CONTEXT_LENGTH else f"…{words[-_CONTEXT_LENGTH:]}"
    return _("After “{text}”").format(text=quotation)
