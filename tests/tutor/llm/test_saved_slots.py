"""Reading a course ahead, with llama.cpp and a tiny model."""

import shutil
import struct
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.protocol.tutor import Document, HostUsage, IndexCourse
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.llm.saved_slots import SavedSlots, digest
from lms_desktop.tutor.standalone import Trial, load_trial_course
from lms_desktop.tutor.worker import read_ahead
from lms_desktop.tutor.worker.read_ahead import ReadAhead, UsageMonitor
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.tutor.llm.support import ANSWER, TEXT
from tests.tutor.scripted_gguf import write_scripted_gguf

COURSE = 1
HEAP = "A heap is a tree in which no child is smaller than its parent. The smallest value stands at the root."
WAIT_S = 120.0


class Host:
    """A tutor that reads ahead unless `is_in_use`."""

    def __init__(self, folder: Path) -> None:
        self.is_in_use = True
        self.polls = 0
        self.saved = SavedSlots(folder / "slots")
        self.read_ahead = ReadAhead(self.saved, self._is_in_use)
        self.read_ahead.usage = HostUsage(False, (COURSE,))
        (folder / "course").mkdir()
        (folder / "course" / "Heaps.txt").write_text(HEAP, "utf-8")
        (folder / "course" / "Reefs.txt").write_text(TEXT, "utf-8")
        (folder / "course" / "assignment.txt").write_text("Draw a map of the school garden.", "utf-8")
        self.course = load_trial_course(folder / "course")
        self.trial = Trial(
            self.course, folder, write_scripted_gguf(folder / "reciter", ANSWER), self.read_ahead
        )

    def _is_in_use(self) -> bool:
        self.polls += 1
        return self.is_in_use

    def files(self) -> set[Path]:
        return set(self.saved.folder.glob("*.*.*.*"))

    def answer(self) -> str:
        """Ask about reefs, after another passage has replaced that one in llama.cpp's slot."""
        self.trial.ask(TrialQuestion("What is a heap?"))
        return self.trial.ask(TrialQuestion("Why does the reef bleach? ~~~")).answer

    async def read_everything(self) -> None:
        self.is_in_use = False
        await eventually(lambda: len(self.files()) == 2, timeout_s=WAIT_S)
        self.is_in_use = True


