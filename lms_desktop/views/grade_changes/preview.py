"""The preview that precedes every change to released grades or totals.

A form awaits one of the `confirm_` functions before it writes. They return at once if nobody is affected. If
the user declines, they cancel the calling task, which leaves the form open with its input.
"""

import asyncio
from collections.abc import Callable, Collection, Sequence

from msgspec.structs import replace
from PySide6.QtWidgets import QHBoxLayout, QRadioButton, QWidget

from lms_desktop.assessment.grading_scheme import GradeItemRule
from lms_desktop.client.courses.course import get_assignment, with_scale
from lms_desktop.client.courses.kept_points import explain_lost_points
from lms_desktop.client.courses.versions import merge_edit
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.gradebook.changes import (
    Edit,
    GradeChange,
    add_assignment,
    find_changes,
    has_points,
    load_baseline,
    preview_changes,
    set_assignment,
    set_grades,
)
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType
from lms_desktop.school.deadlines import MINUTE, has_passed
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, button, clear_layout, label, named, vbox
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


class ChangesTable(QWidget):
    """Lists who is affected, before and after. It is hidden while nobody is."""

    def __init__(self, name: str, max_rows: int = 8) -> None:
        super().__init__()
        self._name = name
        self._max_rows = max_rows
        self._box = vbox()
        self.setLayout(self._box)
        self.hide()

    def show_changes(self, changes: Sequence[GradeChange]) -> None:
        """Replace the rows. Columns that would be empty are left out."""
        clear_layout(self._box)
        has_grades = any(change.before or change.total_before for change in changes)
        columns: list[Column[GradeChange]] = [
            Column(_("Student"), lambda change: change.name, strong=True),
            Column(_("Title") if has_grades else _("Course"), lambda change: change.title, 160),
            Column(_("Before"), lambda change: change.before, 100, muted=True),
            Column(_("After") if has_grades else _("Change"), lambda change: change.after, 100),
            Column(_("Total before"), lambda change: change.total_before, 110, muted=True),
            Column(_("Total after"), lambda change: change.total_after, 110),
        ]
        if changes:
            used = [column for column in columns if any(map(column.text, changes))]
            table = Table(self._name, _("Grades that change"), used, identity=id)
            table.set_rows(changes)
            table.fit_to_rows(self._max_rows)
            self._box.addWidget(table)
            table.show()
        self.setVisible(bool(changes))

    async def preview(self, context: PageContext, course: int, *edits: Edit) -> None:
        """Show the result of `preview_changes`."""
        self.show_changes(await preview_changes(context.session, course, *edits))

    async def preview_grade(
        self, context: PageContext, row: GradingRow, grade: GradeContent, *edits: Edit
    ) -> None:
        """Preview the effect of releasing one student's grade, together with any further `edits`.

        The student is shown as `row.name`, which is a pseudonym while names are hidden.
        """
        release = set_grades(row.assignment, [(row, grade)])
        changes = await preview_changes(context.session, row.course, release, *edits, student=row.student)
        self.show_changes([change._replace(name=row.name, title="") for change in changes])


class GradeChangesDialog(Dialog):
    """Asks whether to make the listed changes. `options` are shown above them."""

    def __init__(self, parent: QWidget, context: PageContext, note: str, *options: QWidget) -> None:
        title = _("Review grade changes")
        super().__init__(
            parent, "grade_changes", title, _("&Apply changes"), context.messages, risk="visible", width=860
        )
        self._summary = Banner()
        self._table = ChangesTable("grade_changes.table")
        if note:
            self.add(label(note, wrap=True))
        self.add(*options, self._summary, self._table)

    def show_changes(self, changes: Sequence[GradeChange]) -> None:
        """List the changes and count their students."""
        count = len({change.student for change in changes})
        text = ngettext("This affects {n} student.", "This affects {n} students.", count).format(n=count)
        self._summary.set_message(text if count else _("No released grade changes."), "accent")
        self._table.show_changes(changes)


async def confirm_changes(
    parent: QWidget, context: PageContext, changes: Sequence[GradeChange], *, note: str = ""
) -> None:
    """Ask the user to accept `changes`, if there are any. `note` explains the action."""
    if changes:
        dialog = GradeChangesDialog(parent, context, note)
        dialog.show_changes(changes)
        await dialog.ask()


async def confirm_edits(
    parent: QWidget, context: PageContext, course: int, *edits: Edit, note: str = "", student: int = 0
) -> None:
    """Ask the user to accept the effect of `edits` on grades. Declining cancels the calling task.

    If the edits affect only one student, pass that student's ID as `student`.
    """
    if edits:
        changes = await preview_changes(context.session, course, *edits, student=student)
        await confirm_changes(parent, context, changes, note=note)


