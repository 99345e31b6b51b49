"""Starts the next year of a school with one course."""

from dataclasses import replace

from lms_desktop.client.rollover.planning import RolloverChoices
from lms_desktop.client.rollover.starting import preview_rollover, start_next_year
from lms_desktop.school.rollover.provisioning import list_successors
from tests.e2e.lab import Classroom
from tests.support.grades.rollover import LEVELS


async def start(room: Classroom, choices: RolloverChoices | None = None) -> int:
    """Start the next year, and return the ID of the only new course."""
    plan = await preview_rollover(room.admin, replace(choices or RolloverChoices(), levels=LEVELS))
    assert await start_next_year(room.admin, plan) == []
    (successor,) = await room.admin.query(list_successors, plan.year.id)
    return successor.course
