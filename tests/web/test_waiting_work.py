"""The school changes while work waits at a gateway whose computer has lost power."""

import asyncio
from dataclasses import replace

from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.machines.machines import remove_machine
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import ItemState, ListOutbox
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.receipts import ArrivalProof, ArrivalReceipt
from tests.e2e.lab import Classroom, sign_in
from tests.gateway.support import GatewayProcess, connect_home, sample_site
from tests.support.polling import eventually
from tests.web.test_app import ESSAY, SCAN, Phone, with_phone


async def strand_work(phone: Phone) -> tuple[ArrivalReceipt, Session]:
    """Submit at night, and start the school without the gateway. Also return the administrator."""
    lab = phone.classroom
    gateway, *others = lab.school.nodes
    for node in others:
        node.kill()
    async with phone.tab() as app:
        await app.uploads.add(lab.assignment, "Essay", [SCAN, ESSAY])
        (arrival,) = await eventually(lambda: app.uploads.arrivals(lab.assignment))
        await phone.home.admin.status()
        assert await app.uploads.list() == []
    gateway.kill()
    await asyncio.gather(*(node.restart() for node in others))

    async def has_quorum() -> bool:
        return all([(await node.status()).quorum for node in others])

    await eventually(has_quorum)
    return arrival, await sign_in(lab.school, "ines", others[0])


def test_lost_work_is_sent_to_the_next_gateway_and_keeps_its_time(lab: Classroom) -> None:
    async def scenario(phone: Phone) -> None:
        (old, new, _other), folder, student = lab.school.nodes, lab.school.folder, phone.student
        arrival, admin = await strand_work(phone)
        for path in old.data.glob("outbox.db*"):
            path.unlink()
        await close_assignment(await sign_in(lab.school, "omar", new), assignment=lab.assignment)
        with GatewayProcess(new.data, sample_site(folder)) as gateway:
            async with connect_home(admin, gateway.url, folder) as phone.home, phone.tab() as app:
                (version,) = await eventually(
                    lambda: student.query(list_submission_versions, lab.assignment, student.person.number)
                )
                assert version.timestamp == arrival.time
                await old.restart()
                assert await phone.submitted() == [[ESSAY, SCAN]]
                assert await app.uploads.arrivals(lab.assignment) == [arrival]

    with_phone(lab, scenario)


def test_lost_work_is_submitted_anew_if_its_gateway_was_removed(lab: Classroom) -> None:
    async def scenario(phone: Phone) -> None:
        new, folder = lab.school.nodes[1], lab.school.folder
        arrival, admin = await strand_work(phone)
        await remove_machine(admin, machine=ArrivalProof.parse(arrival.proof).gateway)
        with GatewayProcess(new.data, sample_site(folder)) as gateway:
            async with connect_home(admin, gateway.url, folder) as phone.home, phone.tab() as app:
                assert await phone.submitted() == [[ESSAY, SCAN]]
                assert (await app.uploads.arrivals(lab.assignment))[0] == arrival

    with_phone(lab, scenario)


def test_work_that_waited_through_a_key_reset_is_sent_again_after_pairing(lab: Classroom) -> None:
    async def scenario(phone: Phone) -> None:
        _arrival, admin = await strand_work(phone)
        person = next(row for row in await people.list_accounts(admin) if row.username == "mia")
        student = await lab.school.first_sign_in(
            lab.school.nodes[1], await people.reinvite(admin, person=person)
        )
        phone.classroom = replace(lab, students=[student])
        await lab.school.nodes[0].restart()

        async def is_rejected() -> bool:
            items = await lab.admin.link.call(ListOutbox(student.person.number))
            return any(item.state is ItemState.REJECTED for item in items)

        await eventually(is_rejected)
        async with phone.tab(await phone.link()):
            assert await phone.submitted() == [[ESSAY, SCAN]]

    with_phone(lab, scenario)
