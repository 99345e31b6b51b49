"""Fixtures for tests on paper."""

import asyncio

import pytest

from tests.e2e.lab import Classroom
from tests.e2e.paper.room import PaperRoom
from tests.support.paper.script_grading import put_on_paper


@pytest.fixture
def room(classroom: Classroom) -> PaperRoom:
    """One node with an instructor, two students and an assignment on paper."""
    asyncio.run(put_on_paper(classroom.instructor, classroom.assignment))
    return PaperRoom(classroom)
