"""Finds the topics of a material, from which the app suggests questions."""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace

MAX_TOPICS: Final = 3
_MIN_MENTIONS: Final = 2
_HEADING: Final = re.compile(r"(?:\d+(?:\.\d+)*[.)]? )?(?P<name>[^\W\d_][\w'’ -]{2,48}\w)")
_SENTENCE_END: Final = re.compile(r"[.!?؟](?!\S)|[。।]")


def find_topics(passages: Sequence[Passage]) -> tuple[QuotedPassage, ...]:
    """Return the `MAX_TOPICS` headings that the text mentions most often, in the order of the material.

    A heading that the text never repeats, such as "Why it is fast", does not name a topic. Nor does a line
    that has no sentence below it, such as a diagram's label. Each quote is the name as the text spells it,
    which is usually without the heading's capital letter.
    """
    headings: dict[str, Passage] = {}
    prose = []
    for passage in passages:
        paragraphs = (passage.layout or passage.text).split("\n\n")
        for paragraph, following in pairwise([*paragraphs, ""]):
            heading = _HEADING.fullmatch(paragraph)
            if heading is None:
                prose.append(normalize_whitespace(paragraph))
            elif _SENTENCE_END.search(following):
                headings.setdefault(heading["name"].lower(), passage)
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
