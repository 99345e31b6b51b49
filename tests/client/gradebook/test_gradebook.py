"""A course's gradebook, from a real ledger."""

from dataclasses import replace
from typing import Any, cast

import pytest

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.client.gradebook.book import (
    Gradebook,
    GradebookCell,
    GradebookLine,
    GradeMark,
    calculate_line,
)
from lms_desktop.client.gradebook.grade_cache import GradeCache
from lms_desktop.client.gradebook.loading import GradebookLoader, load_gradebook
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.deadlines import DAY, MINUTE
from lms_desktop.school.people.people import Role
from tests.client.fake_session import FakeSession, plaintext_override
from tests.school.world import START, Classroom
from tests.support.async_tests import async_test


@async_test
async def test_cells_show_drafts_but_totals_count_released_grades() -> None:
    class_ = Classroom()
    world, instructor, session = class_.world, class_.instructor, FakeSession(class_.world, class_.instructor)
    titles = ["Essay", "Quiz", "Map", "Play", "Song"]
    assignments = [class_.assignment] + [
        world.add_assignment(instructor, class_.course, title) for title in titles[1:]
    ]
    drafts = [world.draft_grade(instructor, assignment, class_.ann) for assignment in assignments]
    world.release_grades(instructor, assignments[0], drafts[0])
    book = await load_gradebook(cast(Any, session), course=class_.course)
    assert [column.title for column in book.items] == titles
    ann, bo = book.lines
    assert [cell.latest.points for cell in ann.cells[:-1]] == [500] * 5
    assert [cell.is_draft for cell in ann.cells[:-1]] == [False] + [True] * 4
    assert ann.total is not None
    assert bo.total is not None
    assert (ann.total.earned, ann.total.possible, bo.total.possible) == (500, 10_000, 0)
    assert [cell.record for cell in bo.cells[:-1]] == [None] * 5


async def load_in_steps() -> list[int]:
    class_ = Classroom()
    world, instructor = class_.world, class_.instructor
    session: Any = FakeSession(world, instructor)
    for assignment in (class_.assignment, world.add_assignment(instructor, class_.course, "Map")):
        for student in (class_.ann, class_.bo):
            world.draft_grade(instructor, assignment, student)
    cache = GradeCache()
    session.feature_state = lambda _cls: cache
    counts = []
    for rows, columns in ((1, 1), (1, None), (2, None), (2, None)):
        loader = await GradebookLoader.open(session, class_.course, cached=True)
        await loader.load_lines(loader.book.lines[:rows], columns=columns)
        counts.append(session.decrypted_count)
    return counts


@async_test
async def test_only_requested_cells_are_decrypted_and_each_only_once() -> None:
    assert await load_in_steps() == [1, 2, 4, 4]


DUE = START + 3 * DAY
STRICT = GradingScheme(late=LatePolicy(per_day=100), missing_as_zero=True)
"""Each day costs one of the five points that `FakeSession` gives."""


async def anns_line(room: Classroom, *, include_drafts: bool = False) -> GradebookLine:
    session: Any = FakeSession(room.world, room.instructor)
    loader = await GradebookLoader.open(session, room.course, student=room.ann, include_drafts=include_drafts)
    loader.book = replace(loader.book, scheme=STRICT)
    (line,) = await loader.load_lines(loader.book.lines)
    return line


def submit_at(room: Classroom, time: int, replaces: int | None = None) -> int:
    """Submit at a cluster time, from a computer whose clock claims that it is early."""
    room.world.now = time - MINUTE
    return room.world.accept(room.ann, room.world.make_submission(room.assignment, replaces, queued_at=START))


def release_grade(room: Classroom, submission: int) -> int:
    grade = room.world.draft_grade(room.instructor, room.assignment, room.ann, submission=submission)
    room.world.release_grades(room.instructor, room.assignment, grade)
    return grade


@pytest.mark.parametrize("extension", [0, 2 * DAY])
@pytest.mark.parametrize(
    ("delay", "days"), [(-2 * DAY, 0), (MINUTE - 1, 0), (MINUTE, 1), (DAY + MINUTE - 1, 1), (DAY + MINUTE, 2)]
)
@async_test
async def test_each_late_day_starts_when_the_due_minute_ends(delay: int, days: int, extension: int) -> None:
    room = Classroom()
    if extension:
        room.world.accept(
            room.instructor, plaintext_override(room.assignment, room.ann, until=DUE + extension)
        )
    release_grade(room, submit_at(room, DUE + extension + delay))
    line = await anns_line(room)
    assert (line.cells[0].released.days_late, line.cells[0].late) == (days, days > 0)
    assert line.percent == 500 - 100 * days


