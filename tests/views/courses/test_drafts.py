"""The lifecycle of a draft assignment in the UI."""

import pytest
from PySide6.QtCore import QDateTime, QTimeZone

from lms_desktop.client.courses import course as courses_api
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


def trigger_menu_item(actor: Actor, button_name: str, text: str) -> None:
    """Trigger the item with this text in a row's menu."""
    entries = actor.find(button_name).menu().actions()
    next(entry for entry in entries if entry.text().replace("&", "") == text).trigger()


@pytest.mark.smoke
def test_draft_can_be_saved_scheduled_published_and_unpublished(open_app) -> None:
    omar: Actor = open_app("C").sign_in("omar")
    course_id = omar.run(
        courses_api.create_course(omar.window.session, Course("Not yet", "NY-1", ""))
    ).record_id
    omar.window.shell.navigate(Route("course", course_id, "Not yet"))
    omar.settle()

    omar.press("course.add_assignment", settle=False)
    omar.press("assignment_dialog.save_draft", settle=False)
    dialog = omar.dialog("assignment_dialog")
    omar.wait_until(lambda: "title" in dialog.error_banner.text())
    omar.type("assignment_dialog.title", "Candles")
    omar.press("assignment_dialog.save_draft", settle=False)
    omar.wait_until_closed("assignment_dialog")
    omar.wait_until(lambda: omar.page.details.drafts)
    (draft,) = omar.page.details.drafts
    assert omar.page.details.assignments == ()

    omar.press(f"course.draft.{draft.number}", settle=False)
    omar.press("assignment_dialog.schedule", settle=False)
    schedule_dialog, time_edit = omar.dialog("schedule_dialog"), omar.find("schedule_dialog.at")
    default_time = time_edit.dateTime()
    time_edit.setDateTime(QDateTime.fromSecsSinceEpoch(0, QTimeZone.utc()))
    omar.press("schedule_dialog.ok", settle=False)
    omar.wait_until(lambda: "is in the past" in schedule_dialog.error_banner.text())
    time_edit.setDateTime(default_time)
    omar.press("schedule_dialog.ok", settle=False)
    omar.wait_until_closed("assignment_dialog")
    omar.wait_until(lambda: omar.page.details.drafts[0].row.scheduled_at)
    (draft,) = omar.page.details.drafts
    omar.wait_for_text("Scheduled for tomorrow, 08:00")

    trigger_menu_item(omar, f"course.draft.{draft.number}.more", "Publish now")
    omar.wait_until(lambda: omar.page.details.assignments)
    (item,) = omar.page.details.assignments
    assert (item.content.title, omar.page.details.drafts) == ("Candles", ())
    trigger_menu_item(omar, f"course.assignment.{item.assignment}.more", "Unpublish")
    omar.settle()
    assert omar.page.details.drafts
    assert omar.page.details.assignments == ()
