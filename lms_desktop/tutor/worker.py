"""The tutor worker: a subprocess of the node that indexes courses and answers questions.

    Worker             main thread; talks to the node and never blocks, so it always answers pings
    IndexerThread      indexes documents at low priority
    SafetyThread       runs safety checks, independently of indexing and answering
    RetrievalThread    classifies questions and retrieves passages
    GenerationThread   runs the language model, if there is one

The text of a question is never written to disk or to stderr.
"""

import asyncio
import dataclasses
import os
import queue
import sys
import threading
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from datetime import date
from pathlib import Path
from types import TracebackType
from typing import Final

import msgspec
import numpy as np
import psutil
import zmq
from msgspec.structs import replace

from lms_desktop.errors import Text, as_text, join_texts, translatable
from lms_desktop.protocol.tutor import (
    FAULT_PREFIX,
    MAX_FRAME_BYTES,
    NO_ENCODER_STATUS,
    RECORD_LOOKUP_REASONS,
    SAMPLE_COURSE,
    AnswerFailed,
    AnswerFinished,
    AuthorisedQuestion,
    Cancel,
    Document,
    IndexCourse,
    IndexProgress,
    Ping,
    Pong,
    QuestionQueued,
    QuestionUpdate,
    Ready,
    RelevanceChecked,
    RelevanceReason,
    SafetyCheck,
    SafetyResult,
    SourcesRetrieved,
    WorkerCommand,
    WorkerConfig,
    WorkerReport,
)
from lms_desktop.resources import resource
from lms_desktop.system.limited_process import lower_thread_priority
from lms_desktop.system.subprocesses import exit_with_parent
from lms_desktop.text.tracebacks import find_traceback
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage, extractive_answer
from lms_desktop.tutor.checking.reading import has_words
from lms_desktop.tutor.checking.requests import screen_for_work, shows_work
from lms_desktop.tutor.ingest.assignment_tasks import Task, parse_tasks
from lms_desktop.tutor.ingest.chunking import split_sentences
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.llm import loader
from lms_desktop.tutor.llm.generation import AnswerGenerator, extractive_updates, ready_report, warm_up
from lms_desktop.tutor.llm.grounding import GroundingChecker, SolutionGuard
from lms_desktop.tutor.llm.model_store import ModelError, active_model_path
from lms_desktop.tutor.llm.prompts import KEY_SENTENCE_CHARS, REWORDINGS, AnswerPlan
from lms_desktop.tutor.relevance.classifier import (
    BackgroundSet,
    Classification,
    RelevanceClassifier,
    classify_questions,
)
from lms_desktop.tutor.relevance.safety import SafetyClassifier
from lms_desktop.tutor.rephrasing import MAX_REPHRASINGS, find_alternative
from lms_desktop.tutor.retrieval.encoder import Encoder, EncoderError, load_encoder
from lms_desktop.tutor.retrieval.evidence import RETRIEVAL_DEPTH
from lms_desktop.tutor.retrieval.index import (
    BuildProgress,
    CourseIndex,
    IndexCorruptError,
    IndexStore,
    IndexUnavailableError,
)
from lms_desktop.tutor.retrieval.key_sentences import key_sentences
from lms_desktop.tutor.retrieval.reranker import Reranker, load_optional_reranker
from lms_desktop.tutor.retrieval.search import (
    MAX_QUOTES,
    retrieve,
    select_quotes,
    source_sentence_vectors,
)
from lms_desktop.tutor.routing import TASK_REASONS, QuestionRouter, RoutedQuestion
from lms_desktop.tutor.study.help import StudyAnswer, StudyHelp
from lms_desktop.tutor.study.outline import Part, build_outline
from lms_desktop.tutor.task_hints import (
    HINT_LEVELS,
    TOPICALITY_REASONS,
    TaskHelp,
    quote_task,
)
from lms_desktop.tutor.work_review import find_unaddressed_tasks, most_relevant_line
from lms_desktop.wire import decode, encode

HIGH_WATER_MARK = 4_096
REPORTS_ENDPOINT = "inproc://reports"


