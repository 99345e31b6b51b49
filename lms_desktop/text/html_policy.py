"""Which HTML is displayed, and how deeply it may be nested.

The desktop viewer, the web page, the tutor and the importers share this policy, so that they read a document
in the same way. It does not use lxml, which the web page lacks.

All of them walk the tree recursively, so its depth must be bounded. Deep nesting is usually an accident: an
old page that never closes its `<font>` tags is one level deeper on every line. `DepthLimiter` removes such
repeated wrappers and keeps their text. Whatever is still too deep is replaced by a notice.
"""

import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from lms_desktop.i18n import _

MAX_DEPTH: Final = 100
FLATTENING_DEPTH: Final = 30
"""The depth from which repeated wrappers are removed. It leaves room below for tables, lists and formulas."""


def _tags(names: str) -> frozenset[str]:
    return frozenset(names.split())


_SECTIONS: Final = _tags("address article aside fieldset footer form header legend main nav section")
BLOCK_TAGS: Final = _SECTIONS | _tags(
    "blockquote caption center dd details div dl dt figcaption figure h1 h2 h3 h4 h5 h6 hr li ol p pre "
    "summary table td th tr ul"
)
"""Elements whose text never runs on into the text around them."""
MEDIA_TAGS: Final = _tags("audio canvas iframe object svg video")
"""Elements whose content is not text. A renderer that cannot display one shows a placeholder."""
VOID_TAGS: Final = _tags("area base br col embed hr img input link meta source track wbr")
"""Elements that have no content and no end tag."""
_INVISIBLE: Final = _tags("annotation annotation-xml head noscript script style template title")
_INLINE: Final = _tags("a b br code del em i ins kbd mark s small strong sub sup u")
_ROW_GROUPS: Final = _tags("tbody tfoot thead")
_STRUCTURAL: Final = _ROW_GROUPS | _tags("a caption li ol sub sup table td th tr ul")
"""Elements that add meaning even inside another of their kind, like the exponent of an exponent."""
_CELLS: Final = _tags("td th")

ALLOWED_TAGS: Final = {
    **{tag: tag for tag in BLOCK_TAGS | _INLINE | _ROW_GROUPS},
    **dict.fromkeys(_SECTIONS, "div"),
    "cite": "i",
    "samp": "code",
    "strike": "s",
    "tt": "code",
    "var": "i",
}
"""The tag that is displayed for each tag of the source. Any other element is replaced by its content."""

_ATTRIBUTES: Final = {
    "align": re.compile("left|center|right"),
    "colspan": re.compile("[12]?[0-9]"),
    "rowspan": re.compile("[0-9]{1,2}"),
    "start": re.compile("[0-9]{1,9}"),
    "type": re.compile("[1aAiI]"),
}
_ALIGNMENT: Final = re.compile(r"text-align:\s*(\w+)")
_HIDING_STYLE: Final = re.compile(r"display\s*:\s*none|visibility\s*:\s*hidden", re.IGNORECASE)


def allowed_attributes(attributes: Mapping[str, str]) -> dict[str, str]:
    """Return the attributes that are safe to display. Each renderer checks the targets of links itself."""
    values = dict(attributes)
    if alignment := _ALIGNMENT.search(values.get("style", "")):
        values["align"] = alignment[1]
    return {
        name: values[name] for name, valid in _ATTRIBUTES.items() if valid.fullmatch(values.get(name, ""))
    }


def is_hidden_element(tag: str, attributes: Mapping[str, str]) -> bool:
    """Return whether an HTML element's own attributes hide it, in a browser or in reveal.js slides."""
    return (
        "hidden" in attributes
        or attributes.get("data-visibility") == "hidden"
        or (tag == "aside" and "notes" in attributes.get("class", "").split())
        or bool(_HIDING_STYLE.search(attributes.get("style", "")))
    )


def is_displayed(tag: str, attributes: Mapping[str, str]) -> bool:
    """Return whether readers are shown an element. If not, its content is dropped with it."""
    repeats_mathml = "katex-html" in attributes.get("class", "").split()
    return not (tag in _INVISIBLE or repeats_mathml or is_hidden_element(tag, attributes))


def describe_cut() -> str:
    """Return the notice for content below `MAX_DEPTH`."""
    return _("Content that is nested too deeply was left out.")


