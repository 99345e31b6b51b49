"""School fixtures, built once and copied for each test."""

import functools

import pytest

from tests.school.world import Classroom, World, initial_world

_cached_classroom = functools.cache(Classroom)


@pytest.fixture
def world() -> World:
    """A school with its administrator and first machine."""
    return initial_world().copy()


@pytest.fixture
def classroom() -> Classroom:
    """A school with one course, its instructor and two enrolled students."""
    return _cached_classroom().copy()
