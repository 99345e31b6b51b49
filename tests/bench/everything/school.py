"""Builds a school with one course, with the product's own commands."""

import asyncio
import json
import zipfile
from datetime import date, timedelta
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch
from xml.sax.saxutils import escape

import msgspec
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses import course as courses
from lms_desktop.client.courses.terms import new_term, save_terms, suggest_next_term
from lms_desktop.client.discussions.topics import write_post
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.machines import setup
from lms_desktop.client.messages import threads
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.assignments import Assignment, TopicMode
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.bench.school_year.builder import YearBuilder
from tests.bench.school_year.school import SchoolYear, now_ms, prose, running_leader
from tests.support.courses.attendance import mark_lesson
from tests.support.courses.course_items import add_material
from tests.support.courses.discussions import topic_content
from tests.support.grades.report_cards import add_tutor_group

DAY_MS = 86_400_000


class Size(NamedTuple):
    """A course's students, graded items, bank questions, messages and posts, and questions per quiz."""

    students: int
    items: int
    questions: int
    messages: int
    quiz_length: int = 20


SIZES = {"usual": Size(30, 15, 200, 50), "large": Size(300, 60, 2000, 500)}


def question(number: int) -> QuizItem:
    choices = tuple(WeightedAnswer(f"{prose(3)} {n}", FULL_CREDIT * (n == 0)) for n in range(4))
    plain = " ".join(word for word in prose(25).split() if word.isalpha())
    return QuizItem(
        f"{plain} ({number})?", SingleChoice(choices), name=f"Q{number}", category=f"Unit {number % 12}"
    )


def long_pdf(path: Path, pages: int) -> Path:
    canvas = Canvas(str(path))
    for _page in range(pages):
        for line in range(40):
            canvas.drawString(60, 780 - 18 * line, prose(12))
        canvas.showPage()
    canvas.save()
    return path


def word_file(path: Path, paragraphs: int) -> Path:
    schemas = "http://schemas.openxmlformats.org"
    body = "".join(f"<w:p><w:r><w:t>{escape(prose(100))}</w:t></w:r></w:p>" for _ in range(paragraphs))
    kind = "application/vnd.openxmlformats-officedocument.wordprocessingml.document.main+xml"
    with zipfile.ZipFile(path, "w") as package:
        package.writestr(
            "[Content_Types].xml",
            f'<Types xmlns="{schemas}/package/2006/content-types"><Default Extension="rels" '
            'ContentType="application/vnd.openxmlformats-package.relationships+xml"/>'
            f'<Override PartName="/word/document.xml" ContentType="{kind}"/></Types>',
        )
        package.writestr(
            "_rels/.rels",
            f'<Relationships xmlns="{schemas}/package/2006/relationships"><Relationship Id="r1" '
            f'Type="{schemas}/officeDocument/2006/relationships/officeDocument" '
            'Target="word/document.xml"/></Relationships>',
        )
        package.writestr(
            "word/document.xml",
            f'<w:document xmlns:w="{schemas}/wordprocessingml/2006/main">'
            f"<w:body>{body}</w:body></w:document>",
        )
    return path


