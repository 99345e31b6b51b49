"""The thread that turns course documents into a searchable index.

Only this thread uses the index database. Other threads read `IndexedCourse` snapshots, which the indexer
replaces instead of modifying, so a question can be answered while its course is being indexed again.
"""

import dataclasses
import queue
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from lms_desktop.errors import as_text
from lms_desktop.protocol.tutor import (
    AuthorisedQuestion,
    IndexCourse,
    IndexProgress,
    WorkerReport,
)
from lms_desktop.system.limited_process import lower_thread_priority
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.assignment_tasks import Task, parse_tasks
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.relevance.classifier import (
    BackgroundSet,
    Classification,
    RelevanceClassifier,
)
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import (
    BuildProgress,
    CourseIndex,
    IndexCorruptError,
    IndexStore,
    IndexUnavailableError,
)
from lms_desktop.tutor.retrieval.reranker import Reranker
from lms_desktop.tutor.routing import QuestionRouter, RoutedQuestion
from lms_desktop.tutor.study.outline import Part, build_outline

NICE_AFTER_S = 0.5
"""Indexing that takes longer than this continues at low priority."""
PROGRESS_INTERVAL_S = 0.25
PARTIAL_SNAPSHOT_S = 4.0
"""A build publishes a partial snapshot after this long, and again each time the elapsed time doubles."""
MAX_SNAPSHOT_BYTES = 512 << 20
"""The memory budget for the snapshots of all courses."""
RETRY_DELAY_S = 30.0
"""How long the indexer waits after a disk error before it tries again."""


