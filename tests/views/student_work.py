"""Steps for tests of a student's assignment page, with its selected files, typed answer and workspace."""

from pathlib import Path

from msgspec.structs import replace
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from tests.e2e.lab import sign_in
from tests.views.actor import Actor
from tests.views.navigation import navigate


def listed_files(actor: Actor) -> dict[str, str]:
    """Return the text of each file that is selected for submission, by name."""
    return {
        entry.file.name: entry.path.read_text()
        for entry in actor.page.submit_panel.selection.review.files.rows.rows
    }


def open_due(actor: Actor) -> None:
    """Open the first due assignment on the dashboard."""
    due = next(
        widget
        for widget in actor.page.findChildren(QPushButton)
        if widget.objectName().startswith("dashboard.due.")
    )
    due.click()
    actor.settle()


def reset_passphrase(zofia: Actor) -> None:
    school = zofia.school
    ines = zofia.run(sign_in(school, "ines"))
    (account,) = [row for row in zofia.run(people.list_accounts(ines)) if row.username == "zofia"]
    school.people[:] = [person for person in school.people if person.username != "zofia"]
    zofia.run(school.first_sign_in(school.nodes[0], zofia.run(people.reinvite(ines, person=account))))


def start_working(actor: Actor, assignment: int) -> Path:
    """Open an assignment's workspace, and return its folder."""
    navigate(actor, "assignment", assignment)
    if any(offer.isVisible() for offer in actor.page.findChildren(QWidget, "workspace.open")):
        actor.press("workspace.open")
    else:
        actor.choose_menu_item("workspace.more", "workspace.start")
        actor.settle()
    actor.wait_until(lambda: not actor.page.tasks.is_running("workspace"))
    return actor.page.workspace_panel.workspace.folder.path


def select_submitted_work(actor: Actor) -> None:
    """Open My work, and select the assignment that the student submitted last."""
    actor.press("nav.grades")
    select_in_my_work(actor, max(actor.page._entries, key=lambda row: row.submitted or 0).assignment)


def select_in_my_work(actor: Actor, assignment: int) -> None:
    """Choose the assignment's course, and then its row."""
    (entry,) = (row for row in actor.page._entries if row.assignment == assignment)
    actor.page.course.setCurrentIndex(actor.page.course.course_ids.index(entry.course))
    actor.page.table.select(assignment)
    actor.settle()


def edit(actor: Actor, assignment: int, **changes: object) -> None:
    omar = actor.run(sign_in(actor.school, "omar"))
    row = actor.run(course.get_assignment(omar, assignment))
    content = replace(row.content, **changes)
    actor.run(course.edit_assignment(omar, assignment=assignment, replaces=row.revision, content=content))


def expect_no_submission_at_sign_out(student: Actor) -> None:
    student.press("header.leave", settle=False)
    student.press("reminder.submit", settle=False)
    student.wait_until(
        lambda: student.window.session is None or "Nothing was submitted" in student.visible_text()
    )
    assert student.window.session is not None
