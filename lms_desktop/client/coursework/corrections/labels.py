"""Describes how a part differs between two copies."""

from collections.abc import Callable
from itertools import takewhile
from operator import eq
from typing import Any, Final

from lms_desktop.assessment.rubrics import Criterion
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.courses.file_requirements import format_requirements
from lms_desktop.client.coursework.corrections.parts import CopyState, ItemPart
from lms_desktop.client.formatting import format_size
from lms_desktop.client.grading.points import format_grading, format_points
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.assignments import Assignment, SubmissionType, TopicMode
from lms_desktop.school.courses.materials import FileSet

EXCERPT_CHARS: Final = 160
_CONTEXT_CHARS: Final = 40
_SUBMISSION_TYPES: Final = {
    SubmissionType.FILES: N_("Files"),
    SubmissionType.TEXT: N_("A typed answer"),
    SubmissionType.TEXT_AND_FILES: N_("A typed answer and files"),
    SubmissionType.NONE: N_("Nothing to submit"),
    SubmissionType.DISCUSSION: N_("Posts"),
    SubmissionType.PAPER: N_("On paper"),
}
_TOPIC_MODES: Final = {
    TopicMode.OPEN: N_("Open to the class"),
    TopicMode.APPROVE_FIRST: N_("Approve first"),
    TopicMode.HIDDEN_UNTIL_REVEALED: N_("Hidden until revealed"),
}


def describe_difference(part: ItemPart, first: CopyState, second: CopyState) -> tuple[str, str]:
    """Return an excerpt of the part in each item, from just before their first difference."""
    texts = [" ".join(_describe(part, state).split()) for state in (first, second)]
    shared = sum(takewhile(bool, map(eq, *texts)))
    start = texts[0].rfind(" ", 0, max(0, shared - _CONTEXT_CHARS)) + 1

    def excerpt(text: str) -> str:
        end = start + EXCERPT_CHARS
        return "".join(("... " if start else "", text[start:end], " ..." if len(text) > end else ""))

    return excerpt(texts[0]) or _("None"), excerpt(texts[1]) or _("None")


def _describe(part: ItemPart, state: CopyState) -> str:
    value = state.values[part.fields[0]]
    match part:
        case ItemPart.GRADING:
            return _describe_grading(state)
        case ItemPart.SUBMISSION:
            return _describe_submission(state)
        case ItemPart.QUIZ_MODE:
            return _describe_quiz_mode(state)
    if isinstance(value, bool):
        return _("Yes") if value else _("No")
    return _FORMATTERS.get(part, str)(value)


def _describe_quiz_mode(state: CopyState) -> str:
    if state.values["is_on_paper"]:
        return _("On paper")
    if state.values["practice"]:
        return _("Practice")
    return _("Exam") if state.values["exam_mode"] else _("Quiz")


def _describe_grading(state: CopyState) -> str:
    assert isinstance(state.content, Assignment)
    is_sum = state.work is not None and state.work.is_quiz and not state.values["points"]
    return _("Sum of the questions") if is_sum else format_grading(state.content)


def _describe_files(files: FileSet | None) -> str:
    return ", ".join(f"{file.name} ({format_size(file.size)})" for file in files.files) if files else ""


def _describe_submission(state: CopyState) -> str:
    chosen, required, _is_exclusive, max_bytes = (state.values[name] for name in ItemPart.SUBMISSION.fields)
    details = (format_requirements(required), format_size(max_bytes)) if chosen.kind.takes_files else ()
    return ", ".join(filter(None, (_(_SUBMISSION_TYPES[chosen]), *details)))


def _describe_criterion(criterion: Criterion) -> str:
    items = (f"{item.text} ({format_points(item.points)})" for item in criterion.items)
    return ", ".join((f"{criterion.title} ({format_points(criterion.points)})", *items))


_FORMATTERS: Final[dict[ItemPart, Callable[[Any], str]]] = {
    ItemPart.FILES: _describe_files,
    ItemPart.TOPIC_MODE: lambda mode: _(_TOPIC_MODES[mode]),
    ItemPart.RUBRIC: lambda criteria: "; ".join(map(_describe_criterion, criteria)),
    ItemPart.TESTS: lambda suite: "; ".join(
        f"{case.name} {case.text} {case.expected}" for case in suite.cases
    ),
    ItemPart.QUESTIONS: lambda slots: "; ".join(
        item_plain_text(item.text) for pool, *_draw in slots for item in pool
    ),
    ItemPart.COUNTED_ATTEMPT: lambda which: _("Highest") if which == "highest" else _("Latest"),
}
