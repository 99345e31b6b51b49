"""Changing a passphrase, and what open windows do when access ends."""

from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.people.people import set_active
from lms_desktop.school.courses.key_holders import list_course_keys
from tests.e2e.lab import sign_in
from tests.support.people.accounts import add_instructor, reset, sign_in_again
from tests.views.accessibility import find_accessibility_problems


def test_change_passphrase_signs_out_and_keeps_the_courses(open_app, school) -> None:
    omar = open_app("A").sign_in("omar")
    before = omar.window.session
    omar.press("nav.settings")
    omar.press("settings.change_passphrase")
    dialog = omar.dialog("change_passphrase")
    assert find_accessibility_problems(dialog) == []
    current = next(person.passphrase for person in school.people if person.username == "omar")
    omar.type("change_passphrase.current", current)
    omar.press("change_passphrase.ok")
    dialog = omar.dialog("new_passphrase")
    assert not dialog.submit_button.isEnabled()
    passphrase = omar.find("new_passphrase.words").text()
    omar.find("new_passphrase.written").setChecked(True)
    omar.press("new_passphrase.ok", settle=False)
    omar.wait_for_text("Your passphrase has been changed")
    assert omar.window.session is None
    after = omar.run(sign_in_again(before, passphrase))
    course = omar.run(after.query(list_course_keys))[0]
    assert not course.is_exposed
    assert omar.run(after.decryptor.course_key(course.course, 1))


def test_window_rotates_confirms_a_colleague_and_signs_out_when_deactivated(open_app, school, run) -> None:
    admin = run(sign_in(school, "ines"))
    ana = run(add_instructor(school, admin, "ana")).person.number
    omar = open_app("A").sign_in("omar")
    session = omar.window.session

    def course():
        return run(admin.query(list_course_keys))[0]

    run(set_staff(session, course=course().course, people=[session.person.number, ana]))
    run(school.first_sign_in(school.nodes[0], run(reset(admin, "ana"))))
    omar.wait_for_text("The account of Ana was reset")
    omar.settle()
    assert not course().is_exposed
    assert ana not in course().holders
    omar.press(f"dashboard.restore_colleague.{ana}")
    assert ana in course().holders

    omar.lock()
    run(set_active(admin, person=session.person.number, active=False))
    omar.wait_for_text("This account has been deactivated")
    assert omar.window.session is None
