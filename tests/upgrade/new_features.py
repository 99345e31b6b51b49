"""Uses this release's features on what the previous release stored. Each step builds on the earlier ones."""

import copy
import dataclasses
from typing import Self

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import Holiday
from lms_desktop.client import dashboard
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit.audit import fetch_page
from lms_desktop.client.audit.erasure import find_personal_content
from lms_desktop.client.audit.retention import erase_leavers, load_overdue_leavers
from lms_desktop.client.bulk_publishing import publish_items
from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.copy import copy_course, preview_copy
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.coursework import printing
from lms_desktop.client.coursework.corrections.comparison import (
    find_correction,
    list_copies,
    load_linked_item,
)
from lms_desktop.client.coursework.corrections.parts import load_copy_state
from lms_desktop.client.coursework.corrections.saving import CopyEdit, save_edit
from lms_desktop.client.coursework.coursework import find_coursework
from lms_desktop.client.coursework.on_paper import move_to_paper
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.gradebook import grade_transfers
from lms_desktop.client.gradebook.book import GradebookCell
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.gradebook.terms import period_results
from lms_desktop.client.grading import rubrics
from lms_desktop.client.grading.grade_drafts import save_rescored_drafts
from lms_desktop.client.grading.grading_list import GradingRow, choose_version, load_grading_list
from lms_desktop.client.grading.regrading import regrade
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.inbox import load_inbox
from lms_desktop.client.messages import threads
from lms_desktop.client.people import people
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.report_cards.own_cards import load_own_cards
from lms_desktop.client.session import Session
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.client.students.profile import load_student_profile
from lms_desktop.documents.paper.printing import PrintOptions
from lms_desktop.school.audit.audit import AuditFilter
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from tests.e2e import lab
from tests.support.archives import export_archive
from tests.support.course_imports import import_new, titles
from tests.support.leavers import leave, two_months_later
from tests.support.returned_scripts import release_grade
from tests.support.rubrics import RUBRIC
from tests.upgrade.golden.release import GoldenSchool
from tests.upgrade.golden.story import Story
from tests.upgrade.old_app import POSTED_PAGE, UNTAKEN_QUIZ


