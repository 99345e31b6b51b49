"""Checks that an imported question has every word and number of its source.

The check reads HTML with patterns, not with the converter's parser. Otherwise it could not notice what that
parser drops.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from html import escape, unescape
from itertools import chain, pairwise
from typing import Any, Final

from msgspec import to_builtins
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.text.html_policy import VOID_TAGS
from lms_desktop.text.stray_brackets import ATTRIBUTES

_MAX_LISTED_WORDS: Final = 12
_WORD: Final = re.compile(r"[^\W\d_]+|\d+")
_NOT_TEXT: Final = re.compile(
    r"<(style|script|title|xml|math|m:omath|svg)\b(?:(?!<\1\b).)*?</\1>|<!--(?:(?!<!--).)*?-->"
    r"|<!\[if(?:(?!<!\[if).)*?<!\[endif\]>"  # Word's list labels, which become a list's own numbers
    r"|<(?:!doctype|\?xml)[^<>]*>|<!\[cdata\[|\{mlang[^{}]*\}|\[/?(?:la)?tex\]",
    re.DOTALL | re.IGNORECASE,
)
_TAG: Final = re.compile(rf"</?([a-z][\w:-]*+)(\s{ATTRIBUTES})?/?>", re.IGNORECASE)
_BARE_WORD: Final = re.compile(r"\s+[\w.]++(?![-:]|\s*=)")
_NEEDS_NO_END: Final = VOID_TAGS | {"body", "dd", "dt", "html", "li", "p", "tbody", "td", "th", "tr"}
_WITHIN_WORDS: Final = frozenset({"a", "b", "code", "em", "font", "i", "s", "span", "strong", "u"})
_TAG_AS_WORD: Final = re.compile(
    r"(?:^|(?<=\w)|(?<=[\w,:] ))(?P<tag></?[a-zA-Z]\w*+ ?/?>)(?=[,.?:;)]| (?P<next>\w)|$)"
)


def check_missing_words(sources: Iterable[Iterable[str]], item: QuizItem) -> Iterator[str]:
    """Yield a note if the question lacks words or numbers of its source.

    Args:
        sources: Independent readings of the source, each a list of texts in HTML. A text that occurs
            twice in one reading counts once, because formats repeat options and feedback.
    """
    expected: Counter[str] = Counter()
    tags: list[str] = []
    for texts in sources:
        distinct = dict.fromkeys(" ".join(text.split()) for text in texts)
        expected |= Counter(chain.from_iterable(map(_words, distinct)))
        tags += chain.from_iterable(map(_tags_used_as_words, distinct))
    missing = list(expected - _count_words(item)) or _lost_tags(tags, item)
    if missing:
        listed = ", ".join(f"“{word[:40]}”" for word in missing[:_MAX_LISTED_WORDS])
        note = _("Words or numbers of the original are missing: {words}. Compare it with the original.")
        yield note.format(words=listed + "…" * (len(missing) > _MAX_LISTED_WORDS))


def _tags_used_as_words(html: str) -> Iterator[str]:
    """Yield the unpaired tags that stand within a sentence, as in "the <br> tag" or "a List<U> holds".

    Only the author knows whether they are markup, so they are converted as markup, and reported.
    """
    html = _NOT_TEXT.sub(" ", html)
    opened = Counter(re.findall(r"<(\w+)", html.lower()))
    closed = Counter(re.findall(r"</(\w+)", html.lower()))
    for match in _TAG_AS_WORD.finditer(html):
        name = match["tag"].strip("</ >").lower()
        starts_sentence = (match["next"] or "").isupper()
        ends_line = name == "br" and html[: match.start()][-1:].isalnum()
        if opened[name] != closed[name] and not starts_sentence and not ends_line:
            yield match["tag"]


def _lost_tags(tags: Sequence[str], item: QuizItem) -> list[str]:
    """Return the tags that students do not see. The converter keeps one that names no element."""
    if not tags:
        return []
    shown = "".join(map(item_html, _texts(item)))
    return [tag for tag in dict.fromkeys(tags) if escape(tag) not in shown]


def _texts(item: QuizItem) -> Iterator[str]:
    return _strings(to_builtins(replace(item, name="", category="", images=())))


def _count_words(item: QuizItem) -> Counter[str]:
    # A true/false question stores no options, and the app supplies these two.
    counts = Counter(["true", "false"] if isinstance(item.body, TrueFalse) else [])
    for text in _texts(item):
        words = _words(item_html(text))
        # A style can raise part of a number, which the result then writes as a separate element.
        rejoined = Counter(map("".join, pairwise(words)))
        counts += (Counter(words) + rejoined) | Counter(_WORD.findall(text.casefold()))
    return counts


def _strings(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _strings(part)


def _words(html: str) -> list[str]:
    closed = _NEEDS_NO_END.union(re.findall(r"</([\w:-]+)", html.lower()))
    text = _TAG.sub(partial(_replace_tag, closed), _NOT_TEXT.sub(" ", html))
    return _WORD.findall(unescape(text).casefold())


def _replace_tag(closed: frozenset[str], tag: re.Match[str]) -> str:
    name = tag[1].lower()
    if len(name) == 1 and _BARE_WORD.match(tag[2] or ""):
        return tag[0]  # It is a comparison, as in "a<b and b>c".
    if name not in closed and not tag[0].endswith("/>") and (len(name) == 1 or not tag[2]):
        return tag[0]  # It may be text, as in "#include <map>".
    return "" if name in _WITHIN_WORDS else " "
