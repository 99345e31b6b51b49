"""An instructor keeps an assignment as a draft, plans it, publishes it, and takes it back."""

from PySide6.QtCore import QDateTime, QTimeZone

from lms_desktop.client.courses import course as courses_api
from lms_desktop.school.courses import Course
from lms_desktop.views.screen.page import Place
from tests.views.actor import Actor


def choose(actor: Actor, opener: str, words: str) -> None:
    """Choose what a row's menu offers in these words."""
    entries = actor.find(opener).menu().actions()
    next(entry for entry in entries if entry.text().replace("&", "") == words).trigger()


def test_a_draft_is_kept_planned_published_and_taken_back(seat) -> None:
    omar: Actor = seat("C").sign_in("omar")
    made = omar.run(courses_api.create_course(omar.window.session, Course("Not yet", "NY-1", ""))).made
    omar.window.shell.go(Place("course", made, "Not yet"))
    omar.settle()

    omar.press("course.add_assignment", settle=False)
    omar.press("assignment_dialog.keep", settle=False)
    dialog = omar.dialog("assignment_dialog")
    omar.waits(lambda: "title" in dialog.problem.text())
    omar.type("assignment_dialog.title", "Candles")
    omar.press("assignment_dialog.keep", settle=False)
    omar.closed("assignment_dialog")
    omar.waits(lambda: omar.page.shown.drafts)
    (draft,) = omar.page.shown.drafts
    assert omar.page.shown.assignments == ()

    omar.press(f"course.draft.{draft.number}", settle=False)
    omar.press("assignment_dialog.later", settle=False)
    later, at = omar.dialog("later_dialog"), omar.find("later_dialog.at")
    chosen = at.dateTime()
    at.setDateTime(QDateTime.fromSecsSinceEpoch(0, QTimeZone.utc()))
    omar.press("later_dialog.ok", settle=False)
    omar.waits(lambda: "has passed" in later.problem.text())
    at.setDateTime(chosen)
    omar.press("later_dialog.ok", settle=False)
    omar.closed("assignment_dialog")
    omar.waits(lambda: omar.page.shown.drafts[0].row.planned)
    (draft,) = omar.page.shown.drafts
    omar.reads("Appears tomorrow, 08:00")

    choose(omar, f"course.draft.{draft.number}.more", "Publish now")
    omar.waits(lambda: omar.page.shown.assignments)
    (item,) = omar.page.shown.assignments
    assert (item.content.title, omar.page.shown.drafts) == ("Candles", ())
    choose(omar, f"course.assignment.{item.assignment}.more", "Take it back")
    omar.settle()
    assert omar.page.shown.drafts
    assert omar.page.shown.assignments == ()