class Worker:
    """Owns the worker's threads and relays messages between them and the node."""

    def __init__(self, config: WorkerConfig) -> None:
        folder = Path(config.folder)
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._node = _connect(context, config)
        self._reports = context.socket(zmq.PULL)
        self._reports.bind(REPORTS_ENDPOINT)
        report = Reporter(context)
        self._process = psutil.Process()
        model = None if config.light else active_model_path(folder)
        encoder = load_encoder(prefer_addon=not config.light)
        reranker, notes = load_optional_reranker(prefer_addon=not config.light)
        self._generation = GenerationThread(model, report, notes) if model is not None else None
        self._indexer = IndexerThread(
            folder, encoder, report, lambda: self._retrieval.on_snapshot(), reranker
        )
        self._retrieval = RetrievalThread(self._indexer, self._generation, report)
        self._safety = SafetyThread(SafetyClassifier(encoder), report)
        if model is None:
            report(Ready("extractive", "", notes))
        else:
            report(Ready("loading", model.name, notes))

    def run(self) -> None:
        """Start the threads and serve the node until the process exits."""
        for thread in (self._safety, self._indexer, self._retrieval, self._generation):
            if thread is not None:
                thread.start()
        poller = zmq.Poller()
        for socket in (self._node, self._reports):
            poller.register(socket, zmq.POLLIN)
        while True:
            for socket, _ in poller.poll():
                if socket is self._node:
                    self._dispatch(self._node.recv())
                else:
                    self._node.send(self._reports.recv())

    def _dispatch(self, frame: bytes) -> None:
        match decode(WorkerCommand, frame, limit=MAX_FRAME_BYTES):
            case Ping(number=number):
                self._node.send(encode(self._make_pong(number)))
            case AuthorisedQuestion() as request:
                if request.course == SAMPLE_COURSE:
                    text = resource("tutor", "sample.txt").read_text("utf-8")
                    self._indexer.submit(
                        IndexCourse(SAMPLE_COURSE, 0, (Document(1, "material", "", text),), False)
                    )
                self._retrieval.submit(request)
            case SafetyCheck() as check:
                self._safety.checks.put(check)
            case Cancel(id=request_id):
                self._retrieval.cancel(request_id)
            case IndexCourse() as course:
                self._indexer.submit(course)

    def _make_pong(self, number: int) -> Pong:
        start_times = [
            thread.step_started_at for thread in (self._retrieval, self._generation) if thread is not None
        ]
        longest = max(
            (time.monotonic() - started_at for started_at in start_times if started_at is not None),
            default=0.0,
        )
        queued = 0
        generating = 0
        speed = 0
        memory = self._process.memory_info().rss
        if self._generation is not None:
            memory += self._generation.subprocess_memory
            (queued, generating) = self._generation.load
            speed = self._generation.tokens_per_second
        unclassified, classifying = self._retrieval.load
        return Pong(
            number, queued + unclassified, generating + classifying, memory, int(longest * 1000), speed
        )


class Reporter:
    """Sends reports from any thread to the node through the main thread, preserving each thread's order."""

    def __init__(self, context: "zmq.Context[zmq.Socket[bytes]]") -> None:
        self._context = context
        self._local = threading.local()

    def __call__(self, report: WorkerReport) -> None:
        sender: zmq.Socket[bytes] | None = getattr(self._local, "sender", None)
        if sender is None:  # ZeroMQ sockets are not thread-safe
            sender = self._local.sender = self._context.socket(zmq.PUSH)
            sender.connect(REPORTS_ENDPOINT)
        sender.send(encode(report))


class SafetyThread(threading.Thread):
    """Runs the safety checks that other threads put into `checks`. The node limits the queue's length."""

    def __init__(self, classifier: SafetyClassifier, report: Callable[[SafetyResult], None]) -> None:
        super().__init__(name="safety", daemon=True)
        self._classifier = classifier
        self._report = report
        self.checks: queue.SimpleQueue[SafetyCheck] = queue.SimpleQueue()

    def run(self) -> None:
        while True:
            check = self.checks.get()
            self._report(SafetyResult(check.number, self._classifier.is_at_risk(check.text)))


# --- indexing ---

NICE_AFTER_S = 0.5
"""Indexing that takes longer than this continues at low priority."""
PROGRESS_INTERVAL_S = 0.25
PARTIAL_SNAPSHOT_S = 4.0
"""A build publishes a partial snapshot after this long, and again each time the elapsed time doubles."""
MAX_SNAPSHOT_BYTES = 512 << 20
"""The memory budget for the snapshots of all courses."""
RETRY_DELAY_S = 30.0
"""The delay after a disk error."""


@dataclass(frozen=True, slots=True)
class IndexedCourse:
    """An immutable snapshot of a course, ready to answer questions.

    Attributes:
        classifier: The relevance classifier, calibrated for `index`.
        is_text_indexed: All available text is indexed, although OCR may still be pending.
        is_complete: Every document was available and has been indexed in full.
        tasks: The tasks of each assignment, by document ID.
        outline: The materials that a student can name.
        reranker: None if it is not installed.
        settled: The documents that had passages when all text was last indexed.
        review_passages: A cache for `StudyHelp`, by the set of documents that may not be quoted.
    """

    index: CourseIndex
    classifier: RelevanceClassifier
    is_text_indexed: bool
    is_complete: bool
    tasks: Mapping[int, tuple[Task, ...]]
    outline: tuple[Part, ...] = ()
    reranker: Reranker | None = None
    settled: frozenset[int] = frozenset()
    review_passages: dict[frozenset[int], dict[str, QuotedPassage]] = field(default_factory=dict)

    @property
    def router(self) -> QuestionRouter:
        return QuestionRouter(self.index, self.classifier, self.tasks, self.reranker)

    def route(self, request: AuthorisedQuestion, classification: Classification) -> RoutedQuestion:
        """Put a classified question into the context of its conversation and assignment."""
        return self.router.route(request, classification)

    @property
    def nbytes(self) -> int:
        """The memory used by the embeddings and the lexical index."""
        return (
            self.index.passage_vectors.nbytes + self.index.sentence_vectors.nbytes + self.index.lexical.nbytes
        )


