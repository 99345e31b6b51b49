"""Fixtures for tests on paper."""

import pytest

from tests.e2e.lab import Classroom
from tests.e2e.paper.room import PaperRoom


@pytest.fixture
def room(classroom: Classroom) -> PaperRoom:
    """One node with an instructor, two students and an assignment."""
    return PaperRoom(classroom)
