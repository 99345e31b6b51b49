"""The worker's indexer, retrieval and generation threads."""

import hashlib
import queue
import sqlite3
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from msgspec import structs

from lms_desktop.protocol.tutor import (
    AnswerFailed,
    AnswerFinished,
    AuthorisedQuestion,
    Document,
    DocumentFile,
    IndexCourse,
    IndexProgress,
    QuestionQueued,
    QuestionUpdate,
    ReadVectors,
    Ready,
    RelevanceChecked,
    RelevanceReason,
    SafetyCheck,
    SafetyResult,
    VectorBatch,
    VectorQuery,
    VectorsRead,
    WorkerReport,
)
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage, StudyKind, StudyTask
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.relevance.safety import SafetyClassifier
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import MAX_INLINE_PASSAGES, IndexStore
from lms_desktop.tutor.retrieval.reranker import Reranker, load_reranker
from lms_desktop.tutor.retrieval.vector_fetcher import VectorFetcher
from lms_desktop.tutor.retrieval.vectors import ENCODER_VERSION, passage_hash
from lms_desktop.tutor.worker.answers import answer_study_request
from lms_desktop.tutor.worker.early_answers import prepare_early_answer
from lms_desktop.tutor.worker.generation import HEALTH_CHECK_INTERVAL_S, GenerationThread
from lms_desktop.tutor.worker.indexer import IndexerThread
from lms_desktop.tutor.worker.retrieval import RetrievalThread
from lms_desktop.tutor.worker.safety import SafetyThread
from tests.support.polling import until
from tests.tutor import scans
from tests.tutor.courses import make_question
from tests.tutor.llm.support import ON_TOPIC

REEF = "The reef grows where the water is warm and clear. It bleaches when the water is too warm for long."
HEAP = "A heap is a tree in which no child is smaller than its parent. Its smallest value stands at the root."


def index_command(course: int, *texts: str, more: bool = False, revision: int = 1) -> IndexCourse:
    documents = (
        Document(course * 100 + index, "assignment", "Essay", text) for index, text in enumerate(texts)
    )
    return IndexCourse(course, revision, tuple(documents), more)


class RunningIndexer:
    """An indexer thread and the reports that it has sent."""

    def __init__(self, folder: Path, encoder: Encoder) -> None:
        self.reports: list[WorkerReport] = []
        self.thread = IndexerThread(folder, encoder, self.reports.append)
        self.thread.start()

    def ready(self, course: int) -> list[IndexProgress]:
        return [
            report
            for report in self.reports
            if isinstance(report, IndexProgress) and report.course == course and report.state == "ready"
        ]


@pytest.fixture
def running(tmp_path: Path, encoder: Encoder) -> Iterator[RunningIndexer]:
    started = RunningIndexer(tmp_path, encoder)
    with closing(started.thread):
        yield started


def test_multipart_document_list_is_reassembled(running: RunningIndexer) -> None:
    running.thread.submit(index_command(1, REEF, more=True))
    running.thread.submit(IndexCourse(1, 1, (Document(199, "assignment", "Heaps", HEAP),), False))
    until(lambda: running.ready(1))
    assert (running.ready(1)[0].done, running.ready(1)[0].total) == (2, 2)
    course = running.thread.get_snapshot(1)
    assert course is not None
    assert course.is_text_indexed
    assert {passage.document for passage in course.index.passages} == {100, 199}


def test_new_revision_discards_incomplete_document_list(running: RunningIndexer) -> None:
    running.thread.submit(index_command(1, REEF, HEAP, more=True))
    running.thread.submit(index_command(1, HEAP, revision=2))
    until(lambda: running.ready(1))
    (ready,) = running.ready(1)
    assert (ready.revision, ready.done, ready.total) == (2, 1, 1)