class IndexerThread(threading.Thread):
    """Indexes courses and publishes `IndexedCourse` snapshots. Its public methods are thread-safe.

    The previous snapshot counts as partial during a reindex. A course with a waiting question moves to the
    front of the queue, and a slow build publishes partial snapshots. OCR runs only when no other work
    remains. The least recently used snapshots are evicted and reloaded from disk on demand.
    """

    def __init__(
        self,
        folder: Path,
        encoder: Encoder,
        report: Callable[[WorkerReport], None],
        on_snapshot: Callable[[], None] = lambda: None,
        reranker: Reranker | None = None,
    ) -> None:
        """Create the thread. `on_snapshot` is called on it whenever a snapshot is published."""
        super().__init__(name="indexer", daemon=True)
        self._folder = folder
        self.encoder: Final = encoder
        self._report = report
        self._reranker = reranker
        self._on_snapshot = on_snapshot
        self._inbox: queue.SimpleQueue[IndexCourse | int | None] = queue.SimpleQueue()
        self._partial_contents: dict[int, IndexCourse] = {}  # document lists with parts still to come
        self._contents: dict[int, IndexCourse] = {}  # complete document lists
        self._text_queue: dict[int, None] = {}  # ordered set of courses to index
        self._ocr_queue: dict[int, None] = {}  # courses with only OCR left
        self._snapshots: dict[int, IndexedCourse] = {}
        self._last_used: dict[int, float] = {}
        self._closing = threading.Event()

    def close(self) -> None:
        """Stop the thread and close the database, after which its directory can be deleted."""
        self._closing.set()
        self._inbox.put(None)
        self.join()

    def submit(self, course: IndexCourse) -> None:
        """Queue a course for indexing or reindexing."""
        self._inbox.put(course)

    def prioritize(self, course: int) -> None:
        """Move a course to the front of the queue because a question is waiting for it."""
        self._inbox.put(course)

    def get_snapshot(self, course: int) -> IndexedCourse | None:
        """Return a course's snapshot and mark it as recently used, or return None if it is not in memory."""
        self._last_used[course] = time.monotonic()
        return self._snapshots.get(course)

    def run(self) -> None:
        background = BackgroundSet(self.encoder)
        index: IndexStore | None = None
        while not self._closing.is_set():
            self._drain_inbox(wait=self._next_course is None)
            course = self._next_course
            if course is None:
                continue
            try:
                index = index or IndexStore(
                    self._folder / "index.db", self.encoder, TextCache(self._folder / "text")
                )
                if self._index_course(index, self._contents[course], background):
                    self._text_queue.pop(course, None)
                    self._ocr_queue.pop(course, None)
            except IndexCorruptError:  # the index has been reset
                self._text_queue = dict.fromkeys(self._contents)
            except IndexUnavailableError as error:
                if index is not None:  # a reset may have failed, so reopen it on the next attempt
                    index.close()
                    index = None
                pending = tuple(document.document for document in self._contents[course].documents)
                self._report_progress(
                    self._contents[course],
                    "building",
                    BuildProgress(0, len(pending), ((0, as_text(error)),), pending),
                )
                self._closing.wait(RETRY_DELAY_S)
        if index is not None:
            index.close()

    @property
    def _next_course(self) -> int | None:
        return next(iter(self._text_queue or self._ocr_queue), None)

    def _drain_inbox(self, *, wait: bool) -> None:
        try:
            while True:
                match self._inbox.get(block=wait):
                    case int(course):
                        if course in self._text_queue or (
                            course in self._contents and course not in self._snapshots
                        ):
                            self._text_queue = {course: None, **self._text_queue}
                    case IndexCourse() as part:
                        self._receive_part(part)
                wait = False
        except queue.Empty:
            return

    def _receive_part(self, part: IndexCourse) -> None:
        """Reassemble a multipart document list. A different revision discards an incomplete one."""
        previous = self._partial_contents.pop(part.course, part)
        documents = part.documents
        if previous is not part and previous.revision == part.revision:
            documents = previous.documents + documents
        if part.more:
            self._partial_contents[part.course] = IndexCourse(part.course, part.revision, documents, True)
        else:
            self._contents[part.course] = IndexCourse(part.course, part.revision, documents, False)
            self._text_queue[part.course] = None
            if snapshot := self._snapshots.get(part.course):
                self._snapshots[part.course] = dataclasses.replace(
                    snapshot, is_text_indexed=False, is_complete=False
                )

    def _index_course(self, index: IndexStore, contents: IndexCourse, background: BackgroundSet) -> bool:
        """Index a course. Return False if it was preempted."""
        course = contents.course
        started_at = time.monotonic()
        reported_at = 0.0
        progress = BuildProgress(0, 0, ())
        next_snapshot_at = started_at + PARTIAL_SNAPSHOT_S
        steps = index.build(course, contents.documents)
        try:
            for progress in steps:
                self._drain_inbox(wait=False)
                if (
                    self._closing.is_set()
                    or self._contents[course] is not contents
                    or self._next_course != course
                ):
                    return False
                now = time.monotonic()
                if now - started_at > NICE_AFTER_S:
                    lower_thread_priority()  # other platforms rely on the encoder's thread limit
                snapshot = self._snapshots.get(course)
                is_text_done = progress.only_ocr_left and course in self._text_queue
                if is_text_done or (
                    now > next_snapshot_at and (snapshot is None or not snapshot.is_text_indexed)
                ):
                    next_snapshot_at = started_at + 2 * (now - started_at)
                    self._publish_snapshot(
                        index, course, background, is_text_indexed=progress.only_ocr_left, is_complete=False
                    )
                if is_text_done:
                    del self._text_queue[course]
                    self._ocr_queue[course] = None
                if now - reported_at > PROGRESS_INTERVAL_S:
                    reported_at = now
                    self._report_progress(contents, "building", progress)
        finally:
            steps.close()
        is_complete = progress.done == progress.total
        self._publish_snapshot(index, course, background, is_text_indexed=True, is_complete=is_complete)
        self._report_progress(contents, "ready", progress)
        return True

    def _report_progress(self, contents: IndexCourse, state: str, progress: BuildProgress) -> None:
        self._report(IndexProgress(contents.course, contents.revision, state, *progress[:5]))

    def _publish_snapshot(
        self,
        index: IndexStore,
        course: int,
        background: BackgroundSet,
        *,
        is_text_indexed: bool,
        is_complete: bool,
    ) -> None:
        """Publish a snapshot and evict others as needed to stay within the memory budget."""
        course_index = index.load_course(course)
        documents = self._contents[course].documents
        tasks = {
            document.document: parse_tasks(
                passage for passage in course_index.passages if passage.document == document.document
            )
            for document in documents
            if document.kind == "assignment"
        }
        classifier = RelevanceClassifier(course_index, background)
        if is_text_indexed:
            settled = frozenset(passage.document for passage in course_index.passages)
        else:
            settled = self._snapshots[course].settled if course in self._snapshots else frozenset()
        self._snapshots[course] = IndexedCourse(
            course_index,
            classifier,
            is_text_indexed,
            is_complete,
            tasks,
            outline=build_outline(documents, course_index.passages),
            reranker=self._reranker,
            settled=settled,
        )
        size = sum(snapshot.nbytes for snapshot in self._snapshots.values())
        for number in sorted(self._snapshots, key=lambda key: self._last_used.get(key, 0.0)):
            if size > MAX_SNAPSHOT_BYTES and number != course:
                size -= self._snapshots.pop(number).nbytes
        self._on_snapshot()