@pytest.fixture
def host(tmp_path: Path, search_models: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    monkeypatch.setattr(read_ahead, "POLL_INTERVAL_S", 0.01)
    monkeypatch.setattr(read_ahead, "QUIET_S", 0.0)
    host = Host(tmp_path)
    with closing(host.trial):
        host.trial.build_index(lambda _done, _total: None)
        yield host


@pytest.mark.llm
@async_test
async def test_an_idle_host_reads_ahead_and_forgets_a_withdrawn_page(host: Host) -> None:
    await eventually(lambda: host.polls > 5)
    assert not host.files()
    await host.read_everything()
    assert host.answer() == ANSWER
    assert host.saved.hits

    before = host.files()
    assignment, heaps, _reefs = host.course.documents
    host.trial._indexer.submit(IndexCourse(COURSE, 2, (assignment, heaps), more=False))
    await eventually(lambda: len(host.files()) == 1, timeout_s=WAIT_S)
    assert host.files() < before


@pytest.mark.llm
def test_a_question_saves_its_passage_without_its_words_and_replaces_a_damaged_file(host: Host) -> None:
    assert host.answer() == ANSWER
    contents = {path: path.read_bytes() for path in host.files()}
    assert len(contents) == 2
    tilde, tree = (struct.pack("<i", ord(char) - ord("!")) for char in "~T")  # the tiny model's tokens
    for path, content in contents.items():
        assert tree in content
        assert tilde * 3 not in content
        path.write_bytes(content[:-9] + b"\xff" * 9)

    assert host.answer() == ANSWER
    assert host.saved.hits == 0
    assert {path.read_bytes() for path in host.files()} == set(contents.values())


@pytest.mark.llm
def test_answers_need_no_disk(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda _path: SimpleNamespace(free=0))
        assert (host.answer(), host.files()) == (ANSWER, set())
    for slot in range(4):
        (host.saved.folder / f"{slot}.part").mkdir()  # so that llama.cpp cannot write
    assert (host.answer(), host.files()) == (ANSWER, set())


def quote(page: int) -> QuotedPassage:
    return QuotedPassage(5, page, f"Page {page}.", 0)


def save(saved: SavedSlots, page: int, *, is_asked: bool = False) -> None:
    (saved.folder / "0.part").write_bytes(bytes(100))
    saved.add(quote(page), "0.part", is_asked=is_asked)


@pytest.fixture
def saved(tmp_path: Path) -> SavedSlots:
    """Room for two files."""
    saved = SavedSlots(tmp_path / "slots", max_bytes=250)
    assert saved.open("model")
    saved.set_pages(COURSE, {(5, 0, page): str(page) for page in range(1, 5)})
    return saved


def pages_in(saved: SavedSlots) -> list[int]:
    """Return the pages that a new worker would find."""
    return [page for page in range(1, 6) if SavedSlots(saved.folder).has(quote(page))]


def test_the_disk_limit_keeps_what_was_asked_about(saved: SavedSlots) -> None:
    save(saved, 1, is_asked=True)
    save(saved, 2)
    save(saved, 3)
    assert pages_in(saved) == [1, 2]
    assert not saved.make_room(quote(3), preferred={digest(quote(2).quote)})
    assert saved.make_room(quote(3), preferred=())
    assert pages_in(saved) == [1]


def test_slots_go_with_their_page_their_course_or_their_model(saved: SavedSlots) -> None:
    for page in (5, 1, 2):
        save(saved, page)
    saved.set_pages(COURSE, {(5, 0, 1): "1", (5, 0, 2): "edited"})
    assert pages_in(saved) == [1]
    saved.keep_courses({COURSE + 1})
    assert pages_in(saved) == []
    saved.set_pages(COURSE, {(5, 0, 1): "1"})
    save(saved, 1)
    saved.open("another model")
    assert [path.name for path in saved.folder.iterdir()] == ["model"]


def test_courses_take_turns_and_pages_that_were_asked_about_come_first(saved: SavedSlots) -> None:
    planner = ReadAhead(saved, lambda: False)
    planner.usage = HostUsage(False, (2, 1))
    kinds = {1: {11: "material", 10: "material", 12: "class_answer"}, 2: {21: "assignment", 20: "material"}}
    for course, own in kinds.items():
        passages = [
            passage for number in sorted(own) for passage in chunk_page(number, 1, f"{HEAP} {number}.")
        ]
        planner.set_course(course, [Document(number, kind, "", "") for number, kind in own.items()], passages)
    assert [source.document for source in planner.plan()] == [20, 11, 10]
    planner.note_question([QuotedPassage(10, 1, "", 0)])
    assert [source.document for source in planner.plan()] == [10, 20, 11]


@pytest.mark.parametrize(
    ("cpu_s", "users", "is_plugged", "is_in_use"),
    [(0, [], True, False), (9, [], True, True), (0, ["mia"], True, True), (0, [], False, True)],
)
def test_a_busy_signed_in_or_unplugged_computer_is_in_use(
    monkeypatch: pytest.MonkeyPatch, cpu_s: int, users: list[str], is_plugged: bool, is_in_use: bool
) -> None:
    times = SimpleNamespace(user=0.0, system=0.0)
    clock = SimpleNamespace(monotonic=lambda: 0.0)
    monkeypatch.setattr(read_ahead, "time", clock)
    monkeypatch.setattr("psutil.cpu_times", lambda: times)
    monkeypatch.setattr("psutil.users", lambda: users)
    monkeypatch.setattr("psutil.sensors_battery", lambda: SimpleNamespace(power_plugged=is_plugged))
    monitor = UsageMonitor()
    times.user += cpu_s
    clock.monotonic = lambda: 10.0
    assert monitor.is_in_use() == is_in_use
