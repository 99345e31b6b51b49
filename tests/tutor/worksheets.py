"""The documents of a small course with worksheets and solutions, for tests of the tutor's hints."""

from lms_desktop.tutor.ingest.assignment_tasks import Task, parse_tasks
from lms_desktop.tutor.retrieval.index import CourseIndex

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


def assignments(course: CourseIndex) -> dict[int, tuple[Task, ...]]:
    return {
        number: parse_tasks(passage for passage in course.passages if passage.document == number)
        for number in (SHEET, OTHER)
    }
