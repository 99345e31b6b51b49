"""Adds text directions and Unicode isolates to an element tree, for right-to-left text (see `text.bidi`).

Screens mark course content with `dir="auto"`. Its direction is decided here, because a browser would look
only at the first letter.
"""

import re
from collections import deque
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final

from lms_desktop.i18n import is_right_to_left
from lms_desktop.text.bidi import Mark, has_right_to_left, is_paragraph_rtl, isolate, paragraph_marks
from lms_desktop.web.elements import Element

_OPAQUE: Final = ("code", "kbd", "math", "pre", "svg", "textarea")
_INLINE: Final = re.compile("a|b|br|code|del|em|i|ins|kbd|mark|math|s|small|span|strong|su[bp]|u")
_INHERITING: Final = re.compile("h1|li|t(body|head|foot|[dhr])")
"""The tags that inherit their direction, so that they stay aligned with their list, table or Back button."""


def with_directions(element: Element, *, is_course_rtl: bool) -> Element:
    """Return a copy to display, or the element itself if nothing runs from right to left."""
    if not (is_course_rtl or is_right_to_left() or has_right_to_left(element.text)):
        return element
    return _interface(element, is_course_rtl)


def _interface(element: Element, is_course_rtl: bool) -> Element:
    if element.tag in _OPAQUE or element.attrs.get("class") == "lines":
        return element
    if element.attrs.get("dir") == "auto":
        return _content(element, is_right_to_left() if element.tag == "h1" else is_course_rtl)
    children = [
        isolate(child, in_rtl=is_right_to_left())
        if isinstance(child, str)
        else _interface(child, is_course_rtl)
        for child in element.children
    ]
    return Element(element.tag, element.attrs, children)


def _content(element: Element, in_rtl: bool) -> Element:
    if element.tag in _OPAQUE:
        return element
    is_rtl = in_rtl
    if not _INHERITING.fullmatch(element.tag):
        is_rtl = is_paragraph_rtl(" ".join(_texts(element.children)), in_rtl=in_rtl)
    children: list[Element | str] = []
    for is_inline, group in groupby(element.children, _is_inline):
        nodes = list(group)
        if is_inline:
            marks = deque(paragraph_marks("".join(_texts(nodes)), in_rtl=is_rtl))
            children += _MarkInserter(marks).insert(nodes)
        else:
            children += (_content(node, is_rtl) for node in nodes if isinstance(node, Element))
    return Element(element.tag, element.attrs | {"dir": "rtl" if is_rtl else "ltr"}, children)


def _is_inline(node: Element | str) -> bool:
    return isinstance(node, str) or bool(_INLINE.fullmatch(node.tag))


def _texts(nodes: Iterable[Element | str]) -> Iterator[str]:
    """Yield the text of nodes. A line break is one character, and so is code or a formula."""
    for node in nodes:
        if isinstance(node, str):
            yield node
        elif node.tag == "br":
            yield "\n"
        elif node.tag in _OPAQUE:
            yield "\N{OBJECT REPLACEMENT CHARACTER}" if node.tag == "math" else "x"
        else:
            yield from _texts(node.children)


class _MarkInserter:
    """Inserts Unicode direction marks into inline elements, at offsets in the text that `_texts` yields."""

    def __init__(self, marks: deque[Mark]) -> None:
        self._marks = marks
        self._offset = 0

    def insert(self, nodes: Iterable[Element | str]) -> Iterator[Element | str]:
        for node in nodes:
            yield from self._advance(0)
            if isinstance(node, str):
                yield "".join(char + self._advance(1) for char in node)
            elif node.tag == "br" or node.tag in _OPAQUE:
                yield node
                yield from self._advance(1)
            else:
                yield Element(node.tag, node.attrs, list(self.insert(node.children)))

    def _advance(self, characters: int) -> str:
        self._offset += characters
        due = ""
        while self._marks and self._marks[0][0] <= self._offset:
            due += self._marks.popleft()[1]
        return due
