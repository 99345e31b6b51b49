"""How something new reaches a class: published at once, kept as a draft, or planned for a time."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import datetime, time, timedelta
from functools import partial
from typing import Any

from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses import drafts as api
from lms_desktop.client.courses import solutions
from lms_desktop.client.courses.course import CourseDetails, course_page
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.files import Progress
from lms_desktop.client.files.preflight import Preflight
from lms_desktop.school import deadlines
from lms_desktop.school.announcements import AnnouncementRow
from lms_desktop.school.assignments import AssignmentRow
from lms_desktop.school.materials import MaterialRow
from lms_desktop.translation import _
from lms_desktop.views.courses.parts import (
    Actions,
    CoursePart,
    FormDialog,
    more_menu,
    publish_text,
    save_text,
    taken_back,
    with_menu,
)
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, YesOrNo, confirm, field
from lms_desktop.views.widgets.due_edit import DueEdit, zone_hint
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import Rows
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    button,
    clear,
    label,
    list_row,
    pill,
    row,
)

Published = AssignmentRow | MaterialRow | AnnouncementRow


class PublishDialog(FormDialog):
    """A form that publishes something new to a course, or a draft of it; or changes what is published.

    Its `send` ends in `hand_over`, unless it changes what is published.
    """

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        name: str,
        title: str,
        place: tuple[int, Published | api.Draft[Any] | None],
        then: Callable[[], None],
    ) -> None:
        """`place` is the course, 0 for the whole school, and what is changed: nothing for something new."""
        self.course, item = place
        self.draft: api.Draft[Any] | None = item if isinstance(item, api.Draft) else None
        changes = item is not None and self.draft is None
        super().__init__(parent, context, name, title, _("&Save") if changes else _("&Publish"), then)
        self.typed_as = str(_number(item) or self.course)
        """By which what is typed here is kept on this computer."""
        self.keeps = False
        self._at: int | None = None
        self.release_warning = ""
        """Shown before scheduling. It is set exactly while the form holds unreleased solutions."""
        self._save_as_draft: QWidget | None = None
        self._main_text = save_text if changes else publish_text
        if self.course:  # the whole school has no key to seal a draft to
            self.say_whom(self.course, self._label)
            if not changes:
                self._offer(context)

    def _label(self, students: int) -> str:
        return _("Save &privately") if self.release_warning else self._main_text(students)

    def withhold(self, release_warning: str) -> None:
        """Make the main button save solutions as a draft. An empty warning makes it publish again."""
        self.release_warning = release_warning
        if self._save_as_draft is not None:
            self._save_as_draft.setVisible(not release_warning)  # it would duplicate the main button
        self.say_whom(self.course, self._label)

    def _offer(self, context: Context) -> None:
        """Let it be kept or planned too."""
        planned = self.draft.row.planned if self.draft else None
        keep = _("&Save as draft") if planned is None else _("&Save changes")
        if self.draft and planned is not None:
            self.add(Banner(_appears(planned, context.zone)))
        name = self.objectName()
        save = button(keep, f"{name}.keep", on_click=lambda: self._save_draft(planned))
        later = button(
            _("Publish lat&er ..."), f"{name}.later", on_click=lambda: LaterDialog(self, planned).open()
        )
        for choice in (save, later):
            self.foot.insertWidget(self.foot.count() - 1, choice)
        if planned is None:
            self._save_as_draft = save

    def accept_work(self) -> None:
        """Publish it at once, unless it holds unreleased solutions."""
        self.keeps, self._at = bool(self.release_warning), None
        super().accept_work()

    def _save_draft(self, planned: int | None) -> None:
        """Save it with its schedule. For solutions, the release time is confirmed after a warning."""
        if planned is not None and self.release_warning:
            LaterDialog(self, planned).open()
        else:
            self._keep(planned)

    def _keep(self, at: int | None) -> None:
        """Keep it as a draft, which appears `at` a time."""
        if self.main.isEnabled():  # else something is under way
            self.keeps, self._at = True, at
            super().accept_work()

    def plan(self, at: int) -> None:
        """Let the class see it at a time (ms UTC)."""
        self._keep(at)

    async def hand_over(
        self, content: api.Content, files: Sequence[Preflight] = (), on_progress: Progress | None = None
    ) -> None:
        """Publish what was filled in, or keep it, as the person chose; `files` are new ones of it."""
        session, course, title = self.session, self.course, content.title
        hand_over = partial(api.keep, at=self._at) if self.keeps else api.publish
        sent = await hand_over(
            session, course=course, content=content, files=files, draft=self.draft, on_progress=on_progress
        )
        if not self.keeps:
            back = partial(api.undo_publish, session, course=course, sent=sent, kind=type(content))
            self.published(title, back, taken_back(title))
            return
        if await api.is_conflicting(session, course=course, draft=sent.made):
            self.messages.warning(
                _("Somebody changed or published “{title}” meanwhile.").format(title=title),
                hint=_("What you wrote is a draft beside it. Look at both."),
            )
        elif self._at is None:
            self.messages.success(_("“{title}” is a draft: students do not see it").format(title=title))
        else:
            then = when(self._at, self.context.zone, now_ms())
            self.messages.success(_("“{title}” appears {time}").format(title=title, time=then))


def _number(item: Published | api.Draft[Any] | None) -> int:
    """By which the class knows it; 0 for what it does not know yet."""
    match item:
        case api.Draft():
            return item.number
        case AssignmentRow():
            return item.assignment
        case MaterialRow():
            return item.material
        case AnnouncementRow():
            return item.announcement
    return 0


class LaterDialog(Dialog):
    """Asks when the class is to see something."""

    def __init__(self, form: PublishDialog, planned: int | None) -> None:
        name, zone = "later_dialog", form.context.zone
        super().__init__(form, name, _("Publish later"), _("&Publish then"), form.messages, width=440)
        self._plan = form.plan
        self.at = DueEdit(f"{name}.at", _("When students see it"), zone, planned or _tomorrow(zone))
        self.add(
            field(_("&When students see it"), self.at, zone_hint(zone)),
            label(
                _("It appears by itself. Until then it is a draft that you can change."), "small", wrap=True
            ),
        )
        if form.release_warning:
            self.add(Banner(form.release_warning, "warning"))
        self.work = self._send
        KeptForm(self, form.context, f"{form.objectName()}/{form.typed_as}")

    async def _send(self) -> None:
        at = self.at.ms()
        if self.at.passed():
            self.at.setFocus()
            raise BadInput(_("This time has passed. Choose a later one, or publish it now."))
        self.accepted.connect(lambda: self._plan(at))


class DraftsCard(Card):
    """The drafts of one kind in a course, above what is published; hidden where there are none."""

    def __init__(
        self, part: CoursePart, kind: type[api.Content], edit: Callable[[api.Draft[Any]], None]
    ) -> None:
        self._rows = Rows()
        note = label(_("Not published: only instructors see this"), "small")
        super().__init__(row(note, margins=(12, 6, 12, 0)), self._rows, gap=0, padding=6)
        self._part = part
        self._kind = kind
        self._edit = edit
        self.hide()

    def show_course(self, shown: CourseDetails) -> None:
        """Show the drafts of a course."""
        drafts = [each for each in shown.drafts if isinstance(each.content, self._kind)]
        clear(self._rows.box)
        for each in drafts:
            self._rows.box.addWidget(self._row(each, shown))
        self.setVisible(bool(drafts))

    def _row(self, draft: api.Draft[Any], shown: CourseDetails) -> QWidget:
        zone, now, planned = self._part.context.zone, now_ms(), draft.row.planned
        title, name = draft.content.title, f"course.draft.{draft.number}"
        facts = [_("by {name}").format(name=draft.row.author_name), when(draft.row.stamp, zone, now)]
        if draft.row.conflicting:
            facts.append(_("somebody else changed it too"))
        state = _("Draft") if planned is None else _appears(planned, zone)
        is_ready = False
        if solved := api.solutions_of(draft.content):
            deadline = shown.last_deadlines.get(solved)
            is_ready = deadline is not None and deadlines.passed(deadline, now)
            titles = solutions.assignment_titles(shown.assignments, shown.drafts)
            kind = (
                _("Solutions of “{title}”").format(title=titles[solved])
                if solved in titles
                else _("Solutions")
            )
            facts = [kind, _deadline_text(deadline, zone), *facts[2:]]
        main: QWidget = list_row(
            name,
            title,
            "  ·  ".join(facts),
            lead=IconLabel("edit", "muted", 22),
            trailing=(pill(state, "" if planned is None else "accent"),),
            spoken=f"{title}, {state}, {', '.join(facts)}",
            on_click=lambda: self._edit(draft),
        )
        if is_ready:
            release = button(_("Release solutions"), f"{name}.release", on_click=lambda: self._release(draft))
            main = with_menu(main, release)
        about = _("More about {title}").format(title=title)
        return with_menu(main, more_menu(f"{name}.more", about, self._actions(draft)))

    def _actions(self, draft: api.Draft[Any]) -> Actions:
        part, title = self._part, draft.content.title
        again = partial(api.keep, part.session, course=part.course, content=draft.content, draft=draft)
        publish = partial(api.publish, part.session, course=part.course, content=draft.content, draft=draft)
        actions: Actions = {_("&Edit ..."): lambda: self._edit(draft)}
        if api.solutions_of(draft.content):
            actions[_("&Release solutions ...")] = lambda: self._release(draft)
        else:
            published = _("“{title}” is published").format(title=title)
            actions[_("&Publish now")] = lambda: part.do(publish(), published)
        if draft.row.planned is not None:
            kept = _("“{title}” does not appear by itself any more").format(title=title)
            actions[_("Do &not publish it by itself")] = lambda: part.do(again(), kept)
        actions[_("&Delete ...")] = lambda: self._delete(draft)
        return actions

    def _release(self, draft: api.Draft[Any]) -> None:
        self._part.page.tasks.start(self._confirm_release(draft), key="release")

    async def _confirm_release(self, draft: api.Draft[Any]) -> None:
        part, title = self._part, draft.content.title
        current = await course_page(part.session, course=part.course)
        deadline = current.last_deadlines.get(draft.content.solutions.assignment)
        is_early = deadline is None or not deadlines.passed(deadline, now_ms())

        async def release() -> None:
            await solutions.release(part.session, draft, to_tutor=not is_early)
            part.messages.success(_("“{title}” is published").format(title=title))
            part.page.refresh()

        question = YesOrNo(
            _("Release “{title}” to students?").format(title=title),
            release_warning(deadline, part.context.zone),
            _("&Release early") if is_early else _("&Release solutions"),
            danger=is_early,
        )
        confirm(part, "course.release_ask", question, part.messages, release)

    def _delete(self, draft: api.Draft[Any]) -> None:
        part, title = self._part, draft.content.title

        async def work() -> None:
            await api.drop(part.session, draft=draft)
            part.page.refresh()

        confirm(
            self,
            "course.draft_ask",
            YesOrNo(
                _("Delete the draft “{title}”?").format(title=title),
                _("It is gone for all instructors of the course."),
                _("&Delete"),
                danger=True,
            ),
            part.messages,
            work,
        )


def release_warning(deadline: int | None, zone: str) -> str:
    """Explain what releasing solutions means, given the last deadline (ms UTC; None if unpublished)."""
    consequence = _(
        "Once released, every student can read the solutions, including those who submit late or get an "
        "extension afterwards."
    )
    return f"{_deadline_text(deadline, zone)} {consequence}"


def _deadline_text(deadline: int | None, zone: str) -> str:
    if deadline is None:
        return _("The assignment is not published.")
    if deadlines.passed(deadline, now_ms()):
        return _("The due date and all extensions have passed.")
    return _("Students have until {time}, including extensions.").format(time=when(deadline, zone, now_ms()))


def _appears(at: int, zone: str) -> str:
    return _("Appears {time}").format(time=when(at, zone, now_ms()))


def _tomorrow(zone: str) -> int:
    """Before the first lesson of the next day (ms UTC)."""
    day = deadlines.local(now_ms(), zone).date() + timedelta(days=1)
    return deadlines.from_local(datetime.combine(day, time(8)), zone)
