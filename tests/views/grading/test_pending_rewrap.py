"""Notices shown to students and staff while past work awaits rewrapping after a key reset."""

import pytest

from lms_desktop.client.key_sharing.rewrap import RewrapApproval
from lms_desktop.client.overview.dashboard import load_administrator_overview, load_instructor_overview
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.grading.rewrap import PendingRewrapRow, StaleStudentRow
from lms_desktop.views.submissions.sync_status import pending_rewrap_text
from tests.views.accessibility import find_accessibility_problems


def test_notice_names_each_instructor_once() -> None:
    courses = (
        PendingRewrapRow(1, "Algorithms", 3, ("Omar Haddad", "Lea Brun")),
        PendingRewrapRow(2, "Biology", 1, ("Omar Haddad",)),
    )
    text = pending_rewrap_text(courses, 2)
    assert "You can work as usual" in text
    assert "4 earlier items" in text
    assert text.count("Omar Haddad") == 1
    assert "Lea Brun" in text


def test_notice_handles_many_or_no_instructors() -> None:
    many = PendingRewrapRow(1, "Algorithms", 1, tuple(f"Person {number}" for number in range(9)))
    assert "Person 2 and others" in pending_rewrap_text((many,), 2)
    assert "1 earlier item is not available" in pending_rewrap_text((many,), 2)
    assert "Contact an administrator" in pending_rewrap_text((PendingRewrapRow(1, "Algorithms", 2, ()),), 2)
    assert pending_rewrap_text((), 2) == ""


@pytest.mark.parametrize(
    ("username", "name", "load_overview"),
    [("omar", "C", load_instructor_overview), ("ines", "A", load_administrator_overview)],
)
def test_staff_restore_access_from_dashboard(open_app, username: str, name: str, load_overview) -> None:
    actor = open_app(name).sign_in(username)
    student = StaleStudentRow(
        8, "Mia <b>Berg</b>", 1, 2, 7, "Nora Lind", 1_700_000_000_000, False, True, bytes(32)
    )
    biology = Course("Biology", "", "")
    pending = tuple(
        RewrapApproval(CourseRow(course, course, biology, False, 1, True, False, False, 1, 0, 0), student)
        for course in (901, 902)
    )
    overview = actor.run(load_overview(actor.window.session))
    actor.freeze_page().show_overview(overview, pending)
    actor.wait_for_text("Nora Lind reset the passphrase of Mia <b>Berg</b> (Tue 14 Nov 2023")
    actor.wait_for_text("Check that it was Mia <b>Berg</b> who used the invitation")
    restore_button = actor.find("dashboard.restore_access.902.8")
    assert restore_button.accessibleName() == "Restore Mia <b>Berg</b>'s access to past work in Biology"
    assert find_accessibility_problems(actor.window) == []
    actor.press("dashboard.restore_access.902.8")
    actor.settle()
    assert "Nora Lind" not in actor.visible_text(), "the banner must disappear after approval"
