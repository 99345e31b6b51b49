"""Home: for a student what is due and new, for staff what waits, for an administrator how the school is."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QBoxLayout, QWidget

from lms_desktop.client.courses.announcements import mark_seen
from lms_desktop.client.grading.rewrap import HeldBack
from lms_desktop.client.home import today as api
from lms_desktop.client.questions.questions import QuestionCard
from lms_desktop.school import deadlines
from lms_desktop.school.announcements import AnnouncementRow
from lms_desktop.school.courses import CourseRow
from lms_desktop.school.deadlines import Group, Reason, local, passed
from lms_desktop.school.materials import MaterialRow
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.questions import ReplyRow
from lms_desktop.school.standings import StandingRow, ToGradeRow
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.courses.announcements import AnnouncementCard
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.flow import Columns
from lms_desktop.views.widgets.formats import MINUTE_MS, ago, full_day, now_ms, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import ListCard, LongList
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    EmptyState,
    RowButton,
    Scroll,
    boxed,
    button,
    clear,
    column,
    label,
    list_row,
    pill,
    row,
)
from lms_desktop.views.work.grades import progress_card
from lms_desktop.views.work.waiting import awaited_text

MAIN_WIDTH, SIDE_WIDTH = 480, 320  # of a column of cards, at least
BESIDE = 760  # a page so wide has both side by side


def _greeting(hour: int) -> str:
    if hour < 12:
        return _("Good morning, {first}")
    return _("Good afternoon, {first}") if hour < 18 else _("Good evening, {first}")


class Home(Page):
    """A greeting, a wide column of lists and a narrow one beside it."""

    shows = ~Changes(0)

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self.zone = context.zone
        now = local(now_ms(), context.zone)
        first = context.session.person.name.split()[0]
        self._announced: Sequence[AnnouncementRow] = ()
        self._found: tuple[int, tuple[object, ...]] | None = None
        self._news = Columns(least=MAIN_WIDTH)
        self._main = Columns(least=MAIN_WIDTH)
        self._side = Columns(least=SIDE_WIDTH)
        self._side_panel = QWidget()
        self._side_panel.setMinimumWidth(SIDE_WIDTH)
        self._side_panel.setLayout(column(self._side, None))
        main_panel = boxed(column(self._news, self._main, None, gap=16))
        self._columns = row(main_panel, self._side_panel, gap=24, stretch=0)
        self._columns.setStretch(0, 2)
        self._columns.setStretch(1, 1)
        head = column(
            label(_greeting(now.hour).format(first=first), "display"),
            label(full_day(now_ms(), context.zone), "muted"),
            gap=2,
        )
        self.set_content(Scroll(head, self._columns, None, gap=20))

    def resizeEvent(self, event: QResizeEvent) -> None:
        """In a narrow window the one stands under the other."""
        beside = self.width() >= BESIDE
        directions = QBoxLayout.Direction
        self._columns.setDirection(directions.LeftToRight if beside else directions.TopToBottom)
        super().resizeEvent(event)

    def is_news(self, *found: object) -> bool:
        """Whether that is anything else than stands here: most that changes in a school is about others.
        After a minute it is told anew all the same, as it says how long ago things were."""
        before, self._found = self._found, (now_ms() // MINUTE_MS, found)
        return before != self._found

    def fill_columns(self, main: list[QWidget], side: list[QWidget]) -> None:
        """Show these lists, each as far as the person had gone in it."""
        shown = {rows.objectName(): rows.shown for rows in self.findChildren(LongList)}
        for card in (*main, *side):
            if isinstance(card, ListCard):
                card.rows.grow_to(shown.get(card.rows.objectName(), 0))
        for box, widgets in ((self._main, main), (self._side, side)):
            clear(box)
            for widget in widgets:
                box.addWidget(widget)
        self._side_panel.setVisible(bool(side))

    def to(self, name: str, key: int, title: str, item: int | None = None) -> None:
        """Go to a screen."""
        self.context.go(Place(name, key, title, item))

    def held_back(self, held: HeldBack) -> Banner:
        """Ask whether a new slip reached the right hands: this person agrees, or past work stays closed."""
        student, title = held.student, held.course.content.title
        give = button(
            _("Give it back"),
            f"today.give_back.{held.course.course}.{student.student}",
            accessible=_("Give {name} their past work in {course} back").format(
                name=student.name, course=title
            ),
            on_click=lambda: self._give_back(held),
        )
        text = _(
            "{name} has a new slip from {inviter} ({date}). "
            "Give back their past work in {course} once you have seen that it was really {name}."
        )
        date = when(student.invited, self.context.zone, now_ms())
        text = text.format(name=student.name, inviter=student.inviter_name, date=date, course=title)
        return Banner(text, "warning", give)

    def _give_back(self, held: HeldBack) -> None:
        self.context.later(self.context.rewrapper.give_back(held))
        self.refresh()

    def show_announcements(self, items: Sequence[AnnouncementRow]) -> None:
        """Show these above all else; each counts as seen once it was really shown.

        The same as before stay as they are: a busy school would take them from the eyes at every change.
        """
        if items == self._announced:
            return
        self._announced = items
        clear(self._news)
        for item in items:
            card = AnnouncementCard(item, self.context.zone, where=item.course_title or self.session.school)
            card.shown.connect(lambda item=item: self.context.later(mark_seen(self.session, item)))
            self._news.addWidget(card)


class TeachingHome(Home):
    """A home with the lists of the courses that the person teaches."""

    def assignments(self, today: api.InstructorOverview) -> tuple[list[QWidget], list[QWidget]]:
        """Return the list of what is to grade and that of the other assignments; nothing for an empty one."""
        waiting = [item for item in today.to_grade if item.to_grade or item.drafts]
        now = now_ms()  # of the others what is due next leads, then what was due last
        others = sorted(
            (item for item in today.to_grade if not (item.to_grade or item.drafts)),
            key=lambda item: (passed(item.due, now), abs(item.due - now)),
        )
        return (
            [ListCard("today.to_grade", _("To grade"), waiting, self._grading, count=len(waiting))]
            if waiting
            else [],
            [ListCard("today.others", _("Other assignments"), others, self._grading)] if others else [],
        )

    def students(self, today: api.InstructorOverview) -> list[QWidget]:
        """Return the lists of who waits for an answer, has not handed in, or has not read."""
        lists: list[QWidget] = []
        if today.unanswered:
            asked, heading = today.unanswered[:6], _("Unanswered questions")
            lists.append(ListCard("today.unanswered", heading, asked, self._question, count=today.waiting))
        if today.missing:
            assignments: dict[int, list[StandingRow]] = {}
            for item in today.missing:
                assignments.setdefault(item.assignment, []).append(item)
            missing, heading = list(assignments.values()), _("Not handed in")
            lists.append(ListCard("today.missing", heading, missing, self._missing, count=len(today.missing)))
        if today.reading:
            lists.append(ListCard("today.reading", _("Not read by all"), today.reading, self._reading))
        return lists

    def _grading(self, item: ToGradeRow) -> RowButton:
        counts = [
            _("{submitted} of {enrolled} handed in").format(submitted=item.submitted, enrolled=item.enrolled)
        ]
        if item.released:
            counts.append(ngettext("{n} released", "{n} released", item.released).format(n=item.released))
        pills = (
            [pill(_("{to_grade} to grade").format(to_grade=item.to_grade), "accent")] if item.to_grade else []
        )
        if item.drafts:
            drafts = ngettext("{n} draft", "{n} drafts", item.drafts).format(n=item.drafts)
            pills.append(pill(drafts, "warning"))
        return list_row(
            f"today.grade.{item.assignment}",
            item.title,
            _("{course_title}  ·  {counts}  ·  due {when}").format(
                course_title=item.course_title,
                counts=", ".join(counts),
                when=when(item.due, self.zone, now_ms()),
            ),
            lead=IconLabel("grading", "accent", 22),
            trailing=tuple(pills),
            spoken=_("{title}, {course_title}: {to_grade} to grade, {counts}").format(
                title=item.title,
                course_title=item.course_title,
                to_grade=item.to_grade,
                counts=", ".join(counts),
            ),
            on_click=lambda: self.to("grading", item.assignment, item.title),
        )

    def _question(self, card: QuestionCard) -> RowButton:
        text = " ".join(card.text.split()) or card.problem
        waits = _("waiting {age}").format(age=card.age) if card.age else _("new")
        return list_row(
            f"today.question.{card.question}",
            card.name,
            text,
            trailing=(pill(card.age or _("New"), "warning"),),
            spoken=_("Unanswered question of {name}, {waits}: {text}").format(
                name=card.name, waits=waits, text=text
            ),
            on_click=lambda: self.to("answering", 0, _("Questions"), card.question),
        )

    def _missing(self, items: list[StandingRow]) -> RowButton:
        first, count = items[0], len(items)
        names = ", ".join(item.name for item in items)
        waits = ngettext("{n} student", "{n} students", count).format(n=count)
        return list_row(
            f"today.missing.{first.assignment}",
            first.title,
            names,
            trailing=(
                pill(str(count), "danger" if any(passed(item.due, now_ms()) for item in items) else "accent"),
            ),
            spoken=_("{title}: not handed in by {waits}: {names}").format(
                title=first.title, waits=waits, names=names
            ),
            on_click=lambda: self.to("roll", first.assignment, first.title),
        )

    def _reading(self, one: tuple[CourseRow, MaterialRow]) -> RowButton:
        course, item = one
        title = item.content.title
        words = {"course_title": item.course_title, "read": item.readers, "students": course.students}
        return list_row(
            f"today.reading.{item.material}",
            title,
            _("{course_title}  ·  {read} of {students} read it").format(**words),
            spoken=_("{title}, {course_title}: {read} of {students} have read it").format(
                title=title, **words
            ),
            on_click=lambda: self.to("readers", item.material, title),
        )


GROUPS = {
    Group.OVERDUE: (N_("Overdue"), "danger"),
    Group.TODAY: (N_("Today"), "warning"),
    Group.THIS_WEEK: (N_("This week"), "accent"),
    Group.LATER: (N_("Later"), ""),
}


class StudentToday(Home):
    """What is due, what is new, how far I am."""

    async def load(self) -> None:
        """Ask and show."""
        today = await api.student_today(self.session)
        self.show_today(today)
        self.refresh_after(item.due for item in today.due)

    def show_today(self, today: api.StudentOverview) -> None:
        """Show what the client found."""
        if not self.is_news(today):
            return
        self.show_announcements(today.announcements)
        main: list[QWidget] = []
        if today.awaited:
            main.append(Banner(awaited_text(today.awaited), "warning"))
        for group, (heading, tone) in GROUPS.items():
            items = [item for item in today.due if deadlines.group(item.due, now_ms(), self.zone) is group]
            if items:
                make = partial(self._due, tone=tone)
                main.append(
                    ListCard(f"today.{group.name.lower()}", _(heading), items, make, count=len(items))
                )
        if not today.progress:
            sentence = _("Your courses appear here once an instructor enrols you.")
            main.append(Card(EmptyState("book", _("You are in no course yet"), sentence)))
        elif not today.due:
            main.append(
                Card(
                    EmptyState(
                        "check-circle", _("Nothing to hand in"), _("You have handed in all that is set.")
                    )
                )
            )
        if today.materials:
            main.append(ListCard("today.materials", _("New material"), today.materials, self._material))
        side: list[QWidget] = []
        if today.replies:
            replies = today.replies
            side.append(ListCard("today.replies", _("New replies"), replies, self._reply, count=len(replies)))
        if today.feedback:
            heading = _("New feedback") if any(item.unread for item in today.feedback) else _("Feedback")
            side.append(ListCard("today.grades", heading, today.feedback, self._feedback))
        if today.progress:
            side.append(progress_card(today.progress))
        self.fill_columns(main, side)

    def _due(self, item: StandingRow, tone: str) -> RowButton:
        due = when(item.due, self.zone, now_ms())
        if item.reason is Reason.EXTENSION:
            due = _("{due} (extended for you)").format(due=due)
        sentence = deadlines.sentence(item.due, now_ms(), self.zone)
        return list_row(
            f"today.due.{item.assignment}",
            item.title,
            _("due {due}  ·  {course_title}").format(due=due, course_title=item.course_title),
            lead=IconLabel("assignment", "accent", 22),
            trailing=(pill(sentence, tone),),
            spoken=_("{sentence}: {title}, {course_title}, due {due}").format(
                sentence=sentence, title=item.title, course_title=item.course_title, due=due
            ),
            on_click=lambda: self.to("assignment", item.assignment, item.course_title),
        )

    def _material(self, item: MaterialRow) -> RowButton:
        new, title = item.read is None, item.content.title
        text = _("{course_title}  ·  added {ago}") if new else _("{course_title}  ·  changed {ago}")
        return list_row(
            f"today.material.{item.material}",
            title,
            text.format(course_title=item.course_title, ago=ago(item.stamp, self.zone, now_ms())),
            lead=IconLabel("file", "muted", 22),
            trailing=() if new else (pill(_("Changed"), "warning"),),
            on_click=lambda: self.to("material", item.material, title, item.course),
        )

    def _feedback(self, item: StandingRow) -> RowButton:
        new = (pill(_("New"), "accent"),) if item.unread else ()
        return list_row(
            f"today.feedback.{item.assignment}",
            item.title,
            item.course_title,
            trailing=new,
            spoken=(
                _("Feedback on {title}, {course_title}, unread")
                if item.unread
                else _("Feedback on {title}, {course_title}")
            ).format(title=item.title, course_title=item.course_title),
            on_click=lambda: self.to("assignment", item.assignment, item.course_title),
        )

    def _reply(self, item: ReplyRow) -> RowButton:
        about = item.assignment_title or item.course_title
        title = item.title if item.to_class else _("{name} replied").format(name=item.name)
        kind = _("answered for the class") if item.to_class else about
        return list_row(
            f"today.reply.{item.item}",
            title,
            f"{kind}  ·  {ago(item.stamp, self.zone, now_ms())}",
            lead=IconLabel("question", "accent", 22),
            spoken=_("New reply: {title}, {about}").format(title=title, about=about),
            on_click=lambda: self.to(
                "questions", 0, _("Questions"), item.item if item.to_class else item.question
            ),
        )


class InstructorToday(TeachingHome):
    """What is to grade, and who is missing."""

    async def load(self) -> None:
        """Ask and show."""
        held = await self.context.rewrapper.held_back()
        today = await api.instructor_today(self.session)
        self.show_today(today, held)
        self.refresh_after([*(each.due for each in today.to_grade), *(each.due for each in today.missing)])

    def show_today(self, today: api.InstructorOverview, held: tuple[HeldBack, ...]) -> None:
        """Show what the client found."""
        if not self.is_news(today, held):
            return
        self.show_announcements(today.announcements)
        to_grade, others = self.assignments(today)
        if not today.to_grade:
            first = button(
                _("To the &courses"),
                "today.to_courses",
                kind="primary",
                on_click=lambda: self.to("courses", 0, _("Courses")),
            )
            sentence = _("Make a course, add a PDF, set an assignment and enrol students.")
            to_grade = [Card(EmptyState("book", _("Begin with a course"), sentence, first))]
        elif not to_grade:
            sentence = _("Handed-in work will appear here.")
            to_grade = [Card(EmptyState("check-circle", _("Nothing to grade"), sentence))]
        main = [*(self.held_back(one) for one in held), *to_grade, *others]
        self.fill_columns(main, self.students(today))


TILE_WIDTH = 110


class AdministratorToday(TeachingHome):
    """How the school stands, and what waits in the courses that the administrator teaches."""

    async def load(self) -> None:
        """Ask and show."""
        held = await self.context.rewrapper.held_back()
        self.show_today(await api.administrator_today(self.session), held)

    def show_today(self, today: api.AdministratorOverview, held: tuple[HeldBack, ...]) -> None:
        """Show what the client found."""
        if not self.is_news(today, held):
            return
        main: list[QWidget] = [self.held_back(one) for one in held]
        if today.backup:
            main.append(
                Banner(
                    today.backup,
                    "warning",
                    button(
                        _("&Backups"),
                        "today.to_backup",
                        on_click=lambda: self.to("backup", 0, _("Backups")),
                    ),
                )
            )
        figures = Columns(least=TILE_WIDTH)
        headings = {"people": _("People"), "machines": _("Machines")}
        for name, number, text, place in (
            ("people", str(today.people), ngettext("person", "people", today.people), "people"),
            ("awaiting", str(today.awaiting_first_sign_in), _("await their first sign-in"), "people"),
            (
                "online",
                _("{machines_online} of {machines}").format(
                    machines_online=today.machines_online, machines=today.machines
                ),
                _("machines are on"),
                "machines",
            ),
            ("keepers", str(today.keepers), ngettext("keeper", "keepers", today.keepers), "machines"),
        ):
            content = column(label(number, "display"), label(text, "muted"), gap=2, margins=(16, 14, 16, 14))
            tile = RowButton(f"today.{name}", f"{number} {text}", content, kind="tile")
            tile.clicked.connect(lambda _=False, place=place: self.to(place, 0, headings[place]))
            figures.addWidget(tile)
        tiles = boxed(figures)
        to_grade, others = self.assignments(today.teaching)
        main += [tiles, *to_grade]
        steps = (
            (
                "add_people",
                _("Add people"),
                _("By hand or from a CSV; each gets a slip with seven words"),
                "people",
                Place("people", 0, _("People")),
            ),
            (
                "add_machines",
                _("Add machines"),
                _("Make the provisioning file with which a machine joins"),
                "machine",
                Place("machines", 0, _("Machines")),
            ),
            (
                "announce",
                _("Announce something"),
                _("To everyone in the school, on Today"),
                "inbox",
                Place("announcements", 0, _("Announcements")),
            ),
        )
        main += [ListCard("today.steps", _("What you may want to do"), steps, self._step), *others]
        side: list[QWidget] = []
        if today.is_only_one:
            side.append(
                Banner(
                    _(
                        "You are the only administrator. If your passphrase is lost, nobody can let people "
                        "or machines in any more, or bring back a backup. Make a second one under People."
                    ),
                    "accent",
                )
            )
        if today.refused_joins:
            side.append(
                Banner(
                    ngettext(
                        "{n} refused attempt to join. See the machines page.",
                        "{n} refused attempts to join. See the machines page.",
                        today.refused_joins,
                    ).format(n=today.refused_joins),
                    "warning",
                )
            )
        if today.keepers < 3:
            side.append(
                Banner(
                    ngettext(
                        "With three keepers the school goes on when any one machine fails. Now there is {n}.",
                        "With three keepers the school goes on when any one machine fails. "
                        "Now there are {n}.",
                        today.keepers,
                    ).format(n=today.keepers),
                    "accent",
                )
            )
        self.fill_columns(main, side + self.students(today.teaching))

    def _step(self, step: tuple[str, str, str, str, Place]) -> RowButton:
        name, title, text, symbol, place = step
        lead = IconLabel(symbol, "accent", 22)
        return list_row(f"today.{name}", title, text, lead=lead, on_click=lambda: self.context.go(place))
