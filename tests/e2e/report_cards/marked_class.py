"""A class with typed term grades on a real node, and the text of what it prints."""

import io
from dataclasses import dataclass

from pypdf import PdfReader

from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.people.people import NewPerson, add_person, list_accounts
from lms_desktop.client.report_cards import issuing, signing, transcripts
from lms_desktop.client.report_cards.card_settings import save_card_style
from lms_desktop.client.report_cards.class_cards import CardSheet, load_card_sheet
from lms_desktop.client.report_cards.class_files import encode_marks, merge_cards
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.session import Role, Session
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.card_style import CardStyle
from tests.e2e.lab import Classroom
from tests.support.files.pdf_text import page_text
from tests.support.grades.report_cards import add_tutor_group
from tests.support.grades.terms import define_terms


def _pdf_text(pdf: bytes) -> str:
    return " ".join(" ".join(page_text(page) for page in PdfReader(io.BytesIO(pdf)).pages).split())


@dataclass
class MarkedClass:
    """One teacher's class. Terms are numbered from 0. Resits and printouts are those of the first student."""

    teacher: Session
    group: int
    terms: list[SchoolTerm]
    students: list[int]
    courses: dict[str, int]

    async def _sheet(self, term: int, subject: str) -> issuing.TermSheet:
        return await issuing.load_term_sheet(
            self.teacher, course=self.courses[subject], term=self.terms[term]
        )

    async def issue(self, term: int, **marks: str) -> None:
        """Issue each subject's marks, which are in the students' order."""
        for subject, typed in marks.items():
            sheet = await self._sheet(term, subject)
            for student, mark in zip(self.students, typed.split(), strict=True):
                sheet.drafts.edit(student, ReportText(mark, "Good."))
            (await issuing.issue_reports(self.teacher, sheet, sheet.due_lines())).raise_if_rejected()

    async def resit(self, term: int, subject: str, mark: str) -> None:
        sheet = await self._sheet(term, subject)
        await issuing.correct_grade(self.teacher, sheet, sheet.lines[0], reason="Resit", grade=mark)

    async def withdraw(self, term: int, subject: str) -> None:
        sheet = await self._sheet(term, subject)
        await issuing.withdraw_reports(self.teacher, sheet, sheet.lines[:1])

    async def cards(self, term: int) -> CardSheet:
        return await load_card_sheet(self.teacher, course=self.group, term=self.terms[term])

    async def sign(self, term: int) -> signing.SignedCards:
        sheet = await self.cards(term)
        return await signing.sign_cards(self.teacher, sheet, sheet.lines[:1])

    async def printed(self, term: int) -> str:
        return _pdf_text(await merge_cards(self.teacher, await self.sign(term)))

    async def csv(self, term: int) -> list[str]:
        texts = [record.content.text for _line, record in (await self.sign(term)).cards]
        return encode_marks(texts).decode("utf-8-sig").replace('"', "").splitlines()

    async def transcript(self) -> str:
        loaded = await transcripts.load_transcript(self.teacher, self.students[0])
        return _pdf_text(await transcripts.render_transcript(self.teacher, loaded))


async def marked_class(room: Classroom, style: CardStyle, names: str, subjects: str) -> MarkedClass:
    """Create a class. Its students' names and its subjects are separated by spaces."""
    terms = await define_terms(room.admin)
    await save_card_style(room.admin, style)
    for name in names.split():
        await add_person(room.admin, person=NewPerson(name.lower(), name, Role.STUDENT))
    ids = {row.name: row.person for row in await list_accounts(room.admin)}
    students = [ids[name] for name in names.split()]
    courses = {}
    for title in subjects.split():
        courses[title] = (await create_course(room.instructor, Course(title, "", ""))).record_id
        await enrol(room.instructor, course=courses[title], students=tuple(students))
    group = await add_tutor_group(room.admin, room.instructor, students)
    return MarkedClass(room.instructor, group, terms, students, courses)
