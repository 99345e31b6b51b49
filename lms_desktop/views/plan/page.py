"""The Plan tab of a course."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from PySide6.QtCore import Qt, QTimer
from PySide6.QtWidgets import QApplication, QCheckBox, QMenu
from shiboken6 import isValid

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.placement import Placement, move
from lms_desktop.client.courses.plan import (
    Plan,
    PlanItem,
    load_plan,
    load_published_plan,
    load_solved_assignments,
)
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.student.own_grades import load_scores
from lms_desktop.client.plan.plan_labels import KINDS, PlanLabels
from lms_desktop.client.submissions.student_assignment import list_queued_assignments
from lms_desktop.client.tutor.tutor import get_index_status
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.protocol.tutor import IndexState
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.plan import NO_SECTION
from lms_desktop.school.courses.plan_items import ItemKind, list_completions
from lms_desktop.school.outcomes import Changes
from lms_desktop.text.folding import fold_text
from lms_desktop.views.courses.dialogs import EnrolDialog
from lms_desktop.views.plan.actions import PlanActions
from lms_desktop.views.plan.intro import PlanIntro, ProgressCard
from lms_desktop.views.plan.plan_list import PlanList
from lms_desktop.views.plan.rows import RowHandlers
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import Page, PageContext, PlanViewState, Route
from lms_desktop.views.widgets.common import (
    button,
    escape_mnemonics,
    hbox,
    named,
    relabel,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.lists import add_menu_actions, attach_lazy_menu
from lms_desktop.views.widgets.screen_reader import announce

LONG_PLAN = 30
"""With more items than this, a student's finished sections start collapsed."""
_FILTERS: dict[str, Callable[[PlanItem], bool]] = {
    N_("All items"): lambda item: True,
    N_("Assignments and quizzes"): lambda item: item.is_coursework,
    N_("Discussions"): lambda item: item.kind is ItemKind.DISCUSSION,
    N_("To do"): lambda item: item.counts_for_progress and not item.is_done,
    N_("Drafts"): lambda item: not item.record,
}


