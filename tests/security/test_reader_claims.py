"""Who can decrypt the kinds of records that `tests/e2e/people/test_access_model.py` does not write."""

import math
from collections.abc import Iterator

import pytest

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.drafts import save_draft
from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.programming.suites import save_suite
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.grading.regrade_requests import RegradeReply, RegradeRequest
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.school.programming.code_tests import StaffCodeTests
from lms_desktop.school.quizzes.bank import BankBatch, QuizDraft
from lms_desktop.trust.wordlist import word_list
from tests.e2e.lab import DAY_MS, ONE_NODE, Classroom, copy_classroom
from tests.e2e.people.access_model import Attacker
from tests.support.async_tests import async_test
from tests.support.paper.piles import print_copies
from tests.support.paper.returned_scripts import release_grade
from tests.support.people.staff import add_assistant, save_group
from tests.support.polling import eventually
from tests.support.templates import Templates

DRAFT = "draft"


@pytest.fixture
def room(templates: Templates) -> Iterator[Classroom]:
    with copy_classroom(templates, ONE_NODE) as copy:
        yield copy


async def write_staff_records(room: Classroom) -> None:
    staff = room.instructor
    await save_draft(staff, course=room.course, content=Material("Solutions"))
    await save_record(staff, BankBatch(), course=room.course, slot=1)
    await save_record(staff, QuizDraft("Final exam"), course=room.course, slot=1)
    students = (room.students[0].person.number,)
    await print_copies(staff, course=room.course, assignment=room.assignment, students=students)
    suite = CodeTestSuite((CodeTest(CaseKind.OUTPUT, "Two", "2", "4", hidden=True),))
    content = (await get_assignment(staff, room.assignment)).content
    await save_suite(staff, suite, content, course=room.course, assignment=room.assignment)


async def write_student_records(room: Classroom, student: Session) -> None:
    """Answer the student's regrade request, and annotate their work without releasing that."""
    staff = room.instructor
    number = student.person.number
    await release_grade(staff, room.assignment, number, 700)
    until = await staff.now_ms() + DAY_MS
    await regrade_requests.allow_regrade_requests(staff, assignment=room.assignment, until=until)
    await regrade_requests.request_regrade(student, course=room.course, assignment=room.assignment, text="?")
    regrades = await regrade_requests.load_regrades(staff, course=room.course, assignment=room.assignment)
    await regrade_requests.reply_to_request(staff, regrades.threads[0], "See page 2.")
    annotations = AnnotationBatch(0, ())
    await save_record(staff, annotations, course=room.course, assignment=room.assignment, student=number)


async def copy_disk(room: Classroom) -> Attacker:
    await settle_outbox(room.instructor)
    attacker = Attacker(room.admin.cluster_id)
    applied = (await room.admin.status()).applied
    await eventually(lambda: attacker.copy_disk(room.school.nodes[0].data) >= applied)
    return attacker


@async_test
async def test_a_copy_of_the_disk_opens_only_for_each_records_readers(room: Classroom) -> None:
    mia, yusuf = room.students
    assistant = await add_assistant(room)
    await save_group(room, room.instructor, [yusuf], [assistant])
    await write_student_records(room, mia)
    await write_staff_records(room)
    attacker = await copy_disk(room)

    def readers(record_type: str) -> set[str]:
        records = {record for record, its_type in attacker.records.items() if its_type == record_type}
        return {
            session.person.username
            for session in (room.admin, room.instructor, assistant, mia, yusuf)
            if records & attacker.readable_records(session.keys.decryption_keys)
        }

    expected = {
        DRAFT: {"omar"},
        BankBatch.TYPE: {"omar"},
        QuizDraft.TYPE: {"omar"},
        PrintRun.TYPE: {"omar", "tom"},
        StaffCodeTests.TYPE: {"omar", "tom"},
        AnnotationBatch.TYPE: {"omar"},
        RegradeRequest.TYPE: {"omar", "mia"},
        RegradeReply.TYPE: {"omar", "mia"},
    }
    assert {record_type: readers(record_type) for record_type in expected} == expected


def test_passphrases_have_55_bits_for_students_and_77_for_staff(room: Classroom) -> None:
    def bits(session: Session) -> float:
        return len(room.passphrase(session.person.username).split()) * math.log2(len(word_list()))

    assert [bits(session) for session in (room.students[0], room.instructor, room.admin)] == [55, 77, 77]