@dataclass(frozen=True, slots=True)
class IndexedCourse:
    """An immutable snapshot of a course, ready to answer questions.

    Attributes:
        classifier: The relevance classifier, calibrated for `index`.
        is_text_indexed: All available text is indexed, although OCR may still be pending.
        is_complete: Every document was available and has been indexed in full.
        tasks: The tasks of each assignment, by document ID.
        outline: The materials and chapters that a student can refer to, as in "summarise week 3".
        reranker: The cross-encoder that reorders search results, or None if none is installed.
        settled: The IDs of the documents that had passages when indexing of the text last finished. These
            can be summarised while the course is being indexed again.
        review_passages: Caches the passage that answers each review question. The key is the set of
            documents that may not be quoted, because the best passage depends on it.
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


@dataclass(frozen=True, slots=True)
class _PrioritiseCourse:
    """Tells the indexer that a question is waiting for this course."""

    course_id: int


class IndexerThread(threading.Thread):
    """Indexes courses and publishes `IndexedCourse` snapshots. Its public methods are thread-safe.

    Students should not have to wait for a whole course. A course with a waiting question therefore moves to
    the front of the queue, and a slow build publishes snapshots of what it has read so far. When a course
    changes, its previous snapshot stays in use, marked as incomplete. OCR is slow, so it runs only when no
    other work remains.

    Above `MAX_SNAPSHOT_BYTES`, the least recently used snapshots are evicted from memory. They are loaded
    from disk again when a question needs them.
    """

    def __init__(
        self,
        folder: Path,
        encoder: Encoder,
        report: Callable[[WorkerReport], None],
        on_snapshot: Callable[[], None] = lambda: None,
        reranker: Reranker | None = None,
    ) -> None:
        """Create the thread. It calls `on_snapshot` each time that it has published a snapshot."""
        super().__init__(name="indexer", daemon=True)
        self._folder = folder
        self.encoder: Final = encoder
        self._report = report
        self._reranker = reranker
        self._on_snapshot = on_snapshot
        self._inbox: queue.SimpleQueue[IndexCourse | _PrioritiseCourse | None] = queue.SimpleQueue()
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
        self._inbox.put(None)  # wakes the thread
        self.join()

    def submit(self, contents: IndexCourse) -> None:
        """Queue a course for indexing or reindexing."""
        self._inbox.put(contents)

    def prioritize(self, course_id: int) -> None:
        """Move a course to the front of the queue because a question is waiting for it."""
        self._inbox.put(_PrioritiseCourse(course_id))

    def get_snapshot(self, course_id: int) -> IndexedCourse | None:
        """Return a course's snapshot and mark it as recently used, or return None if it is not in memory."""
        self._last_used[course_id] = time.monotonic()
        return self._snapshots.get(course_id)

    def run(self) -> None:
        background = BackgroundSet(self.encoder)
        index: IndexStore | None = None
        while not self._closing.is_set():
            self._drain_inbox(wait=self._next_course is None)
            course_id = self._next_course
            if course_id is None:
                continue
            try:
                index = index or IndexStore(
                    self._folder / "index.db", self.encoder, TextCache(self._folder / "text")
                )
                if self._index_course(index, self._contents[course_id], background):
                    self._text_queue.pop(course_id, None)
                    self._ocr_queue.pop(course_id, None)
            except IndexCorruptError:  # the index has been reset
                self._text_queue = dict.fromkeys(self._contents)
            except IndexUnavailableError as error:
                if index is not None:  # a reset may have failed, so reopen it on the next attempt
                    index.close()
                    index = None
                pending = tuple(document.document for document in self._contents[course_id].documents)
                self._report_progress(
                    self._contents[course_id],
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
                    case _PrioritiseCourse(course_id):
                        is_evicted = course_id in self._contents and course_id not in self._snapshots
                        if course_id in self._text_queue or is_evicted:
                            self._text_queue = {course_id: None, **self._text_queue}
                    case IndexCourse() as part:
                        self._receive_part(part)
                wait = False
        except queue.Empty:
            return

    def _receive_part(self, part: IndexCourse) -> None:
        """Collect a course's document list, which can span several messages, and queue it when complete.

        If a message has another revision than the earlier parts, those are out of date and are discarded.
        """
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
        """Index a course, and return whether it finished.

        Indexing stops early if the course changes, another course becomes more urgent or the thread closes.
        """
        course_id = contents.course
        started_at = time.monotonic()
        reported_at = 0.0
        progress = BuildProgress(0, 0, ())
        next_snapshot_at = started_at + PARTIAL_SNAPSHOT_S
        steps = index.build(course_id, contents.documents)
        try:
            for progress in steps:
                self._drain_inbox(wait=False)
                if (
                    self._closing.is_set()
                    or self._contents[course_id] is not contents
                    or self._next_course != course_id
                ):
                    return False
                now = time.monotonic()
                if now - started_at > NICE_AFTER_S:
                    lower_thread_priority()  # other platforms rely on the encoder's thread limit
                snapshot = self._snapshots.get(course_id)
                is_text_done = progress.only_ocr_left and course_id in self._text_queue
                if is_text_done or (
                    now > next_snapshot_at and (snapshot is None or not snapshot.is_text_indexed)
                ):
                    next_snapshot_at = started_at + 2 * (now - started_at)
                    self._publish_snapshot(
                        index,
                        course_id,
                        background,
                        is_text_indexed=progress.only_ocr_left,
                        is_complete=False,
                    )
                if is_text_done:
                    del self._text_queue[course_id]
                    self._ocr_queue[course_id] = None
                if now - reported_at > PROGRESS_INTERVAL_S:
                    reported_at = now
                    self._report_progress(contents, "building", progress)
        finally:
            steps.close()
        is_complete = progress.done == progress.total
        self._publish_snapshot(index, course_id, background, is_text_indexed=True, is_complete=is_complete)
        self._report_progress(contents, "ready", progress)
        return True

    def _report_progress(self, contents: IndexCourse, state: str, progress: BuildProgress) -> None:
        self._report(IndexProgress(contents.course, contents.revision, state, *progress[:5]))

    def _publish_snapshot(
        self,
        index: IndexStore,
        course_id: int,
        background: BackgroundSet,
        *,
        is_text_indexed: bool,
        is_complete: bool,
    ) -> None:
        """Publish a snapshot and evict others as needed to stay within the memory budget."""
        course_index = index.load_course(course_id)
        documents = self._contents[course_id].documents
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
            settled = self._snapshots[course_id].settled if course_id in self._snapshots else frozenset()
        self._snapshots[course_id] = IndexedCourse(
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
            if size > MAX_SNAPSHOT_BYTES and number != course_id:
                size -= self._snapshots.pop(number).nbytes
        self._on_snapshot()
