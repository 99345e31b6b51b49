"""The Materials tab of a course page, with drag-and-drop upload and reordering."""

from __future__ import annotations

from collections.abc import Callable, Sequence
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
    QShowEvent,
)
from PySide6.QtWidgets import QAbstractButton, QApplication, QFrame, QLabel, QMenu, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts as drafts_api
from lms_desktop.client.courses import materials as api
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.placement import move
from lms_desktop.client.session import Role
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.courses.materials import Material, MaterialRow
from lms_desktop.school.courses.plan import list_plan_entries
from lms_desktop.school.courses.sections import SectionRow
from lms_desktop.views.courses.base import CourseTab, format_file_set, format_unpublished_message
from lms_desktop.views.courses.index_status import IndexStatusLabels
from lms_desktop.views.courses.material_dialogs import (
    EditFilesDialog,
    LinkDialog,
    MaterialFilesDialog,
    PageDialog,
    SectionDialog,
)
from lms_desktop.views.courses.publishing import DraftsCard
from lms_desktop.views.courses.versions import VersionHistoryDialog
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Card,
    EmptyState,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    list_row,
    named,
    pill,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.formatting import format_day, format_size, now_ms
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import DividedRows, MenuActions, more_menu, with_menu

ITEM_ID_PROPERTY = "item_id"
"""The Qt property that holds the id of the material or section that a widget displays."""
_ITEM_MIME_TYPE = "application/x-lms-desktop-item"


def _format_read_count(course: CourseRow, item: MaterialRow) -> str:
    return _("Read by {read} of {students}").format(read=item.readers, students=course.students)


