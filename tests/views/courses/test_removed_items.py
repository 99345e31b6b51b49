"""Bringing back deleted drafts and unpublished items."""

from collections.abc import Callable
from pathlib import Path

from lms_desktop.client.courses import drafts
from lms_desktop.school.courses.materials import Material
from lms_desktop.views.courses.removed_items import RemovedItemsDialog
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.sample_courses import load_course


def test_a_deleted_material_returns_with_its_file(open_app: Callable[..., Actor], tmp_path: Path) -> None:
    omar = open_app("A").sign_in("omar")
    session = omar.page.session
    course = load_course(omar).row.course
    path = tmp_path / "tides.txt"
    path.write_text("Twice a day.")

    def list_copies() -> list:
        return [
            each
            for each in omar.run(drafts.list_drafts(session, course=course))
            if each.content.title == "Tides"
        ]

    files = omar.run(drafts.validate_files([path]))
    sent = omar.run(drafts.publish(session, course=course, content=Material("Tides", None), files=files))
    omar.run(drafts.undo_publish(session, course=course, sent=sent, kind=Material))
    (original,) = list_copies()
    omar.run(drafts.delete_draft(session, draft=original))
    for text in ("Draft: “Tides”", "Unpublished: “Tides”"):
        dialog = RemovedItemsDialog(omar.window, omar.page.context, course)
        dialog.open()
        omar.wait_until(dialog.table.rows.rowCount)
        assert find_label_problems(dialog) == []
        dialog.table.select(next(id(item) for item in dialog.table.rows.rows if item.text == text))
        omar.press("removed_items.ok", settle=False)
        omar.wait_until_closed("removed_items")
    assert [each.content for each in list_copies()] == [original.content] * 2
    for copy in list_copies():
        omar.run(drafts.decrypt_files(session, copy))