# --- retrieval ---

PASTED_TASK_THRESHOLD = 0.85
"""The cosine at which a sentence of a question counts as a copy of a sentence of an assignment."""
INDEX_WAIT_S = 30.0
"""How long a question waits for its course to be indexed."""
POLL_INTERVAL_S = 0.5
_QUOTED_BESIDE_CHECK = (RelevanceReason.ON_TOPIC, RelevanceReason.TASK)


@dataclass(slots=True, eq=False)
class _PendingQuestion:
    """A queued question. If it has been tried against `tried_snapshot`, it is waiting for a newer one."""

    request: AuthorisedQuestion
    queued_at: float
    deadline: float
    is_cancelled: bool = False
    tried_snapshot: IndexedCourse | None = None


class RetrievalThread(threading.Thread):
    """Classifies questions in arrival order and retrieves their sources.

    Reranking can take a second, so cancellations and deadlines are checked between questions.
    A question waits up to `INDEX_WAIT_S` for its course to be indexed. The public methods are thread-safe.
    """

    def __init__(
        self,
        indexer: IndexerThread,
        generation: "GenerationThread | None",
        report: Callable[[QuestionUpdate], None],
        poll_interval_s: float = POLL_INTERVAL_S,
    ) -> None:
        super().__init__(name="retrieval", daemon=True)
        self._poll_interval_s = poll_interval_s
        self._indexer = indexer
        self._generation = generation
        self._report = report
        self._inbox: queue.SimpleQueue[_PendingQuestion | bytes | None] = queue.SimpleQueue()
        self._pending: list[_PendingQuestion] = []
        self.step_started_at: float | None = None
        """The monotonic time at which the current question started, or None when idle."""

    @property
    def load(self) -> tuple[int, int]:
        """The numbers of queued and running relevance checks."""
        return self._inbox.qsize() + len(self._pending), int(self.step_started_at is not None)

    def submit(self, request: AuthorisedQuestion) -> None:
        """Queue a question. Its updates are delivered through `report`."""
        now = time.monotonic()
        self._inbox.put(_PendingQuestion(request, now, now + request.deadline_ms / 1000))

    def cancel(self, request_id: bytes) -> None:
        """Cancel a question, whether it is queued here or already being generated."""
        self._inbox.put(request_id)

    def on_snapshot(self) -> None:
        """Wake the thread to retry the questions that are waiting for an index."""
        self._inbox.put(None)

    def run(self) -> None:
        ready: list[tuple[_PendingQuestion, IndexedCourse]] = []
        while True:
            self._drain_inbox(wait=not ready)
            ready = [
                (pending, course)
                for pending in tuple(self._pending)
                if (course := self._ready_snapshot(pending))
            ]
            if ready:
                self.step_started_at = time.monotonic()
                self._process(*ready[0])
                self.step_started_at = None

    def _drain_inbox(self, *, wait: bool) -> None:
        """Process all input. Waiting for it times out if questions are pending."""
        try:
            item = self._inbox.get(wait, self._poll_interval_s if self._pending else None)
            while True:
                if isinstance(item, _PendingQuestion):
                    self._pending.append(item)
                elif item is not None:
                    for pending in self._pending:
                        pending.is_cancelled |= pending.request.id == item
                    if self._generation is not None:
                        self._generation.cancel(item)
                item = self._inbox.get_nowait()
        except queue.Empty:
            return

    def _ready_snapshot(self, pending: _PendingQuestion) -> IndexedCourse | None:
        """Return the snapshot to answer from, or None if the question must wait or has just been failed."""
        course = self._indexer.get_snapshot(pending.request.course)
        now = time.monotonic()
        if pending.is_cancelled:
            self._fail(pending, "cancelled", translatable("The question was cancelled."))
        elif now > pending.deadline:
            self._fail(
                pending, "deadline", translatable("The tutor took too long to answer. Try again later.")
            )
        elif course is not None and course is not pending.tried_snapshot:
            return course
        elif now - pending.queued_at > INDEX_WAIT_S:
            message = translatable(
                "The tutor is still reading the course materials. Try again in a few minutes."
            )
            self._fail(pending, "indexing", message)
        else:
            self._indexer.prioritize(pending.request.course)
        return None

    def _process(self, pending: _PendingQuestion, course: IndexedCourse) -> None:
        if pending.tried_snapshot is None:
            self._report(QuestionUpdate(pending.request.id, QuestionQueued(0, 0)))
        if (published := pending.request.published) is not None:
            withdrawn = {passage.document for passage in course.index.passages}.difference(published)
            pending.request = replace(
                pending.request, solutions=(*withdrawn.union(pending.request.solutions),)
            )
        try:
            self._respond(pending, course, *classify_questions([(course.classifier, pending.request)]))
        except MemoryError:
            if pending in self._pending:
                self._fail(
                    pending, "out_of_memory", translatable("The tutor ran out of memory. Try again later.")
                )

    def _respond(
        self, pending: _PendingQuestion, course: IndexedCourse, classification: Classification
    ) -> None:
        """Choose the kind of response that a classified question gets, and give it."""
        request = pending.request
        screening = screen_for_work(request, classification.decision.reason, course.classifier)
        if screening.work_check:
            self._respond_to_work(pending, course, classification, screening.work_check)
            return
        if not screening.allows_generation:
            request = replace(request, hints_only=True)
            pending.request = request
        study = answer_study_request(request, course)
        if study is not None:
            self._respond_to_study(pending, course, classification, study)
            return
        routed = course.route(request, classification)
        decision = routed.classification.decision
        is_answered = decision.verdict is AnswerStatus.ANSWERED
        if not is_answered and not course.is_text_indexed:
            pending.tried_snapshot = course  # the rest of the course may still answer it
            return
        if not is_answered or decision.reason in RECORD_LOOKUP_REASONS:
            self._report(QuestionUpdate(request.id, decision))
            self._finish(pending, AnswerFinished("records" if is_answered else "", "", ()))
            return
        self._respond_with_sources(pending, course, routed)

    def _respond_with_sources(
        self, pending: _PendingQuestion, course: IndexedCourse, routed: RoutedQuestion
    ) -> None:
        """Answer a relevant question with quotes, or pass them to the language model."""
        request = pending.request
        generation = None if request.hints_only else self._generation
        if routed.rephrasings and shows_work(routed.classification.query, course.classifier):
            generation = None  # a rewording would show the model the earlier message
        decision, sources = select_sources(request, course, routed, will_generate=generation is not None)
        has_only_assignments = {source.document for source in sources} <= {*course.tasks}
        is_first_answer = decision.reason in TOPICALITY_REASONS and not routed.rephrasings
        if is_first_answer and has_only_assignments and not course.is_complete:
            pending.tried_snapshot = course  # wait for the materials, as assignments contain no answers
            return
        self._report(QuestionUpdate(request.id, decision))
        if not sources and decision.reason not in (RelevanceReason.TRACEBACK, RelevanceReason.REPHRASE):
            message = translatable("The course materials contain no text that the tutor can quote.")
            self._fail(pending, "no_text", message, retryable=False)
            return
        self._report(QuestionUpdate(request.id, SourcesRetrieved(sources)))
        if generation is not None and (plan := plan_answer(routed, decision.reason, sources)):
            grounding = build_grounding(request, course, routed, sources)
            generation.submit(without_work(request, course), grounding, pending.deadline, plan)
            self._pending.remove(pending)
        else:
            self._finish(pending, AnswerFinished("extractive", extractive_answer(sources), ()))

    def _respond_to_work(
        self, pending: _PendingQuestion, course: IndexedCourse, classification: Classification, check: Text
    ) -> None:
        """Send the result of a check, with any quotes that the student can compare their method with."""
        request = pending.request
        routed = course.route(request, classification)
        decision = routed.classification.decision
        sources: tuple[QuotedPassage, ...] = ()
        is_related = decision.verdict is AnswerStatus.ANSWERED and decision.reason in _QUOTED_BESIDE_CHECK
        # Bare mathematics names no topic, and matches any passage with similar digits.
        if is_related and (has_words(request.text) or has_words(request.attached_text)):
            decision, sources = select_sources(request, course, routed, will_generate=False)
        if decision.reason != RelevanceReason.DRAFT:
            decision = replace(decision, verdict=AnswerStatus.ANSWERED, reason=RelevanceReason.WORK_CHECK)
        self._report(QuestionUpdate(request.id, decision))
        self._report(QuestionUpdate(request.id, SourcesRetrieved(sources)))
        self._finish(pending, AnswerFinished("extractive", extractive_answer(sources), (), work_check=check))

    def _respond_to_study(
        self,
        pending: _PendingQuestion,
        course: IndexedCourse,
        classification: Classification,
        study: StudyAnswer,
    ) -> None:
        request = pending.request
        reason, sources, topic = study
        is_settled = (
            bool(course.settled)
            and study.decision.verdict is AnswerStatus.ANSWERED
            and {source.document for source in sources} <= course.settled
        )
        if not course.is_text_indexed and not is_settled:
            pending.tried_snapshot = course  # half a document would give a misleading summary
            return
        self._report(QuestionUpdate(request.id, study.decision))
        self._report(QuestionUpdate(request.id, SourcesRetrieved(sources)))
        is_written = reason in (RelevanceReason.EXPLANATION, RelevanceReason.QUESTION_DRAFT) or (
            reason is RelevanceReason.SUMMARY and not request.assignment  # it could be the task
        )
        if self._generation is not None and is_written and sources and not request.hints_only:
            routed = RoutedQuestion(classification._replace(decision=study.decision))
            grounding = build_grounding(replace(request, assignment=0), course, routed, sources)
            self._generation.submit(
                without_work(request, course), grounding, pending.deadline, AnswerPlan(reason)
            )
            self._pending.remove(pending)
        else:
            text = topic if reason is RelevanceReason.PRACTICE else extractive_answer(sources[:MAX_QUOTES])
            self._finish(pending, AnswerFinished("extractive", text, ()))

    def _fail(self, pending: _PendingQuestion, code: str, message: Text, *, retryable: bool = True) -> None:
        self._finish(pending, AnswerFailed(code, message, retryable))

    def _finish(self, pending: _PendingQuestion, terminal: AnswerFinished | AnswerFailed) -> None:
        self._pending.remove(pending)
        self._report(QuestionUpdate(pending.request.id, terminal))


