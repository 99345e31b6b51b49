"""The courses as the tutor's worker reads them: PDFs to text, passages, index, relevance."""

import dataclasses
import queue
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.protocol.tutor import Document, Indexed, Open, PermittedAsk, Report
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor.encoder import load_encoder
from lms_desktop.tutor.relevance import Features, Judgement, Questions, judge, weigh
from lms_desktop.tutor.retrieval import extractive_answer
from lms_desktop.tutor.steps import in_its_place
from lms_desktop.tutor.worker import IndexedCourse as CourseRead
from lms_desktop.tutor.worker import Indexer, sources_of
from tests.tutor.courses import ask
from tests.tutor.evaluation import Course, Question, courses
from tests.tutor.evaluation.distractors import document

PATIENCE_S = 600.0
SOLUTIONS = "answers"  # the name of such a document
_TOGETHER = 30  # questions judged at once, as a class asks


@dataclass(frozen=True, slots=True)
class Reading:
    """Each course by its name: what it consists of, and what was read of it; each document by reference."""

    courses: Mapping[str, Course]
    read: Mapping[str, CourseRead]
    documents: Mapping[int, Document]

    def judged(self, questions: Sequence[Question]) -> list[Judgement]:
        """Judge the questions, each by its course."""
        return [each for some in self._asked(questions) for each in judge(some)]

    def played(self, conversations: Sequence[Sequence[Question]]) -> list[Question]:
        """Return all turns but the first ones, each with its history: what the tutor answered before."""
        histories: list[tuple[tuple[str, str], ...]] = [()] * len(conversations)
        played: list[Question] = []
        for turns in zip(*conversations, strict=True):
            asked = [dataclasses.replace(turn, history=it) for turn, it in zip(turns, histories, strict=True)]
            played += asked
            for place, (turn, judgement) in enumerate(zip(asked, self.judged(asked), strict=True)):
                if judgement.judged.verdict is Verdict.ANSWERED:
                    histories[place] += ((turn.text, extractive_answer(self.sources(turn, judgement))),)
        return played[len(conversations) :]

    def features(self, questions: Sequence[Question]) -> list[Features]:
        """Return what the questions' scores are made of."""
        return [each.features for some in self._asked(questions) for each in weigh(some)]

    def _asked(self, questions: Sequence[Question]) -> Iterator[Questions]:
        asked = [(self.read[each.course].classifier, ask(each.text, each.history)) for each in questions]
        yield from (asked[start : start + _TOGETHER] for start in range(0, len(asked), _TOGETHER))

    def sources(self, question: Question, judgement: Judgement) -> tuple[QuotedPassage, ...]:
        """Return what the worker would quote for it, were it answered, but for its own task, which the
        student is shown again."""
        course, asked = self.read[question.course], self._ask(question)
        judgement = in_its_place(asked, course.tasks.get(asked.assignment, ()), judgement)
        _, found = sources_of(asked, course, judgement, writes=False)
        return tuple(each for each in found if each.document != asked.assignment)

    def _ask(self, question: Question) -> PermittedAsk:
        """Who asks on an assignment's page still has time for it: solutions are closed."""
        asked, course = ask(question.text, question.history), self.courses[question.course]
        if not question.assignment:
            return asked
        solutions = (course.document(SOLUTIONS).document,) if SOLUTIONS in course.names else ()
        return replace(asked, assignment=course.document(question.assignment).document, solutions=solutions)

    def right_pages(self, question: Question) -> set[tuple[int, int]]:
        """Return (document, page) of what answers it."""
        course = self.courses[question.course]
        return {place for name, page in question.pages for place in course.places(name, page)}


def read(folder: Path, distractors: int = 0, names: Collection[str] = ()) -> Reading:
    """Read these courses, without names every one, in `folder`, with so many distractor passages among each
    one's own.

    Raises queue.Empty when that takes too long.
    """
    found = {course.name: course for course in courses(folder) if not names or course.name in names}
    contents = {course.number: course.documents for course in found.values()}
    if distractors:
        extra = document(0, folder, distractors)  # one file: it is encoded once
        contents = {
            number: (*documents, replace(extra, document=number + 999))
            for number, documents in contents.items()
        }
    ready: queue.SimpleQueue[int] = queue.SimpleQueue()

    def heard(report: Report) -> None:
        if isinstance(report, Indexed) and report.state == "ready":
            ready.put(report.course)

    indexer = Indexer(folder, load_encoder(prefer_addon=False), heard)
    indexer.start()
    for number, documents in contents.items():
        indexer.open(Open(number, 1, documents, more=False))
    by_number = {}
    for _ in contents:
        number = ready.get(timeout=PATIENCE_S)
        by_number[number] = indexer.course(number)
    read = {name: read for name, course in found.items() if (read := by_number[course.number]) is not None}
    return Reading(found, read, {each.document: each for some in contents.values() for each in some})
