"""Files arrive on slow links, cross them once, and survive a link or a storage node that fails midway."""

import asyncio
import contextlib
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRequestError
from tests.e2e.links.checks import MB, assert_stored, chosen_storage_node, submit_durably, wait_for_traffic
from tests.support.async_tests import async_test
from tests.support.machines.network import DOWN, Shape
from tests.support.machines.two_rooms import read_material, two_room_school

pytestmark = pytest.mark.slow
CLASSROOM = "PQRSTU"
WIFI = Shape(2)
POOR_WIFI = Shape(0.256)
MAX_OVERHEAD = 1.3
"""Headers, acknowledgements and the nodes' other traffic add less than this to a file's size."""
OUTAGE_S = 20.0
"""Longer than a node waits for a silent peer."""


@async_test
async def test_file_is_opened_and_submitted_at_2_mbit(tmp_path: Path) -> None:
    async with two_room_school(tmp_path) as school:
        (student,) = await school.seat("P")
        slides = school.random_file(2 * MB)
        work = school.random_file(2 * MB)
        material = await school.publish(slides)
        cable = school.computers["P"].cable
        school.network.shape(cable, WIFI)

        before = cable.carried_bytes()
        assert await read_material(student, material) == slides.read_bytes()
        assert cable.carried_bytes() - before < MAX_OVERHEAD * 2 * MB

        before = cable.carried_bytes()
        item = await submit_durably(school, student, work)
        assert cable.carried_bytes() - before < MAX_OVERHEAD * 2 * MB
        await assert_stored(school, student, item, work)


@async_test
async def test_submissions_of_a_class_cross_the_uplink_once(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, classroom=CLASSROOM, students=6) as school:
        work = {student: school.random_file(5 * MB) for student in await school.seat(CLASSROOM)}
        uplink = school.network.uplink
        school.network.shape(uplink, Shape(20))
        before = uplink.carried_bytes()

        items = await asyncio.gather(*(submit_durably(school, *pair) for pair in work.items()))

        assert uplink.carried_bytes() - before < MAX_OVERHEAD * 6 * 5 * MB
        for (student, path), item in zip(work.items(), items, strict=True):
            await assert_stored(school, student, item, path)


@async_test
async def test_class_shares_a_file_within_its_room(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, classroom=CLASSROOM, students=6) as school:
        students = await school.seat(CLASSROOM)
        slides = school.random_file(3 * MB)
        material = await school.publish(slides)
        uplink = school.network.uplink
        school.network.shape(uplink, WIFI)
        before = uplink.carried_bytes()

        copies = await asyncio.gather(*(read_material(student, material) for student in students))

        assert set(copies) == {slides.read_bytes()}
        assert uplink.carried_bytes() - before < 2 * 3 * MB


@async_test
async def test_slow_author_does_not_hold_up_another(tmp_path: Path) -> None:
    async with two_room_school(tmp_path, classroom="PQ", students=2) as school:
        slow, fast = await school.seat("PQ")
        video = school.random_file(20 * MB)  # Ten minutes on this link.
        essay = school.random_file(2 * MB)
        cable = school.computers["P"].cable
        school.network.shape(cable, POOR_WIFI)
        upload = asyncio.create_task(submit_durably(school, slow, video))
        await wait_for_traffic(cable, MB // 10)

        await assert_stored(school, fast, await submit_durably(school, fast, essay), essay)

        assert not upload.done()
        school.network.heal()
        await assert_stored(school, slow, await upload, video)


@async_test
async def test_transfers_finish_after_the_link_falls_to_256_kbit(tmp_path: Path) -> None:
    async with two_room_school(tmp_path) as school:
        (student,) = await school.seat("P")
        slides = school.random_file(3 * MB // 2)
        work = school.random_file(3 * MB // 2)
        material = await school.publish(slides)
        term = await school.term()
        cable = school.computers["P"].cable
        school.network.shape(cable, WIFI)
        download = asyncio.create_task(read_material(student, material))
        upload = asyncio.create_task(submit_durably(school, student, work))
        await wait_for_traffic(cable, MB // 2)

        school.network.shape(cable, POOR_WIFI)

        assert await download == slides.read_bytes()
        await assert_stored(school, student, await upload, work)
        assert await school.term() == term


@async_test
async def test_transfers_continue_after_the_link_drops(tmp_path: Path) -> None:
    async with two_room_school(tmp_path) as school:
        (student,) = await school.seat("P")
        slides = school.random_file(8 * MB)
        work = school.random_file(8 * MB)
        material = await school.publish(slides)
        term = await school.term()
        uplink = school.network.uplink
        school.network.shape(uplink, Shape(8))
        before = uplink.carried_bytes()
        download = asyncio.create_task(read_material(student, material))
        upload = asyncio.create_task(submit_durably(school, student, work))
        await wait_for_traffic(uplink, 10 * MB)

        school.network.shape(uplink, DOWN)
        await asyncio.sleep(OUTAGE_S)
        assert not upload.done()
        school.network.shape(uplink, Shape(8))

        item = await upload
        with contextlib.suppress(NodeRequestError):  # The student is told, and opens the file again.
            await download
        await school.computers["P"].catch_up()
        assert await read_material(student, material) == slides.read_bytes()
        assert uplink.carried_bytes() - before < (10 + 16) * MB, "the transfers started again"
        await assert_stored(school, student, item, work)
        assert await school.term() == term


@async_test
async def test_submission_survives_the_storage_node_that_receives_it(tmp_path: Path) -> None:
    async with two_room_school(tmp_path) as school:
        (student,) = await school.seat("P")
        work = school.random_file(3 * MB)
        leader = await school.leader()
        term = await school.term()
        school.network.shape(school.network.uplink, WIFI)
        upload = asyncio.create_task(submit_durably(school, student, work))

        victim = await chosen_storage_node(school, 3 * MB // 2)
        school.cut_power(victim)

        await assert_stored(school, student, await upload, work)
        assert victim is leader or await school.term() == term


@async_test
async def test_download_survives_the_storage_node_that_serves_it(tmp_path: Path) -> None:
    async with two_room_school(tmp_path) as school:
        (student,) = await school.seat("P")
        slides = school.random_file(3 * MB)
        material = await school.publish(slides)
        school.network.shape(school.network.uplink, WIFI)
        download = asyncio.create_task(read_material(student, material))

        school.cut_power(await chosen_storage_node(school, 3 * MB // 2))

        assert await download == slides.read_bytes()