class StartTag(NamedTuple):
    """The start of an element."""

    tag: str
    attributes: Mapping[str, str]


class EndTag(NamedTuple):
    """The end of the innermost open element."""

    tag: str


Token = StartTag | EndTag | str
_LINE_BREAK: Final[list[Token]] = [StartTag("br", {}), EndTag("br")]


class _KeptElement(NamedTuple):
    start: StartTag
    source_depth: int
    token_index: int


class DepthLimiter:
    """Collects a parser's events as tokens that are nested at most `MAX_DEPTH` deep.

    It is a parser target as defined by ElementTree and lxml: each `end` closes the latest open `start`.

    Attributes:
        source_depth: How many elements are open in the source, including those that were removed.
        is_cut: Whether any content was replaced by a notice.
    """

    def __init__(self) -> None:
        self.source_depth = 0
        self.is_cut = False
        self._tokens: list[Token] = []
        self._kept: list[_KeptElement] = []
        self._cut_depth = 0  # the source depth of the element that is being left out, if any

    def start(self, tag: str, attributes: Mapping[str, str]) -> None:
        self.source_depth += 1
        if self._cut_depth:
            return
        start = StartTag(tag, dict(attributes))
        if tag in VOID_TAGS:  # libxml2 does not know all of them, and nests what follows in some.
            self._tokens += [start, EndTag(tag)]
        elif len(self._kept) >= FLATTENING_DEPTH and self._is_repeated_wrapper(start):
            self._separate_block(tag)
        elif len(self._kept) >= MAX_DEPTH:
            self.cut()
        else:
            self._kept.append(_KeptElement(start, self.source_depth, len(self._tokens)))
            self._tokens.append(start)

    def end(self, tag: str) -> None:
        if self._cut_depth == self.source_depth:
            self._cut_depth = 0
        elif self._kept and self._kept[-1].source_depth == self.source_depth:
            self._kept.pop()
            self._tokens.append(EndTag(tag))
        elif not self._cut_depth and tag not in VOID_TAGS:
            self._separate_block(tag)
        self.source_depth -= 1

    def data(self, text: str) -> None:
        if not self._cut_depth:
            self._tokens.append(text)

    def close(self) -> list[Token]:
        """Return the tokens. Elements that are still open have no `EndTag`."""
        return self._tokens

    def cut(self) -> None:
        """Replace the rest of the current element with a notice."""
        if not self._cut_depth:
            self.is_cut = True
            self._cut_depth = self.source_depth
            self.discard_open_figure()
            self._tokens.append(f" [{describe_cut()}] ")

    def discard_open_figure(self) -> None:
        """Leave out the whole of an unfinished formula or drawing, because a part of it would mislead."""
        index = self._find_figure()
        if index is not None:
            figure = self._kept[index]
            self._cut_depth = figure.source_depth
            del self._tokens[figure.token_index :]
            del self._kept[index:]

    def _find_figure(self) -> int | None:
        return next(
            (index for index, kept in enumerate(self._kept) if kept.start.tag in ("math", "svg")), None
        )

    def _is_repeated_wrapper(self, start: StartTag) -> bool:
        if not is_displayed(*start) or self._find_figure() is not None:
            return False
        if start.tag in _STRUCTURAL and not self._is_inside_sibling(start.tag):
            return False
        # Another class could mark a formula, or text that a style sheet hides.
        classes = start.attributes.get("class")
        ancestors = (kept.start for kept in self._kept)
        return any(outer.tag == start.tag and outer.attributes.get("class") == classes for outer in ancestors)

    def _is_inside_sibling(self, tag: str) -> bool:
        """Return whether a list item, row or cell starts inside the previous one, which was never closed."""
        ancestors = (kept.start.tag for kept in reversed(self._kept))
        parent = next((outer for outer in ancestors if outer in _STRUCTURAL), None)
        if parent in _CELLS:
            return tag == "tr" or tag in _CELLS
        return tag == parent == "li"

    def _separate_block(self, tag: str) -> None:
        """Put a line break in place of the tag of a removed block, so that "12" and "34" stay apart."""
        if tag in BLOCK_TAGS and self._tokens[-2:] != _LINE_BREAK:
            self._tokens += _LINE_BREAK
