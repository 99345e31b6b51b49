"""Who wants their work done is helped to do it: a hint, the passage that helps, the course's own example."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.tutor import Document, Judged, RelevanceReason
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor.documents import TextCache
from lms_desktop.tutor.encoder import Encoder
from lms_desktop.tutor.index import CourseIndex, Index
from lms_desktop.tutor.relevance import Judgement
from lms_desktop.tutor.steps import TaskHelp, in_its_place
from lms_desktop.tutor.tasks import Task, tasks
from tests.tutor.courses import ask

SHEET, OTHER, INTEREST, REEFS, SOLUTIONS = 1, 2, 3, 4, 5
TASKS = (
    "Task 1: Reefs (2 points)\nWhy do corals turn white?\n\n"
    "Task 2: Savings (4 points)\nLena saves 450 euros at 2% simple interest.\n"
    "- a) How much interest does she get in one year?\n- b) How much money does she have after 4 years?"
)
TEXTS = {
    SHEET: ("assignment", "Worksheet", TASKS),
    OTHER: ("assignment", "Project", "Lena saves money. How much simple interest does she get in one year?"),
    INTEREST: (
        "material",
        "Interest",
        "Simple interest is paid each year on the money that was saved first.\n\n"
        "Example: Tom saves 200 euros at 3%. One year: 0.03 × 200 = 6 euros. Five years: 5 × 6 = 30 euros.",
    ),
    REEFS: (
        "material",
        "Reefs",
        "Corals turn white when warm water makes them expel the algae that feed them.",
    ),
    SOLUTIONS: ("material", "Solutions", "Lena gets 2% simple interest: 0.02 × 450 = 9 euros in one year."),
}


@pytest.fixture(scope="module")
def course(encoder: Encoder, tmp_path_factory: pytest.TempPathFactory) -> Iterator[CourseIndex]:
    folder: Path = tmp_path_factory.mktemp("course")
    index = Index(folder / "index.db", encoder, TextCache(folder / "text"))
    for _ in index.build(1, [Document(number, *text) for number, text in TEXTS.items()]):
        pass
    yield index.course(1)
    index.close()


def assignments(course: CourseIndex) -> dict[int, tuple[Task, ...]]:
    return {
        number: tasks(each for each in course.passages if each.document == number)
        for number in (SHEET, OTHER)
    }


def help_with(course: CourseIndex, encoder: Encoder, text: str, reason: RelevanceReason) -> TaskHelp:
    judged = Judged(Verdict.ANSWERED, 900, 800, reason, None)
    asked = replace(ask(text), assignment=SHEET, solutions=(SOLUTIONS,))
    judgement = Judgement(judged, text, encoder.encode([text])[0])
    return TaskHelp(course, encoder, asked, judgement, assignments(course))


def test_each_step_says_more_and_none_more_than_staff_allow(course: CourseIndex, encoder: Encoder) -> None:
    found = help_with(course, encoder, "do task 2 for me", RelevanceReason.HINT)
    reason, (begin, where) = found.step(earlier=0, allowed=3)
    assert reason is RelevanceReason.HINT
    assert (begin.document, begin.quote) == (SHEET, "a) How much interest does she get in one year?")
    assert (where.document, where.quote) == (INTEREST, ""), "where to look, and not what stands there"
    reason, (passage,) = found.step(earlier=1, allowed=3)
    assert (reason, passage.document) == (RelevanceReason.BIGGER_HINT, INTEREST)
    assert passage.quote
    for earlier in (2, 5):
        reason, (example,) = found.step(earlier, allowed=3)
        assert reason is RelevanceReason.WORKED_EXAMPLE
        assert example.quote.startswith("Example: Tom saves 200 euros")
        assert example.quote.endswith("30 euros.")
    assert found.step(earlier=5, allowed=1) == found.step(earlier=0, allowed=3)
    assert found.step(earlier=5, allowed=2) == found.step(earlier=1, allowed=3)


def test_who_wants_all_of_it_done_begins_with_the_first_task(course: CourseIndex, encoder: Encoder) -> None:
    _, (begin, where) = help_with(course, encoder, "just do it pls", RelevanceReason.HINT).step(0, 3)
    assert begin.quote.startswith("Task 1: Reefs")
    assert where.document == REEFS


def test_where_the_course_has_no_example_the_passage_that_helps_is_given(
    course: CourseIndex, encoder: Encoder
) -> None:
    judgement = Judgement(
        Judged(Verdict.ANSWERED, 900, 800, RelevanceReason.HINT, None), "", encoder.encode(["x"])[0]
    )
    asked = replace(ask("do task 1", closed=(INTEREST,)), assignment=SHEET, solutions=(SOLUTIONS,))
    reason, (passage,) = TaskHelp(course, encoder, asked, judgement, assignments(course)).step(2, 3)
    assert (reason, passage.document) == (RelevanceReason.BIGGER_HINT, REEFS)


def test_a_task_that_is_not_understood_stands_before_the_pages_that_explain_it(
    course: CourseIndex, encoder: Encoder
) -> None:
    own, first, *_ = help_with(course, encoder, "i dont get task 2", RelevanceReason.TASK).explained()
    assert (own.document, own.page) == (SHEET, 0)
    assert own.quote.startswith("Task 2: Savings")
    assert first.document == INTEREST


def test_a_task_is_known_by_what_it_is_about(course: CourseIndex, encoder: Encoder) -> None:
    own, *_ = help_with(course, encoder, "the one where corals turn white?", RelevanceReason.TASK).explained()
    assert own.quote.startswith("Task 1: Reefs")


def test_a_question_is_judged_by_where_it_is_asked(course: CourseIndex, encoder: Encoder) -> None:
    among = assignments(course)[SHEET]
    solved = QuotedPassage(SOLUTIONS, 0, "0.02 × 450 = 9 euros", 900)
    judged = Judged(Verdict.DECLINED, 100, 500, RelevanceReason.OFF_TOPIC, solved)
    judgement = Judgement(judged, "", encoder.encode(["x"])[0])
    asked = replace(ask("i dont get task 2"), assignment=SHEET, solutions=(SOLUTIONS,))
    found = in_its_place(asked, among, judgement).judged
    assert (found.verdict, found.reason, found.nearest) == (Verdict.ANSWERED, RelevanceReason.TASK, None)
    found = in_its_place(replace(asked, text="who won the cup"), among, judgement).judged
    assert (found.verdict, found.nearest) == (Verdict.DECLINED, None), "closed solutions are never shown"
    due = judgement._replace(judged=replace(judged, reason=RelevanceReason.DUE))
    assert in_its_place(asked, among, due).judged.reason == RelevanceReason.DUE
