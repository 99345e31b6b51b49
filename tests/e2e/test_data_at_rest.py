"""What a student machine's disk reveals after a school day, and after an erasure.

The threat model allows any machine to store `PUBLIC` in plaintext, but nothing in `PRIVATE`.
"""

import asyncio
from functools import partial
from pathlib import Path

from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import announcements, course, extensions
from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.client.grading.feedback import comment_bank
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.offline import returned_files
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages import threads
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import submit
from lms_desktop.school.courses.announcements import Announcement
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, Classroom, new_assignment, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.machines.disk_scan import find_secrets, samples
from tests.support.polling import eventually

STUDENT = NewPerson("quentin.quartz", "Quentin Quartz of 4b")
NAMES = {"a name": STUDENT.name.encode(), "a username": STUDENT.username.encode()}
PUBLIC = {
    "an announcement": b"We meet at the old harbour",
    "an answer to the class": b"Bring a pencil and a ruler",
}
PRIVATE = {
    "the note beside a file": b"My brother typed the last page",
    "the feedback of a released grade": b"Your second paragraph circles",
    "the feedback of a draft": b"Ask him about the sources first",
    "the reason of an extension": b"A broken wrist until Easter",
    "the reason of an excuse": b"A funeral in the family",
    "a comment of the bank": b"Units are missing, as ever",
    "a question to the instructor": b"May I sit further in front",
    "the reply": b"Come to see me on Thursday",
    "the name of a file": b"quartz-and-feldspar.pdf",
    "the name of a returned file": b"read-this-at-home.pdf",
}


async def simulate_school_day(classroom: Classroom, student: Session, folder: Path) -> dict[str, bytes]:
    """Use every feature that stores private data, and return more secrets to scan for."""
    texts = {name: text.decode() for name, text in (PUBLIC | PRIVATE).items()}
    instructor, number = classroom.instructor, student.person.number
    submission = pdfs.unique(folder, texts["the name of a file"], 1)
    returned = pdfs.unique(folder, texts["the name of a returned file"], 2)
    essay, later = await new_assignment(classroom), await new_assignment(classroom)
    prepared = await submit.prepare_submission(student, assignment=essay, paths=[submission])
    note = texts["the note beside a file"]
    item = await submit.submit_files(student, assignment=essay, prepared=prepared, note=note)
    await submit.wait_for_submission(student, item=item)

    async def grade(feedback: str) -> GradingRow:
        rows = (await load_grading_list(instructor, assignment=essay)).rows
        row = next(row for row in rows if row.student == number)
        await save_grade_draft(instructor, assignment=essay, row=row, points=1300, feedback=texts[feedback])
        rows = (await load_grading_list(instructor, assignment=essay)).rows
        return next(row for row in rows if row.student == number)

    row = await grade("the feedback of a released grade")
    await returned_files.return_files(
        instructor, assignment=essay, row=row, files=[await inspect_file(returned)]
    )
    await release_grades(instructor, preview=await preview_release(instructor, assignment=essay))
    await grade("the feedback of a draft")
    until, reason = item.queued_ms + 9 * DAY_MS, texts["the reason of an extension"]
    await extensions.grant_extension(
        instructor, assignment=later, students=[number], due_ms=until, reason=reason
    )
    reason = texts["the reason of an excuse"]
    await extensions.set_exemption(
        instructor, assignment=later, students=[number], exempt=True, reason=reason
    )
    await comment_bank.save_comment(instructor, course=classroom.course, text=texts["a comment of the bank"])
    question_text = texts["a question to the instructor"]
    question = (await threads.ask_instructor(student, course=classroom.course, text=question_text)).record_id
    await eventually(lambda: threads.list_course_threads(instructor))
    await threads.post_reply(instructor, question=question, text=texts["the reply"])
    answer = texts["an answer to the class"]
    await threads.publish_class_answer(
        instructor, course=classroom.course, title="What do we need?", text=answer
    )
    content = Announcement("Outing", texts["an announcement"])
    await announcements.publish(instructor, course=classroom.course, content=content)
    secrets = {"the extended due date": until.to_bytes(6, "big")}  # As encoded in SQLite and in commands.
    for path in (submission, returned):
        secrets |= samples(path.name, path.read_bytes()[512:])
    return secrets


@async_test
async def test_disk_reveals_only_public_data_and_no_erased_names(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path / "school", ("A", "B", "C")) as classroom:
        disk = classroom.school.nodes[-1].folder
        invitation = await people.add_person(classroom.admin, person=STUDENT)
        student = await classroom.school.first_sign_in(classroom.school.nodes[-1], invitation)
        await course.enrol(classroom.instructor, course=classroom.course, students=(student.person.number,))
        private = PRIVATE | await simulate_school_day(classroom, student, tmp_path)
        student.sign_out()

        async def reveals(folder: Path, needles: dict[str, bytes], *expected: str) -> bool:
            return await asyncio.to_thread(find_secrets, folder, needles) == set(expected)

        await eventually(partial(reveals, disk, PUBLIC | NAMES, *PUBLIC, *NAMES))
        assert await asyncio.to_thread(find_secrets, disk, private) == set()

        number = student.person.number
        content = await erasure.find_personal_content(classroom.admin, person=number)
        await erasure.erase_names(
            classroom.admin, person=number, entries=content.names, reason="They moved away"
        )
        await erasure.erase(classroom.admin, entries=content.own, reason="They moved away")
        await eventually(partial(reveals, classroom.school.folder, NAMES))
