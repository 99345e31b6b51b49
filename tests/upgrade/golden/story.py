"""What happens in a golden school. It must use every command, added field, record type and question type.

Due dates are in the past or absent wherever they count, so that grades do not depend on today's date.
"""

import json
from contextlib import closing, suppress
from datetime import timedelta
from hashlib import sha256
from io import BytesIO
from pathlib import Path

from msgspec.structs import replace
from PIL import Image

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.grading_scheme import Holiday, TermWeight
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client import records
from lms_desktop.client.attendance.lesson_end import end_lesson
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit import erasure, rejections
from lms_desktop.client.audit.retention import set_retention
from lms_desktop.client.class_setup.class_teachers import (
    clear_class_teachers,
    set_class_teachers,
    set_records_keeper,
)
from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.cohorts.memberships import correct_dates, load_dated_members
from lms_desktop.client.courses import announcements, course, drafts, extensions, images, materials, placement
from lms_desktop.client.courses.key_rotation import build_staff_change, load_newest_keys, load_next_number
from lms_desktop.client.courses.scheme import load_latest_scheme, store_scheme
from lms_desktop.client.courses.staff import save_group, set_staff
from lms_desktop.client.courses.terms import load_terms, new_term, save_terms
from lms_desktop.client.courses.years import (
    finish_year,
    load_years,
    new_year,
    save_calendar,
    set_course_years,
)
from lms_desktop.client.coursework.coursework import find_coursework
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.coursework.unpublishing import unpublish_quiz
from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.gradebook import grade_transfers, reports
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.grading.feedback import comment_bank
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import returned_files
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.automatic_release import set_automatic_release
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.grading.rubrics.rubrics import save_criterion_scores, save_rubric
from lms_desktop.client.home_access import devices
from lms_desktop.client.key_sharing.hand_over import hand_over
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.keys.encryption import EXCHANGE, ExchangeContent, create_key_generation, encrypt_item
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import bank_question, number_question
from lms_desktop.client.machines import gpu_hosts, machines, setup
from lms_desktop.client.messages import sending, threads
from lms_desktop.client.paper import arranging
from lms_desktop.client.people import people, recovery_kit
from lms_desktop.client.programming.projects import WorkspaceProject
from lms_desktop.client.programming.run_plan import FileWrite, RunPlan
from lms_desktop.client.quizzes import proctoring, publishing, timing
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.client.quizzes.submitting import upload_response_file
from lms_desktop.client.records import save_record
from lms_desktop.client.report_cards.card_settings import save_card_style
from lms_desktop.client.report_cards.class_cards import set_subject_expected
from lms_desktop.client.report_cards.closing import close_terms
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.report_cards.issuing import correct_grade, load_term_sheet, set_coefficient
from lms_desktop.client.report_cards.own_cards import load_own_cards, mark_card_seen
from lms_desktop.client.rollover.course_setup import set_up_courses
from lms_desktop.client.rollover.planning import RolloverChoices
from lms_desktop.client.rollover.starting import preview_rollover, start_next_year
from lms_desktop.client.session import CommandRef, Role, Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.client.submissions import claims, receipts, student_assignment, submit, working_copies
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.submissions.partners import name_partner
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.client.tutor import tutor_settings
from lms_desktop.client.workspaces.collecting import collect_work, preview_collection
from lms_desktop.demo.content.rubric import SAMPLE_RUBRIC
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.protocol.local import GetIdentity, ItemState
from lms_desktop.resources import resource
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.audit.audit import Checkpoint
from lms_desktop.school.audit.decisions import DecisionUndo, list_decisions
from lms_desktop.school.audit.held_changes import HeldChangesDecide
from lms_desktop.school.courses.announcements import Announcement, AnnouncementSeen
from lms_desktop.school.courses.assignments import Assignment, AssignmentSeen, SubmissionType, TopicMode
from lms_desktop.school.courses.courses import Course, CourseSetStaff
from lms_desktop.school.courses.key_holders import CourseConfirmKit, list_staff_access
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.courses.student_keys import StudentKeyConfirm
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE, to_local
from lms_desktop.school.gradebook.gradebook import (
    FINAL_OVERRIDE,
    FinalOverride,
    ManualColumn,
)
from lms_desktop.school.grading.rewrap import RewrapRequest
from lms_desktop.school.home_access.devices import DeviceKind, DeviceRenew
from lms_desktop.school.import_history import ImportHistory
from lms_desktop.school.lessons import list_recent_polls
from lms_desktop.school.machines.lifecycle import KitRecovery, RulesUpgrade, SchoolEdit, Void
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.people.appearance import AppearanceSet
from lms_desktop.school.people.recovery_kit import FIRST_KIT, KitConfirm, get_kit
from lms_desktop.school.people.roster_checks import RosterCheck, list_unchecked_erasures
from lms_desktop.school.programming.code_tests import StaffCodeTests
from lms_desktop.school.quizzes.bank import QuizDraft, RevealedQuestions
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.school.record_history import ConflictClosed
from lms_desktop.school.report_cards.card_style import CardScale, CardStyle
from lms_desktop.school.report_cards.class_teachers import list_class_teachers
from lms_desktop.school.report_cards.closed_terms import TermReopen
from lms_desktop.school.report_cards.seals import CardWithdraw, WithdrawalReason
from lms_desktop.school.submissions.submission_status import get_student_status
from lms_desktop.school.submissions.submissions import SubmissionRow, list_submission_versions
from lms_desktop.school.tutor.tutor import TutorExchange, TutorMode
from lms_desktop.school.waits import WaitCancel, list_waits
from lms_desktop.school.workspaces.workspaces import LoweredHand
from lms_desktop.school.year_archives import (
    FINGERPRINT_BYTES,
    YearArchiveVerify,
    YearFilesAttach,
    YearFilesFree,
)
from lms_desktop.trust.devices import DeviceKey
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.primitives import EncryptionKey, SigningKey, random_bytes
from lms_desktop.trust.receipts import FileEntry
from lms_desktop.trust.tutor_messages import (
    AnswerStatus,
    DialogueTurn,
    QuotedPassage,
    SignedTurn,
    StudyKind,
    StudyTask,
    TutorAnswer,
    TutorQuestion,
)
from lms_desktop.wire import encode
from tests.e2e import lab
from tests.e2e.home_access.devices import enable_access
from tests.e2e.lab import submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.e2e.remote import submit_from_home
from tests.support.courses.attendance import mark_lesson
from tests.support.courses.course_items import add_material, archive_assignment, archive_material
from tests.support.courses.discussions import topic_content
from tests.support.courses.lessons import answer_poll, count_poll, illustrated_question, start_round
from tests.support.grades.partners import PairWork, submit_pair_work
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.paper.piles import RUN, add_scans, print_copies, read_as
from tests.support.paper.quiz_scripts import decide, give_points, publish_on_paper, scan_script
from tests.support.paper.returned_scripts import release_grade
from tests.support.paper.script_grading import annotate
from tests.support.people.accounts import change_passphrase
from tests.support.people.devices import grant_device
from tests.support.people.newcomers import InvitedStudent, enrol_newcomer
from tests.support.polling import eventually
from tests.support.quizzes.exams import EXAM, write_essay
from tests.support.quizzes.practice import practise, publish_practice, skill_question
from tests.support.quizzes.quiz_items import GUIDED, ITEMS, sample_quiz
from tests.support.recovery.backups import start_epoch_in_place
from tests.support.recovery.orphans import abandoned_history
from tests.support.recovery.saved_work import open_answer
from tests.support.recovery.waits import pass_wait
from tests.support.small_school.gradebook import seed_gradebook
from tests.support.small_school.programming import seed_programming, start_workspace
from tests.support.small_school.rubric import grade_sample