class CourseBuilder(YearBuilder):
    due_after_ms = 2 * DAY_MS  # A due date that passes during a run would reload the pages.

    async def _found_school(self) -> None:
        create = setup.create_school

        async def remember(*args: Any, **kwargs: Any) -> object:
            created = await create(*args, **kwargs)
            self._year.passphrases["admin"] = created.passphrase
            return created

        with patch.object(setup, "create_school", remember):
            await super()._found_school()
        while not (await self._leader.status()).quorum:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def build(self, size: Size) -> dict[str, int]:
        """Build the school, and return the IDs of the records that the steps use."""
        await self._found_school()
        today = await school_today(self.administrator)
        first = today - timedelta(days=100)
        term = new_term(suggest_next_term([], first).year, "Term 1", first, today + timedelta(days=3))
        await save_terms(self.administrator, (term,))
        names = [f"student{number}" for number in range(size.students)]
        await run_concurrently(["teacher", *names], self._add_person, limit=16)
        await self._add_course(0, "teacher", names)
        self._size = size
        self._teacher = self._sessions["teacher"]
        self._students = [self._sessions[name] for name in names]
        self._course_id = self._year.courses[0].course
        self._ids = {"course": self._course_id, "student": self._students[0].person.number}
        self._ids["form"] = await add_tutor_group(self.administrator, self._teacher, self._students[:30])
        await self._add_materials()
        await self._take_attendance(today)
        await self._write_messages()
        await self._sit_quizzes()
        await self._set_homework()
        return self._ids

    async def _add_materials(self) -> None:
        size = self._size.students
        formulas = (
            rf"Step {n}: $\frac{{x^{{{n}}}+\sqrt{{{n}y}}}}{{{n}+z}}$ holds." for n in range(size // 3)
        )
        for name, content, paths in (
            ("pdf", Material("Book"), [long_pdf(self._folder / "book.pdf", size)]),
            ("word", Material("Essay"), [word_file(self._folder / "essay.docx", size)]),
            ("formulas", Material("Maths", text="\n\n".join(formulas)), []),
        ):
            result = await add_material(self._teacher, course=self._course_id, content=content, paths=paths)
            self._ids[name] = result.record_id
        due = now_ms() + 9 * DAY_MS
        await self._publish("open", Assignment("Open work", prose(80), None, due, self._teacher.zone, 2000))

    async def _publish(self, name: str, content: Assignment) -> None:
        result = await courses.add_assignment(self._teacher, course=self._course_id, content=content)
        self._ids[name] = result.record_id

    async def _take_attendance(self, today: date) -> None:
        marks = (Mark.PRESENT,) * 18 + (Mark.ABSENT, Mark.LATE)
        for day in range(self._size.items):
            chosen = {student.person.number: self._random.choice(marks) for student in self._students}
            await mark_lesson(
                self._teacher, self._course_id, LessonKey(today - timedelta(days=day + 1)), chosen
            )

    async def _write_messages(self) -> None:
        await self._publish("topic", topic_content(self._teacher.zone, topic_mode=TopicMode.OPEN))
        await Rewrapper(self._teacher).run()

        async def write(number: int) -> None:
            student = self._students[number % len(self._students)]
            await write_post(student, assignment=self._ids["topic"], text=prose(60))
            if number % 2 == 0:
                asked = await threads.ask_instructor(student, course=self._course_id, text=prose(40))
                if number % 10:
                    await threads.post_reply(self._teacher, question=asked.record_id, text=prose(30))

        await run_concurrently(range(self._size.messages // 2), write, limit=16)

    async def _sit_quizzes(self) -> None:
        bank = ItemBank(self._teacher, self._course_id)
        await bank.load()
        added, _result = await bank.add([question(number) for number in range(self._size.questions)])
        length = self._size.quiz_length
        for name, questions in (("open_quiz", length), ("quiz", length), ("short_quiz", 4)):
            plan = QuizPlan(tuple(map(FixedQuestion, added[:questions])), QuizSettings())
            draft = QuizDraft(name, "", now_ms() + 9 * DAY_MS, plan)
            self._ids[name] = await publish_quiz_draft(bank, random_id(), draft)
        await run_concurrently(self._students, lambda student: self._sit(student, "quiz"), limit=16)
        await run_concurrently(
            self._students[:30], lambda student: self._sit(student, "short_quiz"), limit=16
        )

    async def _sit(self, student: Session, quiz: str) -> None:
        attempt = await start_attempt(student, self._ids[quiz])
        for prompt in attempt.prompts:
            attempt.answer(Response(prompt.item, (str(self._random.choice((0, 0, 0, 1, 2, 3))),)))
        item = await attempt.submit()
        await student.wait_for_outcome(item, item.label, wait_s=240)

    async def _set_homework(self) -> None:
        course = self._year.courses[0]
        for week in range(1, self._size.items - 2):
            self._ids["released"] = course.assignment
            await self.teach(course, week)
        self._ids["homework"] = course.assignment


async def build(folder: Path, size: Size) -> None:
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        ids = await CourseBuilder(folder, year, leader).build(size)
    (folder / "ids.json").write_text(json.dumps(ids))
    (folder / year.FILE).write_bytes(msgspec.json.encode(year))
