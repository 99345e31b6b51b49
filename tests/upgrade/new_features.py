"""Uses this release's features on what the previous release stored. Each step builds on the earlier ones."""

import copy
import dataclasses
from pathlib import Path
from typing import Self

import pytest

from lms_desktop.client import dashboard
from lms_desktop.client.audit.audit import fetch_page
from lms_desktop.client.audit.erasure import find_personal_content
from lms_desktop.client.audit.retention import erase_leavers, load_overdue_leavers
from lms_desktop.client.bulk_publishing import publish_items
from lms_desktop.client.courses import course
from lms_desktop.client.courses.copy import copy_course, preview_copy
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.coursework.coursework import find_coursework
from lms_desktop.client.dashboard import load_access_overview
from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.gradebook.book import GradebookCell
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.year_setup import confirm_years, preview_years
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.inbox import load_inbox
from lms_desktop.client.messages import threads
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.client.students.profile import load_student_profile
from lms_desktop.demo.content.rubric import SAMPLE_RUBRIC
from lms_desktop.school.audit.audit import AuditFilter
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.rewrap import RewrapRequest
from tests.e2e import lab
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.archives import export_archive
from tests.support.course_imports import import_new, titles
from tests.support.leavers import leave, two_months_later
from tests.support.returned_scripts import release_grade
from tests.support.year_archives import archive_year, attach_year
from tests.upgrade.golden.release import GoldenSchool
from tests.upgrade.golden.story import Story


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
        await self._withhold_newcomers_grade()
        await self._reply_to_hidden_post()
        await self._publish_old_draft()
        await self._copy_and_export_course()
        await self._open_overviews()

    async def use_new_features(self) -> None:
        await self.grade_before_first_sign_in()
        with pytest.raises(CommandRejectedError, match="hidden the post"):
            await self._reply_to_hidden_post()
        await self._copy_and_export_course()
        await self._open_overviews()
        await self._erase_leaver()
        assert (await load_access_overview(self.admin)).needs_kit_registration
        await self._use_recovery_kit(read_recovery_key(self.room.school.folder / "recovery-kit.pdf"))
        await self._open_overviews()

    async def _essay_cell(self, student: Session) -> GradebookCell:
        """Return the old essay's grade as its author sees it."""
        book = await load_gradebook(student, course=self.course)
        return book.lines[0].cells[[column.title for column in book.columns].index("Essay")]

    async def grade_before_first_sign_in(self) -> None:
        newcomer = await self._grade_newcomer()
        zuri = await self.room.school.first_sign_in(self.node, newcomer.invitation)
        await zuri.send(RewrapRequest((self.course,)), label="")
        await Rewrapper(self.staff).run()
        assert (await self._essay_cell(zuri)).released.points == 1600

    async def _withhold_newcomers_grade(self) -> None:
        with pytest.raises(InvalidInputError, match="no grades to release"):
            await self._grade_newcomer()

    async def _reply_to_hidden_post(self) -> None:
        topic = self.ids["topic"]
        post = (await topics.write_post(self.mia, assignment=topic, text="Off topic.")).record_id
        await moderation.set_hidden(self.staff, assignment=topic, posts=[post], hidden=True)
        await topics.write_post(self.mia, assignment=topic, text="Sorry.", parent=post)

    async def _release_to_one_student(self) -> None:
        await release_grade(self.staff, self.ids["essay"], self.yusuf.person.number)
        assert (await self._essay_cell(self.yusuf)).released.points == 1250

    async def _publish_old_draft(self) -> None:
        plan = await load_plan(self.staff, self.course)
        (item,) = [item for item in plan.items if item.title in ("Idea", "Another idea")]
        assert not (await publish_items(self.staff, plan, [item])).failed
        work = await find_coursework(self.staff, self.course, item.plan_id)
        assert work is not None
        assert await load_rubric(self.mia, course=self.course, assignment=work.record) == SAMPLE_RUBRIC

    async def _copy_and_export_course(self) -> None:
        plan = await preview_copy(self.staff, course=self.course, days=364)
        copied, failures = await copy_course(self.staff, plan=plan, content=Course("Next year", "T-2", ""))
        assert not failures
        cartridge = self.documents / "course.imscc"
        await export_course(self.staff, course=self.course, path=cartridge)
        for number in (copied, await import_new(self.staff, cartridge)):
            assert {"Essay", "Posted", "Reading", "Resit"} <= set(await titles(self.staff, number))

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


async def archive_old_work(admin: Session, folder: Path) -> None:
    """Give the school its years, finish them, and move the previous release's files to drives and back."""
    if not await load_years(admin):
        await confirm_years(admin, await preview_years(admin))
    archived: set[bytes] = set()
    for year in await load_years(admin):
        await finish_year(admin, year.id)
        copies = await archive_year(admin, year.id, folder)
        assert (await attach_year(admin, year.id, folder)).files == copies.files
        archived |= copies.files
    assert archived