def select_sources(
    request: AuthorisedQuestion, course: IndexedCourse, routed: RoutedQuestion, *, will_generate: bool
) -> tuple[RelevanceChecked, tuple[QuotedPassage, ...]]:
    """Choose the passages that answer an accepted question.

    Args:
        request: The question, with its history and any attached work.
        course: The snapshot to search.
        routed: The result of the relevance check, in context.
        will_generate: Whether a language model will write the answer from the sources.

    Returns:
        The decision, with its reason updated for a hint or a draft review, and the sources. A request to
        rephrase has none if nothing new is left.
    """
    if routed.rephrasings:
        return _select_new_sources(request, course, routed, will_generate=will_generate)
    decision, query, vector, _ = routed.classification
    encoder = course.classifier.encoder
    closed = {*request.closed, *request.solutions}
    excluded = {*closed, *course.tasks}  # assignments contain questions, not answers
    if decision.reason == RelevanceReason.TRACEBACK:
        hits = retrieve(course.index, query, vector, RETRIEVAL_DEPTH, excluded)
        return decision, select_quotes(hits) if decision.score >= decision.threshold else ()
    if request.attached_text and decision.reason != RelevanceReason.HINT:
        tasks = course.tasks.get(request.assignment, ())
        if not will_generate and (
            unaddressed := find_unaddressed_tasks(request.attached_text, tasks, encoder)
        ):
            return replace(decision, reason=RelevanceReason.DRAFT), tuple(
                map(quote_task, unaddressed[:RETRIEVAL_DEPTH])
            )
        if line := most_relevant_line(request.attached_text, course.index, excluded, encoder):
            query = f"{request.text} {line[0]}"
            vector = line[1]
            return decision, select_quotes(retrieve(course.index, query, vector, RETRIEVAL_DEPTH, excluded))
    if decision.reason not in TASK_REASONS:
        hits = (routed.evidence or course.router.search(request, routed.classification)).hits
        return decision, select_quotes(hits or retrieve(course.index, query, vector, RETRIEVAL_DEPTH, closed))
    task_help = TaskHelp(course.index, encoder, request, routed.classification, course.tasks, routed.task)
    if decision.reason == RelevanceReason.TASK:
        return decision, task_help.explain()
    reason, sources = task_help.next_hint(routed.hints_given, request.steps)
    return replace(decision, reason=reason), sources


