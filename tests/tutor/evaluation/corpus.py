"""Indexes the evaluation courses with the worker's own pipeline and runs questions against them."""

import dataclasses
import queue
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.protocol.tutor import AuthorisedQuestion, Document, IndexCourse, IndexProgress, WorkerReport
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage, extractive_answer
from lms_desktop.tutor.relevance.classifier import (
    Classification,
    Features,
    QuestionBatch,
    analyze_questions,
    classify_questions,
)
from lms_desktop.tutor.retrieval.encoder import FloatArray, load_encoder
from lms_desktop.tutor.retrieval.reranker import load_reranker
from lms_desktop.tutor.worker.answers import select_sources
from lms_desktop.tutor.worker.indexer import IndexedCourse, IndexerThread
from tests.tutor.courses import make_question
from tests.tutor.evaluation import Course, Question, build_courses
from tests.tutor.evaluation.distractors import distractor_document

INDEX_TIMEOUT_S = 600.0
SOLUTIONS = "answers"  # name of the solutions document
_BATCH_SIZE = 30  # one question per student in a class


@dataclass(frozen=True, slots=True)
class IndexedCorpus:
    """Courses and their indexes by name, and documents by ID."""

    courses: Mapping[str, Course]
    indexes: Mapping[str, IndexedCourse]
    documents: Mapping[int, Document]

    def classify(self, questions: Sequence[Question]) -> list[Classification]:
        """Classify each question's relevance to its course."""
        return [item for batch in self._batches(questions) for item in classify_questions(batch)]

    def route(self, questions: Sequence[Question]) -> list[Classification]:
        """Classify each question as the worker does, in the context of its assignment and history."""
        pairs = [(self.indexes[question.course], self._make_request(question)) for question in questions]
        results = classify_questions([(course.classifier, request) for course, request in pairs])
        return [
            course.route(request, result).classification
            for (course, request), result in zip(pairs, results, strict=True)
        ]

    def replay_conversations(self, conversations: Sequence[Sequence[Question]]) -> list[Question]:
        """Return each conversation's turns after the first, with the tutor's earlier answers as history."""
        histories: list[tuple[tuple[str, str], ...]] = [()] * len(conversations)
        replayed: list[Question] = []
        for turns in zip(*conversations, strict=True):
            questions = [
                dataclasses.replace(turn, history=history)
                for turn, history in zip(turns, histories, strict=True)
            ]
            replayed += questions
            for index, (turn, result) in enumerate(zip(questions, self.classify(questions), strict=True)):
                if result.decision.verdict is AnswerStatus.ANSWERED:
                    histories[index] += ((turn.text, extractive_answer(self.sources(turn, result))),)
        return replayed[len(conversations) :]

    def features(self, questions: Sequence[Question]) -> list[Features]:
        """Return the relevance features of each question."""
        return [item.features for batch in self._batches(questions) for item in analyze_questions(batch)]

    def _batches(self, questions: Sequence[Question]) -> Iterator[QuestionBatch]:
        requests = [
            (self.indexes[question.course].classifier, make_question(question.text, question.history))
            for question in questions
        ]
        yield from (requests[start : start + _BATCH_SIZE] for start in range(0, len(requests), _BATCH_SIZE))

    def sources(self, question: Question, result: Classification) -> tuple[QuotedPassage, ...]:
        """Return the passages that the worker would cite, excluding the question's own assignment."""
        course, request = self.indexes[question.course], self._make_request(question)
        _, passages = select_sources(request, course, course.route(request, result), will_generate=False)
        return tuple(passage for passage in passages if passage.document != request.assignment)

    def _make_request(self, question: Question) -> AuthorisedQuestion:
        """Build the request.

        A question about an assignment assumes that its solutions are still embargoed.
        """
        request, course = make_question(question.text, question.history), self.courses[question.course]
        if not question.assignment:
            return request
        solutions = (course.document(SOLUTIONS).document,) if SOLUTIONS in course.names else ()
        return replace(request, assignment=course.document(question.assignment).document, solutions=solutions)

    def relevant_pages(self, question: Question) -> set[tuple[int, int]]:
        """Return (document ID, page) of the labelled answers."""
        course = self.courses[question.course]
        return {location for name, page in question.pages for location in course.pdf_pages(name, page)}


class _CachingReranker:
    """Several metrics ask the same questions."""

    def __init__(self) -> None:
        reranker = load_reranker(prefer_addon=False)
        self.calibration = reranker.calibration
        self._score = cache(reranker.score)

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        return self._score(question, tuple(texts))


def index_corpus(folder: Path, distractors: int = 0, names: Collection[str] = ()) -> IndexedCorpus:
    """Index the named courses, or all of them, adding `distractors` unrelated passages to each.

    Raises:
        queue.Empty: Indexing timed out.
    """
    selected = {course.name: course for course in build_courses(folder) if not names or course.name in names}
    contents = {course.number: course.documents for course in selected.values()}
    if distractors:
        extra = distractor_document(0, folder, distractors)  # shared, so that it is embedded only once
        contents = {
            number: (*documents, replace(extra, document=number + 999))
            for number, documents in contents.items()
        }
    ready: queue.SimpleQueue[int] = queue.SimpleQueue()

    def on_report(report: WorkerReport) -> None:
        if isinstance(report, IndexProgress) and report.state == "ready":
            ready.put(report.course)

    indexer = IndexerThread(folder, load_encoder(prefer_addon=False), on_report, reranker=_CachingReranker())
    indexer.start()
    for number, documents in contents.items():
        indexer.submit(IndexCourse(number, 1, documents, more=False))
    by_number = {}
    for _ in contents:
        number = ready.get(timeout=INDEX_TIMEOUT_S)
        by_number[number] = indexer.get_snapshot(number)
    indexed = {
        name: indexed
        for name, course in selected.items()
        if (indexed := by_number[course.number]) is not None
    }
    return IndexedCorpus(
        selected,
        indexed,
        {item.document: item for course_documents in contents.values() for item in course_documents},
    )
