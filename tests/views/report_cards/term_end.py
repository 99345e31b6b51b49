"""The end of a term in the windows' school."""

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.report_cards.issuing import issue_reports, load_term_sheet
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.views.screen.page import Route
from tests.support.courses.attendance import mark_lesson
from tests.support.grades.report_cards import add_tutor_group
from tests.support.grades.terms import define_terms
from tests.views.actor import Actor
from tests.views.course_page import open_tab
from tests.views.navigation import go


class TermEnd:
    """Omar teaches a course of three students, and is also their class teacher."""

    def __init__(self, ines: Actor, omar: Actor) -> None:
        self.omar = omar
        self.admin = ines.window.session
        self.staff = omar.window.session
        self.course = next(row.course for row in omar.run(list_courses(self.staff)) if row.students == 3)
        self.term, *_later = ines.run(define_terms(self.admin))
        sheet = omar.run(load_term_sheet(self.staff, course=self.course, term=self.term))
        self.students = [line.student for line in sheet.lines]
        self.group = ines.run(add_tutor_group(self.admin, self.staff, self.students))

    async def reissue(self, text: ReportText) -> None:
        sheet = await load_term_sheet(self.staff, course=self.course, term=self.term)
        sheet.drafts.edit(self.students[0], text)
        (await issue_reports(self.staff, sheet, sheet.lines[:1])).raise_if_rejected()

    def mark_present(self, course: int) -> None:
        today = LessonKey(self.omar.run(school_today(self.staff)))
        self.omar.run(mark_lesson(self.staff, course, today, {self.students[0]: Mark.PRESENT}))

    def open_cards(self) -> None:
        go(self.omar, Route("course", self.group))
        self.cards = open_tab(self.omar, "report_cards")
