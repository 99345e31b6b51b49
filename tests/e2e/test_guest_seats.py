"""A room that is reset at boot: a seat joins by itself, hands in, is wiped and joins anew."""

import asyncio
import shutil
from pathlib import Path

import pytest

from lms_desktop.client.errors import Refused
from lms_desktop.client.machines import machines
from lms_desktop.client.machines.setup import Stage, stage
from lms_desktop.client.signin import sign_in
from lms_desktop.client.work import submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.demo.seats import Seat, make_seats
from lms_desktop.node.membership.guest import FILE as GUEST_FILE
from lms_desktop.protocol.local import ItemState, MachineSeen
from lms_desktop.school.machines import MachineRow as SchoolMachine
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import Classroom, classroom, eventually, hand_in

pytestmark = pytest.mark.slow


async def boot(seat: Seat) -> None:
    """Start the seat's node and wait until it belongs to the school, by itself."""
    seat.start()
    await seat.ready()

    async def joined() -> bool:
        return (await stage(seat.link)).stage is Stage.READY

    await eventually(joined)


async def guests(room: Classroom) -> list[SchoolMachine]:
    return [row for row in await room.admin.query(SchoolMachine, "machines") if row.guest]


def wipe(seat: Seat) -> None:
    """What a reset at boot does: only what the disk image holds is left."""
    file = (seat.data / PROVISIONING_FILE).read_bytes()
    shutil.rmtree(seat.data)
    seat.data.mkdir()
    (seat.data / PROVISIONING_FILE).write_bytes(file)


def test_a_wiped_guest_seat_joins_anew_and_its_old_record_ends(tmp_path: Path) -> None:
    async def run() -> None:
        async with classroom(tmp_path / "school", ("A", "B", "C")) as room:
            await wait_for_voters(room.school.seats)
            (guest,) = make_seats(tmp_path / "guest", ("G",))
            guest.data.mkdir(parents=True, exist_ok=True)
            await machines.make_provisioning(
                room.admin, destination=guest.data / PROVISIONING_FILE, label="Room 12", guests=True
            )
            try:
                await boot(guest)
                assert (guest.data / PROVISIONING_FILE).exists(), "the seat needs it at the next boot"
                (first,) = await eventually(lambda: guests(room))
                assert first.active
                assert not first.keeper
                with pytest.raises(Refused) as caught:
                    await machines.set_keeper(room.admin, machine=first.machine, keeper=True)
                assert caught.value.code == Outcome.GUEST_MACHINE

                student = await sign_in(
                    guest.link,
                    login=room.students[0].person.login,
                    passphrase=room.passphrase(room.students[0].person.login),
                    user_data=tmp_path / "user",
                )
                item = await hand_in(student, room.assignment, pdfs.sample(tmp_path), until=ItemState.SAFE)
                assert item.state is ItemState.SAFE
                status = await student.status()
                assert (status.unsafe, status.guest, status.role) == (0, True, "learner")

                await asyncio.to_thread(guest.stop)
                wipe(guest)
                await boot(guest)

                async def replaced() -> bool:
                    rows = {row.machine: row.active for row in await guests(room)}
                    return len(rows) == 2 and not rows[first.machine]

                await eventually(replaced)
                page = await machines.machines_page(room.admin)
                assert sum(row.guest for row in page.machines) == 1, "retired guests are not listed"

                async def safe() -> bool:
                    return machines.of_room(await machines.machines_page(room.admin)).safe

                await eventually(safe)
                again = await sign_in(
                    guest.link,
                    login=room.students[0].person.login,
                    passphrase=room.passphrase(room.students[0].person.login),
                    user_data=tmp_path / "user",
                )

                async def there() -> bool:
                    page = await assignment_page(again, assignment=room.assignment)
                    return len(page.versions) == 1

                await eventually(there)

                # An image that was taken after the join: keys of an earlier run of the computer.
                (second,) = [row for row in await guests(room) if row.active]
                await asyncio.to_thread(guest.stop)
                (guest.data / GUEST_FILE).write_text('{"run": "another", "joined_ms": 0}')
                await boot(guest)

                async def renewed() -> bool:
                    rows = {row.machine: row.active for row in await guests(room)}
                    return len(rows) == 3 and not rows[second.machine]

                await eventually(renewed)

                token = (await machines.provisioning_files(room.admin))[0]
                assert token.label == "Room 12"
                await machines.revoke_provisioning(room.admin, token=token.token)
                assert not [row for row in await machines.provisioning_files(room.admin) if row.uses is None]
            finally:
                await asyncio.to_thread(guest.close)

    asyncio.run(run())


def test_a_machine_that_holds_work_is_named_until_that_is_safe(tmp_path: Path) -> None:
    async def run() -> None:
        async with classroom(tmp_path / "school", ("A", "B", "C")) as room:
            await wait_for_voters(room.school.seats)
            a, b, _ = room.school.seats

            async def row_of(name: str) -> tuple[MachineSeen, machines.MachinesOverview]:
                page = await machines.machines_page(room.students[0])
                return next(row for row in page.machines if row.name == name), page

            for seat in (a, b):
                await room.school.kill(seat)
            student = room.students[0]
            checked = await submit.check(student, assignment=room.assignment, paths=[pdfs.sample(tmp_path)])
            await submit.submit(student, assignment=room.assignment, checked=checked)
            assert (await student.status()).unsafe == 1

            async def named() -> bool:
                row, page = await row_of("C")
                answer = machines.of_room(page)
                return row.unsafe == 1 and not answer.safe and set(answer.awaited) == {"A", "B"}

            await eventually(named)
            row, page = await row_of("C")
            assert machines.of_machine(row, page).safe is False
            for seat in (a, b):
                await room.school.restart(seat)

            async def safe() -> bool:
                return machines.of_room((await row_of("C"))[1]).safe

            await eventually(safe)
            assert (await student.status()).unsafe == 0

    asyncio.run(run())