class Story:
    """Acts through the client API. Receipts and reports are saved in the new folder `documents`."""

    def __init__(self, room: lab.Classroom, documents: Path) -> None:
        self.room, self.course, self.documents = room, room.course, documents
        self.admin, self.staff = room.admin, room.instructor
        self.mia, self.yusuf, self.zofia = room.students
        (self.node,) = room.school.nodes
        self.phone = DeviceKey.generate()
        self.ids = {"course": room.course}
        documents.mkdir(parents=True)

    async def first_term(self) -> None:
        """The part of the log that ends up in a segment."""
        await self._recover_with_kit()
        await self._recover_from_disaster()
        await self._manage_school()
        await self._define_terms()
        await self._publish_materials()
        await self._pair_devices()
        await self._submit_essays()
        await self._grade_essays()
        await self._send_messages()
        await self._ask_tutor()

    async def second_term(self) -> None:
        await self._take_attendance()
        await self._discuss()
        await self._sit_exam()
        await self._reschedule_quiz()
        await self._score_script()
        await self._sort_pile()
        await self._take_random_quiz()
        await self._correct_practice_quiz()
        await self._practise()
        await self._leave_work_unfinished()
        await self._change_what_was_read()
        await self._edit_an_old_copy()
        await self._take_quiz_with_extra_time()
        await self._weigh_terms()
        await self._sign_report_cards()
        await self._reset_keys()
        await self._grade_newcomer()
        await self._end_year()
        await self._use_recovery_kit(read_recovery_key(self.room.school.folder / "recovery-kit.pdf"))
        await self._manage_computers()

    def file(self, name: str, content: bytes = b"Some text.\r\n") -> Path:
        path = self.room.school.folder / name
        path.write_bytes(content)
        return path

    def _assignment(self, title: str, due: int = NO_DUE_DATE) -> Assignment:
        return Assignment(title, "Work on your **own**.", None, due, self.staff.zone, lab.POINTS)

    async def _publish(self, title: str, due: int = NO_DUE_DATE) -> int:
        sent = await course.add_assignment(
            self.staff, course=self.course, content=self._assignment(title, due)
        )
        self.ids[title] = sent.record_id
        return sent.record_id

    async def _submit(self, student: Session, assignment: int, path: Path) -> SubmissionRow:
        await submit_file(student, assignment, path)
        return (await student.query(list_submission_versions, assignment, student.person.number))[0]

    async def _recover_with_kit(self) -> None:
        """Let the kit start an epoch, as after a restore, but without moving to another computer."""
        recovery = RecoveryKey.parse(read_recovery_key(self.room.school.folder / "recovery-kit.pdf"))
        (kit,) = await self.admin.query(get_kit)
        assert kit.principal is not None
        machine = await self.node.link.call(GetIdentity())
        now = await self.admin.now_ms()
        self.node.stop()
        await start_epoch_in_place(self.node.data, machine, kit.principal, recovery.signing, now, KitRecovery)
        await self.node.restart()
        await wait_for_voters(self.room.school.nodes)

    async def _recover_from_disaster(self) -> None:
        """Lose a submission, which its receipt proves, an announcement, and the keys of a draft."""
        room = self.room
        async with abandoned_history(room):
            version = await self._submit(self.mia, room.assignment, self.file("lost.txt"))
            receipt = await receipts.load_receipt(self.mia, version=version)
            await announcements.publish(self.staff, course=self.course, content=Announcement("Lost", "Text"))
            await self._write_under_new_keys()
            self.node.stop()
            for path in self.node.data.glob("outbox.db*"):  # or it would send the submission again
                path.unlink()
            await self.node.restart()
        await wait_for_voters(room.school.nodes)
        self.admin, self.staff, self.mia, self.yusuf = [
            await lab.sign_in(room.school, name) for name in ("ines", "omar", "mia", "yusuf")
        ]
        await claims.send_claim(self.mia, receipt.raw)
        await extensions.close_assignment(self.staff, assignment=room.assignment)
        await archive_assignment(self.staff, assignment=room.assignment)

    async def _write_under_new_keys(self) -> None:
        """The repair discards Yusuf's new keys, so backups have them beside his locked draft."""
        passphrase = await change_passphrase(self.yusuf, self.room.passphrase("yusuf"))
        elsewhere = self.room.school.folder / "another account"
        yusuf = await sign_in(self.node.link, username="yusuf", passphrase=passphrase, user_data=elsewhere)
        await open_answer(self.room, yusuf, "Locked by the repair.")
        yusuf.sign_out()

    async def _manage_school(self) -> None:
        admin, status = self.admin, await self.admin.status()
        await admin.send(Checkpoint(3, status.applied, status.head), label="Checkpoint")
        await admin.send(Void(), label="Cancelled")
        with suppress(CommandRejectedError):
            await admin.send(RulesUpgrade(1), label="Rejected")
        await self.mia.send(AppearanceSet("dark", 125), label="Appearance")
        await self._teach_a_lesson()
        await end_lesson(self.staff, course=self.course)
        cohort = await cohorts.save_cohort(admin, title="10A")
        await clear_class_teachers(admin, cohort=cohort)
        await cohorts.save_cohort(admin, title="10A", cohort=cohort, added=[self.mia.person.number])
        await cohorts.link_cohort(self.staff, course=self.course, cohort=cohort)
        await cohorts.delete_cohort(admin, cohort=await cohorts.save_cohort(admin, title="10B"))
        await set_staff(
            self.staff, course=self.course, people=[self.staff.person.number, admin.person.number]
        )
        settings = SchoolEdit(admin.school, admin.zone, sort_by_surname=False, locale="fr_FR")
        await admin.send(settings, label="")
        row = await course.get_course(self.staff, self.course)
        await course.edit_course(
            self.staff,
            course=self.course,
            replaces=row.revision,
            content=replace(row.content, title="Géométrie Γεωμετρία", locale="fr_CA"),
        )

    async def _define_terms(self) -> None:
        today = to_local(await self.admin.now_ms(), self.admin.zone).date()
        month = timedelta(days=30)
        term = new_term("This year", "Term 1", today - month, today + month)
        following = new_term("This year", "Term 2", today + 2 * month, today + 3 * month)
        await save_terms(self.admin, [term, following])
        await save_terms(self.admin, [replace(following, name="Second term")], loaded=[following])
        (year,) = await load_years(self.admin)
        await set_course_years(self.staff, course=self.course, years=[year.id])
        last_year = new_year("Last year", today - 13 * month, today - 3 * month)
        await save_calendar(self.admin, [last_year])
        await finish_year(self.admin, last_year.id)
        files = (b"a" * FINGERPRINT_BYTES, b"b" * FINGERPRINT_BYTES)
        await self.admin.send(YearFilesFree(last_year.id, files), label="")
        await pass_wait(self.admin)
        await self.admin.send(YearArchiveVerify(last_year.id), label="")
        await self.admin.send(YearFilesAttach(last_year.id, files[:1]), label="")
        await self.admin.send(YearFilesFree(last_year.id, files[:1]), label="")
        (wait,) = await self.admin.query(list_waits)
        await self.admin.send(WaitCancel(wait.wait), label="")
        await close_terms(self.admin, [term])
        await self.admin.send(TermReopen(term.id), label="")

    async def _publish_materials(self) -> None:
        staff, here = self.staff, self.course
        paths = [self.file("notes.txt"), self.file("large.bin", bytes(66_000))]  # too large for small.db
        material = self.ids["material"] = (
            await add_material(staff, course=here, content=Material("Notes"), paths=paths)
        ).record_id
        await records.save_record(staff, ImportHistory((material,)), course=here, slot=1)
        row = await course.get_material(staff, material)
        await course.edit_material(
            staff, material=material, replaces=row.revision, content=replace(row.content, title="Reading")
        )
        for archived in (True, False):
            await archive_material(staff, material=material, archived=archived)
        await course.open_material(self.mia, material=material)
        Image.new("RGB", (8, 8)).save(image := BytesIO(), "PNG")
        await images.store_image(staff, course=here, data=image.getvalue())
        kept, removed = [
            (await materials.add_section(staff, course=here, title=title)).record_id for title in "AB"
        ]
        section = await materials.get_section(staff, course=here, section=kept)
        await materials.edit_section(staff, section=section, content=Section("Week 1"))
        await materials.remove_section(staff, section=removed)
        await placement.move(staff, course=here, items=[material], section=section.plan_id)
        for title in ("Idea", "Another idea"):
            await drafts.save_draft(staff, course=here, content=self._assignment(title))
        await drafts.delete_draft(staff, draft=(await drafts.list_drafts(staff, course=here))[0])
        (idea,) = await drafts.list_drafts(staff, course=here)
        await save_rubric(staff, course=here, assignment=idea.number, rubric=SAMPLE_RUBRIC)
        news = (
            await announcements.publish(staff, course=here, content=Announcement("Trip", "Monday"))
        ).record_id
        await announcements.edit(
            staff, announcement=news, replaces=news, content=Announcement("Trip", "Friday")
        )
        await self.mia.send(AnnouncementSeen(news), label="Seen")
        await self.yusuf.send(AnnouncementSeen(news, news), label="Seen")
        await announcements.withdraw(staff, announcement=news)

    async def _pair_devices(self) -> None:
        await enable_access(self.admin, self.mia)
        lost = DeviceKey.generate()
        for device in (self.phone, lost):
            await grant_device(self.mia, device, DeviceKind.BROWSER, "Phone")
        await self.mia.send(DeviceRenew(self.phone.public, 30), label="Renewal")
        await devices.revoke_device(self.mia, lost.public)

    async def _submit_essays(self) -> None:
        """Mia is two days late, Yusuf has an extension and submits from home, and Zofia is exempt."""
        staff, mia, now = self.staff, self.mia, await self.staff.now_ms()
        essay = await self._publish("essay", now - 3 * DAY)
        await lab.edit_from_revision(
            staff, await course.get_assignment(staff, essay), "Essay", now - 3 * DAY // 2
        )
        await mia.send(AssignmentSeen(essay), label="Seen")
        await self.yusuf.send(AssignmentSeen(essay, essay), label="Seen")
        await extensions.grant_extension(
            staff, assignment=essay, students=[self.yusuf.person.number], due_ms=now + DAY, reason="Ill"
        )
        await self._submit(self.zofia, essay, self.file("erased.txt"))
        await extensions.set_exemption(
            staff, assignment=essay, students=[self.zofia.person.number], exempt=True, reason="Moving"
        )
        version = await self._submit(mia, essay, resource("courses", "sample-halving-1.pdf"))
        receipt = await receipts.load_receipt(mia, version=version)
        (self.documents / "receipt.pdf").write_bytes(await receipts.render_receipt_pdf(mia, receipt=receipt))
        await student_assignment.unsubmit(
            self.yusuf, version=await self._submit(self.yusuf, essay, self.file("wrong.txt"))
        )
        item = await submit_from_home(self.yusuf, essay, self.file("from home.txt"))
        await submit.wait_for_submission(self.yusuf, item=item, until=ItemState.ACCEPTED)
        arrival = await receipts.load_arrival_receipt(self.yusuf, item=item)
        assert arrival is not None
        (self.documents / "arrival.lms").write_bytes(encode(arrival))
        await self._accept_held_work(now)
        await self._work_in_a_pair()
        await self._submit_from_two_computers()
        reading = replace(self._assignment("Reading"), due=now - DAY, submission_type=SubmissionType.NONE)
        await course.add_assignment(self.staff, course=self.course, content=reading)

    async def _submit_from_two_computers(self) -> None:
        """Neither version has seen the other. From rules version 4, the one that was made last is current."""
        assignment, now = await self._publish("concurrent"), await self.mia.now_ms()
        for data, saved_at in ((b"Made first.", now - 2000), (b"Made last.", now - 1000)):
            contents = [(FileEntry("answer.txt", len(data), sha256(data).digest()), data)]
            item = await submit.submit_contents(
                self.mia, assignment, self.mia.person.number, contents, saved_at=saved_at, replaces=None
            )
            await self.mia.wait_for_outcome(item, "")

    async def _work_in_a_pair(self) -> None:
        folder = self.file("poster.txt").parent
        work = await submit_pair_work(self.staff, self.course, self.mia, self.yusuf.person.number, folder)
        if self.mia.rules_version >= 4:
            await self._resubmit_with_output(work)
        await name_partner(self.mia, assignment=work.assignment, student=work.partner)
        await work.confirm()
        await work.annotate("Which way?")
        await work.grade(work.submitter, 800)
        await work.release()

    async def _resubmit_with_output(self, work: PairWork) -> None:
        """The team's record then says which file a run wrote."""
        files = {"poster.txt": b"Light bends.", "scores.txt": b"7"}
        item = await submit.submit_contents(
            self.mia,
            work.assignment,
            work.submitter,
            [(FileEntry(name, len(data), sha256(data).digest()), data) for name, data in files.items()],
            saved_at=await self.mia.now_ms(),
            replaces=(await work.row(work.submitter)).submission,
            run_marks=[content_mark("scores.txt", files["scores.txt"])],
        )
        await self.mia.wait_for_outcome(item, "")

    async def _accept_held_work(self, now: int) -> None:
        content = replace(self._assignment("Closed"), opens=now - 2 * DAY, due=now - DAY, closes=now - DAY)
        closed = (await course.add_assignment(self.staff, course=self.course, content=content)).record_id
        await lab.submit_claiming(self.mia, closed, self.file("held.txt"), now - DAY)
        (status,) = await self.staff.query(get_student_status, closed, self.mia.person.number)
        await extensions.accept_held_submission(self.staff, status)
        with suppress(CommandRejectedError):
            await lab.submit_file(self.mia, closed, self.file("rejected.txt"))
        (notice,) = [
            each for each in await rejections.load_author_notices(self.mia) if each.row.assignment == closed
        ]
        await rejections.dismiss_submission(self.staff, notice.row.rejection)
        await self.staff.send(HeldChangesDecide(self.course, (notice.row.rejection,), False), label="")
        decision = (await self.staff.query(list_decisions, self.course))[-1].decision
        await self.staff.send(DecisionUndo(self.course, decision), label="")
        await self.staff.send(HeldChangesDecide(self.course, (notice.row.rejection,), False), label="")
        await rejections.clear_notice(self.mia, notice.row.rejection)
        await rejections.report_unsent_work(self.mia, closed, now, is_closed=True)

    async def _grade_essays(self) -> None:
        staff, here, essay, mia = self.staff, self.course, self.ids["essay"], self.mia
        await seed_gradebook(staff, here, [mia.person.number, self.yusuf.person.number])
        await grade_sample(staff, here, essay, mia.person.number)
        await student_assignment.mark_grade_seen(mia, assignment=essay)
        await regrade_requests.request_regrade(mia, course=here, assignment=essay, text="Why?")
        grading_list = await load_grading_list(staff, assignment=essay)
        await regrade_requests.reply_to_request(staff, grading_list.regrades.threads[0], "See my notes.")
        hers, his, _ = grading_list.rows
        assert hers.latest_grade is not None
        await regrade(
            staff,
            assignment=essay,
            row=hers,
            points=hers.latest_grade.points,
            feedback="Checked again.",
            rubric=hers.latest_grade.rubric,
        )
        await save_grade_draft(staff, assignment=essay, row=his, points=1250, feedback="Not released.")
        row = (await load_grading_list(staff, assignment=essay)).rows[1]
        marked = await drafts.validate_files([self.file("marked.txt")])
        await returned_files.return_files(staff, assignment=essay, row=row, files=marked)
        await comment_bank.save_comment(staff, course=here, text="Cite your sources.", points=-50)
        typo = await comment_bank.save_comment(staff, course=here, text="Typo")
        await comment_bank.delete_comment(staff, course=here, comment=typo.record_id)

    async def _send_messages(self) -> None:
        staff = self.staff
        thread = self.ids["thread"] = (
            await threads.ask_instructor(self.mia, course=self.course, text="By hand?")
        ).record_id
        await threads.ask_instructor(self.yusuf, course=self.course, text="Help.", is_call_for_help=True)
        reply = await threads.post_reply(staff, question=thread, text="Yes.")
        await threads.mark_read(self.mia, item=reply.record_id)
        await threads.set_resolved(staff, question=thread)
        answer = await threads.publish_class_answer(staff, course=self.course, title="By hand?", text="Yes.")
        await threads.unpublish_class_answer(staff, answer=answer.record_id)
        await sending.message_students(
            staff, course=self.course, students=[self.yusuf.person.number], text="Please see me."
        )

    async def _discuss(self) -> None:
        staff = self.staff
        content = topic_content(staff.zone, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
        topic = (await course.add_assignment(staff, course=self.course, content=content)).record_id
        self.ids["topic"] = topic
        await Rewrapper(staff).run()
        post = (await topics.write_post(self.mia, assignment=topic, text="Yes.")).record_id
        held = (await topics.load_discussion(staff, assignment=topic)).posts
        await moderation.approve_posts(staff, assignment=topic, rows=[held[0].row])
        await topics.edit_post(self.mia, assignment=topic, post=post, text="Yes, at nine.")
        await moderation.reveal_posts(staff, assignment=topic)
        reply = (await topics.write_post(self.yusuf, assignment=topic, text="No!", parent=post)).record_id
        discussion = await topics.load_discussion(self.mia, assignment=topic)
        await topics.mark_replies_read(self.mia, discussion)
        await topics.report_post(self.mia, discussion.posts[1].row)
        await moderation.dismiss_reports(staff, assignment=topic, version=reply)
        await moderation.set_hidden(staff, assignment=topic, posts=[reply], hidden=True)
        await moderation.set_muted(staff, assignment=topic, student=self.yusuf.person.number, muted=True)

    async def _ask_tutor(self) -> None:
        """Mia's first answer starts a dialogue, and her reply is answered from a class answer."""
        setting, *_ = await tutor_settings.list_settings(self.staff, course=self.course)
        await tutor_settings.update_setting(self.staff, setting=setting, mode=TutorMode.HINTS)
        material = self.ids["material"]
        opening = await self._record_exchange("What is it?", QuotedPassage(material, 1, "Some text.", 512))
        published = await threads.publish_class_answer(
            self.staff, course=self.course, title="In ink?", text="Pencil will do."
        )
        quote = QuotedPassage(published.record_id, 0, "Pencil will do.", 512)
        await self._record_exchange("In ink?", quote, turns=(opening,))
        topic = QuotedPassage(material, 1, "Topics", 512)
        await self._record_exchange("Which topics?", topic, study=StudyTask(StudyKind.TOPICS, material))

    async def _record_exchange(
        self, text: str, quote: QuotedPassage, turns: tuple[bytes, ...] = (), study: StudyTask | None = None
    ) -> bytes:
        """Sign the answer in the node's place, so that no model is needed. Return its raw `SignedTurn`."""
        mia, cluster, now = self.mia, self.mia.cluster_id, await self.mia.now_ms()
        machine = (await self.node.link.hello()).machine or 0
        key = SigningKey(bytes.fromhex(json.loads((self.node.data / KEY_FILE).read_bytes())["ed25519"]))
        question = TutorQuestion(
            mia.person.number, self.course, 0, random_bytes(16), now, text, study=study, turns=turns
        ).sign(cluster, mia.keys.signing)
        turn = DialogueTurn(text, quote.quote, (quote,))
        signed_turn = SignedTurn(machine, mia.person.number, self.course, turn).sign(cluster, key).raw
        answer = TutorAnswer(
            machine=machine,
            question_digest=question.digest(cluster),
            time_ms=now,
            status=AnswerStatus.ANSWERED,
            score=512,
            engine="extractive",
            text=quote.quote,
            sources=(quote,),
            turn=signed_turn,
            explains_passage=True,
            is_example=True,
        ).sign(cluster, key)
        staff = await mia.decryptor.staff_recipient(self.course, mia.person.number)

        def exchange(command_id: CommandRef) -> TutorExchange:
            content, context = (
                ExchangeContent(question.raw, answer.raw, "", ""),
                command_id.context(EXCHANGE, self.course, 0),
            )
            item = encrypt_item(content, context, staff=staff, student=mia.decryptor.own_recipient())
            return TutorExchange(self.course, None, random_bytes(16), now, machine, answer.status, item)

        await mia.send(exchange, label="Tutor")
        return signed_turn

    async def _take_attendance(self) -> None:
        marks = {self.mia.person.number: Mark.PRESENT, self.yusuf.person.number: Mark.ABSENT}
        await mark_lesson(self.staff, self.course, LessonKey(await school_today(self.staff)), marks)

    async def _sit_exam(self) -> None:
        """Mia gives every solution. Yusuf changes the first part of each, and clears his first answer."""
        staff, key, students = self.staff, sample_quiz(settings=EXAM), (self.mia, self.yusuf)
        numbers = [student.person.number for student in students]
        bank = ItemBank(staff, self.course)
        efficiency = Numeric(
            (NumericAnswer("0.2", "1", is_relative=True),), percent_is_hundredths=True, significant_figures=2
        )
        country = ShortAnswer((WeightedAnswer("Pérou", FULL_CREDIT),), ignore_accents=True)
        await bank.add([QuizItem("Where is Lima?", country)])
        items, _ = await bank.add([*ITEMS.values(), QuizItem("What is its efficiency?", efficiency)])
        await save_quiz_draft(
            bank,
            random_id(),
            QuizDraft("Resit", due=NO_DUE_DATE, plan=QuizPlan(tuple(map(FixedQuestion, items)))),
        )
        exam = self.ids["exam"] = await publishing.publish_quiz(
            staff, self.course, self._assignment("Exam"), key
        )
        quiz = await publishing.load_quiz(staff, exam)
        await publishing.edit_quiz_settings(staff, quiz, replace(EXAM, minutes=45))
        await timing.set_extra_time(staff, self.course, {numbers[0]: 25})
        await proctoring.start_sitting(staff, quiz, numbers)
        for student in students:
            attempt = await start_attempt(student, exam)
            await proctoring.add_time(staff, quiz, [student.person.number], 5)
            for prompt in attempt.questions:
                if values := key.items[prompt.item].body.solution():
                    typed = values if student is self.mia else ("1", *values[1:])
                    attempt.answer(Response(prompt.item, typed, locale=quiz.locale.tag))
                elif prompt.kind == "file_upload":
                    upload = await upload_response_file(student, quiz, self.file("drawing.txt"), ())
                    attempt.answer(Response(prompt.item, files=(upload,)))
            if student is self.yusuf:
                attempt.answer(Response(next(iter(attempt.responses))))
            write_essay(attempt, "The axis is tilted.")
            await attempt.save()
            await attempt.checkpoint()
            await submit.wait_for_submission(student, item=await attempt.submit(), until=ItemState.ACCEPTED)
        await proctoring.reopen_attempts(staff, quiz, numbers[:1], 5)
        attempt = await start_attempt(self.mia, exam)
        await submit.wait_for_submission(self.mia, item=await attempt.submit(), until=ItemState.ACCEPTED)
        await proctoring.end_sitting(staff, quiz, numbers)
        await proctoring.grant_attempt(staff, quiz, numbers[1])
        for withdrawn in (True, False):
            await proctoring.withdraw_question(staff, quiz, 0, withdrawn=withdrawn)
        if staff.supports(QuizReleaseState):
            await set_automatic_release(staff, quiz, is_on=True)
        scorer = QuizScorer(staff, exam)
        for scored in (await scorer.load()).all_counted().values():
            for response in scored.responses:
                if response.points is None:
                    await scorer.save_mark(scored, response.response, ResponseMark(150, "Good", "fr_FR"))
        await scorer.score()
        await release_grades(staff, preview=await preview_release(staff, assignment=exam))

    async def _reschedule_quiz(self) -> None:
        """Unpublish a quiz and schedule it for a time that no test reaches."""
        bank = ItemBank(self.staff, self.course)
        (question,), _sent = await bank.add([ITEMS["true_false"]])
        draft = QuizDraft("Scheduled quiz", due=NO_DUE_DATE, plan=QuizPlan((FixedQuestion(question),), EXAM))
        slot = random_id()
        await publish_quiz_draft(bank, slot, draft)
        work = await find_coursework(self.staff, self.course, slot)
        assert work is not None
        await unpublish_quiz(self.staff, work)
        await publish_quiz_draft(bank, slot, draft, publish_at=NO_DUE_DATE - 1)
        revealed = RevealedQuestions("Deleted practice", (question,))
        await save_record(self.staff, revealed, course=self.course, slot=random_id())

    async def _sort_pile(self) -> None:
        """Yusuf's second page is lost, and a page without a code is deleted."""
        staff = self.staff
        student = self.yusuf.person.number
        content = replace(self._assignment("On paper"), submission_type=SubmissionType.PAPER)
        assignment = (await course.add_assignment(staff, course=self.course, content=content)).record_id
        await print_copies(staff, course=self.course, assignment=assignment, students=[student])
        pile, (_first, stray) = await add_scans(
            staff, course=self.course, assignment=assignment, readings=[read_as(1, 1), None], file="scan.pdf"
        )
        pile = await arranging.discard_pages(staff, pile, [stray])
        pile = await arranging.delete_pages(staff, pile, [stray])
        await pass_wait(staff)
        pile = await arranging.accept_missing(staff, pile, {student: PageCode(RUN, 1, 2)})
        await arranging.confirm_scripts(staff, pile)

    async def _score_script(self) -> None:
        staff = self.staff
        student = self.mia.person.number
        quiz = await publish_on_paper(staff, self.course, sample_quiz("single_choice", "essay"))
        self.ids["paper quiz"] = quiz.assignment
        script = await scan_script(
            staff, quiz, student, {"single_choice": "Venus"}, unclear=["single_choice"]
        )
        await annotate(staff, quiz.assignment, student, script.pages[0].id, "Fill one bubble only.")
        scorer = QuizScorer(staff, quiz.assignment)
        await decide(scorer, student, "single_choice", "Mercury")
        await give_points(scorer, student, "essay", 150)
        await scorer.score()
        preview = await preview_release(staff, assignment=quiz.assignment)
        await release_grades(staff, preview=preview)
        await regrade_requests.allow_regrade_requests(staff, assignment=quiz.assignment, until=None, days=3)
        await regrade_requests.request_regrade(
            self.mia,
            course=self.course,
            assignment=quiz.assignment,
            text="See the back.",
            subject=regrade_requests.RegradeSubject("Question 2", question=1),
        )

    async def _take_random_quiz(self) -> None:
        """Mia answers every question that she draws, so any other draw would lose points."""
        bank = {number: replace(ITEMS["single_choice"], text=f"Question {number}") for number in range(20)}
        plan = QuizPlan((RandomDraw("", 5),), QuizSettings(shuffle_questions=True, shuffle_options=True))
        key = build_quiz(plan, bank, b"secret")
        quiz = await publishing.publish_quiz(self.staff, self.course, self._assignment("Random quiz"), key)
        self.ids["random quiz"] = quiz
        attempt = await start_attempt(self.mia, quiz)
        for prompt in attempt.questions:
            attempt.answer(Response(prompt.item, key.items[prompt.item].body.solution()))
        await submit.wait_for_submission(self.mia, item=await attempt.submit(), until=ItemState.ACCEPTED)

    async def _correct_practice_quiz(self) -> None:
        """Mia reports a question that has hints, and staff correct it."""
        staff = self.staff
        key = build_quiz(QuizPlan((FixedQuestion(1),), QuizSettings(practice=True)), {1: GUIDED}, b"secret")
        assignment = await publishing.publish_quiz(staff, self.course, self._assignment("Practice"), key)
        await threads.ask_instructor(
            self.mia, course=self.course, assignment=assignment, text="Hint 1 is unclear.", quiz_item=0
        )
        quiz = await publishing.load_quiz(staff, assignment)
        question_set = await publishing.load_staff_questions(staff, quiz)
        corrected = key.corrected(0, replace(GUIDED, hints=GUIDED.hints[1:]))
        await publishing.replace_answer_key(staff, quiz, question_set, corrected)

    async def _practise(self) -> None:
        await publish_practice(self.staff, self.course, skill_question("Half of 4?", "Fractions"))
        await practise(self.yusuf, self.course, "Fractions", is_correct=False)

    async def _teach_a_lesson(self) -> None:
        staff = self.staff
        for title in ("warm-up", "exercise"):  # The second names the first as earlier work.
            plan_id = await drafts.find_plan_id(staff, self.course, await self._publish(title))
            await teaching.show_item(staff, self.course, plan_id)
        await teaching.ask(staff, self.course, bank_question(illustrated_question()))
        await answer_poll(self.mia, 1)  # Her next answer lists this one.
        first = await answer_poll(self.mia, 0)
        await teaching.ask_again(staff, await count_poll(staff, first))
        await teaching.reveal(staff, await answer_poll(self.mia, 1))
        await teaching.ask(staff, self.course, number_question("Half of 4?", "2"))
        poll = await answer_poll(self.mia, "2")
        (asked,) = await staff.query(list_recent_polls, self.course, 1)
        await teaching.close_poll(staff, poll)
        elsewhere = await lab.sign_in(self.room.school, "omar")  # This step crosses it, and is set aside.
        await save_record(elsewhere, poll.content, course=self.course, slot=poll.id, parts=(asked.item,))
        await start_round(staff, self.course, 2, seconds=30)
        await teaching.end_round(staff, await answer_poll(self.mia, 1))

    async def _collect_and_score(self, program: int) -> None:
        staff, yusuf = self.staff, [self.yusuf.person.number]
        work = await load_grading_list(staff, assignment=program, students=yusuf)
        (saved,) = await preview_collection(staff, work, work.rows)
        await staff.wait_for_outcome(await collect_work(staff, saved), "")
        work = await load_grading_list(staff, assignment=program, students=yusuf)
        tests = await records.load_record(staff, StaffCodeTests, course=self.course, assignment=program)
        scores = {criterion.id: (criterion.points, "") for criterion in work.rubric.criteria}
        await save_criterion_scores(
            staff,
            assignment=program,
            row=work.rows[0],
            rubric=work.rubric,
            scores=scores,
            tests=tests.content,
        )

    async def _leave_work_unfinished(self) -> None:
        staff, mia = self.staff, self.mia
        program = self.ids["program"] = await seed_programming(
            staff, (), self.course, NO_DUE_DATE, submit_file
        )
        for student in (mia, self.yusuf):
            workspace = await start_workspace(student, program)
            if student.rules_version >= 4:
                scores = FileWrite("scores.txt", None, b"7", is_output=True)
                await WorkspaceProject(workspace).write(RunPlan([scores]))
                await workspace.sync(checkpoint=True)
        if staff.rules_version >= 4:
            await self._collect_and_score(program)
        for subject in (program, 0):  # A hand in the lesson's bar is about no assignment.
            await records.save_record(
                staff, LoweredHand(1), course=self.course, assignment=subject, student=mia.person.number
            )
        quiz = self.ids["open quiz"] = await publishing.publish_quiz(
            staff, self.course, self._assignment("Quiz"), sample_quiz("essay")
        )
        attempt = await start_attempt(mia, quiz)
        write_essay(attempt, "Half a thought")
        await attempt.save()
        await self._publish("unsent")
        essay = replace(self._assignment("typed"), submission_type=SubmissionType.TEXT_AND_FILES)
        self.ids["typed"] = (await course.add_assignment(staff, course=self.course, content=essay)).record_id
        paths = [self.file("answer.txt")]
        attached = await submit.prepare_submission(self.yusuf, assignment=self.ids["typed"], paths=paths)
        whole = await submit.attach_to_answer(self.yusuf, attached, None)
        item = await submit.submit_files(self.yusuf, assignment=self.ids["typed"], prepared=whole)
        await self.yusuf.wait_for_outcome(item, "")
        typed = AnswerAutosave(mia, self.ids["typed"])
        await typed.load()
        typed.edit("Half an answer")
        await typed.sync()
        typed.stop()
        await mia.local_autosaves.save("form/golden", SavedText("Half a message"))
        await mia.local_autosaves.flush()
        copy = working_copies.create(mia, random_bytes(32))
        working_copies.add_file(copy, "sheet.txt", b"Blank")
        (copy / "sheet.txt").write_bytes(b"Filled in")

    async def _change_what_was_read(self) -> None:
        """Mia's marks name no revision, as under rules version 1, so these edits make the items unread."""
        staff = self.staff
        renamed = await self._publish("renamed")
        await self.mia.send(AssignmentSeen(renamed), label="Seen")
        await lab.edit_from_revision(
            staff, await course.get_assignment(staff, renamed), "Renamed", NO_DUE_DATE
        )
        news = (
            await announcements.publish(staff, course=self.course, content=Announcement("Room", "12"))
        ).record_id
        self.ids["corrected announcement"] = news
        await self.mia.send(AnnouncementSeen(news), label="Seen")
        await announcements.edit(staff, announcement=news, replaces=news, content=Announcement("Room", "21"))

    async def _edit_an_old_copy(self) -> None:
        """Two edits of a column start from the same version, and the replaced one stays on offer."""
        slot = random_id()
        base = (
            await save_record(self.staff, ManualColumn("Oral", 1000), course=self.course, slot=slot)
        ).record_id
        for column in (ManualColumn("Oral exam", 1000), ManualColumn("Oral", 2000)):
            await save_record(self.staff, column, replaces=base, course=self.course, slot=slot)

    async def _reset_keys(self) -> None:
        """Yusuf forgets his passphrase and joins an assistant's group, so his work is encrypted anew."""
        admin, school, yusuf = self.admin, self.room.school, self.yusuf.person.number
        account = next(row for row in await people.list_accounts(admin) if row.person == yusuf)
        self.yusuf = await school.first_sign_in(self.node, await people.reinvite(admin, person=account))
        invitation = await people.add_person(
            admin, person=people.NewPerson("tariq", "Tariq Aziz", Role.ADMINISTRATOR)
        )
        assistant = (await school.first_sign_in(self.node, invitation)).person.number
        await people.set_role(admin, person=assistant, role=Role.INSTRUCTOR)
        await save_group(
            self.staff, course=self.course, group=None, title="Lab", students=[yusuf], assistants=[assistant]
        )
        await self.yusuf.send(RewrapRequest((self.course,)), label="")
        await self.staff.send(
            StudentKeyConfirm(self.course, yusuf, self.yusuf.keys.encryption.public), label=""
        )
        rewrapper = Rewrapper(self.staff)
        for approval in await rewrapper.pending_approvals():
            await rewrapper.approve(approval)
        await rewrapper.run()

    async def _use_recovery_kit(self, key: str) -> None:
        """The kit appoints Nia, whose course gets a broken key and is handed over."""
        await recovery_kit.register_kit(self.admin, recovery_key=key)
        appointment = await recovery_kit.prepare_appointment(
            self.node.link, recovery_key=key, name="Nia Okoro", username="nia"
        )
        nia = await appointment.publish(self.node.user_data)
        choir = (await course.create_course(nia, Course("Choir", "", ""))).record_id
        own = nia.decryptor.own_recipient()
        broken = create_key_generation(
            nia.cluster_id,
            choir,
            await load_next_number(nia, 1),
            {nia.person.number: own},
            own,
            EncryptionKey.generate(),
            author=nia.keys.signing,
        )
        await nia.send(CourseSetStaff(choir, broken), label="")
        await hand_over(self.admin, successors={choir: nia.person.number}, recovery_key=key)
        newest = await load_newest_keys(nia, choir)
        change = await build_staff_change(nia, choir, newest, await nia.query(list_staff_access, choir))
        await nia.send(KitConfirm(FIRST_KIT), label="")
        await nia.send(CourseConfirmKit(choir, change.generation), label="")
        await recovery_kit.replace_kit(nia, await recovery_kit.prepare_new_kit(nia))
        await change_passphrase(nia, appointment.passphrase)
        await recovery_kit.suspend_kit(self.admin)  # This deactivates Nia and cancels her kit.
        await recovery_kit.register_kit(self.admin, recovery_key=key)

    async def _grade_newcomer(self) -> InvitedStudent:
        """Zuri has never signed in, so the keys of her grade and her override are deferred."""
        zuri = await enrol_newcomer(self.admin, self.course)
        await release_grade(self.staff, self.ids["essay"], zuri.id, 1600)
        await records.save_record(
            self.staff,
            FinalOverride(8500),
            course=self.course,
            student=zuri.id,
            slot=FINAL_OVERRIDE,
            release=True,
        )
        return zuri

    async def _take_quiz_with_extra_time(self) -> None:
        """Mia's number is right only in the course's locale. Her extra time changes afterwards."""
        staff = self.staff
        bank = {1: QuizItem("What is half of 3?", Numeric((NumericAnswer("1.5"),)))}
        key = build_quiz(QuizPlan((FixedQuestion(1),), QuizSettings(minutes=20)), bank, b"secret")
        content = self._assignment("Timed quiz", await staff.now_ms() - DAY // 2)
        quiz = self.ids["timed quiz"] = await publishing.publish_quiz(staff, self.course, content, key)
        attempt = await start_attempt(self.mia, quiz)
        attempt.answer(Response(0, ("1,500",), locale="fr_CA"))
        await submit.wait_for_submission(self.mia, item=await attempt.submit(), until=ItemState.ACCEPTED)
        await timing.set_extra_time(staff, self.course, {self.mia.person.number: 50})
        await QuizScorer(staff, quiz).score()
        await release_grades(staff, preview=await preview_release(staff, assignment=quiz))

    async def _weigh_terms(self) -> None:
        """Undated work goes into the second term, and yesterday no longer counts as a late day."""
        staff = self.staff
        first, second = await load_terms(staff)
        yesterday = await school_today(staff) - timedelta(days=1)
        replaces, scheme = await load_latest_scheme(staff, self.course)
        for item in (await load_gradebook(staff, course=self.course)).items_without_term:
            scheme = scheme.with_rule(replace(item.rule, term=second.id))
        holiday = Holiday(first.last + 1, second.first - 1)
        late = replace(scheme.late, skipped_weekdays=(yesterday.weekday(),), holidays=(holiday,))
        weights = (TermWeight(first.id, 4000), TermWeight(second.id, 6000))
        scheme = replace(scheme, late=late, weighted_by_term=True, term_weights=weights)
        await store_scheme(staff, self.course, scheme, replaces)

    async def _sign_report_cards(self) -> None:
        group = self.ids["tutor group"] = await add_tutor_group(self.admin, self.staff, [self.mia], "Form 10")
        (teacher,) = await self.admin.query(list_class_teachers)
        await set_class_teachers(self.admin, cohort=teacher.cohort, teachers=[teacher.person])
        await set_records_keeper(self.admin, person=teacher.person)
        (member,) = await load_dated_members(self.admin, teacher.cohort)
        joined = member.days[0][0] - timedelta(days=7)
        await correct_dates(self.admin, owner=teacher.cohort, student=member.student, days=[(joined, None)])
        term, _following = await load_terms(self.staff)
        await save_card_style(self.admin, CardStyle(scale=CardScale.TWENTY, uses_coefficients=True))
        await set_coefficient(self.staff, course=self.course, coefficient=200)
        await issue_all(self.staff, self.course, term, {self.mia: ReportText("A", "Well argued.")})
        (mistaken,) = await release_all(self.staff, group, term)
        await self.staff.send(CardWithdraw(group, mistaken.code, WithdrawalReason.MISTAKE), label="")
        await release_all(self.staff, group, term)
        await close_terms(self.admin, [term])
        sheet = await load_term_sheet(self.staff, course=self.course, term=term)
        (issued,) = (line for line in sheet.lines if line.latest)
        await correct_grade(self.staff, sheet, issued, reason="Resit", grade="17")
        await set_subject_expected(self.staff, course=group, subject=self.course, is_expected=False)
        await release_all(self.staff, group, term, {self.mia: "A good term."})
        await mark_card_seen(self.mia, term.id)
        (card,) = await load_own_cards(self.mia)
        pdf = await records.read_blob(self.mia, card.require_content().blob)
        (self.documents / "report card.pdf").write_bytes(pdf)
        await records.save_record(self.staff, ConflictClosed(), course=group, slot=1)

    async def _end_year(self) -> None:
        admin, staff, here = self.admin, self.staff, self.course
        yusuf, zofia = self.yusuf.person.number, self.zofia.person.number
        await records.save_record(
            staff, FinalOverride(8800), course=here, student=yusuf, slot=FINAL_OVERRIDE, release=True
        )
        following = self.ids["next course"] = (
            await course.create_course(staff, Course("Next", "N", ""))
        ).record_id
        page = await drafts.publish(staff, course=here, content=Material("Posted", text="For both classes"))
        await post_to_course(staff, course=here, item=page.record_id, target=PostTarget(following))
        await course.enrol(staff, course=following, students=(yusuf,))
        await seed_gradebook(staff, following, ())
        await grade_transfers.offer_grades(staff, course=here, student=yusuf, target=following)
        transfer = await grade_transfers.open_offer(staff, (await grade_transfers.list_offers(staff))[0])
        await grade_transfers.accept_offer(staff, transfer, transfer.mapping)
        await course.archive_course(admin, course=following, archived=True)
        await course.archive_course(staff, course=following, archived=False)
        await course.unenrol(staff, course=here, student=zofia)
        await set_retention(admin, 24)
        await people.set_active(admin, person=zofia, active=False)
        content = await erasure.find_personal_content(admin, person=zofia)
        await erasure.erase(admin, entries=content.own, reason="Left", person=zofia)
        await erasure.erase_names(admin, person=zofia, entries=content.names, reason="Left")
        (erased,) = await admin.query(list_unchecked_erasures)
        await admin.send(RosterCheck(erased.position), label="")
        planned = [each.old.course for each in (await preview_rollover(admin)).courses]
        choices = RolloverChoices(
            teachers={each: () for each in planned if each != following}, finish=False, levels=("10", "11")
        )
        await start_next_year(admin, await preview_rollover(admin, choices))
        assert await set_up_courses(staff) == []
        book = await load_gradebook(staff, course=here)
        (self.documents / "report.pdf").write_bytes(await reports.create_report(staff, book, book.lines[0]))

    async def _manage_computers(self) -> None:
        async def has_moved() -> bool:
            return (await admin.query(list_machines))[0].host == self.node.host

        admin, folder = self.admin, self.room.school.folder
        self.node.stop()
        self.node.host = "127.0.0.3"
        await self.node.restart()
        await eventually(has_moved)
        await machines.create_provisioning_file(admin, destination=folder / "guests.json", guests=True)
        file = await machines.create_provisioning_file(admin, destination=folder / "members.json")
        with closing(create_demo_nodes(folder, ("B",))[0]) as other:
            await other.restart()
            await setup.join_school(other.link, provisioning=file, timeout_s=lab.WAIT_S)
            machine = (await other.link.hello()).machine or 0
        if gpu_hosts.can_give_model(admin):
            await machines.set_gpu_host(admin, machine=machine, enabled=True, gets_model=True)
        if admin.rules_version >= 4:
            await machines.release_unsent_work(admin, machine=machine)
        await machines.remove_machine(admin, machine=machine)
        token = max(row.token for row in await machines.list_provisioning_tokens(admin))
        await machines.revoke_provisioning_token(admin, token=token)