class PlanPage(Page):
    """A course's sections and items in one list. If `route.item` is a `PlanItem`, it opens there."""

    reload_on = (
        Changes.COURSES
        | Changes.MATERIALS
        | Changes.ASSIGNMENTS
        | Changes.SUBMISSIONS
        | Changes.GRADES
        | Changes.PROGRESS
        | Changes.DRAFTS
        | Changes.PEOPLE
    )
    shortcut_help = (
        (N_("Up, Down"), N_("Go to the previous or next item")),
        (N_("Left, Right"), N_("Collapse or expand a section")),
        ("Ctrl+F", N_("Find in the plan")),
        (N_("Alt+Up, Alt+Down"), N_("Move an item (instructors)")),
        (N_("Shift+Up, Shift+Down"), N_("Select items (instructors)")),
        (N_("F2"), N_("Edit an item (instructors)")),
    )

    _labels: PlanLabels

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = self._course = route.key
        self._is_first_visit = route.key not in context.plan_views
        self._state = context.plan_views.setdefault(route.key, PlanViewState())
        self._state.is_student_view = route.name == "student_view"
        if isinstance(route.item, PlanItem):
            self._state.focus = route.item.plan_id
            self._state.position = (route.item.plan_id, 0)
        self._moves: list[_Move] = []  # shown, but perhaps not sent yet
        steps: dict[str, Callable[[], None]] = {
            "import": self._import_course,
            "material": lambda: self._add_from_checklist(ItemKind.FILE),
            "assignment": lambda: self._add_from_checklist(ItemKind.ASSIGNMENT),
            "enrol": lambda: EnrolDialog(self, context, self._course, self.refresh).open(),
        }
        self._progress = ProgressCard(self._continue)
        self._intro = PlanIntro(steps)
        handlers = RowHandlers(
            self._open,
            lambda key, is_selected: self.list.select(key, is_selected),
            lambda key: self._publish(self.plan.with_contents([self._item(key)]), self._item(key)),
            self._fill_item_menu,
            lambda key, menu: self._fill_add_menu(Placement(section=key), menu),
        )
        self.list: PlanList = PlanList(context, self._intro, handlers, self._state.collapsed)
        self.list.move_requested.connect(self._move)
        self.list.files_dropped.connect(lambda paths, place: self._actions.add_files(paths, place))
        self.list.edit_requested.connect(self._edit)
        self.list.changed.connect(self._update_toolbar)
        self._index_timer = QTimer(self, singleShot=True, interval=context.intervals.index_poll_ms)
        self._index_timer.timeout.connect(self._poll_index)
        self.set_content(
            wrap_layout(
                vbox(
                    self._progress, self._build_toolbar(), self.list, gap=10, margins=(0, 10, 0, 0), stretch=2
                )
            )
        )

    @property
    def plan(self) -> Plan:
        """The plan as shown, including moves that have not committed."""
        return self._labels.plan

    @property
    def _actions(self) -> PlanActions:
        return PlanActions(self, self.plan, lambda: self.list.select_all(False))

    def _item(self, plan_id: int) -> PlanItem:
        item = self.plan.find(plan_id)
        assert item is not None  # it has a row
        return item

    # Toolbar

    def _build_toolbar(self) -> FlowLayout:
        self._select_all = named(QCheckBox(), "course.select_all", _("Select all"))
        self._select_all.setToolTip(_("Select all"))
        self._select_all.clicked.connect(lambda: self.list.select_all(not self.list.selected))
        self._search = line_edit("course.plan.search", _("Find in the plan"), "", 200)
        self._search.setPlaceholderText(_("Find in the plan"))
        self._search.setFixedWidth(170)
        self._search.textChanged.connect(self._on_filter_changed)
        shortcut(self, "Ctrl+F", self._search.setFocus)
        self._filter = DropDown("course.filter", _("Show"))
        self._filter.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToContents)
        self._filter.activated.connect(self._on_filter_changed)
        self._collapse = button("", "course.collapse", kind="quiet", on_click=self._toggle_all)
        self._add_item = attach_lazy_menu(
            button(_("A&dd"), "course.add", kind="primary", icon_name="plus"),
            lambda menu: self._fill_add_menu(Placement(), menu),
        )
        self._selection = attach_lazy_menu(
            button("", "course.selection"), lambda menu: self._fill_bulk_menu(self.list.selection, menu)
        )
        self._publish_button = button(
            _("&Publish"),
            "course.publish",
            kind="primary",
            on_click=lambda: self._publish(self.list.selection),
        )
        finding = wrap_layout(hbox(self._select_all, self._search, self._filter, self._collapse))
        return FlowLayout(
            finding,
            self._add_item,
            self._selection,
            self._publish_button,
            first_at_left=True,
        )

    def _update_toolbar(self) -> None:
        can_edit = self.plan.can_edit
        selection = self.list.selection
        self._select_all.setVisible(can_edit and bool(self.plan.items))
        for control in (self._search, self._filter):
            control.setVisible(bool(self.plan.items))
        self._select_all.setChecked(bool(selection))
        self._add_item.setVisible(can_edit and not selection)
        for widget in (self._selection, self._publish_button):
            widget.setVisible(bool(selection))
        relabel(
            self._selection,
            ngettext("{n} item selected", "{n} items selected", len(selection)).format(n=len(selection)),
        )
        self._publish_button.setEnabled(any(item.draft for item in selection))
        relabel(self._collapse, _("Collapse all") if self._expanded_sections else _("Expand all"))
        self._collapse.setVisible(len(self.plan.contents) > 1 and not self.list.is_filtered)

    @property
    def _expanded_sections(self) -> Sequence[int]:
        return [key for key in self.plan.contents if key != NO_SECTION and key not in self.list.collapsed]

    def _toggle_all(self) -> None:
        expanded = self._expanded_sections
        self.list.set_collapsed(expanded or tuple(self.list.collapsed), bool(expanded))

    def _on_filter_changed(self) -> None:
        self._show()
        self.list.view.scroll_to(None)

    def _matches(self, words: Sequence[str], name: str, item: PlanItem) -> bool:
        text = fold_text(f"{item.title} {(self.plan.find(item.section) or item).title}")
        return _FILTERS[name](item) and all(word in text for word in words)

    # Loading

    async def load(self) -> None:
        session = self.session
        self._moves = [step for step in self._moves if step.command is None]
        if self._state.is_student_view:
            plan = await load_published_plan(session, (await get_course(session, self._course)).as_visitor())
        else:
            plan = await load_plan(session, self._course)
        labels = PlanLabels(plan, session.zone, plan.course.is_student or self._state.is_student_view)
        if labels.shows_progress:
            labels.next_item = plan.next_item(now_ms())
            statuses = [item.status for item in plan.items if item.status is not None]
            labels.scores = await load_scores(session, self._course, statuses)
            labels.queued = await list_queued_assignments(session)
        if plan.course.is_staff:
            labels.completions = await self._load_completions()
            if any(item.solves for item in plan.items):
                labels.solved = await load_solved_assignments(session, plan)
        for step in self._moves:
            labels.plan = labels.plan.after_move(step.items, step.place)
        if self.is_loaded:
            labels.index_statuses = self._labels.index_statuses
        else:
            self._prepare_first_view(labels)
        self._labels = labels
        self._show()
        QTimer.singleShot(0, self, self._focus_awaited_item)  # the list is visible by then
        deadlines = (deadline for _title, deadline in labels.solved.values() if deadline)
        transitions = (time for item in plan.items for time in item.availability.transitions)
        self.refresh_after((*transitions, *deadlines))
        self._poll_index()

    def _prepare_first_view(self, labels: PlanLabels) -> None:
        applies = {
            N_("Discussions"): any(item.kind is ItemKind.DISCUSSION for item in labels.plan.items),
            N_("To do"): labels.shows_progress,
            N_("Drafts"): labels.plan.course.is_staff,
        }
        for name in _FILTERS:
            if applies.get(name, True):
                self._filter.addItem(_(name), name)
        if self._is_first_visit and labels.shows_progress and len(labels.plan.items) > LONG_PLAN:
            sections = (item for item in labels.plan.items if item.row.is_section)
            self.list.collapsed.update(item.plan_id for item in sections if labels.is_done(item))
        if self._state.position is None and self._is_first_visit:
            self._start_at_current_section(labels.plan)
        self.list.view.scroll_to(self._state.position)

    def _start_at_current_section(self, plan: Plan) -> None:
        current = plan.current_section(now_ms())
        sections = [item.plan_id for item in plan.items if item.row.is_section]
        if current in sections[1:]:  # In the first week, the course's introduction matters too.
            self._state.position = (current, 0)
            self.list.collapsed.discard(current)

    def _focus_awaited_item(self) -> None:
        if self.plan.find(self._state.focus):
            self.list.focus_item(self._state.focus)
            self._state.focus = 0

    async def _load_completions(self) -> dict[int, int]:
        return {row.record: row.students for row in await self.session.query(list_completions, self._course)}

    async def apply_changes(self, changes: ChangeSet) -> None:
        """Reload the plan. After student activity, staff need to reload only the completion counts."""
        if self.plan.course.is_staff and changes.is_student_activity:
            self._labels.completions = await self._load_completions()
            self._show()
        else:
            await self.load()

    def _poll_index(self) -> None:
        if self.plan.can_edit and self.plan.course.materials and (self.isVisible() or not self.is_loaded):
            self.tasks.start(self._load_index_statuses(), key="index_status")

    async def _load_index_statuses(self) -> None:
        with suppress(ClientError):  # the window already reports an unreachable node
            statuses = {
                status.document: status
                for status in await get_index_status(self.session, course=self._course)
            }
            if statuses != self._labels.index_statuses:
                self._labels.index_statuses = statuses
                self._show()
        settled = {
            key
            for key, status in self._labels.index_statuses.items()
            if status.state is not IndexState.PENDING
        }
        readable = (item for item in self.plan.items if item.kind in (ItemKind.PAGE, ItemKind.FILE))
        if any(item.record and not item.archived and item.record not in settled for item in readable):
            self._index_timer.start()

    def _show(self) -> None:
        words = fold_text(self._search.text()).split()
        name = self._filter.currentData()
        self.list.show_plan(
            self._labels,
            partial(self._matches, words, name) if words or self._filter.currentIndex() else None,
        )
        self._progress.show_progress(self._labels)
        self._intro.show_plan(self._labels, is_empty=not self.list.matching.items)

    def on_leave(self) -> None:
        self._index_timer.stop()
        if self.is_loaded:
            self._state.position = self.list.view.position

    # Commands

    def _import_course(self) -> None:
        from lms_desktop.views.import_export.dialogs import CourseImportDialog  # students never need it

        CourseImportDialog(self, self.context, self._course).open()

    def _continue(self) -> None:
        if self._labels.next_item is not None:
            self.context.navigate(item_route(self.plan, self._labels.next_item))

    def _open(self, plan_id: int) -> None:
        item = self._item(plan_id)
        selecting = Qt.KeyboardModifier.ControlModifier | Qt.KeyboardModifier.ShiftModifier
        if self.plan.can_edit and QApplication.keyboardModifiers() & selecting:
            self.list.select(plan_id, plan_id not in self.list.selected)
        elif item.kind is ItemKind.SECTION:
            self.list.set_collapsed([plan_id], plan_id not in self.list.collapsed)
        elif item.is_coursework or (item.record and not item.is_heading):
            self._state.focus = plan_id
            self.context.navigate(item_route(self.plan, item))
        elif self.plan.course.is_staff:
            self._edit(plan_id)

    def _edit(self, plan_id: int) -> None:
        self.tasks.start(self._actions.edit(self._item(plan_id)), key="edit")

    def _add_from_checklist(self, kind: ItemKind) -> None:
        """Unlike `_add`, leave the focus to the checklist's next step."""
        self._actions.add(kind, self.plan.default_placement(now_ms()))

    def _add(self, kind: ItemKind, place: Placement, *, is_program: bool = False) -> None:
        if place.is_at_end and kind is not ItemKind.SECTION:
            place = self.plan.default_placement(now_ms())
        self._state.focus = place.plan_id
        self._actions.add(kind, place, is_program=is_program)

    def _publish(self, items: Sequence[PlanItem], owner: PlanItem | None = None) -> None:
        key = f"publish/{items[0].plan_id}"
        if not self.tasks.is_running(key):
            self.tasks.start(self._actions.publish(items, owner), key=key)

    def _move(self, items: Sequence[PlanItem], place: Placement) -> None:
        """Show a move at once, so that another can follow before it commits."""
        step = _Move([item.plan_id for item in items], place)
        self._moves.append(step)
        self._labels.plan = self.plan.after_move(step.items, place)
        self.list.view.hold_offset()
        self._show()
        self._announce_position(step.items[0])
        exposed = self.plan.find_published_in_draft_sections(items)

        async def send() -> None:
            try:
                sent = await move(
                    self.session,
                    course=self._course,
                    items=step.items,
                    section=place.section,
                    before=place.before,
                )
                step.command = sent.record_id
                if exposed and isValid(self):
                    self._actions.offer_unpublishing(exposed)
            except ClientError:
                self._moves.remove(step)
                raise
            finally:
                if isValid(self):
                    self.on_changes(ChangeSet.unscoped(Changes.MATERIALS))

        self.context.run_in_background(send())

    def _announce_position(self, plan_id: int) -> None:
        if (item := self.plan.find(plan_id)) is not None:
            section = None if item.row.is_section else self.plan.find(item.section)
            siblings = self.plan.siblings(item)
            text = _("Position {position} of {count} in {title}").format(
                position=siblings.index(plan_id) + 1,
                count=len(siblings),
                title=(section or self.plan.course.content).title,
            )
            announce(self, text)

    # Menus

    def _fill_add_menu(self, place: Placement, menu: QMenu) -> None:
        for kind, (name, icon_name) in KINDS.items():
            if not self.session.supports(kind):
                continue
            if kind is ItemKind.SUBHEADING:
                menu.addSeparator()
            menu.addAction(icon(icon_name), _(name), partial(self._add, kind, place))
            if kind is ItemKind.ASSIGNMENT:
                add_program = partial(self._add, kind, place, is_program=True)
                menu.addAction(icon("code"), _("Python program"), add_program)

    def _fill_item_menu(self, plan_id: int, menu: QMenu) -> None:
        item = self._item(plan_id)
        if len(targets := self.list.targets(item)) == 1:
            add_menu_actions(menu, self._actions.for_item(item))
        if not self.plan.can_edit:
            return
        menu.addSeparator()
        if item.row.is_section:
            menu.addAction(
                _("Insert section above ..."), partial(self._add, ItemKind.SECTION, Placement(before=plan_id))
            )
        else:
            self._fill_add_menu(
                Placement(section=item.section, before=plan_id), _add_submenu(menu, _("Insert above"))
            )
        for direction, text in ((-1, _("Move u&p (Alt+Up)")), (1, _("Move &down (Alt+Down)"))):
            if self.list.matching.step(self.list.movable(item), direction):
                menu.addAction(text, partial(self.list.step, item, direction))
        if len(targets) > 1:
            self._fill_bulk_menu(targets, menu)
        else:
            self._fill_bulk_menu(self.list.matching.with_contents(targets), menu, item)
        if item.is_heading and item.record:
            menu.addAction(_("Remove heading"), lambda: self.tasks.start(self._actions.remove_heading(item)))

    def _fill_bulk_menu(self, items: Sequence[PlanItem], menu: QMenu, owner: PlanItem | None = None) -> None:
        loose = [item for item in items if not item.row.is_section]
        if loose and (sections := [item for item in self.plan.items if item.row.is_section]):
            submenu = _add_submenu(
                menu, _("Move to section") if len(loose) == len(items) else _("Move items to section")
            )
            for section in sections:
                submenu.addAction(
                    escape_mnemonics(section.title),
                    partial(self._move, loose, Placement(section=section.plan_id)),
                )
        add_menu_actions(menu, self._actions.for_items(items, owner))


@dataclass(eq=False)
class _Move:
    """A reordering of items by the user. `command` is the command's record ID once it has been sent."""

    items: list[int]
    place: Placement
    command: int | None = None


def _add_submenu(menu: QMenu, title: str) -> QMenu:
    submenu = QMenu(title, menu)
    menu.addMenu(submenu)
    return submenu
