"""Task explanations and progressive hints."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.tutor import Document, RelevanceChecked, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.relevance.classifier import Classification
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import CourseIndex, IndexStore
from lms_desktop.tutor.task_hints import TaskHelp, apply_assignment_context, identify_task
from tests.tutor.courses import make_question
from tests.tutor.worksheets import INTEREST, REEFS, SHEET, SOLUTIONS, TEXTS, assignments


@pytest.fixture(scope="module")
def course(encoder: Encoder, tmp_path_factory: pytest.TempPathFactory) -> Iterator[CourseIndex]:
    folder: Path = tmp_path_factory.mktemp("course")
    index = IndexStore(folder / "index.db", encoder, TextCache(folder / "text"))
    for _ in index.build(1, [Document(number, *text) for number, text in TEXTS.items()]):
        pass
    yield index.load_course(1)
    index.close()


def help_with(course: CourseIndex, encoder: Encoder, text: str, reason: RelevanceReason) -> TaskHelp:
    decision = RelevanceChecked(AnswerStatus.ANSWERED, 900, 800, reason, None)
    request = replace(make_question(text), assignment=SHEET, solutions=(SOLUTIONS,))
    classification = Classification(decision, text, encoder.encode([text])[0])
    task = identify_task(course, text, classification.vector, assignments(course)[SHEET])
    return TaskHelp(course, encoder, request, classification, assignments(course), task)


def test_hints_escalate_up_to_allowed_level(course: CourseIndex, encoder: Encoder) -> None:
    task_help = help_with(course, encoder, "do task 2 for me", RelevanceReason.HINT)
    reason, (start, reference) = task_help.next_hint(hints_given=0, max_level=3)
    assert reason is RelevanceReason.HINT
    assert (start.document, start.quote) == (SHEET, "a) How much interest does she get in one year?")
    assert (reference.document, reference.quote) == (INTEREST, ""), (
        "the first hint cites a page without quoting it"
    )
    assert reference.emphasis is None
    reason, (passage,) = task_help.next_hint(hints_given=1, max_level=3)
    assert (reason, passage.document) == (RelevanceReason.BIGGER_HINT, INTEREST)
    assert passage.quote
    for hints_given in (2, 5):
        reason, (example,) = task_help.next_hint(hints_given, max_level=3)
        assert reason is RelevanceReason.WORKED_EXAMPLE
        assert example.quote.startswith("Example: Tom saves 200 euros")
        assert example.quote.endswith("30 euros.")
    assert task_help.next_hint(hints_given=5, max_level=1) == task_help.next_hint(hints_given=0, max_level=3)
    assert task_help.next_hint(hints_given=5, max_level=2) == task_help.next_hint(hints_given=1, max_level=3)


def test_request_for_whole_solution_starts_with_first_task(course: CourseIndex, encoder: Encoder) -> None:
    _, (start, reference) = help_with(course, encoder, "just do it pls", RelevanceReason.HINT).next_hint(0, 3)
    assert start.quote.startswith("Task 1: Reefs")
    assert reference.document == REEFS


def test_falls_back_to_passage_without_worked_example(course: CourseIndex, encoder: Encoder) -> None:
    classification = Classification(
        RelevanceChecked(AnswerStatus.ANSWERED, 900, 800, RelevanceReason.HINT, None),
        "",
        encoder.encode(["x"])[0],
    )
    request = replace(
        make_question("do task 1", closed=(INTEREST,)), assignment=SHEET, solutions=(SOLUTIONS,)
    )
    tasks = assignments(course)
    reason, (passage,) = TaskHelp(course, encoder, request, classification, tasks, tasks[SHEET][0]).next_hint(
        2, 3
    )
    assert (reason, passage.document) == (RelevanceReason.BIGGER_HINT, REEFS)


def test_explanation_quotes_task_before_passages(course: CourseIndex, encoder: Encoder) -> None:
    task_quote, first, *_ = help_with(course, encoder, "i dont get task 2", RelevanceReason.TASK).explain()
    assert (task_quote.document, task_quote.page) == (SHEET, 0)
    assert task_quote.quote.startswith("Task 2: Savings")
    assert first.document == INTEREST


def test_task_is_matched_by_description(course: CourseIndex, encoder: Encoder) -> None:
    task_quote, *_ = help_with(
        course, encoder, "the one where corals turn white?", RelevanceReason.TASK
    ).explain()
    assert task_quote.quote.startswith("Task 1: Reefs")


def test_assignment_context_overrides_off_topic_verdict(course: CourseIndex, encoder: Encoder) -> None:
    sheet_tasks = assignments(course)[SHEET]
    solved = QuotedPassage(SOLUTIONS, 0, "0.02 × 450 = 9 euros", 900)
    decision = RelevanceChecked(AnswerStatus.DECLINED, 100, 500, RelevanceReason.OFF_TOPIC, solved)
    classification = Classification(decision, "", encoder.encode(["x"])[0])
    request = replace(make_question("i dont get task 2"), assignment=SHEET, solutions=(SOLUTIONS,))
    adjusted = apply_assignment_context(request, sheet_tasks, classification).decision
    assert (adjusted.verdict, adjusted.reason, adjusted.nearest) == (
        AnswerStatus.ANSWERED,
        RelevanceReason.TASK,
        None,
    )
    adjusted = apply_assignment_context(
        replace(request, text="who won the cup"), sheet_tasks, classification
    ).decision
    assert (adjusted.verdict, adjusted.nearest) == (AnswerStatus.DECLINED, None), (
        "closed solutions are never shown"
    )
    due = classification._replace(decision=replace(decision, reason=RelevanceReason.DUE))
    assert apply_assignment_context(request, sheet_tasks, due).decision.reason == RelevanceReason.DUE