class MaterialsTab(CourseTab):
    """Lists each section's materials, then its assignments. Staff can drop files and drag materials."""

    def __init__(
        self,
        page: Page,
        course: int,
        build_assignment_row: Callable[[courses_api.CourseDetails, AssignmentRow], QWidget],
    ) -> None:
        super().__init__(page, course)
        self._build_assignment_row = build_assignment_row
        self.setAcceptDrops(True)
        self._files = FileActions(self, page.context, page.tasks)
        self._outline: list[api.OutlineItem] = []  # in display order
        self._read_badges: dict[int, QLabel] = {}
        self._item_widgets: list[tuple[api.OutlineItem, QWidget]] = []
        self._pending_moves = 0  # moves sent but not yet committed
        self.unread_count = 0  # materials whose current revision the student has not read
        self._pressed: tuple[int, QPoint] | None = None  # item id and position of the mouse press
        self._index_status = IndexStatusLabels(self, page, course)
        self._cards = vbox(gap=12)
        self._hint = label(
            _(
                "Drop files or folders here to add them. To reorder materials and sections, drag them or "
                "use Alt+Up and Alt+Down."
            ),
            "small",
            wrap=True,
        )
        self._drop_indicator = QFrame(self)
        self._drop_indicator.setProperty("role", "drop_indicator")
        self._drop_indicator.hide()
        self.add_button = button(
            _("Add &files ..."),
            "course.add_material",
            kind="primary",
            icon_name="plus",
            on_click=self.new_material,
        )
        others = (
            button(_("Ne&w page ..."), "course.write_page", icon_name="text", on_click=self._new_page),
            button(_("Add &link ..."), "course.add_link", icon_name="open", on_click=self._new_link),
            button(_("New &section ..."), "course.add_section", icon_name="plus", on_click=self._new_section),
        )
        self._actions = wrap_layout(hbox(None, *others, self.add_button))
        self._drafts = DraftsCard(self, Material, self._edit)
        items = self._actions, self._drafts, self._cards, self._hint
        self.setLayout(vbox(*items, None, gap=10, margins=(0, 12, 0, 0)))

    def show_course(self, details: courses_api.CourseDetails) -> None:
        super().show_course(details)
        self._drafts.show_course(details)
        if not self._pending_moves:
            self._outline = api.build_outline(details.materials, details.sections)
            self._rebuild(details)

    def show_read_counts(self, details: courses_api.CourseDetails) -> None:
        """Update the "Read by" badges without rebuilding the list."""
        self.details = details
        for item in details.materials:
            if (badge := self._read_badges.get(item.material)) is not None:
                badge.setText(_format_read_count(details.row, item))

    def _rebuild(self, details: courses_api.CourseDetails) -> None:
        self._actions.setVisible(details.can_edit)
        self._hint.setVisible(details.can_edit and bool(self._outline))
        self.unread_count = sum(self._is_unread(details.row, entry) for entry in details.materials)
        self._item_widgets = []
        self._read_badges = {}
        self._index_status.clear()
        clear_layout(self._cards)
        rows: DividedRows | None = None
        for item in self._outline:
            if isinstance(item, SectionRow) or rows is None:
                rows = DividedRows(columns=False)
                heading = self._build_heading(details, item) if isinstance(item, SectionRow) else ()
                self._cards.addWidget(Card(*heading, rows, gap=0, padding=6))
            if isinstance(item, MaterialRow):
                rows.box.addWidget(self._build_row(details, item))
        if not self._outline:
            message = _("Files, pages and links for this course will appear here.")
            if details.can_edit:
                message = _("Drop slides, projects, images or any other files here.")
            self._cards.addWidget(Card(EmptyState("file", _("No materials yet"), message)))
        self._index_status.refresh()

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        self._index_status.refresh()

    def _build_heading(self, details: courses_api.CourseDetails, section: SectionRow) -> tuple[QWidget]:
        title, name = section.content.title, f"course.section.{section.section}"
        unread = sum(self._is_unread(details.row, entry) for entry in self._materials_in(section))
        badges = [pill(_("{n} new").format(n=unread), "accent")] if unread else []
        header = wrap_layout(hbox(label(title, "section"), *badges, None, margins=(12, 8, 12, 6)))
        if details.can_edit:
            actions: MenuActions = {
                _("&Rename ..."): lambda: self._open_dialog(SectionDialog, section),
                _("Remove &section"): lambda: self.run_action(
                    api.remove_section(self.session, section=section.section),
                    _("Section “{title}” removed. Its materials were kept.").format(title=title),
                ),
            }
            description = _("More actions for section {title}").format(title=title)
            header = with_menu(
                header, more_menu(f"{name}.more", description, actions, self._build_move_actions(section))
            )
            self._make_movable(section, header)
        self._item_widgets.append((section, named(header, name, title)))
        return (header,)

    def _materials_in(self, section: SectionRow) -> list[MaterialRow]:
        materials: list[MaterialRow] = []
        for item in self._outline[self._outline.index(section) + 1 :]:
            if isinstance(item, SectionRow):
                break
            materials.append(item)
        return materials

    def _build_row(self, details: courses_api.CourseDetails, item: MaterialRow) -> QWidget:
        zone, now = self.context.zone, now_ms()
        title, content = item.content.title, item.content
        summary = [
            _describe_material(content),
            _("added {day}").format(day=format_day(item.published, zone, now)),
        ]
        if item.timestamp != item.published:
            summary.append(_("edited {time}").format(time=format_day(item.timestamp, zone, now)))
        name = f"course.material.{item.material}"
        icon_name = "open" if content.link else "text" if content.text else "file"
        badges, index_note = self._build_status_badges(details.row, item), None
        if (
            details.row.is_staff
            and not (details.row.archived or item.archived)
            and (content.text or content.files)
        ):
            index_badge, index_note = self._index_status.create(item.material)
            badges = (index_badge, *badges)
        main: QWidget = list_row(
            name,
            title,
            "  ·  ".join(filter(None, summary)),
            leading=IconLabel(icon_name, "accent", 22),
            trailing=badges,
            on_click=lambda: self.context.navigate(Route("material", item.material, title, self.course)),
        )
        if details.row.is_staff:
            description = _("More actions for {title}").format(title=title)
            main = with_menu(main, more_menu(f"{name}.more", description, *self._build_actions(item)))
        if index_note is not None:
            main = wrap_layout(vbox(main, index_note, gap=0))
        if details.can_edit:
            self._make_movable(item, main)
        self._item_widgets.append((item, main))
        return main

    def _is_unread(self, course: CourseRow, item: MaterialRow) -> bool:
        return course.is_student and not item.archived and item.read != item.revision

    def _build_status_badges(self, course: CourseRow, item: MaterialRow) -> tuple[QWidget, ...]:
        if item.archived:
            return (pill(_("Archived")),)
        if course.is_staff:
            badge = self._read_badges[item.material] = pill(_format_read_count(course, item))
            return (badge,)
        if self.session.person.role != Role.STUDENT or not self._is_unread(course, item):
            return ()
        return (pill(_("New"), "accent") if item.read is None else pill(_("Updated"), "warning"),)

    def _build_actions(self, item: MaterialRow) -> tuple[MenuActions, ...]:
        session, number, title = self.session, item.material, item.content.title
        general: MenuActions = {
            _("Vie&w read status"): lambda: self.context.navigate(Route("read_status", number, title)),
            _("&Edit ..."): lambda: self._edit(item),
            _("&Version history ..."): lambda: VersionHistoryDialog(
                self, self.context, Material, number
            ).open(),
        }
        save: MenuActions = {_("&Save a copy ..."): lambda: self._save(item)}
        availability: MenuActions = {
            _("Un&archive") if item.archived else _("&Archive"): lambda: self.run_action(
                courses_api.archive_material(session, material=number, archived=not item.archived),
                (_("“{title}” unarchived") if item.archived else _("“{title}” archived")).format(title=title),
            )
        }
        if not item.archived:
            unpublish = partial(
                drafts_api.unpublish, course=self.course, item_id=number, content=item.content
            )
            availability[_("&Unpublish")] = lambda: self.run_action(
                unpublish(session), format_unpublished_message(title)
            )
        return general, {} if item.content.link else save, self._build_move_actions(item), availability

    def _save(self, item: MaterialRow) -> None:
        self._files.save_files(
            item.content.title, lambda: courses_api.open_material(self.session, material=item.material)
        )

    # --- adding ---

    def _open_dialog(self, dialog: Any, *args: object) -> None:
        dialog(self, self.context, self.course, *args, self.page.refresh).open()

    def new_material(self) -> None:
        """Open an empty upload dialog."""
        self.add_paths(())

    def add_paths(self, paths: Sequence[Path], before: int | None = None) -> None:
        """Open the upload dialog for `paths`, to insert them before the item `before` or at the end."""
        dialog = MaterialFilesDialog(self, self.context, self.course, self.page.refresh)
        dialog.open()
        if paths:
            dialog.add_paths(paths)

    def _edit(self, item: MaterialRow | Draft[Material]) -> None:
        content = item.content
        self._open_dialog(
            LinkDialog if content.link else PageDialog if content.text else EditFilesDialog, item
        )

    def _new_page(self) -> None:
        self._open_dialog(PageDialog, None)

    def _new_link(self) -> None:
        self._open_dialog(LinkDialog, None)

    def _new_section(self) -> None:
        self._open_dialog(SectionDialog, None)

    # --- reordering ---

    def _build_move_actions(self, item: api.OutlineItem) -> MenuActions:
        labels = {-1: _("Move u&p (Alt+Up)"), 1: _("Move &down (Alt+Down)")}
        return {
            text: partial(self._move_by_one, item, direction)
            for direction, text in labels.items()
            if self.details and self.details.can_edit and api.plan_move(self._outline, item, direction)
        }

    def _move_by_one(self, item: api.OutlineItem, direction: int) -> None:
        if step := api.plan_move(self._outline, item, direction):
            self._move_item(*step)

    def _move_item(self, item_id: int, before: int | None) -> None:
        """Move an item optimistically, so that another move can follow before this one commits."""
        assert self.details is not None
        self._pending_moves += 1
        self._outline = api.preview_move(self._outline, item_id, before)
        self._rebuild(self.details)

        async def send_move() -> None:
            try:
                ids = {
                    e.record or 0: e.plan_id for e in await self.session.query(list_plan_entries, self.course)
                }
                await move(
                    self.session, course=self.course, items=[ids[item_id]], before=ids.get(before or -1)
                )
            finally:
                self._pending_moves -= 1
            if not self._pending_moves:
                self.page.refresh()

        self.page.tasks.start(send_move())

    def _make_movable(self, item: api.OutlineItem, container: QWidget) -> None:
        for widget in (container, *container.findChildren(QWidget)):
            if not isinstance(widget, QMenu):
                widget.setProperty(ITEM_ID_PROPERTY, str(api.get_item_id(item)))
                widget.installEventFilter(self)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Start a drag on mouse movement, and move the focused item on Alt+Up or Alt+Down."""
        if isinstance(event, QMouseEvent):
            position = event.globalPosition().toPoint()
            if event.type() == QEvent.Type.MouseButtonPress and event.button() == Qt.MouseButton.LeftButton:
                self._pressed = int(watched.property(ITEM_ID_PROPERTY)), position
            elif event.type() != QEvent.Type.MouseMove:
                self._pressed = None
            elif self._pressed and _exceeds_drag_distance(position - self._pressed[1]):
                item_id, self._pressed = self._pressed[0], None
                self._start_drag(item_id)
                return True
        elif isinstance(event, QKeyEvent) and event.type() == QEvent.Type.KeyPress:
            direction = {Qt.Key.Key_Up: -1, Qt.Key.Key_Down: 1}.get(Qt.Key(event.key()), 0)
            if direction and event.modifiers() & Qt.KeyboardModifier.AltModifier:
                number = int(watched.property(ITEM_ID_PROPERTY))
                self._move_by_one(
                    next(entry for entry in self._outline if api.get_item_id(entry) == number), direction
                )
                return True
        return super().eventFilter(watched, event)

    def _start_drag(self, item_id: int) -> None:
        source = next(widget for entry, widget in self._item_widgets if api.get_item_id(entry) == item_id)
        drag, data = QDrag(self), QMimeData()
        data.setData(_ITEM_MIME_TYPE, str(item_id).encode())
        drag.setMimeData(data)
        drag.setPixmap(source.grab())
        for pressed in source.findChildren(QAbstractButton):
            pressed.setDown(False)
        drag.exec(Qt.DropAction.MoveAction)
        self._drop_indicator.hide()

    def _get_dragged_item(self, event: QDropEvent) -> api.OutlineItem | None:
        """Return the outline item being dragged, or None if the drag comes from elsewhere."""
        data = event.mimeData().data(_ITEM_MIME_TYPE).data()
        return next((entry for entry in self._outline if str(api.get_item_id(entry)).encode() == data), None)

    def _find_drop_target(self, position: QPoint, item: api.OutlineItem | None) -> tuple[int | None, int]:
        """Return the id of the item to insert before, and the y coordinate of the drop indicator.

        A non-empty section can only be dropped between sections.
        """
        is_block, bottom = item is not None and api.is_nonempty_section(self._outline, item), 0
        for entry, widget in self._item_widgets:
            if is_block and not isinstance(entry, SectionRow):
                bottom = widget.mapTo(self, widget.rect().bottomLeft()).y()
                continue
            top = widget.mapTo(self, QPoint(0, 0)).y()
            if position.y() < top + widget.height() // 2:
                return api.get_item_id(entry), top
            bottom = top + widget.height()
        return None, bottom

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        if (
            self.details is not None
            and self.details.can_edit
            and (self._get_dragged_item(event) or dropped_paths(event))
        ):
            event.acceptProposedAction()

    def dragMoveEvent(self, event: QDragMoveEvent) -> None:
        """Move the drop indicator, and scroll when the pointer is near an edge."""
        position = event.position().toPoint()
        _before, height = self._find_drop_target(position, self._get_dragged_item(event))
        self._drop_indicator.setGeometry(0, height - 1, self.width(), 3)
        self._drop_indicator.raise_()
        self._drop_indicator.show()
        ancestor = self.parentWidget()
        while ancestor is not None and not isinstance(ancestor, ScrollPage):
            ancestor = ancestor.parentWidget()
        if ancestor is not None:
            point = self.mapTo(ancestor.widget(), position)
            ancestor.ensureVisible(point.x(), point.y(), 0, 60)
        event.acceptProposedAction()

    def dragLeaveEvent(self, event: QDragLeaveEvent) -> None:
        self._drop_indicator.hide()

    def dropEvent(self, event: QDropEvent) -> None:
        """Add dropped files as materials, or move a dragged item, at the drop position."""
        self._drop_indicator.hide()
        event.acceptProposedAction()
        item = self._get_dragged_item(event)
        before, _height = self._find_drop_target(event.position().toPoint(), item)
        if item is None:
            self.add_paths(dropped_paths(event), before)
        elif before != api.get_item_id(item):
            self._move_item(api.get_item_id(item), before)


def _exceeds_drag_distance(offset: QPoint) -> bool:
    return offset.manhattanLength() >= QApplication.startDragDistance()


def _describe_material(content: Material) -> str:
    if content.link:
        return _("Link to {host}").format(host=QUrl(content.link).host())
    if content.files is None:
        return _("Page") if content.text else ""
    count = len(content.files.files)
    if count == 1:
        return format_file_set(content.files)
    size = format_size(content.files.files_size)
    return ngettext("{n} file, {size}", "{n} files, {size}", count).format(n=count, size=size)
