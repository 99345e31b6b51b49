"""Writing a page on a full page."""

from msgspec.structs import replace

from lms_desktop.client.courses.course import edit_material
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.course_page import add_item, course_details, edit_item, outline, row_of
from tests.views.plan.test_plan import fill, omar
from tests.views.school import open_session

__all__ = ["omar"]


def test_a_page_survives_locking_and_is_drafted_scheduled_and_published(omar: Actor) -> None:
    add_item(omar, "Page")
    assert omar.find("page_dialog.text").height() > 0.6 * omar.window.height()
    assert find_label_problems(omar.page) == []
    omar.type("page_dialog.title", "Cells")
    omar.press("page_dialog.save_draft")
    omar.wait_for_text("Enter the page content.")
    omar.type("page_dialog.text", "They divide.")
    omar.lock()
    omar.unlock("omar")
    omar.press("page_dialog.save_draft")
    assert outline(omar) == "Cells"

    edit_item(omar, "Cells")
    omar.press("page_dialog.schedule")
    omar.press("schedule_dialog.ok")
    assert row_of(omar, "Cells").item.scheduled_at
    edit_item(omar, "Cells")
    omar.wait_for_text("Scheduled for")
    omar.press("page_dialog.ok")
    assert [row.content.text for row in course_details(omar).materials] == ["They divide."]
    add_item(omar, "Page")
    assert omar.find("page_dialog.title").text() == ""


def test_a_concurrent_edit_is_reported_and_then_merged(omar: Actor) -> None:
    fill(omar, "a")
    (row,) = course_details(omar).materials
    row_of(omar, "a").main.click()
    omar.press("reader.edit")
    omar.type("page_dialog.text", "Mine")
    elsewhere = omar.run(open_session(omar.school, "omar"))
    renamed = replace(row.content, title="Theirs")
    omar.run(edit_material(elsewhere, material=row.material, replaces=row.revision, content=renamed))
    omar.press("page_dialog.ok")
    assert omar.page.error_banner.text()
    omar.press("page_dialog.ok")
    omar.wait_for_text("Theirs")
    assert omar.page.article.toPlainText() == "Mine"