@async_test
async def test_penalty_follows_the_submission_that_was_graded() -> None:
    room = Classroom()
    on_time = submit_at(room, DUE)
    grade = release_grade(room, on_time)
    late = submit_at(room, DUE + DAY, on_time)
    assert (await anns_line(room)).cells[0].needs_grading
    room.world.draft_grade(room.instructor, room.assignment, room.ann, replaces=grade, submission=late)
    assert (await anns_line(room)).percent == 500
    assert (await anns_line(room, include_drafts=True)).percent == 400


@pytest.mark.parametrize(
    ("override", "delay", "missing"),
    [
        ({}, MINUTE - 1, False),
        ({}, MINUTE, True),
        ({"exempt": True}, DAY, False),
        ({"until": DUE + DAY}, DAY, False),
        ({"until": DUE + DAY}, DAY + MINUTE, True),
    ],
)
@async_test
async def test_work_is_missing_once_the_students_own_deadline_has_passed(
    override: dict[str, Any], delay: int, missing: bool
) -> None:
    room = Classroom()
    if override:
        room.world.accept(room.instructor, plaintext_override(room.assignment, room.ann, **override))
    room.world.now = DUE + delay
    line = await anns_line(room)
    assert (line.cells[0].status.is_missing, line.percent) == (missing, 0 if missing else None)


@async_test
async def test_late_work_that_awaits_a_grade_is_not_a_zero() -> None:
    room = Classroom()
    submit_at(room, DUE + DAY)
    assert (await anns_line(room)).percent is None


@async_test
async def test_exemption_takes_a_released_grade_out_of_the_total() -> None:
    room = Classroom()
    release_grade(room, submit_at(room, DUE + DAY))
    room.world.accept(room.instructor, plaintext_override(room.assignment, room.ann, exempt=True))
    line = await anns_line(room)
    assert (line.percent, line.cells[0].late) == (None, False)


async def load_book(room: Classroom, viewer: int) -> Gradebook:
    return await load_gradebook(cast(Any, FakeSession(room.world, viewer)), course=room.course)


ZERO, FULL = (GradeMark(score=Score(points, UNSCALED)) for points in (0, 10_000))


@pytest.mark.parametrize(
    ("second", "archived", "override", "percent"),
    [
        (ZERO, False, GradeMark(), 5_000),
        (FULL, False, ZERO, 0),
        (ZERO, True, GradeMark(), 10_000),
        (GradeMark(), True, GradeMark(), 10_000),
        (GradeMark(unreadable=True), False, GradeMark(), None),
        (GradeMark(unreadable=True, exempt=True), False, GradeMark(), 10_000),
        (FULL, False, GradeMark(unreadable=True), None),
    ],
)
@async_test
async def test_total_with_overrides_archived_items_and_unreadable_grades(
    second: GradeMark, archived: bool, override: GradeMark, percent: int | None
) -> None:
    room = Classroom()
    book = await load_book(room, room.instructor)
    essay, final = book.columns
    book = replace(book, scheme=STRICT, columns=(essay, replace(essay, archived=archived), final))
    cells = tuple(GradebookCell(mark, mark) for mark in (FULL, second, override))
    assert calculate_line(book, book.lines[0]._replace(cells=cells), DUE + DAY).percent == percent


@async_test
async def test_assistant_cannot_edit_overrides_and_nobody_edits_an_archived_course() -> None:
    async def editable(viewer: int) -> list[bool]:
        book = await load_book(room, viewer)
        return [book.can_edit(column) for column in book.columns]

    room = Classroom()
    assistant = room.world.add_person("tom", Role.INSTRUCTOR)
    room.world.add_group(room.instructor, room.course, [assistant], room.ann)
    assert (await editable(room.instructor), await editable(assistant)) == ([True, True], [True, False])
    room.world.accept(room.instructor, CourseArchive(room.course, True))
    assert await editable(room.instructor) == [False, False]
