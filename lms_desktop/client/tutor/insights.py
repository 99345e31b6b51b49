"""What a class asks the tutor, computed in a staff member's app from the conversations that they can read.

Results of the safety check are never stored, and no check is run here.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.conversations import Conversation
from lms_desktop.client.tutor.exchanges import AnswerStatus, Exchange
from lms_desktop.formats.course_references import parse_reference
from lms_desktop.protocol.tutor import RelevanceReason
from lms_desktop.school.courses.courses import list_members

_NOT_COVERED: Final = (
    RelevanceReason.NOT_IN_MATERIAL,
    RelevanceReason.WEAK_MATCH,
    RelevanceReason.CONFIRMED,
    RelevanceReason.UNSURE,
)
_NOT_ABOUT_A_PAGE: Final = (RelevanceReason.SUMMARY, RelevanceReason.WHICH_DOCUMENT, RelevanceReason.PRACTICE)
_RELATED_SCORE: Final = 400  # relevance in thousandths; a borderline message below it is often just chat
_PERSONAL: Final = re.compile(
    r"(?<!tell )(?<!help )\b(?:me|my|myself|i['’]?m|i am|mon|ma|mes|mich|meine?|mi|meu|minha)\b",
    re.IGNORECASE,
)


@dataclass(frozen=True, slots=True)
class QuestionGroup:
    """Questions that were answered from one page or, if `source` is None, that share their key words."""

    source: Source | None
    exchanges: tuple[Exchange, ...]

    @property
    def title(self) -> str:
        """The page, or else the first question."""
        return self.source.location if self.source else " ".join(self.exchanges[0].question.split())

    @property
    def student_count(self) -> int:
        """How many different students asked."""
        return len({exchange.author for exchange in self.exchanges})


@dataclass(frozen=True, slots=True)
class Insights:
    """Groups of questions, those with the most students first. `unreadable` counts undecrypted exchanges."""

    pages: tuple[QuestionGroup, ...]
    not_covered: tuple[QuestionGroup, ...]
    unreadable: int


async def load_insights(session: Session, *, course: int, conversations: Sequence[Conversation]) -> Insights:
    """Group the students' questions in the result of `list_course_conversations`."""
    students = {row.person for row in await session.query(list_members, course, None, True) if not row.staff}
    return group_questions(
        (exchange for conversation in conversations for exchange in conversation.exchanges), students
    )


def group_questions(exchanges: Iterable[Exchange], students: Collection[int]) -> Insights:
    """Group the subject questions of `students`. Off-topic messages and record lookups are left out."""
    pages: defaultdict[tuple[int, int, int], list[Exchange]] = defaultdict(list)
    topics: defaultdict[frozenset[str], list[Exchange]] = defaultdict(list)
    unreadable = 0
    for exchange in exchanges:
        if exchange.author not in students or exchange.reason_code in _NOT_ABOUT_A_PAGE:
            continue
        if exchange.error:
            unreadable += 1
        elif exchange.reason_code in _NOT_COVERED:
            if _is_off_topic(exchange):
                continue
            words = parse_reference(exchange.question).words
            similar = (topic for topic in topics if 2 * len(topic & words) > len(topic | words))
            topics[next(similar, words)].append(exchange)
        elif exchange.status is AnswerStatus.ANSWERED and exchange.sources:
            source = exchange.sources[0]
            pages[source.document, source.file, source.page].append(exchange)
    return Insights(
        _rank(QuestionGroup(group[0].sources[0], tuple(group)) for group in pages.values()),
        _rank(QuestionGroup(None, tuple(group)) for group in topics.values()),
        unreadable,
    )


def _is_off_topic(exchange: Exchange) -> bool:
    """The tutor also calls "my mum will kill me if I fail" not covered, but it is no gap in the course."""
    return exchange.score < _RELATED_SCORE and (
        exchange.reason_code == RelevanceReason.UNSURE or bool(_PERSONAL.search(exchange.question))
    )


def _rank(groups: Iterable[QuestionGroup]) -> tuple[QuestionGroup, ...]:
    return tuple(sorted(groups, key=lambda group: (-group.student_count, -len(group.exchanges), group.title)))
