"""Classrooms on real node processes. Each test gets its own copy."""

import sys
from collections.abc import Iterator

import pytest

from tests.e2e.lab import ONE_NODE, THREE_NODES, Classroom, copy_classroom
from tests.templates import Templates


@pytest.fixture
def room(templates: Templates) -> Iterator[Classroom]:
    """One node with an instructor and two students."""
    with copy_classroom(templates, ONE_NODE) as room:
        yield room


@pytest.fixture
def lab(templates: Templates) -> Iterator[Classroom]:
    """Three voters, with the staff on A and one student on C."""
    with copy_classroom(templates, THREE_NODES) as room:
        yield room


@pytest.fixture
def faulty_lab(templates: Templates) -> Iterator[Classroom]:
    """Like `lab`, on nodes that can kill or suspend processes at named points (`node_that_kills`)."""
    command = (sys.executable, "-m", "tests.e2e.node_that_kills")
    with copy_classroom(templates, THREE_NODES, command=command) as room:
        yield room