def _select_new_sources(
    request: AuthorisedQuestion, course: IndexedCourse, routed: RoutedQuestion, *, will_generate: bool
) -> tuple[RelevanceChecked, tuple[QuotedPassage, ...]]:
    """Answer a request to rephrase with the next hint or passage, followed by any quote to be reworded."""
    decision, query, vector, _ = routed.classification
    rephrased = replace(decision, reason=RelevanceReason.REPHRASE)
    if routed.rephrasings > MAX_REPHRASINGS:
        return rephrased, ()
    if decision.reason in TASK_REASONS:
        topic = replace(request, text=query)
        task_help = TaskHelp(
            course.index, course.classifier.encoder, topic, routed.classification, course.tasks, routed.task
        )
        if decision.reason == RelevanceReason.HINT:
            hint = task_help.next_hint(routed.hints_given, request.steps)
            if routed.hints_given and hint == task_help.next_hint(routed.hints_given - 1, request.steps):
                return rephrased, ()
            reason, sources = hint
            return replace(decision, reason=reason), sources
        explained = " ".join(source.quote for source in task_help.explain())  # none of it is collapsed
        alternative = find_alternative(
            task_help.hits,
            (),
            (("", explained), *request.history),
            routed.rephrasings,
            allow_example=request.steps == len(HINT_LEVELS),
        )
        return rephrased, (alternative,) if alternative else ()
    evidence = routed.evidence or course.router.search(request, routed.classification)
    excluded = {*request.closed, *request.solutions, *course.tasks}
    hits = retrieve(course.index, query, vector, RETRIEVAL_DEPTH, excluded)
    alternative = find_alternative(hits, evidence.hits, request.history, routed.rephrasings, topic=query)
    original = evidence.quotes[:1] if will_generate and _can_reword(routed) else ()
    return rephrased, (alternative, *original) if alternative else original


