"""Submissions in a school with fewer than three storage nodes, and when more join."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.demo.seats import close_seats, make_seats
from lms_desktop.node.recovery.aside import waiting_work
from lms_desktop.protocol.local import ItemState
from tests.e2e.lab import classroom, eventually, hand_in, holds


@pytest.mark.parametrize("still_in_outbox", [True, False])
def test_work_finishes_with_its_true_number_of_copies_and_spreads_later(
    tmp_path: Path, still_in_outbox: bool
) -> None:
    joiners = make_seats(tmp_path / "later", ("B", "C"))
    essay = tmp_path / "essay.txt"
    essay.write_text("my essay")

    async def scenario() -> None:
        async with classroom(tmp_path / "school") as room:
            (student,), (first,) = room.students, room.school.seats
            item = await hand_in(student, room.assignment, essay)
            assert item.manifest is not None
            (version,) = (await assignment_page(student, assignment=room.assignment)).versions

            async def rests_on(names: str, state: ItemState) -> bool:
                receipt = await receipts.receipt(student, version=version)
                return (receipt.holders, receipt.state) == (
                    tuple(names),
                    state,
                ) and not await student.pending()

            await eventually(lambda: rests_on("A", ItemState.ACCEPTED))
            first.stop()
            assert waiting_work(first.data) == 1, "a reset would delete the only copy"
            if not still_in_outbox:
                (first.data / "outbox.db").unlink()
            await first.restart()
            assert not await student.pending()

            file = await machines.make_provisioning(room.admin, destination=tmp_path / "provisioning.json")
            for seat, names, state in zip(
                joiners, ("AB", "ABC"), (ItemState.ACCEPTED, ItemState.SAFE), strict=True
            ):
                await seat.restart()
                await setup.join_school(seat.link, provisioning=file)
                await eventually(partial(rests_on, names, state))
                assert holds(seat, item.manifest)
            if still_in_outbox:
                assert (await submit.follow(student, item=item)).state is ItemState.SAFE

    try:
        asyncio.run(scenario())
    finally:
        close_seats(joiners)


def test_work_spreads_after_its_author_got_new_keys(tmp_path: Path) -> None:
    (joiner,) = make_seats(tmp_path / "later", ("B",))
    essay = tmp_path / "essay.txt"
    essay.write_text("my essay")

    async def scenario() -> None:
        async with classroom(tmp_path / "school") as room:
            item = await hand_in(room.students[0], room.assignment, essay)
            (account,) = (row for row in await people.people(room.admin) if row.person == item.author)
            invitation = await people.invite_again(room.admin, person=account)
            student = await room.school.first_sign_in(room.school.seats[0], invitation)
            file = await machines.make_provisioning(room.admin, destination=tmp_path / "provisioning.json")
            await joiner.restart()
            await setup.join_school(joiner.link, provisioning=file)

            async def copied() -> bool:
                return any(listed.finished and listed.holders for listed in await student.outbox())

            await eventually(copied)

    try:
        asyncio.run(scenario())
    finally:
        close_seats([joiner])
