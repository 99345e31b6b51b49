"""A student's skills and due reviews, and the staff tab with a class's results by skill."""

from collections.abc import Callable
from datetime import date

from PySide6.QtGui import QShowEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.client.tutor.mastery import PASS_MARK, AnswerTally, SkillMastery
from lms_desktop.client.tutor.practice_results import keeps_results
from lms_desktop.client.tutor.reviews import (
    VISIBILITY_NOTE,
    ClassSkill,
    ClassSkills,
    describe_skill,
    load_class_skills,
    load_own_skills,
)
from lms_desktop.i18n import _, format_short_date, pgettext
from lms_desktop.school.courses.courses import MemberRow
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import student_link
from lms_desktop.views.widgets.common import (
    Banner,
    EmptyState,
    RowButton,
    clear_layout,
    label,
    list_row,
    pill,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.lists import ListCard
from lms_desktop.views.widgets.tables import Column, Table

StudentSkill = tuple[MemberRow, SkillMastery]


class OwnSkillsPanel(QWidget):
    """The skills that a student has practised in the page's course. Each row starts a review."""

    def __init__(self, page: Page, course: int, course_title: str) -> None:
        super().__init__()
        self._page = page
        self._course = course
        self._course_title = course_title
        self._body = vbox(gap=8)
        self.setLayout(vbox(label(_(VISIBILITY_NOTE), "small", wrap=True), self._body, gap=16))
        if not keeps_results(page.session):
            self.hide()

    def refresh(self) -> None:
        """Reload the list without delaying the page."""
        if keeps_results(self._page.session):
            self._page.tasks.start(self._load(), key="skills")

    async def _load(self) -> None:
        own = await load_own_skills(self._page.session, self._course)
        clear_layout(self._body)
        if own.problems:
            self._body.addWidget(Banner("\n".join(own.problems), "warning"))
        if own.skills:
            self._body.addWidget(ListCard("practice.skills", _("Your skills"), own.skills, self._build_row))

    def _build_row(self, state: SkillMastery) -> RowButton:
        result, when = describe_skill(state)
        route = Route("practice", self._course, self._course_title, (state.skill,))
        return list_row(
            f"practice.skill.{state.skill}",
            state.skill,
            result,
            trailing=(pill(when, "accent" if state.is_due else ""),),
            accessible_name=f"{state.skill}. {result}. {when}",
            on_click=lambda: self._page.context.navigate(route),
        )


class ClassSkillsTab(QWidget):
    """A table of skills above the students of the selected one. It loads only while it is visible."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__()
        self._page = page
        self._course = course
        self.skills = _create_skills_table()
        self.skills.row_selected.connect(self._show_students)
        self.students = _create_students_table(page.context)
        self._heading = label("", "strong", wrap=True)
        self._unreadable = Banner("", "warning")
        note = _(
            "First tries at practice quiz questions, which are not graded. A student is struggling with less "
            "than {percent}% right on their latest day, including answers that they marked themselves."
        )
        explanation = label(note.format(percent=int(100 * PASS_MARK)), "small", wrap=True)
        self._results = wrap_layout(vbox(explanation, self.skills, self._heading, self.students, gap=8))
        self._empty_state = EmptyState(
            "question", _("No practice results"), _("Students' results in practice quizzes will appear here.")
        )
        self.setLayout(vbox(self._unreadable, self._results, self._empty_state, gap=8, margins=(0, 10, 0, 0)))
        self._results.hide()
        self._empty_state.hide()

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        self._page.refresh()

    async def load(self) -> None:
        """Fill the tables if the tab is visible."""
        if self.isVisible():
            self._show_skills(await load_class_skills(self._page.session, self._course))

    def _show_skills(self, loaded: ClassSkills) -> None:
        names = ", ".join(student.name for student in loaded.unreadable)
        warning = _("Some results of these students cannot be read and are not counted: {names}")
        self._unreadable.set_message(warning.format(names=names) if names else "", "warning")
        self._results.setVisible(bool(loaded.skills))
        self._empty_state.setVisible(not loaded.skills and not names)
        self.skills.set_rows(loaded.skills)
        if loaded.skills and self.skills.selected_row() is None:
            self.skills.select(loaded.skills[0].skill)
        self._show_students(self.skills.selected_row())

    def _show_students(self, skill: ClassSkill | None) -> None:
        self._heading.setText("" if skill is None else skill.skill)
        self.students.set_rows(() if skill is None else skill.students)


def _create_skills_table() -> Table[ClassSkill]:
    columns: list[Column[ClassSkill]] = [
        Column(_("Skill"), lambda row: row.skill, strong=True, tip=lambda row: row.skill),
        Column(
            _("Students"),
            lambda row: str(len(row.students)),
            100,
            right=True,
            key=lambda row: len(row.students),
        ),
        Column(
            _("Struggling"),
            lambda row: str(row.struggling_count),
            110,
            right=True,
            key=lambda row: row.struggling_count,
        ),
        _tally_column(pgettext("count", "Correct"), lambda row: row.checked),
        _tally_column(_("Self-marked correct"), lambda row: row.self_marked),
    ]
    return Table("skills.skills", _("Skills"), columns, identity=lambda row: row.skill)


def _create_students_table(context: PageContext) -> Table[StudentSkill]:
    columns: list[Column[StudentSkill]] = [
        Column(
            _("Student"),
            lambda row: row[0].name,
            strong=True,
            presorted=True,
            link=student_link(context, lambda row: (row[0].person, row[0].name)),
        ),
        Column(
            _("Status"),
            lambda row: _("On track") if row[1].is_recalled else _("Struggling"),
            130,
            tone=lambda row: "success" if row[1].is_recalled else "warning",
        ),
        _day_column(_("Last practised"), lambda row: row[1].last_practised),
        _day_column(_("Next review"), lambda row: row[1].next_review),
        _tally_column(pgettext("count", "Correct"), lambda row: row[1].checked),
        _tally_column(_("Self-marked correct"), lambda row: row[1].self_marked),
    ]
    return Table("skills.students", _("Students"), columns, identity=lambda row: row[0].person)


def _tally_column[T](title: str, get_tally: Callable[[T], AnswerTally]) -> Column[T]:
    def text(row: T) -> str:
        tally = get_tally(row)
        return _("{count} of {total}").format(count=tally.correct, total=tally.total) if tally.total else ""

    def share(row: T) -> float:
        tally = get_tally(row)
        return tally.correct / tally.total if tally.total else -1

    return Column(title, text, 150, right=True, key=share)


def _day_column[T](title: str, get_day: Callable[[T], date]) -> Column[T]:
    return Column(title, lambda row: _format_day(get_day(row)), 130, key=get_day)


def _format_day(day: date) -> str:
    return format_short_date(day, year=False)