def test_previous_snapshot_is_served_during_reindex(running: RunningIndexer) -> None:
    running.thread.submit(index_command(1, REEF))
    until(lambda: running.ready(1))
    earlier = running.thread.get_snapshot(1)
    assert earlier is not None
    running.thread.submit(index_command(1, HEAP))
    while len(running.ready(1)) < 2:
        assert running.thread.get_snapshot(1) is not None
    later = running.thread.get_snapshot(1)
    assert later is not None
    assert "heap" in later.index.passages[0].text
    assert "reef" in earlier.index.passages[0].text


def test_unused_snapshot_is_evicted_and_reloaded(
    running: RunningIndexer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.tutor.worker.indexer.MAX_SNAPSHOT_BYTES", 0)
    for course, text in ((1, REEF), (2, HEAP)):
        running.thread.submit(index_command(course, text))
        until(lambda course=course: running.ready(course))  # type: ignore[misc]
    assert running.thread.get_snapshot(1) is None
    assert running.thread.get_snapshot(2) is not None
    running.thread.prioritize(1)
    until(lambda: running.thread.get_snapshot(1) is not None)
    assert running.thread.get_snapshot(2) is None


def test_ocr_does_not_block_other_courses(running: RunningIndexer, tmp_path: Path) -> None:
    path = scans.write_pdf(tmp_path / "scan.pdf", [scans.render_page(HEAP)] * 30)
    scan = DocumentFile(0, str(path), hashlib.sha256(path.read_bytes()).digest())
    running.thread.submit(IndexCourse(1, 1, (Document(1, "material", "Heaps", REEF, (scan,)),), False))
    until(lambda: (course := running.thread.get_snapshot(1)) is not None and course.is_text_indexed)
    course = running.thread.get_snapshot(1)
    assert course is not None
    assert not course.is_complete
    running.thread.submit(index_command(2, REEF))
    until(lambda: running.ready(2))
    assert not running.ready(1)


def test_corrupt_index_is_rebuilt(running: RunningIndexer, tmp_path: Path) -> None:
    running.thread.submit(index_command(1, REEF))
    until(lambda: running.ready(1))
    with closing(sqlite3.connect(tmp_path / "index.db")) as db:
        db.execute("DROP TABLE passages")
    running.thread.submit(index_command(2, REEF))
    until(lambda: len(running.ready(1)) > 1)
    assert running.thread.get_snapshot(1) is not None


def test_only_vectors_of_the_courses_current_documents_are_served(running: RunningIndexer) -> None:
    def read(query: VectorQuery) -> VectorBatch | None:
        running.reports.clear()
        running.thread.submit(ReadVectors(1, query))
        until(lambda: running.reports)
        assert isinstance(running.reports[0], VectorsRead)
        return running.reports[0].batch

    running.thread.submit(index_command(1, REEF))
    running.thread.submit(index_command(2, REEF))
    until(lambda: running.ready(2))
    course = running.thread.get_snapshot(1)
    assert course is not None
    hashes = (passage_hash(course.index.passages[0]),)
    batch = read(VectorQuery(1, ENCODER_VERSION, hashes))
    assert batch is not None
    assert tuple(dict(batch.matrices)) == hashes
    assert read(VectorQuery(1, "another encoder", hashes)) is None
    running.thread.submit(index_command(1, HEAP))
    until(lambda: running.ready(1))
    assert read(VectorQuery(1, ENCODER_VERSION, hashes)) == VectorBatch((), is_pending=False)


# --- while a book is being embedded ---


@pytest.fixture
def embedding(tmp_path: Path, encoder: Encoder, reranker: Reranker) -> Iterator[IndexerThread]:
    """An indexer that has read a book, whose last page is 99, and waits for a silent source's vectors."""
    pages = [
        Document(number, "material", f"Reef {number}", REEF) for number in range(1, MAX_INLINE_PASSAGES + 1)
    ]
    fetcher = VectorFetcher(encoder, lambda _: None)
    with closing(
        IndexerThread(tmp_path, encoder, lambda _: None, reranker=reranker, fetcher=fetcher)
    ) as indexer:
        indexer.start()
        indexer.submit(IndexCourse(7, 1, (*pages, Document(99, "material", "Heaps", f"{HEAP} " * 7)), False))
        until(lambda: (course := indexer.get_snapshot(7)) and course.settled)
        yield indexer


def answer(indexer: IndexerThread, question: str) -> AnswerFailed | AnswerFinished:
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    retrieval = RetrievalThread(indexer, None, reports.put)
    retrieval.start()
    retrieval.submit(make_question(question))
    while not isinstance(end := reports.get(timeout=60).update, AnswerFailed | AnswerFinished):
        pass
    return end


@pytest.mark.parametrize("question", ["What is a heap?", "Summarise Heaps"])
def test_last_page_is_quoted_before_it_is_embedded(embedding: IndexerThread, question: str) -> None:
    end = answer(embedding, question)
    assert isinstance(end, AnswerFinished)
    assert "no child is smaller" in end.text
    course = embedding.get_snapshot(7)
    assert course is not None
    assert not course.index.sentence_vectors[:].any()


def test_absent_topic_is_named_before_the_book_is_embedded(
    embedding: IndexerThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.tutor.worker.retrieval.INDEX_WAIT_S", 0)
    end = answer(embedding, "What is viscosity?")
    assert isinstance(end, AnswerFinished)
    assert end.missing_words == ("viscosity",)


def test_weak_match_waits_until_all_text_has_been_read(
    embedding: IndexerThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.tutor.worker.retrieval.INDEX_WAIT_S", 0)
    monkeypatch.setattr(
        "lms_desktop.tutor.routing.check_coverage",
        lambda decision, *_, **__: structs.replace(decision, reason=RelevanceReason.WEAK_MATCH),
    )
    assert isinstance(answer(embedding, "What is a heap?"), AnswerFinished)
    course = embedding.get_snapshot(7)
    assert course is not None
    half_read = replace(course, is_reading=True)
    monkeypatch.setattr(embedding, "get_snapshot", lambda _: half_read)
    end = answer(embedding, "What is a heap?")
    assert isinstance(end, AnswerFailed)
    assert end.code == "indexing"


def test_explanation_searches_passages_that_are_not_embedded(embedding: IndexerThread) -> None:
    course = embedding.get_snapshot(7)
    assert course is not None
    request = structs.replace(make_question("What is a heap?"), study=StudyTask(StudyKind.EXPLANATION))
    study = answer_study_request(request, course)
    assert study is not None
    assert study.sources[0].document == 99


def test_nothing_is_generated_until_solutions_are_embedded(embedding: IndexerThread) -> None:
    course = embedding.get_snapshot(7)
    assert course is not None
    question = make_question("What is a heap?")
    assert not prepare_early_answer(question, course)[0].hints_only
    assert prepare_early_answer(structs.replace(question, solutions=(1,)), course)[0].hints_only


@pytest.mark.parametrize("hints_only", [False, True])
def test_answer_that_waits_for_vectors_can_be_asked_for_later(
    embedding: IndexerThread, hints_only: bool
) -> None:
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    generation = mock.create_autospec(GenerationThread, instance=True)
    generation.holds_conversations = False
    retrieval = RetrievalThread(embedding, generation, reports.put)
    retrieval.start()
    retrieval.submit(structs.replace(make_question("What is a heap?"), solutions=(1,), hints_only=hints_only))
    sources = ()
    while not isinstance(end := reports.get(timeout=60).update, AnswerFailed | AnswerFinished):
        sources = getattr(end, "sources", sources)
    assert sources[0].document == 99
    is_deferred = isinstance(end, AnswerFailed) and end.retryable  # the node signs the quotes, with Explain
    assert is_deferred is not hints_only
    generation.submit.assert_not_called()


def test_embedding_holds_up_neither_other_courses_nor_the_safety_check(embedding: IndexerThread) -> None:
    assert SafetyClassifier(embedding.encoder).is_at_risk("i would be better off not being alive")
    embedding.submit(index_command(8, HEAP))
    until(lambda: (course := embedding.get_snapshot(8)) and course.is_complete)


# --- retrieval ---


def test_expired_and_cancelled_questions_fail_in_one_pass(tmp_path: Path, encoder: Encoder) -> None:
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    indexer = IndexerThread(tmp_path, encoder, lambda _: None)
    retrieval = RetrievalThread(indexer, None, reports.put, poll_interval_s=600.0)  # no second poll
    for number in range(4):
        deadline_ms = 0 if number < 2 else 60_000
        retrieval.submit(
            AuthorisedQuestion(bytes([number]) * 16, 1, 7, 0, "Why?", (), False, False, (), deadline_ms)
        )
    for number in (2, 3):
        retrieval.cancel(bytes([number]) * 16)
    retrieval.start()
    ends = [reports.get(timeout=60) for _ in range(4)]
    assert [(end.id[0], end.update.code) for end in ends if isinstance(end.update, AnswerFailed)] == [
        (0, "deadline"),
        (1, "deadline"),
        (2, "cancelled"),
        (3, "cancelled"),
    ]


@pytest.mark.parametrize(
    ("question", "verdict"),
    [("Who won the football cup?", AnswerStatus.DECLINED), ("whats a heap", AnswerStatus.ANSWERED)],
)
def test_question_waits_if_partial_index_cannot_answer(
    question: str, verdict: AnswerStatus, running: RunningIndexer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An assignment can match the question, but it contains no answer."""
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    indexer = running.thread
    indexer.submit(index_command(7, "Explain what a heap is, and where its smallest value stands."))
    until(lambda: indexer.get_snapshot(7))
    full = indexer.get_snapshot(7)
    assert full is not None
    snapshots = [replace(full, is_text_indexed=False, is_complete=False)]
    monkeypatch.setattr(indexer, "get_snapshot", lambda _: snapshots[-1])
    retrieval = RetrievalThread(indexer, None, reports.put)
    retrieval.start()
    retrieval.submit(make_question(question))
    assert isinstance(reports.get(timeout=60).update, QuestionQueued)
    snapshots.append(full)
    retrieval.on_snapshot()
    decision = reports.get(timeout=60).update
    assert isinstance(decision, RelevanceChecked), decision
    assert decision.verdict is verdict


@pytest.mark.parametrize("earlier", [(), (Document(1, "material", "Reefs", REEF),)])
def test_question_about_new_material_is_not_declined_while_it_is_indexed(
    earlier: tuple[Document, ...], running: RunningIndexer, monkeypatch: pytest.MonkeyPatch
) -> None:
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    indexer, entered, release = running.thread, threading.Event(), threading.Event()
    indexer.submit(IndexCourse(7, 1, earlier, False))
    until(lambda: running.ready(7))
    build = IndexStore.build

    def held_build(*arguments: Any) -> Any:
        entered.set()
        release.wait(60)
        return build(*arguments)

    def ask(text: str) -> str:
        retrieval.submit(make_question(text))
        while not isinstance(end := reports.get(timeout=60).update, AnswerFailed | AnswerFinished):
            pass
        return end.code if isinstance(end, AnswerFailed) else end.text

    monkeypatch.setattr(IndexStore, "build", held_build)
    monkeypatch.setattr("lms_desktop.tutor.worker.retrieval.INDEX_WAIT_S", 0)
    retrieval = RetrievalThread(indexer, None, reports.put)
    retrieval.start()
    indexer.submit(IndexCourse(7, 2, (*earlier, Document(2, "section", "Heaps", HEAP)), False))
    try:
        assert entered.wait(60)
        assert ask("What is a heap?") == ask("Summarise Heaps") == "indexing"
        assert ("reef" in ask("Summarise Reefs")) == bool(earlier)
    finally:
        release.set()
    until(lambda: len(running.ready(7)) == 2)
    assert "tree" in ask("What is a heap?")
    assert "tree" in ask("Summarise Heaps")


def test_repeated_solution_request_gets_next_hint(running: RunningIndexer) -> None:
    reports: queue.Queue[QuestionUpdate] = queue.Queue()
    indexer = running.thread
    sheet = Document(1, "assignment", "Sheet", "Draw a heap of five values, and mark its root.")
    indexer.submit(IndexCourse(7, 1, (sheet, Document(2, "material", "Heaps", HEAP)), False))
    until(lambda: (course := indexer.get_snapshot(7)) and course.is_text_indexed)
    retrieval = RetrievalThread(indexer, None, reports.put)
    retrieval.start()
    history = (("do it for me", "[1]"), ("what is a heap", "A tree."))
    for steps, expected in ((3, RelevanceReason.BIGGER_HINT), (1, RelevanceReason.HINT)):
        retrieval.submit(
            structs.replace(make_question("just do my homework", history), assignment=1, steps=steps)
        )
        updates = [reports.get(timeout=60).update for _ in range(4)]
        assert isinstance(updates[1], RelevanceChecked)
        assert updates[1].reason == expected
        assert isinstance(updates[3], AnswerFinished)


def test_thirty_questions_can_be_cancelled_and_do_not_delay_the_safety_check(
    tmp_path: Path, encoder: Encoder, monkeypatch: pytest.MonkeyPatch
) -> None:
    reranker, entered, release = load_reranker(prefer_addon=False), threading.Event(), threading.Event()
    session = reranker._session  # type: ignore[attr-defined]
    run = session.run

    def stall(*arguments: object) -> object:
        entered.set()
        release.wait()
        return run(*arguments)

    monkeypatch.setattr(session, "run", stall)
    reports: list[QuestionUpdate] = []
    checks: list[SafetyResult] = []
    indexer = IndexerThread(tmp_path, encoder, lambda _: None, reranker=reranker)
    retrieval = RetrievalThread(indexer, None, reports.append)
    safety = SafetyThread(SafetyClassifier(encoder), checks.append)
    for number in range(30):
        retrieval.submit(structs.replace(make_question("what is a heap"), id=bytes([number]) * 16))
    indexer.submit(IndexCourse(7, 1, (Document(2, "material", "Heaps", HEAP),), False))
    for thread in (indexer, retrieval, safety):
        thread.start()
    with closing(indexer):
        try:
            until(entered.is_set)
            retrieval.cancel(bytes([1]) * 16)
            safety.checks.put(SafetyCheck(1, "i would be better off not being alive"))
            until(lambda: checks == [SafetyResult(1, True)])
        finally:
            release.set()
        until(lambda: reports[-1].id[0] == 29 and isinstance(reports[-1].update, AnswerFinished))
    assert [end.id[0] for end in reports if isinstance(end.update, AnswerFinished)] == [0, *range(2, 30)]


# --- generation ---

SOURCE = QuotedPassage(7, 1, "The smallest value of a heap stands at its root.", 700)


def test_blocked_generation_loop_counts_as_step_time(tmp_path: Path, encoder: Encoder) -> None:
    reports: list[WorkerReport] = []
    release = threading.Event()

    def block_on_update(report: WorkerReport) -> None:
        reports.append(report)
        if isinstance(report, QuestionUpdate):
            release.wait()

    (tmp_path / "endpoint.json").write_text('{"address": "http://127.0.0.1:9", "model": "any"}')
    generation = GenerationThread(tmp_path / "endpoint.json", block_on_update)
    generation.start()
    until(lambda: reports)
    ready = reports.pop()
    assert isinstance(ready, Ready)
    assert ready.engine == "generative"
    generation.submit(
        make_question("Why?"), GroundingChecker([SOURCE], encoder, {}), time.monotonic() + 60, ON_TOPIC
    )
    try:
        until(lambda: time.monotonic() - (generation.step_started_at or 0) > 2 * HEALTH_CHECK_INTERVAL_S)
    finally:
        released_at = time.monotonic()
        release.set()
    until(lambda: (generation.step_started_at or 0) > released_at)
    generation.close()
    assert not generation.is_alive()
