"""What computers on which nothing happens send over a slow link."""

import asyncio
import time
from pathlib import Path

import pytest

from tests.e2e.links.checks import assert_stored, submit_durably
from tests.support.async_tests import async_test
from tests.support.machines.network import Shape
from tests.support.machines.two_rooms import two_room_school

pytestmark = pytest.mark.slow

CLASSROOM = "PQRSTU"
IDLE_S = 20.0
MAX_IDLE_BITS_PER_S = 18_000
"""For one computer, in both directions together."""


@async_test
async def test_an_idle_class_leaves_room_for_its_work_on_the_slowest_link(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, classroom=CLASSROOM, students=len(CLASSROOM)) as school:
        students = await school.seat(CLASSROOM)
        uplink = school.network.uplink
        started_at = time.monotonic()
        before = uplink.carried_bytes()
        await asyncio.sleep(IDLE_S)
        bits = 8 * (uplink.carried_bytes() - before)
        assert bits / (time.monotonic() - started_at) / len(students) < MAX_IDLE_BITS_PER_S

        school.network.shape(uplink, Shape(0.256))
        paths = {student: school.random_file(100_000) for student in students}
        items = await asyncio.gather(*(submit_durably(school, *work) for work in paths.items()))
        school.network.heal()
        await assert_stored(school, students[0], items[0], paths[students[0]])
