"""Finds the topics of a material, from which the app suggests questions."""

import re
from collections import Counter
from collections.abc import Sequence
from typing import Final

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace

MAX_TOPICS: Final = 3
_MIN_MENTIONS: Final = 2
_HEADING: Final = re.compile(r"(?:\d+(?:\.\d+)*[.)]? )?(?P<name>[^\W\d_][\w'’ -]{2,48}\w)")


def find_topics(passages: Sequence[Passage]) -> tuple[QuotedPassage, ...]:
    """Return the `MAX_TOPICS` headings that the text mentions most often, in the order of the material.

    A heading that the text never repeats, such as "Why it is fast", does not name a topic. Each quote is the
    name as the text spells it, which is usually without the heading's capital letter.
    """
    headings: dict[str, Passage] = {}
    prose = []
    for passage in passages:
        for paragraph in (passage.layout or passage.text).split("\n\n"):
            if heading := _HEADING.fullmatch(paragraph):
                headings.setdefault(heading["name"].lower(), passage)
            else:
                prose.append(normalize_whitespace(paragraph))
    text = " ".join(prose)
    lowered = text.lower()
    counts = Counter({name: lowered.count(name) for name in headings})
    common = {name for name, count in counts.most_common(MAX_TOPICS) if count >= _MIN_MENTIONS}
    topics = []
    for name, passage in headings.items():
        if name in common and (spellings := re.findall(rf"\b{re.escape(name)}\b", text, re.IGNORECASE)):
            spelling = name if name in spellings else spellings[0]
            topics.append(QuotedPassage(passage.document, passage.page, spelling, 0, passage.file))
    return tuple(topics)
