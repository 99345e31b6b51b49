"""The count of marked answers that the tutor's exclusion rules remove."""

from tests.bench.tutor.marked_answers import count_exclusions
from tests.bench.tutor.question_sets import MarkedCourse, MarkedQuestion


def test_each_removed_answer_is_counted_under_its_rule() -> None:
    notes = "Learning objectives\n\n• Use a microscope safely\n\nWater moves towards the stronger solution."
    course = MarkedCourse(
        "notes",
        {"notes.txt": notes.encode(), "cover.txt": b"Biology for the ninth year"},
        [
            MarkedQuestion("What will we learn?", "Use a microscope safely"),
            MarkedQuestion("Who is it for?", "the ninth year"),
            MarkedQuestion("Where does water go?", "towards the stronger solution"),
            MarkedQuestion("Who teaches it?", ""),
        ],
    )
    counts = {name: count for name, count in count_exclusions([course]).items() if count}
    assert counts == {"excluded_overview_count": 1, "excluded_layout_count": 1}
