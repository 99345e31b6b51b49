"""A course's gradebook, from a real ledger."""

import asyncio
from typing import Any, cast

from lms_desktop.client.grading.gradebook import load_gradebook
from tests.client.fake_session import FakeSession
from tests.school.world import Classroom


def test_gradebook_queries_one_assignment_at_a_time() -> None:
    """A query for a whole year would block the node long enough to trigger an election."""
    class_ = Classroom()
    world, instructor, session = class_.world, class_.instructor, FakeSession(class_.world, class_.instructor)
    titles = ["Essay", "Quiz", "Map", "Play", "Song"]
    assignments = [class_.assignment] + [
        world.add_assignment(instructor, class_.course, title) for title in titles[1:]
    ]
    drafts = [world.draft_grade(instructor, assignment, class_.ann) for assignment in assignments]
    world.release_grades(instructor, assignments[0], drafts[0])
    book = asyncio.run(load_gradebook(cast(Any, session), course=class_.course))
    assert [column.content.title for column in book.columns] == titles
    ann, bo = book.lines
    assert [cell.content.points for cell in ann.cells] == [500] * 5
    assert [cell.status.has_draft_grade for cell in ann.cells] == [False] + [True] * 4
    assert (ann.total, ann.possible, bo.possible) == (500, 10_000, 0)
    assert [cell.status.grade for cell in bo.cells] == [None] * 5
    assert session.max_rows == len(assignments), "no query returns students x assignments rows"


def test_reloading_the_gradebook_decrypts_each_grade_once() -> None:
    class_ = Classroom()
    world, instructor, session = class_.world, class_.instructor, FakeSession(class_.world, class_.instructor)
    world.draft_grade(instructor, class_.assignment, class_.ann)
    first = asyncio.run(load_gradebook(cast(Any, session), course=class_.course))
    again = asyncio.run(load_gradebook(cast(Any, session), course=class_.course, previous=first))
    assert (again.lines, session.decrypted_count) == (first.lines, 1)
    world.draft_grade(instructor, class_.assignment, class_.bo)
    both = asyncio.run(load_gradebook(cast(Any, session), course=class_.course, previous=again))
    assert [line.cells[0].content.points for line in both.lines] == [500, 500]
    assert session.decrypted_count == 2
