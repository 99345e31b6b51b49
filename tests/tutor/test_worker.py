"""The worker's threads: what is read and handed out when, what is asked and ends early, what is stuck."""

import hashlib
import queue
import sqlite3
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec.structs import replace as replaced

from lms_desktop.protocol.tutor import (
    Accepted,
    AskUpdate,
    Document,
    DocumentFile,
    Failed,
    Finished,
    Indexed,
    Judged,
    Open,
    PermittedAsk,
    Ready,
    RelevanceReason,
    Report,
)
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor import worker
from lms_desktop.tutor.encoder import Encoder
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.relevance import Classifier, Judgement
from lms_desktop.tutor.worker import Asker, Indexer, Writer
from tests.tutor import scans
from tests.tutor.courses import ask
from tests.tutor.test_generation import gpt2, hub_tokenizer, made

REEF = "The reef grows where the water is warm and clear. It bleaches when the water is too warm for long."
HEAP = "A heap is a tree in which no child is smaller than its parent. Its smallest value stands at the root."


def told(course: int, *texts: str, more: bool = False, edition: int = 1) -> Open:
    documents = (
        Document(course * 100 + place, "assignment", "Essay", text) for place, text in enumerate(texts)
    )
    return Open(course, edition, tuple(documents), more)


def until(condition: Callable[[], object], seconds: float = 90.0) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true in time"
        time.sleep(0.005)


class Reader:
    """A running thread, and what it told."""

    def __init__(self, folder: Path, encoder: Encoder) -> None:
        self.reports: list[Report] = []
        self.thread = Indexer(folder, encoder, self.reports.append)
        self.thread.start()

    def ready(self, course: int) -> list[Indexed]:
        return [
            each
            for each in self.reports
            if isinstance(each, Indexed) and each.course == course and each.state == "ready"
        ]


@pytest.fixture
def reader(tmp_path: Path, encoder: Encoder) -> Iterator[Reader]:
    started = Reader(tmp_path, encoder)
    with closing(started.thread):
        yield started


def test_a_course_comes_in_parts_and_is_read_whole(reader: Reader) -> None:
    reader.thread.open(told(1, REEF, more=True))
    reader.thread.open(Open(1, 1, (Document(199, "assignment", "Heaps", HEAP),), False))
    until(lambda: reader.ready(1))
    assert (reader.ready(1)[0].done, reader.ready(1)[0].total) == (2, 2)
    course = reader.thread.course(1)
    assert course is not None
    assert course.whole
    assert {passage.document for passage in course.index.passages} == {100, 199}


def test_what_came_of_a_course_without_its_rest_is_void_when_it_is_told_anew(reader: Reader) -> None:
    reader.thread.open(told(1, REEF, HEAP, more=True))
    reader.thread.open(told(1, HEAP, edition=2))
    until(lambda: reader.ready(1))
    (ready,) = reader.ready(1)
    assert (ready.edition, ready.done, ready.total) == (2, 1, 1)


def test_a_changed_course_is_answered_from_its_earlier_state_until_it_is_read(reader: Reader) -> None:
    reader.thread.open(told(1, REEF))
    until(lambda: reader.ready(1))
    earlier = reader.thread.course(1)
    assert earlier is not None
    reader.thread.open(told(1, HEAP))
    while len(reader.ready(1)) < 2:
        assert reader.thread.course(1) is not None
    later = reader.thread.course(1)
    assert later is not None
    assert "heap" in later.index.passages[0].text
    assert "reef" in earlier.index.passages[0].text


