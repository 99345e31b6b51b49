"""A course's gradebook, from a real ledger."""

import asyncio
from typing import Any, cast

from lms_desktop.client.gradebook.loading import GradebookLoader, load_gradebook
from tests.client.fake_session import FakeSession
from tests.school.world import Classroom


def test_cells_show_drafts_but_totals_count_released_grades() -> None:
    class_ = Classroom()
    world, instructor, session = class_.world, class_.instructor, FakeSession(class_.world, class_.instructor)
    titles = ["Essay", "Quiz", "Map", "Play", "Song"]
    assignments = [class_.assignment] + [
        world.add_assignment(instructor, class_.course, title) for title in titles[1:]
    ]
    drafts = [world.draft_grade(instructor, assignment, class_.ann) for assignment in assignments]
    world.release_grades(instructor, assignments[0], drafts[0])
    book = asyncio.run(load_gradebook(cast(Any, session), course=class_.course))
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
    loader, counts = None, []
    for rows, columns in ((1, 1), (1, None), (2, None), (2, None)):
        loader = await GradebookLoader.open(session, class_.course, previous=loader)
        await loader.load_lines(loader.book.lines[:rows], columns=columns)
        counts.append(session.decrypted_count)
    return counts


def test_only_requested_cells_are_decrypted_and_each_only_once() -> None:
    assert asyncio.run(load_in_steps()) == [1, 2, 4, 4]
