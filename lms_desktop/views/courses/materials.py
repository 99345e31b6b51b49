"""The materials of a course under their headings: dropped here, written here or linked, and put in order."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from PySide6.QtCore import QEvent, QMimeData, QObject, QPoint, Qt, QUrl
from PySide6.QtGui import (
    QDrag,
    QDragEnterEvent,
    QDragLeaveEvent,
    QDragMoveEvent,
    QDropEvent,
    QKeyEvent,
    QMouseEvent,
)
from PySide6.QtWidgets import QAbstractButton, QApplication, QFrame, QMenu, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts as drafts_api
from lms_desktop.client.courses import materials as api
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.session import Role
from lms_desktop.school.courses import CourseRow
from lms_desktop.school.materials import Material, MaterialRow
from lms_desktop.school.sections import SectionRow
from lms_desktop.translation import _, ngettext
from lms_desktop.views.courses.material_dialogs import (
    ChangeFilesDialog,
    LinkDialog,
    MaterialFilesDialog,
    PageDialog,
    SectionDialog,
)
from lms_desktop.views.courses.parts import Actions, CoursePart, files_text, more_menu, taken_back, with_menu
from lms_desktop.views.courses.publishing import DraftsCard
from lms_desktop.views.courses.versions import VersionsDialog
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.page import Page, Place
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.formats import day, now_ms, size_text
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import Rows
from lms_desktop.views.widgets.widgets import (
    Card,
    EmptyState,
    Scroll,
    boxed,
    button,
    clear,
    column,
    label,
    list_row,
    named,
    pill,
    row,
)

THING = "thing"
"""The property of a widget that stands for a material or a heading: its number."""
_DRAGGED = "application/x-lms-desktop-thing"


class MaterialsPart(CoursePart):
    """The materials in their sections. Staff drop files here, and drag what is here to its place."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, course)
        self.setAcceptDrops(True)
        self._files = FileActions(self, page.context, page.tasks)
        self._things: list[api.Thing] = []  # as they stand
        self._places: list[tuple[api.Thing, QWidget]] = []
        self._moving = 0  # moves on which the class has not decided
        self.new = 0  # to a student who has not read them as they are
        self._pressed: tuple[int, QPoint] | None = None  # what the mouse went down on, and where
        self._cards = column(gap=12)
        self._hint = label(
            _(
                "Drop files or folders here to add them. Drag a material or a heading to another place, or "
                "move it with Alt+Up and Alt+Down."
            ),
            "small",
            wrap=True,
        )
        self._line = QFrame(self)  # where what is dragged would go
        self._line.setProperty("role", "place")
        self._line.hide()
        self.add = button(
            _("Add &files ..."),
            "course.add_material",
            kind="primary",
            symbol="plus",
            on_click=self.new_material,
        )
        others = (
            button(_("&Write a page ..."), "course.write_page", symbol="text", on_click=self._new_page),
            button(_("Add a &link ..."), "course.add_link", symbol="open", on_click=self._new_link),
            button(_("New &section ..."), "course.add_section", symbol="plus", on_click=self._new_section),
        )
        self._actions = boxed(row(None, *others, self.add))
        self._drafts = DraftsCard(self, Material, self._change)
        items = self._actions, self._drafts, self._cards, self._hint
        self.setLayout(column(*items, None, gap=10, margins=(0, 12, 0, 0)))

    def show_course(self, shown: courses_api.CourseDetails) -> None:
        """Show the materials."""
        super().show_course(shown)
        self._drafts.show_course(shown)
        if not self._moving:
            self._things = api.things(shown.materials, shown.sections)
            self._show(shown)

    def _show(self, shown: courses_api.CourseDetails) -> None:
        self._actions.setVisible(shown.writes)
        self._hint.setVisible(shown.writes and bool(self._things))
        self.new = sum(self._is_new(shown.row, each) for each in shown.materials)
        self._places = []
        clear(self._cards)
        rows: Rows | None = None
        for thing in self._things:
            if isinstance(thing, SectionRow) or rows is None:
                rows = Rows(columns=False)
                heading = self._heading(shown, thing) if isinstance(thing, SectionRow) else ()
                self._cards.addWidget(Card(*heading, rows, gap=0, padding=6))
            if isinstance(thing, MaterialRow):
                rows.box.addWidget(self._row(shown, thing))
        if not self._things:
            sentence = _("What the course reads and works with appears here.")
            if shown.writes:
                sentence = _("Drop files or folders here: slides, projects, pictures, anything.")
            self._cards.addWidget(Card(EmptyState("file", _("No materials yet"), sentence)))

    def _heading(self, shown: courses_api.CourseDetails, section: SectionRow) -> tuple[QWidget]:
        title, name = section.content.title, f"course.section.{section.section}"
        new = sum(self._is_new(shown.row, each) for each in self._inside(section))
        counted = [pill(_("{n} new").format(n=new), "accent")] if new else []
        head = boxed(row(label(title, "section"), *counted, None, margins=(12, 8, 12, 6)))
        if shown.writes:
            actions: Actions = {
                _("&Rename ..."): lambda: self._open(SectionDialog, section),
                _("&Take the heading away"): lambda: self.do(
                    api.remove_section(self.session, section=section.section),
                    _("The heading “{title}” is gone; what stood under it is still here").format(title=title),
                ),
            }
            about = _("More about the section {title}").format(title=title)
            head = with_menu(head, more_menu(f"{name}.more", about, actions, self._moves(section)))
            self._can_be_moved(section, head)
        self._places.append((section, named(head, name, title)))
        return (head,)

    def _inside(self, section: SectionRow) -> list[MaterialRow]:
        found: list[MaterialRow] = []
        for thing in self._things[self._things.index(section) + 1 :]:
            if isinstance(thing, SectionRow):
                break
            found.append(thing)
        return found

    def _row(self, shown: courses_api.CourseDetails, item: MaterialRow) -> QWidget:
        zone, now = self.context.zone, now_ms()
        title, content = item.content.title, item.content
        facts = [_about(content), _("added {day}").format(day=day(item.published, zone, now))]
        if item.stamp != item.published:
            facts.append(_("changed {time}").format(time=day(item.stamp, zone, now)))
        name = f"course.material.{item.material}"
        symbol = "open" if content.link else "text" if content.text else "file"
        main: QWidget = list_row(
            name,
            title,
            "  ·  ".join(filter(None, facts)),
            lead=IconLabel(symbol, "accent", 22),
            trailing=self._states(shown.row, item),
            on_click=lambda: self.context.go(Place("material", item.material, title, self.course)),
        )
        if shown.row.is_staff:
            about = _("More about {title}").format(title=title)
            main = with_menu(main, more_menu(f"{name}.more", about, *self._actions_of(item)))
        if shown.writes:
            self._can_be_moved(item, main)
        self._places.append((item, main))
        return main

    def _is_new(self, course: CourseRow, item: MaterialRow) -> bool:
        return course.is_student and not item.archived and item.read != item.revision

    def _states(self, course: CourseRow, item: MaterialRow) -> tuple[QWidget, ...]:
        if item.archived:
            return (pill(_("Archived")),)
        if course.is_staff:
            read = _("{read} of {students} read").format(read=item.readers, students=course.students)
            return (pill(read),)
        if self.session.person.role != Role.STUDENT or not self._is_new(course, item):
            return ()
        return (pill(_("New"), "accent") if item.read is None else pill(_("Changed"), "warning"),)

    def _actions_of(self, item: MaterialRow) -> tuple[Actions, ...]:
        session, number, title = self.session, item.material, item.content.title
        for_all: Actions = {
            _("&Who has read it"): lambda: self.context.go(Place("readers", number, title)),
            _("&Change ..."): lambda: self._change(item),
            _("Earlier &versions ..."): lambda: VersionsDialog(self, self.context, Material, number).open(),
        }
        save: Actions = {_("&Save a copy ..."): lambda: self._save(item)}
        end: Actions = {
            _("Take out of &archive") if item.archived else _("&Archive"): lambda: self.do(
                courses_api.archive_material(session, material=number, archived=not item.archived),
                (_("“{title}” is back") if item.archived else _("“{title}” is archived")).format(title=title),
            )
        }
        if not item.archived:
            back = partial(drafts_api.take_back, course=self.course, thing=number, content=item.content)
            end[_("&Take it back")] = lambda: self.do(back(session), taken_back(title))
        return for_all, {} if item.content.link else save, self._moves(item), end

    def _save(self, item: MaterialRow) -> None:
        self._files.save_files(
            item.content.title, lambda: courses_api.open_material(self.session, material=item.material)
        )

    # --- adding ---

    def _open(self, dialog: Any, *about: object) -> None:
        dialog(self, self.context, self.course, *about, self.page.refresh).open()

    def new_material(self) -> None:
        """Choose files for everyone in the course."""
        self.take(())

    def take(self, paths: Sequence[Path], before: int | None = None) -> None:
        """Offer to publish files and folders, `before` something that stands here, or at the end."""
        dialog = MaterialFilesDialog(self, self.context, self.course, before, self.page.refresh)
        dialog.open()
        if paths:
            dialog.take(paths)

    def _change(self, item: MaterialRow | Draft[Material]) -> None:
        content = item.content
        self._open(LinkDialog if content.link else PageDialog if content.text else ChangeFilesDialog, item)

    def _new_page(self) -> None:
        self._open(PageDialog, None)

    def _new_link(self) -> None:
        self._open(LinkDialog, None)

    def _new_section(self) -> None:
        self._open(SectionDialog, None)

    # --- order ---

    def _moves(self, thing: api.Thing) -> Actions:
        """What a menu offers to move a thing, where it can go."""
        words = {-1: _("Move &up (Alt+Up)"), 1: _("Move &down (Alt+Down)")}
        return {
            text: partial(self._step, thing, step)
            for step, text in words.items()
            if self.shown and self.shown.writes and api.step(self._things, thing, step)
        }

    def _step(self, thing: api.Thing, step: int) -> None:
        if found := api.step(self._things, thing, step):
            self._move(*found)

    def _move(self, thing: int, before: int | None) -> None:
        """Show it at once; the next step may follow before the class has decided on this one."""
        assert self.shown is not None
        self._moving += 1
        self._things = api.moved(self._things, thing, before)
        self._show(self.shown)

        async def work() -> None:
            try:
                await api.move(self.session, thing=thing, before=before)
            finally:
                self._moving -= 1
            if not self._moving:
                self.page.refresh()

        self.page.tasks.start(work())

    def _can_be_moved(self, thing: api.Thing, shown: QWidget) -> None:
        for widget in (shown, *shown.findChildren(QWidget)):
            if not isinstance(widget, QMenu):
                widget.setProperty(THING, str(api.number(thing)))
                widget.installEventFilter(self)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Drag what the mouse goes away with; move what has the keyboard by Alt and an arrow."""
        if isinstance(event, QMouseEvent):
            at = event.globalPosition().toPoint()
            if event.type() == QEvent.Type.MouseButtonPress and event.button() == Qt.MouseButton.LeftButton:
                self._pressed = int(watched.property(THING)), at
            elif event.type() != QEvent.Type.MouseMove:
                self._pressed = None
            elif self._pressed and _is_far(at - self._pressed[1]):
                thing, self._pressed = self._pressed[0], None
                self._drag(thing)
                return True
        elif isinstance(event, QKeyEvent) and event.type() == QEvent.Type.KeyPress:
            step = {Qt.Key.Key_Up: -1, Qt.Key.Key_Down: 1}.get(Qt.Key(event.key()), 0)
            if step and event.modifiers() & Qt.KeyboardModifier.AltModifier:
                number = int(watched.property(THING))
                self._step(next(each for each in self._things if api.number(each) == number), step)
                return True
        return super().eventFilter(watched, event)

    def _drag(self, thing: int) -> None:
        shown = next(widget for each, widget in self._places if api.number(each) == thing)
        drag, data = QDrag(self), QMimeData()
        data.setData(_DRAGGED, str(thing).encode())
        drag.setMimeData(data)
        drag.setPixmap(shown.grab())
        for pressed in shown.findChildren(QAbstractButton):
            pressed.setDown(False)
        drag.exec(Qt.DropAction.MoveAction)
        self._line.hide()

    def _dragged(self, event: QDropEvent) -> api.Thing | None:
        """What of this list is dragged over it."""
        data = event.mimeData().data(_DRAGGED).data()
        return next((each for each in self._things if str(api.number(each)).encode() == data), None)

    def _place_at(self, at: QPoint, thing: api.Thing | None) -> tuple[int | None, int]:
        """Before what something would go that is let go here, and the height of that place. A section with
        something in it goes before other sections alone."""
        whole, bottom = thing is not None and api.is_whole(self._things, thing), 0
        for each, shown in self._places:
            if whole and not isinstance(each, SectionRow):
                bottom = shown.mapTo(self, shown.rect().bottomLeft()).y()
                continue
            top = shown.mapTo(self, QPoint(0, 0)).y()
            if at.y() < top + shown.height() // 2:
                return api.number(each), top
            bottom = top + shown.height()
        return None, bottom

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        """Take what is in this list, and files."""
        if self.shown is not None and self.shown.writes and (self._dragged(event) or dropped_paths(event)):
            event.acceptProposedAction()

    def dragMoveEvent(self, event: QDragMoveEvent) -> None:
        """Show where it would go; near an edge of the screen the page scrolls on."""
        at = event.position().toPoint()
        _before, height = self._place_at(at, self._dragged(event))
        self._line.setGeometry(0, height - 1, self.width(), 3)
        self._line.raise_()
        self._line.show()
        around = self.parentWidget()
        while around is not None and not isinstance(around, Scroll):
            around = around.parentWidget()
        if around is not None:
            place = self.mapTo(around.widget(), at)
            around.ensureVisible(place.x(), place.y(), 0, 60)
        event.acceptProposedAction()

    def dragLeaveEvent(self, event: QDragLeaveEvent) -> None:
        """It goes elsewhere."""
        self._line.hide()

    def dropEvent(self, event: QDropEvent) -> None:
        """Put it here."""
        self._line.hide()
        event.acceptProposedAction()
        thing = self._dragged(event)
        before, _height = self._place_at(event.position().toPoint(), thing)
        if thing is None:
            self.take(dropped_paths(event), before)
        elif before != api.number(thing):
            self._move(api.number(thing), before)


def _is_far(way: QPoint) -> bool:
    """Whether the mouse drags, where a hand that trembles only presses."""
    return way.manhattanLength() >= QApplication.startDragDistance()


def _about(content: Material) -> str:
    """What a material consists of, in short."""
    if content.link:
        return _("Link to {place}").format(place=QUrl(content.link).host())
    if content.files is None:
        return _("Page") if content.text else ""
    count = len(content.files.files)
    if count == 1:
        return files_text(content.files)
    size = size_text(content.files.size)
    return ngettext("{n} file, {size}", "{n} files, {size}", count).format(n=count, size=size)
