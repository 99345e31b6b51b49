"""The class's main course, week by week."""

from typing import Final

from lms_desktop.assessment.grading_scheme import GradeItemRule
from lms_desktop.assessment.quiz import MAX_ATTEMPTS, FixedQuestion, QuizPlan, QuizSettings, RandomDraw
from lms_desktop.client.courses import announcements, drafts
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.scheme import save_item_rule
from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.grading.feedback.comment_bank import save_comment
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.rubrics import rubrics
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.demo.content import answers, columns, halving, programming, race, sorting
from lms_desktop.demo.content.annotations import annotate_sample
from lms_desktop.demo.content.class_quiz import QuizLesson
from lms_desktop.demo.content.guided_practice import INSERTION_PROBLEM, PROBLEMS
from lms_desktop.demo.content.homework import (
    DUE_AT,
    Homework,
    publish_assignment,
    publish_reading,
    publish_worksheet,
    release,
    save_grades,
    schedule_submissions,
    submit_homework,
)
from lms_desktop.demo.content.rubric import SAMPLE_RUBRIC, SORTING_RUBRIC
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time, week_start
from lms_desktop.demo.school import ZONE, sample_courses
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.resources import resource
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment, GradingType, SubmissionType
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.gradebook.gradebook import ManualColumn
from lms_desktop.school.quizzes.bank import QuizDraft

_SAMPLE: Final = sample_courses()[0]
COURSE: Final = Course(_SAMPLE["title"], "ALG-10", _SAMPLE["text"], _SAMPLE["colour"])
SEARCHING_QUIZ: Final = "Searching quiz"
SORTING_QUIZ: Final = "Sorting quiz"
READING: Final = "Read about sorting"
TUTOR_QUESTION: Final = "How does insertion sort work?"
QUIZ_DAY: Final = week_start(4) + 3
PAPER_TEST_DAY: Final = week_start(5)

STEPS: Final = Homework("Precise steps", week_start(1) + 3, answers.write_steps, late={"jonas": 1})
HANDSHAKES: Final = Homework(
    "Handshakes",
    week_start(2) + 3,
    answers.write_handshakes,
    late={"lucas": 1},
    missing=("emil",),
    exempt={"oksana": "Away with the school orchestra"},
)
SEARCH: Final = Homework(
    programming.TITLE, week_start(3) + 3, answers.write_search, late={"sander": 12, "thea": 11}
)
HALVES: Final = Homework(
    halving.TITLE, -2, halving.write_halving, late={"jonas": 1, "mateo": 1}, missing=("emil", "sander")
)
SORTING: Final = Homework(
    sorting.TITLE, 2, sorting.write_sorting, missing=("mia", "emil", "jonas", "sander", "yusuf")
)
"""The tour's assignment, which is not due yet. The demo's user submits Mia's work."""
_DAYS_TO_GRADE: Final = 2
"""The school days from a due date until the work is graded.

Work that arrives later stays ungraded, which leaves two programs for the demo's user to autograde.
"""
_HALVES_RELEASED: Final = ("mia", "amara", "anders", "chloe", "fatima", "hana", "ingrid", "kofi", "thea")
_HALVES_DRAFTS: Final = ("arjun", "elif", "lucas", "nora")

_WEEKS: Final = (
    Section("Week 1: What is an algorithm?", "Steps so plain that a machine can follow them."),
    Section("Week 2: Counting steps", "Tell a fast method from a slow one before you run it."),
    Section("Week 3: Linear search", "Your first algorithm in Python."),
    Section("Week 4: Binary search", "Find one name among a million in twenty steps."),
    Section("Week 5: Finding faults", "Why a loop is right, and why it ends."),
    Section("Week 6: Sorting", "Three ways to put things in order, and what each one costs."),
)
_PAGES: Final = {
    1: Material(
        "Steps that a machine can follow",
        text="An **algorithm** is a finite list of steps that turns an input into an output. Check yours "
        "with three questions:\n\n1. Can each step be done in only one way?\n2. Does it always stop?\n"
        "3. Does it work for every input, even an empty one?",
    ),
    3: Material(
        "Loops in Python",
        text="A `for` loop visits each item of a list. `enumerate` also gives its position, from 0.\n\n"
        "```python\nfor position, name in enumerate(names):\n    print(position, name)\n```\n\n"
        "`return` leaves the function at once, even from inside a loop.",
    ),
    4: Material(
        "The guessing game",
        text="Think of a number. I guess the middle of the range, and you say *higher* or *lower*.\n\n"
        "| Numbers | Guesses at most |\n|---|---|\n| 15 | 4 |\n| 1,000 | 10 |\n| 1,000,000 | 20 |\n\n"
        "For $n$ numbers, I need about $\\log_2 n$ guesses.",
    ),
    5: Material(
        "Checklist for a loop",
        text="- **Start:** what is true before the first round?\n- **Step:** why is it still true after "
        "each round?\n- **End:** what gets smaller each round, so that the loop must stop?",
    ),
}
_ANNOUNCEMENTS: Final = {
    week_start(1): Announcement(
        "Welcome to Algorithms", "Each week has a reading and one task. Ask early if you are stuck."
    ),
    week_start(4): Announcement(
        "Quiz this week", "We take the searching quiz in class. It has four questions and lasts 15 minutes."
    ),
    -1: Announcement(
        "Bring a pack of cards", "We sort by hand in the next lesson. I have a few spare packs."
    ),
}


