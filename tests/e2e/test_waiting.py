"""Too few machines, or a network that is cut: writes are kept, shown as waiting, and take effect once."""

import asyncio
import os
import random
import signal
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses.roll import roll
from lms_desktop.client.grading import grading
from lms_desktop.client.machines import machines
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import Awaited, ItemState
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import DAY_MS, WAIT_S, Classroom, edit_from, eventually, hand_in, new_assignment, sha256_of
from tests.e2e.node_that_kills import ORDER


def test_without_a_quorum_writes_wait_and_then_take_effect_once(lab: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        here, *others = lab.school.seats
        for seat in others:
            seat.kill()

        async def no_quorum() -> bool:
            return not (await here.status()).quorum

        await eventually(no_quorum)

        async def named() -> bool:
            return (await machines.machines_page(lab.admin)).status.awaits == Awaited(1, ("B", "C"))

        await eventually(named)

        staff = lab.instructor
        sent = await course.create_course(staff, Course("Written alone", "W", ""))
        assert sent.waiting
        dependent = await course.add_material(
            staff,
            course=sent.made,
            content=Material("Before its course is accepted"),
            paths=[pdfs.sample(tmp_path)],
        )
        assert dependent.waiting
        waiting = await staff.pending()
        assert {item.key for item in waiting} >= {sent.item.key, dependent.item.key}
        titles = {card.content.title for card in await course.courses(staff)}
        assert "Testing" in titles, "what is known stays readable"
        assert "Written alone" not in titles, "what waits does not count yet"

        for seat in others:
            await seat.restart()
        for item in (sent.item, dependent.item):
            item = await staff.follow(item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
            assert item.state in (ItemState.ACCEPTED, ItemState.SAFE)
        made = [card for card in await course.courses(staff) if card.content.title == "Written alone"]
        assert [card.course for card in made] == [sent.made]
        assert made[0].materials == 1

    asyncio.run(run())


@pytest.mark.slow
def test_of_what_one_person_decides_while_it_waits_the_last_word_counts(lab: Classroom) -> None:
    async def run() -> None:
        here, *others = lab.school.seats
        assignment, staff = await new_assignment(lab), lab.instructor
        for seat in others:
            seat.kill()

        async def no_quorum() -> bool:
            return not (await here.status()).quorum

        await eventually(no_quorum)
        page = await course.course_page(staff, course=lab.course)
        card = next(one for one in page.assignments if one.assignment == assignment)
        later = card.content.due + DAY_MS
        for title, due_ms in (("Mended", card.content.due), (card.content.title, later)):
            assert (await edit_from(staff, card, title, due_ms)).waiting
        student = lab.students[0].person.number
        for days in (3, 5):
            batch = await extensions.extend(
                staff, assignment=assignment, students=[student], due_ms=later + days * DAY_MS, reason=""
            )
            excused = await extensions.excuse(
                staff, assignment=assignment, students=[student], excused=days == 3, reason=""
            )
            assert (batch.waiting, excused.waiting) == (1, 1)
        teacher = staff
        for points in (500, 600):
            (row,) = (await grading.grading_room(teacher, assignment=assignment)).rows
            assert (row.value and row.value.points) == (None if points == 500 else 500)
            sent = await grading.save_draft(
                teacher, assignment=assignment, row=row, points=points, feedback=""
            )
            assert sent is not None
            assert sent.waiting
            teacher = await signin.sign_in(  # the next morning
                here.link,
                login=staff.person.login,
                passphrase=lab.passphrase(staff.person.login),
                user_data=here.user_data,
            )

        for seat in others:
            await seat.restart()
        item = await staff.follow(excused.sent[0].item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
        assert item.state is ItemState.ACCEPTED
        found = await roll(staff, assignment=assignment)
        assert (found.row.content.title, found.row.content.due) == ("Mended", later), (
            "the second form still had the old title"
        )
        (line,) = found.lines
        assert (line.due, line.excused) == (later + 5 * DAY_MS, False)
        assert sent is not None
        item = await teacher.follow(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
        assert item.state is ItemState.ACCEPTED
        (row,) = (await grading.grading_room(teacher, assignment=assignment)).rows
        assert row.value is not None
        assert row.value.points == 600, "in whatever order the two sessions' drafts were decided"

    asyncio.run(run())


@pytest.mark.slow
def test_a_network_that_is_cut_as_the_upload_begins_delays_the_work_and_no_more(
    faulty_lab: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        first, second, here = faulty_lab.school.seats
        student = faulty_lab.students[0]
        assignment = await new_assignment(faulty_lab)
        path = grow_pdf(pdfs.sample(tmp_path), tmp_path / "large.pdf", random.Random(1).randbytes(12_000_000))
        checked = await submit.check(student, assignment=assignment, paths=[path])
        cut_off = [str(seat.pid) for seat in (first, second)]
        order = here.folder / ORDER
        order.write_text(f"outbox-after-fsync 0 {','.join(cut_off)} SIGSTOP")
        try:
            item = await submit.submit(student, assignment=assignment, checked=checked)

            async def no_quorum() -> bool:
                return not (await here.status()).quorum

            await eventually(no_quorum)
            assert not order.exists()
            page = await assignment_page(student, assignment=assignment)
            assert [pending.key for pending in page.pending] == [item.key]
            assert not page.versions
        finally:
            order.unlink(missing_ok=True)
            for pid in cut_off:
                os.kill(int(pid), signal.SIGCONT)
        item = await submit.follow(student, item=item)
        assert item.state is ItemState.SAFE
        page = await assignment_page(student, assignment=assignment)
        assert [version.number for version in page.versions] == [1]
        assert not page.pending
        receipt = await receipts.receipt(student, version=page.versions[0], safe=True)
        assert [file.sha256 for file in receipt.details.files] == [sha256_of(path)]

    asyncio.run(run())


def test_what_waits_can_be_taken_back(lab: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        others = lab.school.seats[:-1]
        student = lab.students[0]
        assignment = await new_assignment(lab)
        for seat in others:
            seat.kill()
        checked = await submit.check(student, assignment=assignment, paths=[pdfs.sample(tmp_path)])
        item = await submit.submit(student, assignment=assignment, checked=checked)
        await submit.drop(student, item=item)
        for seat in others:
            await seat.restart()
        await wait_for_voters(lab.school.seats)
        item = await student.follow(item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
        assert item.state is ItemState.DROPPED
        again = await hand_in(student, assignment, pdfs.sample(tmp_path, "other.pdf"))
        assert again.state in (ItemState.ACCEPTED, ItemState.SAFE)
        page = await assignment_page(student, assignment=assignment)
        assert [version.lane for version in page.versions] == [again.lane]
        rows = (await grading.grading_room(lab.instructor, assignment=assignment)).rows
        assert len(rows[0].versions) <= 1

    asyncio.run(run())
