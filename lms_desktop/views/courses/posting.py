"""Posting an item to other courses, which gives each of them its own copy.

This serves instructors who teach the same content in parallel courses.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

import msgspec
from PySide6.QtCore import Qt, QTimer, Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QSizePolicy, QWidget

from lms_desktop.client.courses.course import (
    list_courses,
)
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.formatting import now_ms
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.deadlines import NO_DUE_DATE, has_passed
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    Banner,
    escape_mnemonics,
    label,
    plain_tooltip,
    relabel,
    set_visible,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, check_box
from lms_desktop.views.widgets.due_date_edit import OptionalDueDateEdit, PublishTimeField
from lms_desktop.views.widgets.focus import scroll_into_view
from lms_desktop.views.widgets.layouts import FlowLayout

INDENT = 28  # pixels from the edge of a check box to its text


class PostedItem(NamedTuple):
    """The item that is to be copied to other courses.

    Attributes:
        item: The item's plan ID or current ID.
        due: The due date in Unix ms of an assignment or quiz. None for other items.
    """

    course: int
    item: int
    title: str
    due: int | None = None


class _CourseChoice(QWidget):
    """A course's check box, which reveals its dates."""

    changed = Signal()

    def __init__(self, name: str, row: CourseRow, zone: str, due: Callable[[], int] | None) -> None:
        super().__init__()
        self.course = row.course
        details = ", ".join(filter(None, (row.content.code, row.year_name)))
        self.title = f"{row.content.title} ({details})"
        self._default_due = due
        self.box = check_box(name, escape_mnemonics(self.title))
        self.box.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)  # long titles
        self.due = OptionalDueDateEdit(
            f"{name}.due", _("Due date in {course}").format(course=self.title), zone
        )
        self.publish = PublishTimeField(f"{name}.schedule", _("Publish at another time"), zone)
        self.as_draft = check_box(f"{name}.draft", _("Keep as a draft"))
        self.as_draft.toggled.connect(self.publish.setDisabled)
        self.outcome = Banner()
        due_row = wrap_layout(
            vbox(FlowLayout(label(_("Due date")), self.due, self.due.no_date, align_left=True))
        )
        dates = wrap_layout(vbox(due_row, self.publish, self.as_draft, gap=4, margins=(INDENT, 0, 0, 0)))
        self.setLayout(vbox(self.box, dates, self.outcome, gap=2))
        due_row.setVisible(due is not None)
        dates.hide()
        self.box.toggled.connect(dates.setVisible)
        self.box.clicked.connect(self._suggest_due_date)
        for signal in (
            self.box.toggled,
            self.as_draft.toggled,
            self.due.dateTimeChanged,
            self.publish.enabled.toggled,
            self.publish.at.dateTimeChanged,
        ):
            signal.connect(self.changed)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Shorten a long title but keep its code, and keep the dates in view when they appear."""
        super().resizeEvent(event)
        room = self.width() - INDENT - 2 * self.fontMetrics().averageCharWidth()
        title = self.box.fontMetrics().elidedText(self.title, Qt.TextElideMode.ElideMiddle, room)
        self.box.setText(escape_mnemonics(title))
        self.box.setToolTip("" if title == self.title else plain_tooltip(self.title))
        if self.box.hasFocus():
            QTimer.singleShot(0, self, lambda: scroll_into_view(self.window(), self))

    def _suggest_due_date(self, is_checked: bool) -> None:
        if is_checked and self._default_due is not None:
            with suppress(InvalidInputError):
                self._set_due(self._default_due())

    def _set_due(self, due: int) -> None:
        self.due.no_date.setChecked(due == NO_DUE_DATE)
        if due not in (0, NO_DUE_DATE):
            self.due.set_timestamp(due)

    def select(self, target: PostTarget) -> None:
        self.box.setChecked(True)
        self.as_draft.setChecked(target.as_draft)
        self._set_due(target.due or 0)
        self.publish.enabled.setChecked(target.publish_at is not None)
        if target.publish_at is not None:
            self.publish.at.set_timestamp(target.publish_at)

    def as_typed(self) -> PostTarget:
        with suppress(InvalidInputError):  # a mistyped time, or one that daylight saving skips
            publish_at = self.publish.at.timestamp() if self.publish.enabled.isChecked() else None
            return PostTarget(self.course, self.due.timestamp(), publish_at, self.as_draft.isChecked())
        return PostTarget(self.course, as_draft=self.as_draft.isChecked())

    def value(self) -> PostTarget:
        due = self.due.validated_timestamp() if self._default_due else None
        if self.as_draft.isChecked():
            return PostTarget(self.course, due, as_draft=True)
        publish_at = self.publish.value()
        if due is not None and has_passed(due, publish_at or now_ms()):
            self.due.setFocus()
            raise InvalidInputError(
                _("It would be overdue as soon as it is published."),
                location=self.title,
                hint=_("Choose a later due date."),
            )
        return PostTarget(self.course, due, publish_at)


class OtherCoursesField(QWidget):
    """Selects among the user's other courses, with dates for each. It is hidden if there are none.

    Args:
        due: For an assignment or quiz, returns the due date to suggest.
    """

    input_changed = Signal()

    def __init__(
        self,
        prefix: str,
        context: PageContext,
        course: int,
        due: Callable[[], int] | None = None,
    ) -> None:
        super().__init__()
        self.setObjectName(f"{prefix}.courses")
        self._context = context
        self._course = course
        self._due = due
        self.choices: dict[int, _CourseChoice] = {}
        self._rows = vbox(gap=2)
        hints = [_("Each course gets its own copy. Later edits change the others only if you choose to.")]
        if due is not None:
            hints.append(_("Opening and closing dates move as far as the due date."))
        hint = label(" ".join(hints), "small", wrap=True)
        self.setLayout(vbox(label(_("Also post to"), "strong"), self._rows, hint, gap=4))
        self.hide()

    async def load(self) -> None:
        """Load and list the courses."""
        self.set_courses(await list_courses(self._context.session))

    def set_courses(self, courses: Iterable[CourseRow]) -> None:
        """List those of `courses` to which the user can post."""
        for row in courses:
            if row.is_staff and not row.is_class_page and row.course != self._course:
                name = f"{self.objectName()}.{row.course}"
                self.choices[row.course] = choice = _CourseChoice(name, row, self._context.zone, self._due)
                choice.changed.connect(self.input_changed)
                self._rows.addWidget(choice)
                choice.show()
        set_visible(self, bool(self.choices))

    def select(self, targets: Iterable[PostTarget]) -> None:
        """Tick courses and set their dates."""
        for target in targets:
            if target.course in self.choices:
                self.choices[target.course].select(target)

    @property
    def selected_count(self) -> int:
        """How many courses are ticked."""
        return sum(choice.box.isChecked() for choice in self.choices.values())

    def targets(self) -> list[PostTarget]:
        """Return the selection. Raises `InvalidInputError` for a date that has passed."""
        return [choice.value() for choice in self.choices.values() if choice.box.isChecked()]

    def input_text(self) -> str:
        return msgspec.json.encode(
            [choice.as_typed() for choice in self.choices.values() if choice.box.isChecked()]
        ).decode()

    def restore_input(self, text: str) -> None:
        self.select(msgspec.json.decode(text, type=list[PostTarget]))


class PostDialog(Dialog):
    """Posts an item to other courses, starting at once if it is given `targets`.

    It shows each course's outcome. Those that failed stay selected, with their dates, for another try.
    """

    def __init__(
        self, parent: QWidget, context: PageContext, item: PostedItem, targets: Sequence[PostTarget] = ()
    ) -> None:
        title = _("Post “{title}” to other courses").format(title=item.title)
        super().__init__(parent, "post", title, _("&Post"), context.messages, risk="visible", width=620)
        self._session = context.session
        self._item = item
        due = item.due
        self._field = OtherCoursesField("post", context, item.course, None if due is None else lambda: due)
        self.add(self._field)
        self.on_submit = self._post
        self.tasks.start(self._load(targets), on_error=self.show_error)
        FormAutosave(self, context, f"{item.course}/{item.item}")

    async def _load(self, targets: Sequence[PostTarget]) -> None:
        wanted = {target.course for target in targets}
        courses = await list_courses(self._session, archived=True)
        self._field.set_courses(row for row in courses if row.course in wanted or not row.archived)
        self._field.select(targets)
        if wanted - self._field.choices.keys():
            self.messages.warning(_("You no longer teach one of the selected courses, so it was left out."))
        if not self._field.choices:
            raise InvalidInputError(_("You teach no other current course."))
        if targets:
            self.submit()

    async def _post(self) -> None:
        if not (targets := self._field.targets()):
            raise InvalidInputError(_("Select at least one course."))
        failed = []
        notes = []
        for target in targets:
            choice = self._field.choices[target.course]
            choice.outcome.set_message(_("Posting ..."))
            try:
                note = await post_to_course(
                    self._session, course=self._item.course, item=self._item.item, target=target
                )
            except ClientError as error:
                choice.outcome.set_message(f"{error.message} {error.hint}".strip(), "danger")
                failed.append(choice.title)
                continue
            choice.box.setChecked(False)
            choice.outcome.set_message(note or _("Done"), "warning" if note else "success")
            if note:
                notes.append(f"{choice.title}: {note}")
        if failed:
            relabel(self.submit_button, _("&Try again"))
            raise InvalidInputError(
                _("Not posted to {courses}.").format(courses=", ".join(failed)),
                hint=_("The original is saved. Trying again creates no duplicates."),
            )
        courses = ", ".join(self._field.choices[target.course].title for target in targets)
        text = _("“{title}” is now also in {courses}").format(title=self._item.title, courses=courses)
        (self.messages.warning if notes else self.messages.success)(text, hint="\n".join(notes))


def post_to_courses(context: PageContext, item: PostedItem, targets: Sequence[PostTarget] = ()) -> None:
    """Open a `PostDialog` over the window, so that it outlives the form that saved the original."""
    context.deferred_dialogs.run_when_present(lambda shell: PostDialog(shell, context, item, targets).open())