def schedule(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule the course's lessons, and the class's work for them."""
    instructor = classroom.instructor
    course = classroom.course
    bank = ItemBank(instructor, course)
    timeline.at(Timeline.start_ms(), columns.save_weighted_scheme, classroom)
    for week, section in enumerate(_WEEKS, start=1):
        timeline.at(_first_lesson(week), drafts.publish, instructor, course=course, content=section)
    for week, page in _PAGES.items():
        timeline.at(_first_lesson(week), drafts.publish, instructor, course=course, content=page)
    for day, announcement in _ANNOUNCEMENTS.items():
        timeline.at(
            school_time(day, "14:30"), announcements.publish, instructor, course=course, content=announcement
        )
    timeline.at(_first_lesson(1), _publish_typed, classroom, STEPS, answers.STEPS_TASK)
    timeline.at(_first_lesson(2), publish_reading, classroom, _SAMPLE["materials"][0])
    timeline.at(_first_lesson(2), _publish_typed, classroom, HANDSHAKES, answers.HANDSHAKES_TASK)
    timeline.at(_first_lesson(3), _publish_search, classroom)
    timeline.at(_first_lesson(4), _publish_searching_quiz, classroom, bank)
    timeline.at(_first_lesson(5), _publish_halves, classroom)
    timeline.at(_first_lesson(6), _publish_sorting, classroom, bank)
    _schedule_work(timeline, classroom)


def _schedule_work(timeline: Timeline, classroom: Classroom) -> None:
    for homework in (STEPS, HANDSHAKES, SEARCH):
        schedule_submissions(timeline, classroom, homework)
        graded_day = homework.due_day + _DAYS_TO_GRADE
        graded = [name for name in classroom.students if homework.late.get(name, 0) < _DAYS_TO_GRADE]
        timeline.at(school_time(graded_day, "15:10"), save_grades, classroom, homework, graded)
        timeline.at(school_time(graded_day, "16:05"), release, classroom, homework.title)
    lesson = QuizLesson(timeline, classroom, SEARCHING_QUIZ, absent=("daniel",))
    lesson.schedule(school_time(QUIZ_DAY, "10:15"), school_time(QUIZ_DAY, "17:20"))
    for day, column, category, exempt in (
        (week_start(3), ManualColumn("Pair work", 1000), columns.IN_CLASS, ()),
        (PAPER_TEST_DAY, ManualColumn("Paper test", 3000), columns.TESTS, ("leila",)),
        (week_start(5) + 4, ManualColumn("Notebook", 1000), columns.IN_CLASS, ()),
    ):
        timeline.at(school_time(day, "13:45"), columns.add_column, classroom, column, category, exempt)
    schedule_submissions(timeline, classroom, HALVES)
    timeline.at(school_time(-1, "15:20"), _release_first_halves, classroom)
    timeline.at(school_time(-1, "16:10"), save_grades, classroom, HALVES, _HALVES_DRAFTS)
    classmates = [username for username in classroom.students if username not in SORTING.missing]
    timeline.at(school_time(-1, "14:50"), submit_homework, classroom, SORTING, classmates)


def _first_lesson(week: int) -> int:
    return school_time(week_start(week), "08:10")


async def _publish_typed(classroom: Classroom, homework: Homework, task: str) -> None:
    content = Assignment(
        homework.title, task, None, homework.due, ZONE, 1000, submission_type=SubmissionType.TEXT
    )
    await publish_assignment(classroom, content)


async def _publish_search(classroom: Classroom) -> None:
    classroom.assignments[SEARCH.title] = await programming.publish_programming(
        classroom.instructor, classroom.course, SEARCH.due
    )


async def _publish_searching_quiz(classroom: Classroom, bank: ItemBank) -> None:
    rows = read_questions(resource("courses", "questions.gift").read_bytes())
    await bank.add([row.item for row in rows if row.item])
    plan = QuizPlan(_questions(bank, "Searching"), QuizSettings(minutes=15))
    due = school_time(QUIZ_DAY, DUE_AT)
    await _publish_test(classroom, bank, QuizDraft(SEARCHING_QUIZ, "Answer on your own.", due, plan))


async def _publish_halves(classroom: Classroom) -> None:
    instructor = classroom.instructor
    assignment = await publish_worksheet(classroom, _SAMPLE["assignments"][0], HALVES.due)
    await rubrics.save_rubric(
        instructor, course=classroom.course, assignment=assignment, rubric=SAMPLE_RUBRIC
    )
    await save_comment(instructor, course=classroom.course, text="Say why the loop ends.")


async def _release_first_halves(classroom: Classroom) -> None:
    instructor = classroom.instructor
    assignment = classroom.assignments[HALVES.title]
    await save_grades(classroom, HALVES, _HALVES_RELEASED)
    mia = classroom.students["mia"].person.number
    grading_list = await load_grading_list(instructor, assignment=assignment, students=[mia])
    await annotate_sample(instructor, grading_list.rows[0])
    await release(classroom, HALVES.title)
    await regrade_requests.allow_regrade_requests(
        instructor, assignment=assignment, until=school_time(5, DUE_AT)
    )


async def _publish_sorting(classroom: Classroom, bank: ItemBank) -> None:
    await publish_reading(classroom, _SAMPLE["materials"][1])
    await publish_assignment(classroom, _sorting_reading())
    worksheet = await publish_worksheet(classroom, _SAMPLE["assignments"][1], SORTING.due)
    await rubrics.save_rubric(
        classroom.instructor, course=classroom.course, assignment=worksheet, rubric=SORTING_RUBRIC
    )
    plan = QuizPlan(_questions(bank, "Sorting"), QuizSettings(minutes=15, attempts=2))
    draft = QuizDraft(SORTING_QUIZ, "Read about sorting first.", school_time(3, DUE_AT), plan)
    await _publish_test(classroom, bank, draft)
    await race.prepare_lesson(classroom, bank)  # before the other practice quiz, so a round offers it first
    exam_day = school_time(8, "12:00")
    problems, _result = await bank.add((*PROBLEMS, INSERTION_PROBLEM))
    plan = QuizPlan(tuple(map(FixedQuestion, problems)), QuizSettings(practice=True, attempts=MAX_ATTEMPTS))
    text = "If you are stuck, check your answer anyway. Hints will take you through the problem."
    await publish_quiz_draft(bank, random_id(), QuizDraft("Practice: counting steps", text, exam_day, plan))
    settings = QuizSettings(minutes=20, exam_mode=True, shuffle_questions=True)
    plan = QuizPlan((*_questions(bank, "Searching"), RandomDraw("Sorting", 2)), settings)
    await save_quiz_draft(bank, random_id(), QuizDraft("Exam: searching and sorting", "", exam_day, plan))


def _sorting_reading() -> Assignment:
    return Assignment(
        READING,
        "Read *Putting Things in Order* before the lesson, and try each method with ten playing cards.",
        None,
        school_time(1, "08:10"),
        ZONE,
        0,
        grading=GradingType.UNGRADED,
        submission_type=SubmissionType.NONE,
    )


async def _publish_test(classroom: Classroom, bank: ItemBank, draft: QuizDraft) -> None:
    assignment = await publish_quiz_draft(bank, random_id(), draft)
    classroom.assignments[draft.title] = assignment
    stable_id = (await get_assignment(classroom.instructor, assignment)).stable_id
    await save_item_rule(classroom.instructor, classroom.course, GradeItemRule(stable_id, columns.TESTS))


def _questions(bank: ItemBank, category: str) -> tuple[FixedQuestion, ...]:
    return tuple(FixedQuestion(number) for number, item in bank.items.items() if item.category == category)