def _can_reword(routed: RoutedQuestion) -> bool:
    is_about_task = routed.classification.decision.reason in TASK_REASONS
    return not is_about_task and routed.rephrasings <= len(REWORDINGS)


def plan_answer(routed: RoutedQuestion, reason: str, sources: Sequence[QuotedPassage]) -> AnswerPlan | None:
    """Return what the language model should write from the result of `select_sources`, or None if nothing."""
    if not sources or reason in HINT_LEVELS or (routed.rephrasings and not _can_reword(routed)):
        return None
    excerpts: tuple[str, ...] = ()
    if (
        routed.evidence is not None and routed.evidence.logit is not None
    ):  # cosines alone often miss the answer
        excerpts = tuple(source.quote for source in key_sentences(routed.evidence.hits, KEY_SENTENCE_CHARS))
    topic = routed.classification.query if routed.rephrasings else ""
    return AnswerPlan(reason, excerpts, routed.rephrasings, topic)


def answer_study_request(request: AuthorisedQuestion, course: IndexedCourse) -> StudyAnswer | None:
    """Return a summary, review questions or other study help, or None for an ordinary question."""

    def search(text: str) -> tuple[QuotedPassage, ...]:
        question = replace(request, text=text, history=(), assignment=0, attached_text="", confirmed=False)
        routed = course.route(question, *classify_questions([(course.classifier, question)]))
        if routed.classification.decision.verdict is AnswerStatus.DECLINED:
            return ()
        return (routed.evidence or course.router.search(question, routed.classification)).quotes

    hidden = frozenset((*request.closed, *request.solutions))
    if hidden not in course.review_passages:
        course.review_passages.clear()
    cache = course.review_passages.setdefault(hidden, {})
    parts = [part for part in course.outline if part.document not in hidden]
    return StudyHelp(course.index, course.classifier.encoder, parts, search, cache).respond(request)


def without_work(request: AuthorisedQuestion, course: IndexedCourse) -> AuthorisedQuestion:
    """Return what a language model may see: nothing that it could call correct. A failed program stays."""
    history = tuple(turn for turn in request.history if not shows_work(turn[0], course.classifier))
    has_failed = request.study is None and find_traceback(request.text, request.attached_text) is not None
    return replace(request, history=history, attached_text=request.attached_text if has_failed else "")


def build_grounding(
    request: AuthorisedQuestion,
    course: IndexedCourse,
    routed: RoutedQuestion,
    sources: Sequence[QuotedPassage],
) -> GroundingChecker:
    """Return the checker for an answer that is generated from `sources`."""
    index = course.index
    decision = routed.classification.decision
    protected = {*course.tasks, *request.solutions}
    is_protected = np.array([passage.document in protected for passage in index.passages], bool)
    vectors = index.sentence_vectors[is_protected[index.sentence_rows]]
    vectors = vectors / np.linalg.norm(vectors, axis=1, keepdims=True)
    question = routed.classification.query if routed.rephrasings else request.text
    sentences = [question[start:end] for start, end in split_sentences(question)]
    question_vectors = course.classifier.encoder.encode(sentences)  # the query adapter would hide a copy
    is_about_task = (
        decision.reason == RelevanceReason.TASK
        or routed.asks_for_solution
        or (decision.reason == RelevanceReason.FOLLOW_UP and routed.task is not None)
        or bool(request.assignment and routed.rephrasings)  # the history lacks the topic's attached work
        or bool(request.assignment and request.confirmed)  # an unclear request for a solution is borderline
        or bool(request.assignment and request.attached_text and decision.reason != RelevanceReason.TRACEBACK)
        or float((vectors @ question_vectors.T).max(initial=0.0)) >= PASTED_TASK_THRESHOLD
    )
    guard = SolutionGuard(is_about_task, bool(request.assignment), vectors)
    return GroundingChecker(
        sources, course.classifier.encoder, source_sentence_vectors(index, sources), guard
    )


# --- generation ---