class Sequel(Story):
    """Continues the previous release's golden story, with the same people and courses."""

    @classmethod
    async def open(cls, room: lab.Classroom, golden: GoldenSchool) -> Self:
        """Act on the first computer. A new student takes the place of the erased one."""
        school = copy.copy(room.school)
        school.nodes = school.nodes[:1]
        invitation = await people.add_person(room.admin, person=people.NewPerson("noor", "Noor Ali"))
        noor = await school.first_sign_in(school.nodes[0], invitation)
        await course.enrol(room.instructor, course=room.course, students=(noor.person.number,))
        room = dataclasses.replace(room, school=school, students=[*room.students, noor])
        sequel = cls(room, school.folder / "new documents")
        sequel.ids |= golden.ids
        return sequel

    async def teach_as_before(self) -> None:
        """Do everyday work, which must not need the new rules."""
        await threads.post_reply(self.staff, question=self.ids["thread"], text="In ink.")
        await self._ask_tutor()
        await self._take_random_quiz()
        await self._release_to_one_student()
        await self._publish_old_draft()
        await self._copy_and_export_course()
        await self._open_overviews()

    async def use_new_features(self) -> None:
        await self.total_old_work_by_term()
        await self._release_to_one_student()
        await self._skip_holidays()
        await self._reweight_rubric()
        await self._choose_version()
        await self._close_old_assignment()
        await self._print_old_quiz()
        await self._correct_old_copy()
        await self._publish_old_draft()
        await self._set_locale()
        await self._send_messages()
        await self._take_attendance()
        await self._discuss()
        await self._sit_exam()
        await self._reschedule_quiz()
        await self._score_script()
        await self._sort_pile()
        await self._correct_practice_quiz()
        await self._practise()
        await self._report_old_grades()
        await self._transfer_grades()
        await self._copy_and_export_course()
        await self._open_overviews()
        await self._erase_leaver()
        await self._open_overviews()

    async def _essay_cell(self, student: Session) -> GradebookCell:
        """Return the old essay's grade as its author sees it."""
        book = await load_gradebook(student, course=self.course)
        return book.lines[0].cells[[column.title for column in book.columns].index("Essay")]

    async def total_old_work_by_term(self) -> None:
        (before,) = (await load_gradebook(self.mia, course=self.course)).lines
        await self._define_terms()
        book = await load_gradebook(self.mia, course=self.course)
        assert book.lines[0].percent == before.percent
        assert period_results(book, self._term)[before.student].percent

    async def _release_to_one_student(self) -> None:
        await release_grade(self.staff, self.ids["essay"], self.yusuf.person.number)
        assert (await self._essay_cell(self.yusuf)).released.points == 1250

    async def _skip_holidays(self) -> None:
        assert (await self._essay_cell(self.mia)).released.days_late == 2
        book = await load_gradebook(self.staff, course=self.course)
        today = (await school_today(self.staff)).toordinal()
        late = replace(book.scheme.late, zone=self.staff.zone, holidays=(Holiday(today - 7, today + 7),))
        scheme = replace(book.scheme, late=late)
        await save_scheme(self.staff, course=self.course, scheme=scheme, replaces=book.scheme_record)
        assert (await self._essay_cell(self.mia)).released.days_late < 2

    async def _reweight_rubric(self) -> None:
        """Mia has 100% of the first criterion and 80% of the second."""
        essay = self.ids["essay"]
        rubric = await load_rubric(self.staff, course=self.course, assignment=essay)
        assert rubric is not None
        trace, explanation = rubric.criteria
        levels = (replace(trace.items[0], points=1500), *trace.items[1:])
        criteria = (replace(trace, points=1500, items=levels), replace(explanation, points=500))
        await rubrics.save_rubric(
            self.staff, course=self.course, assignment=essay, rubric=replace(rubric, criteria=criteria)
        )
        await save_rescored_drafts(self.staff, assignment=essay)
        await release_grade(self.staff, essay, self.mia.person.number)
        assert (await self._essay_cell(self.mia)).released.points == 1900

    async def _choose_version(self) -> None:
        async def load_row() -> GradingRow:
            students = [self.yusuf.person.number]
            return (await load_grading_list(self.staff, assignment=essay, students=students)).rows[0]

        essay = self.ids["essay"]
        old = (await load_row()).submission
        new = await self._submit(self.yusuf, essay, self.file("again.txt"))
        row = choose_version(self.staff, await load_row(), old)
        await regrade(self.staff, assignment=essay, row=row, points=1300, feedback="The first counts.")
        assert (await load_row()).saved_choice == VersionChoice(old, declined=new.submission)

    async def _close_old_assignment(self) -> None:
        now = await self.staff.now_ms()
        row = await course.get_assignment(self.staff, self.ids["unsent"])
        content = replace(row.content, due=now - lab.DAY_MS, closes=now - lab.DAY_MS)
        await course.edit_assignment(
            self.staff, assignment=row.assignment, replaces=row.revision, content=content
        )
        with pytest.raises(CommandRejectedError):
            await lab.submit_file(self.yusuf, row.assignment, self.file("too late.txt"))
        await self._accept_held_work(now)

    async def _print_old_quiz(self) -> None:
        work = await find_coursework(self.staff, self.course, UNTAKEN_QUIZ)
        assert work is not None
        source = await printing.load_print_source(self.staff, await move_to_paper(self.staff, work))
        run = await printing.prepare_run(source, printing.PrintChoices(source.expected, 0, PrintOptions()))
        await printing.store_run(self.staff, run)
        assert set(run.students) == {student.person.number for student in self.room.students}

    async def _correct_old_copy(self) -> None:
        """Posting again links a copy that was made before links existed."""
        staff = self.staff
        other = self.ids["next course"]
        await post_to_course(staff, course=self.course, item=POSTED_PAGE, target=PostTarget(other))
        before = await load_linked_item(staff, self.course, POSTED_PAGE)
        assert before is not None
        page = await load_copy_state(staff, self.course, POSTED_PAGE)
        content = Material("Light", text="It bends.")
        await course.edit_material(staff, material=page.item.record, replaces=page.revision, content=content)
        correction = await find_correction(staff, before)
        (linked,) = await list_copies(staff, correction)
        assert linked.state is not None
        await save_edit(staff, CopyEdit(correction, linked.state, linked.differences))
        assert (await load_copy_state(staff, other, POSTED_PAGE)).content == content

    async def _publish_old_draft(self) -> None:
        (draft,) = await drafts.list_drafts(self.staff, course=self.course)
        plan = await load_plan(self.staff, self.course)
        (item,) = [item for item in plan.items if item.title == draft.content.title]
        assert not (await publish_items(self.staff, plan, [item])).failed
        work = await find_coursework(self.staff, self.course, item.plan_id)
        assert work is not None
        assert await load_rubric(self.mia, course=self.course, assignment=work.record) == RUBRIC

    async def _set_locale(self) -> None:
        """The old title has Chinese characters, which a report card prints only with a system font."""
        row = await course.get_course(self.staff, self.course)
        content = replace(row.content, title="Géométrie", locale="fr_CA")
        await course.edit_course(self.staff, course=self.course, replaces=row.revision, content=content)
        assert (await load_quiz(self.mia, self.ids["open quiz"])).locale.tag == "fr_CA"

    async def _report_old_grades(self) -> None:
        await self._sign_report_cards()
        (card,) = await load_own_cards(self.mia)
        (subject,) = card.require_content().text.subjects
        (line,) = (await load_gradebook(self.mia, course=self.course)).lines
        assert subject.figures is not None
        assert subject.figures.year.percent == line.percent

    async def _transfer_grades(self) -> None:
        staff = self.staff
        student = self.mia.person.number
        target = self.ids["next course"]
        await course.enrol(staff, course=target, students=(student,))
        await grade_transfers.offer_grades(staff, course=self.course, student=student, target=target)
        (offer,) = await grade_transfers.list_offers(staff)
        transfer = await grade_transfers.open_offer(staff, offer)
        await grade_transfers.accept_offer(staff, transfer, transfer.mapping)
        (line,) = (await load_gradebook(staff, course=target, student=student)).lines
        assert 800 in [cell.latest.points for cell in line.cells], "her participation grade"

    async def _copy_and_export_course(self) -> None:
        plan = await preview_copy(self.staff, course=self.course, days=364)
        copied, failures = await copy_course(self.staff, plan=plan, content=Course("Next year", "T-2", ""))
        assert not failures
        cartridge = self.documents / "course.imscc"
        await export_course(self.staff, course=self.course, path=cartridge)
        for number in (copied, await import_new(self.staff, cartridge)):
            assert {"Essay", "Light", "Reading", "Resit", "Untaken"} <= set(await titles(self.staff, number))

    async def _open_overviews(self) -> None:
        profile = await load_student_profile(self.staff, self.mia.person.number)
        assert profile.standings
        assert profile.threads
        assert not profile.unreadable
        assert not (await AttentionTracker(self.staff).update()).unreadable
        assert (await dashboard.load_instructor_overview(self.staff)).has_students
        assert (await dashboard.load_student_overview(self.mia)).due
        assert await load_inbox(self.mia)
        assert all(entry.message for entry in (await fetch_page(self.admin, AuditFilter())).entries)

    async def _erase_leaver(self) -> None:
        """The student whom the previous release erased is not listed again."""
        yusuf = self.yusuf.person.number
        await leave(self.admin, [yusuf])
        assert "from home.txt" in await export_archive(self.staff, yusuf, self.documents)
        with two_months_later(self.admin):
            leavers = await load_overdue_leavers(self.admin)
            assert [row.person for row in leavers] == [yusuf]
            await erase_leavers(self.admin, leavers, reason="Retention")
            assert not await load_overdue_leavers(self.admin)
        assert not (await find_personal_content(self.admin, person=yusuf)).own