async def confirm_publication(
    parent: QWidget,
    context: PageContext,
    course: int,
    content: Assignment,
    rule: GradeItemRule,
    publish_at: int | None = None,
    selection: Collection[int] = (),
) -> None:
    """Ask before publishing overdue work that would count as zero at once.

    If it is scheduled for `publish_at` (Unix ms), the preview shows its effect on today's totals.
    """
    now = await context.session.now_ms()
    if content.expects_work and has_passed(content.due, max(now, publish_at or 0)):
        note = (
            _("This assignment will already be overdue when it is published.")
            if publish_at
            else _("This due date is in the past.")
        )
        overdue = replace(content, due=now - MINUTE)
        await confirm_edits(parent, context, course, add_assignment(overdue, rule, selection), note=note)


async def confirm_assignment_edit(
    parent: QWidget,
    context: PageContext,
    old: AssignmentRow,
    content: Assignment,
    *others: Edit,
    note: str = "",
) -> bool:
    """Preview the effect on grades of editing an assignment, and return whether to rescale them."""
    session = context.session
    current = (await get_assignment(session, old.assignment)).content

    def edits(rescale: bool) -> list[Edit]:
        edited = merge_edit(old.content, with_scale(old.content, content, rescale=rescale), current)
        return [set_assignment(old.assignment, edited), *others]

    if old.content.points in (0, content.points) or content.grading is not GradingType.POINTS:
        await confirm_edits(parent, context, old.course, *edits(True), note=note)
        return True
    refusal = await explain_lost_points(session, old.assignment, old.content, content.points)
    choice = await confirm_new_maximum(
        parent, context, old.course, old.assignment, edits, note=note, keep_refusal=refusal
    )
    if choice is not None:
        return choice
    rubric = await load_rubric(session, course=old.course, assignment=old.assignment)
    return rubric is None or rubric.factor.apply(rubric.points) == old.content.points


async def confirm_new_maximum(
    parent: QWidget,
    context: PageContext,
    course: int,
    item: int,
    edits: Callable[[bool], Sequence[Edit]],
    *,
    note: str = "",
    keep_refusal: str = "",
) -> bool | None:
    """Ask whether to rescale a column's grades after a change to its points possible.

    Args:
        edits: Given whether to rescale, returns the edits whose effect is previewed.
        keep_refusal: Why the points cannot be kept, if they cannot.

    Returns:
        True to rescale the grades, False to keep their points, or None if nobody has points yet.
    """
    book = await load_baseline(context.session, course)
    now = await context.session.now_ms()
    previews = {
        choice: await asyncio.to_thread(find_changes, book, edits(choice), now) for choice in (True, False)
    }
    if not has_points(book, item):
        await confirm_changes(parent, context, previews[True], note=note)
        return None
    rescale, keep = (
        named(QRadioButton(text), f"grade_changes.{name}", text)
        for name, text in (
            ("rescale", _("&Rescale the grades, so that percentages stay the same")),
            ("keep", _("&Keep the points, so that percentages change")),
        )
    )
    question = _("You changed the points possible. Your choice applies to drafts and released grades.")
    keep.setEnabled(not keep_refusal)
    options = [rescale, keep, *([label(keep_refusal, "muted", wrap=True)] if keep_refusal else [])]
    dialog = GradeChangesDialog(parent, context, f"{note} {question}".strip(), *options)
    choice = True

    def choose(checked: bool) -> None:
        nonlocal choice
        choice = checked
        dialog.show_changes(previews[choice])

    rescale.toggled.connect(choose)
    rescale.setChecked(True)
    await dialog.ask()
    return choice


def add_selection_links(
    layout: QHBoxLayout, name: str, students: frozenset[int], select: Callable[[frozenset[int]], None]
) -> None:
    """Add Select all and Select none for a release, if there are several students to choose from."""
    if len(students) > 1:
        layout.addWidget(
            button(_("Select &all"), f"{name}.all", kind="link", on_click=lambda: select(students))
        )
        layout.addWidget(
            button(_("Select &none"), f"{name}.none", kind="link", on_click=lambda: select(frozenset()))
        )


def conflict_banner(students: Sequence[str]) -> Banner:
    """Warn, before a release, that graders entered different grades for these students."""
    text = _("Two graders edited the same grade. Check it before you release: {names}.")
    return Banner(text.format(names=summarize_names(students)) if students else "", "warning")
