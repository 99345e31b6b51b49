"""Classrooms on real node processes. Each test gets its own copy."""

from collections.abc import Iterator

import pytest

from tests.e2e.lab import ONE_NODE, THREE_NODES, Classroom, copy_classroom
from tests.e2e.laptop import Laptop, add_laptop
from tests.node.launcher import node_command
from tests.support.templates import Templates


@pytest.fixture
def classroom(templates: Templates) -> Iterator[Classroom]:
    """One node with an instructor and two students."""
    with copy_classroom(templates, ONE_NODE) as copy:
        yield copy


@pytest.fixture
def laptop(classroom: Classroom) -> Iterator[Laptop]:
    """The instructor's laptop, which has joined `classroom`."""
    with add_laptop(classroom) as joined:
        yield joined


@pytest.fixture
def lab(templates: Templates) -> Iterator[Classroom]:
    """Three voters, with the staff on A and one student on C."""
    with copy_classroom(templates, THREE_NODES) as copy:
        yield copy


@pytest.fixture
def faulty_lab(templates: Templates) -> Iterator[Classroom]:
    """Like `lab`, on nodes that can kill or suspend processes at named trace points."""
    command = node_command(inject_faults=True)
    with copy_classroom(templates, THREE_NODES, command=command) as copy:
        yield copy
