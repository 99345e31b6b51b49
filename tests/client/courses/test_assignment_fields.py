"""A quiz draft repeats fields of `Assignment` in a frozen format, so nothing copies a new field for it."""

from msgspec.structs import asdict

from lms_desktop.assessment.quiz import QuizPlan
from lms_desktop.client.quizzes.bank.quiz_drafts import as_quiz_draft, outline
from lms_desktop.school.courses.assignments import Assignment, SubmissionType

ZONE = "Asia/Tokyo"
KEPT_BY_QUIZZES = {
    "title": "Cells",
    "text": "Bring a pen.",
    "due": 2_000,
    "zone": ZONE,
    "points": 700,
    "submission_type": SubmissionType.PAPER,
    "selected_only": True,
    "opens": 1_000,
    "closes": 3_000,
}
"""A value other than the default, for each field that applies to quizzes."""

NOT_IN_QUIZZES = {
    "files": "Pictures belong to the questions.",
    "required_files": "Students submit no files.",
    "required_files_only": "Students submit no files.",
    "max_bytes": "Students submit no files.",
    "grading": "It follows from whether the quiz is for practice.",
    "scale": "It is calculated from the questions' points when the quiz is published.",
    "topic_mode": "It applies only to discussions.",
    "allows_partners": "An attempt belongs to one student.",
}
"""Why each other field does not apply. The form must hide these from a quiz's author."""


def test_every_field_of_an_assignment_is_kept_by_quizzes_or_does_not_apply() -> None:
    assert sorted([*KEPT_BY_QUIZZES, *NOT_IN_QUIZZES]) == sorted(Assignment.__struct_fields__)


def test_a_quiz_draft_keeps_the_fields_that_apply_to_it() -> None:
    content = Assignment(files=None, **KEPT_BY_QUIZZES)  # type: ignore[arg-type]
    defaults = asdict(Assignment("", "", None, 0, "", 0))
    assert [name for name, value in KEPT_BY_QUIZZES.items() if value == defaults[name]] == []

    assert outline(as_quiz_draft(content, QuizPlan()), ZONE) == content