class GenerationThread(threading.Thread):
    """Loads the language model and streams its answers on an event loop. Its public methods are thread-safe.

    Questions wait while the model loads. If loading fails, they get extractive answers. If the engine stops
    later, the thread raises, so that the node restarts the worker.
    """

    def __init__(self, folder: Path, report: Callable[[WorkerReport], None], notes: Text = "") -> None:
        """Create the thread. Its `Ready` report repeats the worker's other `notes`."""
        super().__init__(name="generation", daemon=True)
        self._notes = notes
        self._folder = folder
        self._report = report
        self._loop = asyncio.SelectorEventLoop()
        self._closing = threading.Event()
        self._generator: AnswerGenerator | None = None
        self.step_started_at: float | None = None
        """The monotonic time at which the event loop last responded, or None while the model loads."""

    @property
    def load(self) -> tuple[int, int]:
        """The numbers of queued and running generation requests."""
        return self._generator.load if self._generator is not None else (0, 0)

    @property
    def tokens_per_second(self) -> int:
        """The model's measured throughput, or 0 if it is unknown."""
        return self._generator.tokens_per_second if self._generator is not None else 0

    @property
    def subprocess_memory(self) -> int:
        """The resident bytes of the engine's own process, if it has one."""
        return self._generator.backend.subprocess_memory if self._generator is not None else 0

    def submit(
        self, request: AuthorisedQuestion, grounding: GroundingChecker, deadline: float, plan: AnswerPlan
    ) -> None:
        """Queue a question and its sources, to be answered before `deadline` (monotonic seconds)."""
        self._loop.call_soon_threadsafe(self._submit, request, grounding, deadline, plan)

    def cancel(self, request_id: bytes) -> None:
        """Cancel a queued or running generation request."""
        self._loop.call_soon_threadsafe(self._cancel, request_id)

    def close(self) -> None:
        """Stop the thread and the engine. Does not wait for a model that is still loading."""
        self._closing.set()
        if self.step_started_at is not None:
            self.join()

    def run(self) -> None:
        with ExitStack() as stack:
            try:
                backend = stack.enter_context(closing(loader.load_model(self._folder)))
                generator = AnswerGenerator(backend, self._report)
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(warm_up(backend))
                self._generator = generator
                ready = ready_report(backend, self._notes)
            except ModelError as error:
                ready = Ready("extractive", "", join_texts(as_text(error), self._notes))
            self.step_started_at = time.monotonic()
            self._report(ready)
            with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
                runner.run(self._watch())

    async def _watch(self) -> None:
        while not self._closing.is_set():
            self.step_started_at = time.monotonic()
            if self._generator is not None:
                self._generator.check_health()
                self._generator.keep_warm(date.today())
            await asyncio.sleep(POLL_INTERVAL_S)

    def _submit(
        self, request: AuthorisedQuestion, grounding: GroundingChecker, deadline: float, plan: AnswerPlan
    ) -> None:
        if self._generator is not None:
            self._generator.submit(request, grounding, deadline, plan)
        else:
            for update in extractive_updates(request.id, grounding.sources, plan):
                self._report(update)

    def _cancel(self, request_id: bytes) -> None:
        if self._generator is not None:
            self._generator.cancel(request_id)


# --- entry point ---


def _connect(context: "zmq.Context[zmq.Socket[bytes]]", config: WorkerConfig) -> "zmq.Socket[bytes]":
    socket = context.socket(zmq.DEALER)
    for option, value in (
        (zmq.LINGER, 0),
        (zmq.SNDHWM, HIGH_WATER_MARK),
        (zmq.RCVHWM, HIGH_WATER_MARK),
        (zmq.CURVE_SERVERKEY, config.server),
        (zmq.CURVE_PUBLICKEY, config.public),
        (zmq.CURVE_SECRETKEY, config.secret),
    ):
        socket.setsockopt(option, value)
    socket.connect(f"tcp://127.0.0.1:{config.port}")
    return socket


def _exit_on_exception(
    exc_type: type[BaseException], error: BaseException | None, trace: TracebackType | None
) -> None:
    """Exit on an uncaught exception so that the node restarts the worker.

    Prints only the type and the location, because the message could quote a question.
    """
    frames = traceback.extract_tb(trace)[-3:]
    location = " < ".join(f"{Path(frame.filename).name}:{frame.lineno}" for frame in reversed(frames))
    print(f"{FAULT_PREFIX}{exc_type.__name__} at {location}", file=sys.stderr, flush=True)
    os._exit(70)


def main(arguments: Sequence[str]) -> int:
    """Read the worker's configuration from stdin and serve the parent node. `arguments` is unused."""
    sys.excepthook = _exit_on_exception
    threading.excepthook = lambda failure: _exit_on_exception(
        failure.exc_type, failure.exc_value, failure.exc_traceback
    )
    config = msgspec.json.decode(_read_config_line(), type=WorkerConfig)
    exit_with_parent(0)
    try:
        worker = Worker(config)
    except EncoderError as error:
        print(f"{FAULT_PREFIX}{error}", file=sys.stderr, flush=True)
        return NO_ENCODER_STATUS
    worker.run()
    return 0


def _read_config_line() -> bytes:
    """Read one line without buffering, leaving the rest of stdin to `exit_with_parent`."""
    line = b""
    while not line.endswith(b"\n") and (byte := os.read(0, 1)):
        line += byte
    return line