def test_courses_that_nobody_asks_about_leave_the_memory_and_come_back(
    reader: Reader, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(worker, "MEMORY", 0)
    for course, text in ((1, REEF), (2, HEAP)):
        reader.thread.open(told(course, text))
        until(lambda course=course: reader.ready(course))  # type: ignore[misc]
    assert reader.thread.course(1) is None
    assert reader.thread.course(2) is not None
    reader.thread.hurry(1)
    until(lambda: reader.thread.course(1) is not None)
    assert reader.thread.course(2) is None


def test_a_long_scan_holds_no_other_course_up(reader: Reader, tmp_path: Path) -> None:
    path = scans.scan(tmp_path / "scan.pdf", [scans.page(HEAP)] * 30)
    scan = DocumentFile(0, str(path), hashlib.sha256(path.read_bytes()).digest())
    reader.thread.open(Open(1, 1, (Document(1, "material", "Heaps", REEF, (scan,)),), False))
    until(lambda: (course := reader.thread.course(1)) is not None and course.whole)
    course = reader.thread.course(1)
    assert course is not None
    assert not course.complete
    reader.thread.open(told(2, REEF))
    until(lambda: reader.ready(2))
    assert not reader.ready(1)


def test_a_damaged_index_is_read_anew(reader: Reader, tmp_path: Path) -> None:
    reader.thread.open(told(1, REEF))
    until(lambda: reader.ready(1))
    with closing(sqlite3.connect(tmp_path / "index.db")) as db:
        db.execute("DROP TABLE passages")
    reader.thread.open(told(2, REEF))
    until(lambda: len(reader.ready(1)) > 1)
    assert reader.thread.course(1) is not None


# --- judging ---


def test_all_that_have_ended_are_told_so_at_once(tmp_path: Path, encoder: Encoder) -> None:
    reports: queue.Queue[AskUpdate] = queue.Queue()
    indexer = Indexer(tmp_path, encoder, lambda _: None)
    asker = Asker(indexer, None, reports.put, poll_interval_s=600.0)  # no second poll
    for number in range(4):
        deadline_ms = 0 if number < 2 else 60_000
        asker.ask(PermittedAsk(bytes([number]) * 16, 1, 7, 0, "Why?", (), False, False, (), deadline_ms))
    for number in (2, 3):
        asker.cancel(bytes([number]) * 16)
    asker.start()
    ends = [reports.get(timeout=60) for _ in range(4)]
    assert [(end.id[0], end.update.code) for end in ends if isinstance(end.update, Failed)] == [
        (0, "deadline"),
        (1, "deadline"),
        (2, "cancelled"),
        (3, "cancelled"),
    ]


@pytest.mark.parametrize(
    ("question", "verdict"),
    [("Who won the football cup?", Verdict.DECLINED), ("whats a heap", Verdict.ANSWERED)],
)
def test_what_the_part_that_was_read_does_not_answer_waits_for_the_rest(
    question: str, verdict: Verdict, reader: Reader, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An assignment is near what it is about, but it only asks."""
    reports: queue.Queue[AskUpdate] = queue.Queue()
    indexer = reader.thread
    indexer.open(told(7, "Explain what a heap is, and where its smallest value stands."))
    until(lambda: indexer.course(7))
    whole = indexer.course(7)
    assert whole is not None
    read = [replace(whole, whole=False, complete=False)]
    monkeypatch.setattr(indexer, "course", lambda _: read[-1])
    asker = Asker(indexer, None, reports.put)
    asker.start()
    asker.ask(ask(question))
    assert isinstance(reports.get(timeout=60).update, Accepted)
    read.append(whole)
    asker.index_changed()
    judged = reports.get(timeout=60).update
    assert isinstance(judged, Judged), judged
    assert judged.verdict is verdict


def test_who_asks_again_to_have_it_done_gets_the_next_step(
    reader: Reader, encoder: Encoder, monkeypatch: pytest.MonkeyPatch
) -> None:
    def judged(questions: Sequence[tuple[Classifier, PermittedAsk]]) -> list[Judgement]:
        reasons = [RelevanceReason.HINT if "do it" in each.text else "on_topic" for _, each in questions]
        vector = encoder.encode(["do it"])[0]
        return [Judgement(Judged(Verdict.ANSWERED, 9, 8, reason, None), "", vector) for reason in reasons]

    monkeypatch.setattr(worker, "judge", judged)
    reports: queue.Queue[AskUpdate] = queue.Queue()
    indexer = reader.thread
    indexer.open(
        Open(7, 1, (Document(1, "assignment", "Sheet", HEAP), Document(2, "material", "Heaps", HEAP)), False)
    )
    until(lambda: (course := indexer.course(7)) and course.whole)
    asker = Asker(indexer, None, reports.put)
    asker.start()
    history = (("do it", "[1]"), ("what is a heap", "A tree."))
    for steps, expected in ((3, RelevanceReason.BIGGER_HINT), (1, RelevanceReason.HINT)):
        asker.ask(replaced(ask("just do it", history), assignment=1, steps=steps))
        updates = [reports.get(timeout=60).update for _ in range(4)]
        assert isinstance(updates[1], Judged)
        assert updates[1].reason == expected
        assert isinstance(updates[3], Finished)


# --- writing ---

SLOW = (
    "{% for i in range(20000) %}{% for j in range(1500) %}{% endfor %}{% endfor %}{{ messages[0].content }}"
)
SOURCE = QuotedPassage(7, 1, "The smallest value of a heap stands at its root.", 700)


@pytest.mark.llm
def test_a_prompt_that_takes_long_counts_as_a_step(tmp_path: Path, encoder: Encoder) -> None:
    made(gpt2).save_pretrained(tmp_path)
    hub_tokenizer(SLOW).save_pretrained(tmp_path)
    reports: list[Report] = []
    writer = Writer(tmp_path, reports.append)
    writer.start()
    until(lambda: reports)
    ready = reports.pop()
    assert isinstance(ready, Ready)
    assert ready.engine == "generative"
    assert writer.step_began is None
    writer.write(ask("Why?"), Evidence([SOURCE], encoder, {}), time.monotonic() + 60)

    def stuck() -> bool:
        began = writer.step_began
        return began is not None and time.monotonic() - began > 0.2

    until(lambda: stuck() and not reports)
    until(lambda: reports)
    writer.cancel(bytes(16))
    until(lambda: isinstance(reports[-1], AskUpdate) and isinstance(reports[-1].update, Failed))
    until(lambda: writer.step_began is None)
