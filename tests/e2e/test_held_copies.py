"""A student's machine dies while the school cannot write: what they handed in arrives all the same."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.machines import machines, setup
from lms_desktop.client.signin import sign_in
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.demo.seats import make_seats
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.views.work.waiting import state_text
from tests.client import pdfs
from tests.e2e.lab import eventually, hand_in, open_classroom

pytestmark = pytest.mark.slow


def test_a_hand_in_outlives_its_machine_while_there_is_no_quorum(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path, ("A", "B", "C"))
    (d,) = make_seats(tmp_path / "fourth", ("D",))

    async def run() -> None:
        room = await open_classroom(school)
        a, b, c = school.seats
        await wait_for_voters(school.seats)
        file = await machines.make_provisioning(room.admin, destination=tmp_path / "join.json")
        d.start()
        await d.ready()
        await setup.join_school(d.link, provisioning=file)

        async def whole() -> bool:
            return (await d.status()).digest == (await a.status()).digest

        await eventually(whole)
        mia = await sign_in(d.link, login="mia", passphrase=room.passphrase("mia"), user_data=d.user_data)
        b.kill()
        c.kill()

        async def alone() -> bool:
            return not (await d.status()).quorum

        await eventually(alone)
        file = pdfs.unlike_any_other(tmp_path, "work.pdf", 1)
        held = asyncio.create_task(hand_in(mia, room.assignment, file, until=ItemState.ACCEPTED))

        async def copied() -> OutboxItem | None:
            return next((item for item in await mia.pending() if item.copies), None)

        told = await eventually(copied)
        assert state_text(told) == "Here, and sealed on 1 other machine"
        assert told.copies == ((await a.link.hello()).machine,)
        assert "holds 1 of others" in (a.data / "logs" / "node.log").read_text()
        held.cancel()
        await asyncio.gather(held, return_exceptions=True)
        d.kill()
        b.start()

        async def arrived() -> bool:
            passphrase = room.passphrase("mia")
            there = await sign_in(a.link, login="mia", passphrase=passphrase, user_data=a.user_data)
            page = await assignment_page(there, assignment=room.assignment)
            return bool(page.versions)

        await eventually(arrived, timeout_s=90)

    try:
        asyncio.run(run())
    finally:
        school.close()
        d.close()
