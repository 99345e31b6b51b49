"""Snapshots, the log and Raft's heartbeats on slow links."""

import asyncio
import base64
import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.school.courses.materials import Material
from tests.e2e.links.checks import MB, assert_stored, submit_durably, wait_for_traffic
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.machines.link_delay import delayed
from tests.support.machines.network import DOWN, Shape
from tests.support.machines.two_rooms import Computer, TwoRoomSchool, read_material, two_room_school
from tests.support.polling import eventually

pytestmark = pytest.mark.slow
SLOW = Shape(1, loss=0.01)
PAGE_BYTES = 20_000
LOG_BYTES = 2 * MB
OUTAGE_S = 5.0
"""Several election timeouts."""


async def write_pages(school: TwoRoomSchool) -> None:
    """Add `LOG_BYTES` to the log and to the tables."""
    for number in range(LOG_BYTES // PAGE_BYTES):
        text = base64.b85encode(os.urandom(PAGE_BYTES)).decode()[:PAGE_BYTES]
        page = Material(f"Page {number}", text=text)
        await add_material(school.lab.instructor, course=school.lab.course, content=page)


async def assert_in_step(school: TwoRoomSchool, computer: Computer) -> None:
    async def is_in_step() -> bool:
        return (await computer.status()).digest == (await (await school.leader()).status()).digest

    await eventually(is_in_step, "the leader's state")


@async_test
async def test_guest_boots_from_a_snapshot(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, snapshot_interval=20) as school:
        await write_pages(school)
        term = await school.term()
        school.network.shape(school.network.uplink, SLOW)

        guest = await school.boot("P")

        await assert_in_step(school, guest)
        with closing(sqlite3.connect(guest.data / LEDGER_FILE)) as db:
            assert db.execute("SELECT 1 FROM raft_snapshot").fetchall()
        assert LOG_BYTES / 2 < school.network.uplink.carried_bytes() < 2 * LOG_BYTES
        assert await school.term() == term


@pytest.mark.parametrize("name", ["P", "C"], ids=["workstation", "voter"])
@async_test
async def test_member_catches_up_after_being_off(tmp_path: Path, name: str) -> None:
    async with two_room_school(tmp_path) as school:
        await school.boot("P", guest=False)
        member = school.computers[name]
        member.stop()
        await write_pages(school)
        term = await school.term()
        school.network.shape(member.cable, SLOW)
        before = member.cable.carried_bytes()

        await member.restart()

        await assert_in_step(school, member)
        assert LOG_BYTES / 2 < member.cable.carried_bytes() - before < 2 * LOG_BYTES
        assert await school.term() == term


@pytest.mark.parametrize("queue_ms", [50, 1000], ids=["short queue", "bufferbloat"])
@async_test
async def test_voter_behind_a_busy_link_causes_no_election(tmp_path: Path, queue_ms: int) -> None:
    async with two_room_school(tmp_path, office="AB", classroom="CP") as school:
        (student,) = await school.seat("P")
        assert (await school.leader()).name in "AB"
        term = await school.term()
        uplink = school.network.uplink
        shape = Shape(2, loss=0.01, queue_ms=queue_ms)
        school.network.shape(uplink, shape)
        slides = school.random_file(2 * MB)
        work = school.random_file(3 * MB)
        material = await school.publish(slides)
        upload = asyncio.create_task(submit_durably(school, student, work))
        assert await read_material(student, material) == slides.read_bytes()
        await wait_for_traffic(uplink, MB // 20)

        school.network.shape(uplink, DOWN)
        await asyncio.sleep(OUTAGE_S)
        school.network.shape(uplink, shape)

        await assert_stored(school, student, await upload, work)
        assert await school.term() == term


@async_test
async def test_work_arrives_when_the_leader_is_behind_the_slow_link(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, office="BC", classroom="AP") as school:
        (student,) = await school.seat("P")
        assert (await school.leader()).name == "A"
        term = await school.term()
        school.network.shape(school.network.uplink, Shape(2, loss=0.01))
        work = school.random_file(3 * MB)

        await assert_stored(school, student, await submit_durably(school, student, work), work)

        # Lost heartbeats may move the leadership to the office, where it then stays.
        assert await school.term() == term or (await school.leader()).name in "BC"


@pytest.mark.parametrize("guest", [True, False])
@async_test
async def test_computer_joins_at_a_round_trip_of_800_ms(tmp_path: Path, guest: bool) -> None:
    async with two_room_school(tmp_path) as school:
        with delayed(school.network.uplink, 800):
            await assert_in_step(school, await school.boot("P", guest=guest))
